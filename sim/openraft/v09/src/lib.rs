//! Tests applications on [openraft 0.9](https://docs.rs/openraft/0.9) in simulated clusters.
//!
//! The application keeps its types, its state machine, and its tasks, timers and channels of tokio. The simulator brings
//! the network, the disks, the clocks and the faults. One seed is one run.
//!
//! # What you change
//!
//! One line of `declare_raft_types!` names the runtime. A server that also runs for real chooses between this one and
//! `openraft::TokioRuntime` by a feature of its own.
//!
//! ```text
//! openraft::declare_raft_types!(
//!     pub TypeConfig:
//!         D = Command,
//!         R = Answer,
//!         AsyncRuntime = sim_openraft_09::Runtime,
//! );
//! ```
//!
//! Each node has a [tokio runtime](sim::program#tokio), so the build needs `--cfg tokio_unstable` in `RUSTFLAGS`.
//!
//! # What you write
//!
//! A test implements [`Service`]. Its function [`start`](Service::start) calls `Raft::new`, as the real server does:
//!
//! ```text
//! async fn start(node: Node<Self>) -> Result<Self, Box<dyn Error>> {
//!     let (config, store) = (Arc::new(Config::default().validate()?), Store::default());
//!     let state_machine = node.state_machine(store.clone());
//!     let raft = openraft::Raft::new(node.id(), config, node.network(), node.log_store(), state_machine).await?;
//!     Ok(Self { raft, store })
//! }
//! ```
//!
//! Then a scenario takes [`Simulated<MyService>`](Simulated), and [`sim::check`] runs its seeds.
//! `examples/openraft-09-kv` is a whole application, with its own log store on [`Files`]. A sync starts when it is
//! called, even if nothing awaits it. A store on RocksDB cannot run here.
//!
//! The checkers test Raft's rules and the disks. With [`Service::access`] and [`Service::outcome`], they also test what
//! clients see, and with [`Service::state_digest`] that all state machines have the same contents after the same
//! entries.
//!
//! The checkers know one leader in each term. Without openraft's feature `single-term-leader`, a term can have several, so
//! timelines show term 5 of node 3 as term 53.
//!
//! # Limits
//!
//! - The application uses openraft's feature `storage-v2`, not the trait `RaftStorage` with its `Adaptor`.
//! - Node ids are `u64`, counted from 1. The types of entries and responders are those of openraft.
//! - A cluster has at most 7 nodes. It is founded when a run begins, without `Raft::initialize`.
//! - Snapshots are sent whole, not in chunks.
//! - The state machine stores nothing itself. Its snapshots survive a crash, and openraft applies the rest of the log again.
//! - openraft 0.9 cannot transfer leadership. That operation does nothing.

#![forbid(unsafe_code)]
#![expect(
    clippy::clone_on_copy,
    clippy::cloned_instead_of_copied,
    reason = "in the shared files, votes and log ids of openraft 0.10 need not be `Copy`"
)]

pub mod runtime;
mod version;

// The modules that are shared with `sim-openraft`. Their files here are symbolic links, which `cargo package` follows.
// A checkout on Windows may have no such links.
#[cfg_attr(windows, path = "../../src/directory.rs")]
mod directory;
#[cfg_attr(windows, path = "../../src/disk.rs")]
mod disk;
#[cfg_attr(windows, path = "../../src/files.rs")]
mod files;
#[cfg_attr(windows, path = "../../src/host.rs")]
mod host;
#[cfg_attr(windows, path = "../../src/log.rs")]
mod log;
#[cfg_attr(windows, path = "../../src/log_store.rs")]
mod log_store;
#[cfg_attr(windows, path = "../../src/message.rs")]
mod message;
#[cfg_attr(windows, path = "../../src/network.rs")]
mod network;
#[cfg_attr(windows, path = "../../src/own_log_store.rs")]
mod own_log_store;
#[cfg_attr(windows, path = "../../src/program.rs")]
mod program;
#[cfg_attr(windows, path = "../../src/service.rs")]
mod service;
#[cfg_attr(windows, path = "../../src/stalls.rs")]
mod stalls;
#[cfg_attr(windows, path = "../../src/state_machine.rs")]
mod state_machine;
#[cfg_attr(windows, path = "../../src/types.rs")]
mod types;
#[cfg_attr(windows, path = "../../src/view.rs")]
mod view;

pub use files::{File, Files};
pub use log_store::LogStore;
pub use network::{Network, Peer};
pub use own_log_store::OwnLogStore;
pub use program::Server;
pub use runtime::Runtime;
pub use service::{AnswerOf, CommandOf, Node, ReadResult, Request, Service};
pub use state_machine::{SnapshotBuilder, StateMachine};
pub use version::types::{Raft, Snapshot, Types};

/// A running node of the service `S`, as the simulator takes it: `Scenario<Simulated<MyService>>`.
pub type Simulated<S> = sim::program::Process<Server<S>>;
