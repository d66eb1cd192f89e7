//! TCP, with a thread for each connection. Peers send frames, and clients send lines. Nobody is authenticated.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Duration;

use raft_core::driver::{Error, Reply, Request};
use raft_core::{Message, NodeId};
use raft_core_kv::{Answer, Put};

use crate::SERVERS;
use crate::addresses::Addresses;
use crate::serving::Arrival;

/// The `Config` keeps messages far below this.
const LONGEST_FRAME: u32 = 8 << 20;
const LONGEST_LINE: u64 = 256;
/// A peer that takes no bytes for so long gets a new connection.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

/// Passes all that peers and clients send to `inbox`.
pub fn listen(own: NodeId, addresses: Addresses, inbox: &SyncSender<Arrival>) -> Result<(), Error> {
    type Serve = fn(&TcpStream, Addresses, &SyncSender<Arrival>) -> Result<(), Error>;
    for (address, serve) in
        [(addresses.for_peers(own), serve_peer as Serve), (addresses.for_clients(own), serve_client)]
    {
        let listener = TcpListener::bind(address).map_err(|error| format!("cannot listen on {address}: {error}"))?;
        let inbox = inbox.clone();
        thread::spawn(move || {
            // An error such as too many open files lasts for a while.
            for stream in listener.incoming().flat_map(|stream| stream.inspect_err(|_| thread::sleep(PEER_TIMEOUT))) {
                let inbox = inbox.clone();
                // An error ends only this connection.
                thread::spawn(move || serve(&stream, addresses, &inbox));
            }
        });
    }
    Ok(())
}

fn serve_peer(stream: &TcpStream, _: Addresses, inbox: &SyncSender<Arrival>) -> Result<(), Error> {
    let (mut reader, mut length) = (BufReader::new(stream), [0; 4]);
    while reader.read_exact(&mut length).is_ok() && u32::from_le_bytes(length) <= LONGEST_FRAME {
        let mut frame = vec![0; u32::from_le_bytes(length) as usize];
        reader.read_exact(&mut frame)?;
        match postcard::from_bytes(&frame) {
            Ok((from, message)) if SERVERS.contains(&from) => inbox.send(Arrival::Message(from, message))?,
            _ => eprintln!("{} has sent something that is no message of a peer", stream.peer_addr()?),
        }
    }
    Ok(())
}

/// Returns the queue of the messages for `peer`. Raft repeats what is lost, so a message that meets an error is
/// dropped.
pub fn connect(own: NodeId, peer: NodeId, addresses: Addresses) -> SyncSender<Message<Put>> {
    let (queue, messages) = mpsc::sync_channel(1_024);
    let send_all = move || -> Result<(), Error> {
        let mut stream = TcpStream::connect_timeout(&addresses.for_peers(peer), PEER_TIMEOUT).inspect_err(|_| {
            thread::sleep(PEER_TIMEOUT / 20);
            messages.try_iter().for_each(drop);
        })?;
        stream.set_nodelay(true).and(stream.set_write_timeout(Some(PEER_TIMEOUT)))?;
        messages.iter().try_for_each(|message| {
            let frame = postcard::to_vec(&(own, message))?;
            Ok(stream.write_all(&[&(frame.len() as u32).to_le_bytes(), &frame[..]].concat())?)
        })
    };
    thread::spawn(move || while send_all().is_err() {});
    queue
}

fn serve_client(mut stream: &TcpStream, addresses: Addresses, inbox: &SyncSender<Arrival>) -> Result<(), Error> {
    let ((caller, replies), mut reader, mut line) = (mpsc::channel(), BufReader::new(stream), Vec::new());
    // A line without its end may be a request that is cut.
    while reader.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
        let request = parse(&String::from_utf8_lossy(&std::mem::take(&mut line)));
        let asked = request.map(|request| inbox.send(Arrival::Request(request, caller.clone()))).transpose()?;
        let text = match asked.map(|()| replies.recv()).transpose()? {
            None => "error: expected 'put KEY VALUE' or 'get KEY', with numbers from 0 to 2^64 - 1".to_owned(),
            Some(Reply::Done(Answer::Done)) => "ok".to_owned(),
            Some(Reply::Done(Answer::Found(value))) => value.map_or("none".to_owned(), |value| value.to_string()),
            Some(Reply::NotLeader(Some(id))) if SERVERS.contains(&id) => {
                format!("leader {}", addresses.for_clients(id))
            }
            Some(Reply::NotLeader(_) | Reply::NoEffect) => "retry".to_owned(),
            Some(_) => "unknown".to_owned(),
        };
        stream.write_all((text + "\n").as_bytes())?;
    }
    if !line.is_empty() {
        writeln!(stream, "error: a request needs a line break within {LONGEST_LINE} bytes")?;
        io::copy(&mut reader, &mut io::sink())?;
    }
    Ok(())
}

fn parse(line: &str) -> Option<Request<Put, u64>> {
    match line.to_lowercase().split_whitespace().collect::<Vec<_>>()[..] {
        ["put", key, value] => Some(Request::Command(Put { key: key.parse().ok()?, value: value.parse().ok()? })),
        ["get", key] => Some(Request::Query(key.parse().ok()?)),
        _ => None,
    }
}
