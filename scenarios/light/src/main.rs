//! The command `cargo sim`: `raft-sim` with only the subjects that build quickly.

#![forbid(unsafe_code)]

use std::process::ExitCode;

use scenarios_light::cli;

#[global_allocator]
static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);

/// These take about 7 s of CPU time on an AMD EPYC.
const SEEDS: u64 = 2_000;

const WITH_ALL: &str = "cargo run --release -p scenarios --";
const INSTALLED: &str = "cargo run --release --manifest-path scenarios/raft-sim/Cargo.toml --";
const WITH_OPENRAFT: &str = "cargo run --release --manifest-path scenarios/raft-sim/Cargo.toml --features openraft --";

fn main() -> ExitCode {
    cli::with_kvstore_go(cli::with_raft_core())
        .alias("cargo sim")
        .default_count(SEEDS)
        .other_build(WITH_ALL, &["kvstore", "tikv-raft"], &["bench", "score"])
        .other_build(INSTALLED, &["cluster"], &[])
        .other_build(WITH_OPENRAFT, &["openraft"], &[])
        .run(std::env::args_os())
}
