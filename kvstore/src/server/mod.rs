//! The server: a [`Replica`](crate::replica::Replica) on real clocks, sockets and files.
//!
//! ```text
//!  clients ─▶ clients/ ───┐                       ┌─▶ disk.rs      one thread: a batch, an fsync, and back
//!  operators ▶ admin.rs ──┼─▶ node.rs: Replica ───┼─▶ link.rs      one connection to each peer, out
//!  peers ──▶ peers.rs ────┘   one thread          └─▶ the caller
//! ```
//!
//! The [gate](kvstore_core::gate) of `node.rs` decides which peers are let in. `book.rs` shows the other tasks what it
//! knows, and `registry_file.rs` and `commit_file.rs` store that.
//!
//! `operators.rs` has the connections for `admin.rs`. All connections go through `transport.rs`, which adds TLS.
//! Every queue on the way is bounded: a sender that is faster than this server waits.

mod admin;
mod book;
mod certificates;
mod chain;
mod clients;
mod commit_file;
mod connections;
mod disk;
mod file_guard;
mod file_limit;
pub mod frame;
mod greeting;
mod handle;
pub mod handshake;
mod health;
mod http;
mod inline;
mod keepalive;
mod lagging;
mod leaderless;
mod link;
mod log_output;
mod metrics;
mod node;
mod older_greeting;
mod operators;
mod options;
mod overload;
mod passwords;
mod peer_secret;
mod peers;
mod permission;
mod places;
mod ports;
mod registry_file;
mod reloading;
mod rescue;
mod reserve;
pub mod resp;
mod restoring;
mod scripts;
mod security;
mod status;
mod subscribers;
mod transport;
mod trials;
mod upgrading;

pub use handle::Server;
pub use log_output::LogOutput;
pub use options::{Options, Settings, read_secret};
pub use passwords::read_password;
pub use restoring::{Restored, restore};
pub use security::{Security, SecurityOptions};
pub use status::{FollowerStatus, MemberStatus, Status};
pub(crate) use subscribers::Applied;
