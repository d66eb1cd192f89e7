//! The `raft-sim` command: it fuzzes, replays and explains simulated Raft clusters.

#![forbid(unsafe_code)]

use std::process::ExitCode;

/// mimalloc keeps the memory that a run has freed for the next run, which needs as much again.
#[global_allocator]
static ALLOCATOR: sim::CountingAllocator<mimalloc::MiMalloc> = sim::CountingAllocator::new(mimalloc::MiMalloc);

fn main() -> ExitCode {
    scenarios::cli::program().run(std::env::args_os())
}
