//! The trace hashes of a few runs of `sim::raft`, alone and inside `Synchronous`.
//! CONTRIBUTING.md says when they change.

use sim::raft::scenario;
use sim::subject::Synchronous;
use sim::{Nemesis, Scenario, Subject};

use super::Server;
use super::adapter::WAITS;
use super::bug::Bug;

const SEEDS: u64 = 4;

/// One line for each seed. It ends with the checker that has failed the run, if any.
fn hashes<S: Subject>(name: &str, scenario: &Scenario<S>) -> String {
    let line = |seed| {
        let report = sim::run::run_seed(scenario, seed).expect("a valid plan");
        let checker = report.failure.map_or(String::new(), |failure| format!("  {}", failure.checker));
        format!("{name:<12} seed {seed}  {:016x}  {:>6} events{checker}\n", report.trace_hash, report.totals.events)
    };
    (0..SEEDS).map(line).collect()
}

#[test]
fn trace_hashes_of_raft() {
    let table = [
        hashes("raft", &scenario::<Server>(Nemesis::raft(), Bug::None as usize)),
        hashes("crashes", &scenario::<Server>(Nemesis::crashes(), Bug::None as usize)),
        hashes("network", &scenario::<Server>(Nemesis::network(), Bug::None as usize)),
        hashes("with a bug", &scenario::<Server>(Nemesis::raft(), Bug::LateWriteConfirms as usize)),
    ];
    insta::assert_snapshot!(table.concat());
}

#[test]
fn trace_hashes_of_synchronous() {
    let table = [
        hashes("raft", &scenario::<Synchronous<Server>>(Nemesis::raft(), WAITS)),
        hashes("crashes", &scenario::<Synchronous<Server>>(Nemesis::crashes(), WAITS)),
    ];
    insta::assert_snapshot!(table.concat());
}
