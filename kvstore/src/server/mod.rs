//! The server: a [`Replica`](crate::replica::Replica) on real clocks, sockets and files.
//!
//! ```text
//!  clients ─▶ clients.rs ─┐                       ┌─▶ disk.rs      one thread: a batch, an fsync, and back
//!  operators ▶ admin.rs ──┼─▶ node.rs: Replica ───┼─▶ link.rs      one connection to each peer, out
//!  peers ──▶ peers.rs ────┘   one thread          └─▶ whoever asked
//! ```
//!
//! Every queue on the way is bounded: who sends faster than this server works, waits.

mod admin;
mod book;
mod clients;
mod commands;
mod disk;
mod file_guard;
mod file_limit;
mod forward;
pub mod frame;
mod greeting;
mod handle;
pub mod handshake;
mod http;
mod intake;
mod leaderless;
mod link;
mod log_output;
mod memory;
mod metrics;
mod node;
mod objections;
mod options;
mod peers;
mod permission;
mod registry_file;
mod replies;
mod rescue;
pub mod resp;
mod restoring;
mod runs;
mod status;

pub use handle::Server;
pub use log_output::LogOutput;
pub use options::{Options, Settings, read_secret};
pub use restoring::{Restored, restore};
pub use status::{FollowerStatus, MemberStatus, Status};
