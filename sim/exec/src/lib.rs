//! Runs unmodified Linux servers, in any language, as the nodes of a simulated cluster.
//!
//! A TOML file describes the cluster: see `docs/real-servers.md` and `docs/cluster-file.md`.
//!
//! ```
//! # if sim_exec::is_available() {
//! sim::check(&sim_exec::scenario("../../examples/real-servers/redis.toml").unwrap(), 3);
//! # }
//! ```
//!
//! The servers run under ptrace and seccomp. The simulator answers their system calls, so they see only virtual time, the
//! models of [`sim::os`], and a read-only view of the real files. It is no sandbox for hostile programs.
//!
//! `add_to` gives your own command line the option `--cluster`. It needs the feature `command-line`, which is on by
//! default. `add_tools_to` also gives it `debug`, `doctor` and the further options of `replay`, and needs the feature
//! `tools`.
//!
//! The crate is empty on other platforms than Linux on x86-64.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![deny(unsafe_code)]

// The layers, from the lowest to the highest. Each imports only lower ones.
#[allow(unsafe_code)]
mod host;

mod stacks;

mod kernel;

mod cluster;

mod workload;

// The tests that `sim` writes name the subject by this path.
#[doc(hidden)]
pub mod server;

mod scenario;

#[cfg(feature = "tools")]
mod tools;

pub use self::cluster::Cluster;
#[cfg(feature = "command-line")]
pub use self::scenario::add_to;
pub use self::scenario::{is_available, scenario};
pub use self::server::Server;
#[cfg(feature = "tools")]
pub use self::tools::add_tools_to;
