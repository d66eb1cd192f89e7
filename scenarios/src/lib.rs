//! The protocols that the simulator tests, the scenarios in which it runs them, and their command line.
//!
//! Without features, this is what `cargo sim` needs: the catalogue, and the subjects `raft-core` and `kvstore-go`.

#![forbid(unsafe_code)]

pub mod catalogue;
// Not in `main.rs`: the package `raft-sim` builds its program from this module too.
#[doc(hidden)]
pub mod cli;
pub mod cluster_files;
#[cfg(feature = "full")]
pub mod explored;
pub mod kv;
pub mod subjects;
