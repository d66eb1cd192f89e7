//! Requests and replies over TCP, each as one line of JSON.

use std::io;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{sleep, timeout};

use crate::machine::net::{TcpListener, TcpStream};
use crate::messages::{Reply, Request};

const CALL_TIMEOUT: Duration = Duration::from_millis(300);
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// A machine that loses power does not close its connections.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// What the network tells the Raft.
pub enum Event {
    Request(Request, oneshot::Sender<Reply>),
    Reply { peer: usize, reply: Reply },
}

/// The next request for a peer. A newer one replaces it, so a slow peer has no queue.
pub type Outbox = watch::Sender<Option<Request>>;

pub struct Connection(BufReader<TcpStream>);

impl Connection {
    async fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let line = serde_json::to_string(message)? + "\n";
        self.0.write_all(line.as_bytes()).await
    }

    async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut line = String::new();
        self.0.read_line(&mut line).await?;
        Ok(serde_json::from_str(&line)?)
    }
}

/// Uses the `idle` connection, or a new one. An error closes it, so that no later call gets this call's reply.
pub async fn call(idle: &mut Option<Connection>, address: &str, request: &Request) -> io::Result<Reply> {
    let exchange = async {
        let mut connection = match idle.take() {
            Some(connection) => connection,
            None => Connection(BufReader::new(TcpStream::connect(address).await?)),
        };
        connection.send(request).await?;
        let reply = connection.receive().await?;
        *idle = Some(connection);
        Ok(reply)
    };
    timeout(CALL_TIMEOUT, exchange).await?
}

/// Sends the requests of an [`Outbox`], and repeats the latest until the peer replies.
pub async fn call_peer(
    peer: usize,
    address: String,
    mut outbox: watch::Receiver<Option<Request>>,
    events: mpsc::Sender<Event>,
) {
    let mut connection = None;
    while outbox.changed().await.is_ok() {
        let Some(request) = outbox.borrow_and_update().clone() else { continue };
        if let Ok(reply) = call(&mut connection, &address, &request).await {
            let _ = events.send(Event::Reply { peer, reply }).await;
        } else {
            sleep(RETRY_PAUSE).await;
            outbox.mark_changed();
        }
    }
}

/// Serves the connections of peers and clients.
pub async fn accept_all(listener: TcpListener, events: mpsc::Sender<Event>) {
    loop {
        match listener.accept().await {
            Ok((stream, _)) => _ = tokio::spawn(answer_all(Connection(BufReader::new(stream)), events.clone())),
            Err(_) => sleep(RETRY_PAUSE).await,
        }
    }
}

async fn answer_all(mut connection: Connection, events: mpsc::Sender<Event>) -> io::Result<()> {
    loop {
        let request = timeout(IDLE_TIMEOUT, connection.receive()).await??;
        let (caller, reply) = oneshot::channel();
        events.send(Event::Request(request, caller)).await.map_err(io::Error::other)?;
        let reply = timeout(CALL_TIMEOUT, reply).await?.map_err(io::Error::other)?;
        connection.send(&reply).await?;
    }
}
