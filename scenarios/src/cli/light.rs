//! The command line of `cargo sim`: only the subjects that build quickly.

use sim::command_line::Program;

use super::{with_kvstore_go, with_raft_core};

/// These take about 7 s of CPU time on an AMD EPYC.
const SEEDS: u64 = 2_000;

/// The beginning of `--help`. `-h` shows its first line.
const ABOUT: &str = "Deterministic simulation testing for Raft.

Runs raft-core in simulated clusters with faults, and checks election safety, log matching and more.
The installed raft-sim has further subjects, and tests real servers with --cluster FILE.";

// Users can paste these in the root of their clone. Their own arguments follow.
const INSTALLED: &str = "cargo install --locked --path scenarios/raft-sim && raft-sim";
const WITH_OPENRAFT: &str = "cargo install --locked --path scenarios/raft-sim --features openraft && raft-sim";

/// Describes the command line.
#[must_use]
pub fn program() -> Program {
    with_kvstore_go(with_raft_core())
        .about(ABOUT)
        .alias("cargo sim")
        .default_count(SEEDS)
        .other_build(INSTALLED, &["kvstore", "tikv-raft", "cluster"], &["bench", "check", "debug", "doctor", "score"])
        .other_build(WITH_OPENRAFT, &["openraft"], &[])
}
