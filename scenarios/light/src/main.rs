//! The command `cargo sim`: `raft-sim` with only the subjects that build quickly.

#![forbid(unsafe_code)]

use std::process::ExitCode;

use scenarios_light::cli;

#[global_allocator]
static ALLOCATOR: sim::CountingAllocator = sim::CountingAllocator::new(std::alloc::System);

/// These take about 7 s of CPU time on an AMD EPYC.
const SEEDS: u64 = 2_000;

/// The beginning of `--help`. `-h` shows its first line.
const ABOUT: &str = "Deterministic simulation testing for Raft.

Runs raft-core in simulated clusters with faults, and checks election safety, log matching and more.
The installed raft-sim has further subjects, and tests real servers with --cluster FILE.";

// Users can paste these in the root of their clone. Their own arguments follow.
const INSTALLED: &str = "cargo install --locked --path scenarios/raft-sim && raft-sim";
const WITH_OPENRAFT: &str = "cargo install --locked --path scenarios/raft-sim --features openraft && raft-sim";

fn main() -> ExitCode {
    cli::with_kvstore_go(cli::with_raft_core())
        .about(ABOUT)
        .alias("cargo sim")
        .default_count(SEEDS)
        .other_build(INSTALLED, &["kvstore", "tikv-raft", "cluster"], &["bench", "check", "debug", "doctor", "score"])
        .other_build(WITH_OPENRAFT, &["openraft"], &[])
        .run(std::env::args_os())
}
