//! Runs of a Raft in the order of random priorities.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::engine::Pct;
use sim::{Campaign, Engine};

fn swarm(seeds: std::ops::Range<u64>, pct: Pct) -> sim::CampaignReport {
    let scenario = catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it").under(Engine::Pct(pct));
    let campaign = Campaign { seeds, jobs: 2, fail_fast: false };
    campaign.run(&scenario, |_| true).expect("plans")
}

/// Timers, messages, clients and faults all have their turns: none of them starves.
#[test]
fn a_swarm_under_priorities_is_clean_and_elects_and_commits() {
    let report = swarm(0..150, Pct::USUAL);
    assert!(report.failures.is_empty(), "{:?}", report.failures);
    let totals = &report.totals;
    assert!(totals.elections > 2 * report.runs, "{} elections", totals.elections);
    assert!(totals.commits > 2 * report.runs, "{} commits", totals.commits);
    assert!(totals.faults[sim::FaultClass::Crash] > report.runs, "{:?}", totals.faults);
}

#[test]
fn a_seed_is_the_same_run_again_and_another_depth_is_another_run() {
    let usual = swarm(0..20, Pct::USUAL);
    assert_eq!(usual.trace_hash, swarm(0..20, Pct::USUAL).trace_hash);
    assert_ne!(usual.trace_hash, swarm(0..20, Pct { depth: 9, ..Pct::USUAL }).trace_hash);
    assert_ne!(usual.trace_hash, swarm(20..40, Pct::USUAL).trace_hash);
}
