//! How two servers exchange their [`Greeting`]s, once both have shown that they know the secret.
//!
//! ```text
//! dialer ─▶ GREETING
//! dialer ◀─ GREETING   each side then closes the connection, or goes on
//! dialer ─▶ GREETING   again, whenever it has another
//! ```

use std::sync::Arc;

use raft_core::NodeId;
use tokio::sync::{mpsc, oneshot};

use super::book::Book;
use super::frame::Refusal;
use super::handshake::LATEST;
use super::node::Event;
use super::older_greeting;
use super::peers::Closed;
use kvstore_core::gate::{Connection, Greeting, Objection};

/// What the gate has made of a greeting, and what this server says of itself afterwards.
pub(super) type Met = (Result<(), Objection>, Greeting);

/// Appends `own` in this `version` of the handshake. `peer` is the greeting that it answers, if any.
pub(super) fn write(version: u16, (own, peer): (&Greeting, Option<&Greeting>), book: &Book, bytes: &mut Vec<u8>) {
    if version == LATEST { own.encode(bytes) } else { older_greeting::write(own, peer, &book.earlier(), bytes) }
}

/// Reads the greeting of `peer`.
pub(super) fn read(version: u16, peer: NodeId, bytes: &[u8]) -> Result<Arc<Greeting>, Refusal> {
    let greeting = if version == LATEST { Greeting::decode(bytes) } else { older_greeting::read(bytes, peer.0) };
    // The handshake has shown who it is.
    Ok(Arc::new(Greeting { server: peer.0, ..greeting.map_err(Refusal::Content)? }))
}

/// Asks the replica's thread for a greeting that is up to date.
pub(super) async fn own(events: &mpsc::Sender<Event>) -> Result<Greeting, Closed> {
    let (answer, greeting) = oneshot::channel();
    events.send(Event::Greet(answer)).await.map_err(|_| Closed::Stopping)?;
    greeting.await.map_err(|_| Closed::Stopping)
}

/// Gives the gate the greeting of a peer.
pub(super) async fn meet(
    events: &mpsc::Sender<Event>,
    connection: Connection,
    greeting: Arc<Greeting>,
) -> Result<Met, Closed> {
    let (answer, met) = oneshot::channel();
    events.send(Event::Met { connection, greeting, answer }).await.map_err(|_| Closed::Stopping)?;
    met.await.map_err(|_| Closed::Stopping)
}
