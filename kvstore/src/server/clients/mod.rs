//! The clients' port, which speaks the Redis protocol.
//!
//! | Concern | Files |
//! |---|---|
//! | One client's commands, in their order | `connection.rs`, `multi.rs` |
//! | Commands that need the replica | `asking.rs` (retries and redirects), `operations.rs` (`KV.` commands) |
//! | Commands that the server answers itself | `catalogue.rs` (their table), `profile.rs` (about the connection), `about.rs` (about the server), `topology.rs` (`CLUSTER`) |
//! | Scripts | `scripting.rs` (their commands), `groups.rs` (those with the same keys), `batch.rs` (on one copy), `evaluating.rs` (threads and conflicts) |
//! | Bytes, and limits on memory | `intake.rs`, `backlog.rs`, `replies.rs`, `memory.rs` |

mod about;
mod asking;
mod backlog;
mod batch;
mod catalogue;
mod connection;
mod evaluating;
mod groups;
mod intake;
mod memory;
mod multi;
mod operations;
mod pipeline;
mod profile;
mod replies;
mod scripting;
#[cfg(test)]
mod tests;
mod topology;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use raft_core::NodeId;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use tracing::warn;

pub(super) use self::about::REDIS_VERSION;
pub(super) use self::catalogue::is_local_command;
use self::connection::Connection;
use self::memory::Memory;
pub(super) use self::scripting::Scripts;
use super::book::Book;
use super::connections::Connections;
use super::metrics::Metrics;
use super::node::{Event, Leadership};
use super::places::{Overflow, Place, Places};
use super::ports::Port;
use super::resp::Refusal;
use super::security::Security;
use super::transport::{Stream, set_keepalive};
use crate::client::TOO_MANY_CLIENTS;
use crate::transaction::Reply;
use kvstore_core::limit_kind::LimitKind;

/// The most commands of one client that are under way at once.
const AHEAD: usize = 1_024;
/// Within this time, a client must send more of a command that it has begun, and must take some of a waiting reply.
const SLOWEST: Duration = Duration::from_secs(30);
/// A command without an answer after this time is answered with an error: its outcome is not known.
pub(super) const LONGEST_ANSWER: Duration = Duration::from_secs(10);
/// When no client has connected for this long, the server gives back memory that it no longer uses.
const QUIET: Duration = Duration::from_secs(3);
/// How long a client may take for TLS and its password, if others wait for its place.
const GRACE: Duration = Duration::from_secs(1);
/// A client whose machine does not answer for so long loses its connection.
const LONGEST_SILENCE: Duration = Duration::from_secs(120);

/// What all connections need of their server.
#[derive(Clone)]
pub(super) struct Clients {
    pub(super) own: NodeId,
    pub(super) book: Book,
    pub(super) connections: Connections,
    pub(super) events: mpsc::Sender<Event>,
    pub(super) leadership: watch::Receiver<Leadership>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) security: Security,
    /// A follower passes commands on to the leader. Otherwise it redirects the client.
    pub(super) forward: bool,
    /// How long a command waits for a leader that takes it.
    pub(super) patience: Duration,
    /// Whether commands wait for an election. `CLIENT NO-WAIT` turns this off for one connection.
    pub(super) waits: bool,
    pub(super) scripts: Arc<Scripts>,
}

/// Why a connection ends.
#[derive(Debug)]
enum Closed {
    /// The client has hung up, or has sent `QUIT`.
    ByClient,
    /// The server hangs up, for this reason.
    Refused(Reason),
}

/// Why the server refuses a client's command or connection.
#[derive(Debug)]
struct Reason {
    limit: Option<LimitKind>,
    text: String,
}

impl Reason {
    fn over(limit: LimitKind, text: &str) -> Self {
        Self { limit: Some(limit), text: text.to_owned() }
    }

    fn to_reply(&self) -> Reply {
        let text = format!("ERR {}", self.text);
        self.limit.map_or_else(|| Reply::error(&text), |limit| Reply::over(limit, &text))
    }
}

impl From<Refusal> for Reason {
    fn from(refusal: Refusal) -> Self {
        Self { limit: refusal.limit(), text: refusal.to_string() }
    }
}

