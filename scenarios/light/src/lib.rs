//! The catalogue of scenarios, the subjects `raft-core` and `kvstore-go`, and the command `cargo sim` that tests them.
//!
//! The crate `scenarios` re-exports these modules, and adds the subjects that take longer to build.

#![forbid(unsafe_code)]

pub mod catalogue;
#[doc(hidden)]
pub mod cli;
pub mod cluster_files;
pub mod kv;
pub mod subjects;
