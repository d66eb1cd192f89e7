//! The program of `cargo sim`, which builds it without features.
//!
//! With the feature `full`, it has the command line of `raft-sim`, without real servers and openraft. The tests of this
//! package run that build.

#![forbid(unsafe_code)]

use std::process::ExitCode;

/// mimalloc keeps the memory that a run has freed for the next run, which needs as much again.
#[cfg(feature = "full")]
#[global_allocator]
static ALLOCATOR: sim::CountingAllocator<mimalloc::MiMalloc> = sim::CountingAllocator::new(mimalloc::MiMalloc);

#[cfg(not(feature = "full"))]
#[global_allocator]
static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);

fn main() -> ExitCode {
    scenarios::cli::program().run(std::env::args_os())
}
