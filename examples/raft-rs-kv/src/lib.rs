//! A key-value store on the `raft` crate, with snapshots, reads without the log, and changes of members.
//!
//! A [`Server`] does no I/O. Its caller passes each [`Input`] to [`Server::step`], and carries out the [`Effect`]s.

pub mod codec;
mod requests;
mod server;
mod storage;

use std::collections::BTreeSet;

use raft::eraftpb::Message;

pub use server::{ELECTION_TICKS, Server, TICK};
pub use storage::{Store, Write};

/// What happens to a server. Each request has an `id` of the caller's choice, and gets one [`Effect::Reply`].
#[derive(Debug)]
pub enum Input {
    /// One [`TICK`] has passed.
    Tick,
    /// A message of another server has arrived.
    Message(Message),
    /// A client sets a key.
    Put { id: u64, key: u64, value: u64 },
    /// A client reads a key.
    Get { id: u64, key: u64 },
    /// An operator asks for these voters. They must differ from the current ones by at most one server.
    ChangeVoters { id: u64, voters: BTreeSet<u64> },
    /// An operator asks the leader to hand over to this server.
    Transfer(u64),
}

/// What the caller must do, in order, and before the next input.
#[derive(Debug)]
pub enum Effect {
    /// Send this message. It may be lost.
    Send(Message),
    /// Store this atomically, and wait until it is durable.
    Save(Write),
    /// End the request with this id.
    Reply(u64, Reply),
}

/// How a request ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The put or the change has taken effect.
    Done,
    /// The value that a get has found.
    Value(Option<u64>),
    /// The request has no effect. The server names the leader, if it knows that another server leads.
    Refused(Option<u64>),
    /// The leader was deposed, and the request may still take effect.
    Unknown,
}
