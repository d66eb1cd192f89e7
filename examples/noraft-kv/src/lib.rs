//! A small key-value store on the `noraft` crate. Its members are fixed, and its gets go through the log.
//!
//! A [`Server`] does no I/O. Its caller passes each [`Input`] to [`Server::step`], and carries out the [`Effect`]s.

mod server;
mod storage;

use std::time::Duration;

use noraft::{Message, NodeId};

pub use server::{ELECTION_TIMEOUT, Server};
pub use storage::{Puts, Store, Write};

/// What happens to a server. Each request has an `id` of the caller's choice, and gets one [`Effect::Reply`].
#[derive(Debug)]
pub enum Input {
    /// The timer has expired. At the start, the caller sets it to an [`ELECTION_TIMEOUT`].
    Timeout,
    /// A message of another server has arrived, with the contents of its entries.
    Message(Message, Puts),
    /// A client sets a key.
    Put { id: u64, key: u64, value: u64 },
    /// A client reads a key.
    Get { id: u64, key: u64 },
}

/// What the caller must do, in order, and before the next input.
#[derive(Debug)]
pub enum Effect {
    /// Restart the timer, with a random time between these two.
    SetTimer(Duration, Duration),
    /// Send this message. It may be lost.
    Send(NodeId, Message, Puts),
    /// Store this atomically, and wait until it is durable.
    Save(Write),
    /// End the request with this id.
    Reply(u64, Reply),
}

/// How a request ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The put has taken effect.
    Stored,
    /// The value that a get has found.
    Value(Option<u64>),
    /// The request has no effect. The client should try another server.
    NotLeader,
    /// The leader was deposed, and the request may still take effect.
    Unknown,
}