impl Closed {
    fn over(limit: LimitKind, text: &str) -> Self {
        Self::Refused(Reason::over(limit, text))
    }
}

impl From<&str> for Closed {
    fn from(reason: &str) -> Self {
        Self::Refused(Reason { limit: None, text: reason.to_owned() })
    }
}

impl Clients {
    /// Serves up to `count` clients at once. Sets `is_open` once the port is.
    pub(super) async fn listen(self, port: Port, count: usize, is_open: watch::Sender<bool>) {
        let (listener, mut places) = (port.listener().await, Places::new(count, GRACE));
        is_open.send_replace(true);
        if let Ok(address) = listener.local_addr() {
            self.security.describe_port(address);
        }
        self.metrics.most_clients.set(count as u64);
        let (memory, security, metrics) = (Arc::new(Memory::default()), self.security.clone(), self.metrics.clone());
        let overflow =
            Overflow { limit: LimitKind::Clients, reason: TOO_MANY_CLIENTS, encode: encode_error, security, metrics };
        loop {
            let (socket, address, place) = tokio::select! {
                accepted = places.accept(&listener, &overflow) => accepted,
                never = return_memory_while_quiet() => match never {},
            };
            self.metrics.clients.inc();
            set_keepalive(&socket, LONGEST_SILENCE);
            let (server, memory) = (self.clone(), memory.clone());
            tokio::spawn(async move {
                if let Err(Closed::Refused(reason)) = server.serve(socket, address, place, &memory).await {
                    reason.limit.inspect(|limit| server.metrics.limits.note(*limit, &reason.text));
                    server.note_refusal(address, &reason.text);
                }
            });
        }
    }

    async fn serve(
        &self,
        socket: TcpStream,
        address: SocketAddr,
        mut place: Place,
        memory: &Arc<Memory>,
    ) -> Result<(), Closed> {
        let own = socket.local_addr().map_err(|_| Closed::ByClient)?.ip();
        // A client that needs neither a password nor TLS is as good as any, even if it has sent nothing yet.
        let needs_no_proof = !self.security.has_password()
            && self.security.tls().is_none_or(|tls| tls.is_optional)
            && self.security.admits(address.ip(), own, false);
        let (id, mut connection) = (place.number, None);
        let entry = async {
            let stream = match Stream::accept(socket, &self.security).await {
                Ok(stream) => stream,
                Err(rejected) => {
                    self.note_refusal(address, &rejected.to_string());
                    rejected.close(encode_error).await;
                    return Err(Closed::ByClient);
                }
            };
            let is_admitted = self.security.admits(address.ip(), own, stream.is_tls());
            let connection = connection.insert(Connection::new(self.clone(), id, stream, address, memory));
            if !is_admitted {
                return connection.deny().await;
            }
            connection.serve_until(Connection::is_authenticated).await
        };
        // On the heap, since most of a connection's life comes after it.
        let entry = Box::pin(entry);
        let entered = match needs_no_proof {
            true => {
                place.admit();
                Some(entry.await)
            }
            false => place.admit_after(entry).await,
        };
        let displaced =
            || Reason::over(LimitKind::Unauthenticated, "it has not authenticated, and others need its place");
        match (entered.transpose()?, &mut connection) {
            (Some(()), Some(connection)) => connection.serve_until(|_| false).await,
            // Its place is needed now, so the error is sent only if that takes no wait.
            (None, Some(connection)) => {
                timeout(Duration::ZERO, connection.refuse(&displaced())).await.unwrap_or(Ok(()))
            }
            (_, None) => Err(Closed::Refused(displaced())),
        }
    }

    fn note_refusal(&self, address: SocketAddr, reason: &str) {
        self.metrics.connections_refused.inc();
        warn!(%address, reason, "client's connection closed");
    }
}

fn encode_error(reason: &str) -> Vec<u8> {
    format!("-ERR {reason}\r\n").into()
}

async fn return_memory_while_quiet() -> Infallible {
    loop {
        sleep(QUIET).await;
        memory::return_unused();
    }
}
