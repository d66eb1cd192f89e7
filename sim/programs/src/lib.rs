//! The parts of the crate `sim` that run async programs: the executor, tokio's runtimes, and models of sockets and
//! files.
//!
//! Depend on `sim`, which exports what users need. All else here may change with each release.
#![allow(
    missing_docs,
    clippy::new_without_default,
    reason = "most items are public only for the other crates of the simulator"
)]
#![forbid(unsafe_code)]

#[cfg(feature = "os")]
pub mod os;

pub mod program;

// The paths that `sim` gives these items. Links in the documentation use them.
pub use program::Program;
#[cfg(feature = "io")]
pub use program::io::{fs, net};
#[cfg(all(feature = "io", feature = "tokio"))]
pub use program::signal;
