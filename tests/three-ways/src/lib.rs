//! One Raft with known bugs. README.md says how it is tested in three ways.
//!
//! `raft.rs` has no I/O. `server.rs` gives it sockets and files. It is compiled twice: into the program with those of
//! tokio, and into the tests with those of the simulator.

mod bugs;
mod log;
mod raft;

pub use self::bugs::Bug;
pub use self::log::{Command, Durable, Entry, Id, Position, Record, Snapshot, Voters};
pub use self::raft::{
    Answer, HEARTBEAT, Input, LONGEST_TIMEOUT, Message, Output, Raft, Role, SHORTEST_TIMEOUT, Settings,
};
