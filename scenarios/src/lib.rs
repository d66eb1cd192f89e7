//! The protocols that the simulator tests, the scenarios in which it runs them, and the `raft-sim` command.

#![forbid(unsafe_code)]

// Not in `main.rs`: the package `raft-sim` builds its program from this module too.
#[doc(hidden)]
pub mod cli;
pub mod explored;
mod old_paths;
pub mod subjects;

pub use old_paths::*;
#[doc(inline)]
pub use scenarios_light::{catalogue, cluster_files, kv};
