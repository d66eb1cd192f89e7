//! The `raft-sim` command: it fuzzes, replays and explains simulated Raft clusters.

#![forbid(unsafe_code)]

use std::process::ExitCode;

/// Keeps the memory that a run has freed for the next run, which needs as much again.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    scenarios::cli::program().run(std::env::args_os())
}
