//! Tests of the harness that need a Raft: what it must notice, and what it must not depend on. Those that need none are in
//! `sim/tests/harness`.

mod faults;
mod features;
mod flawed;
mod hasty_reader;
#[path = "../../sim/tests/harness/healed.rs"]
mod healed;
mod holds;
mod hung_disks;
mod idle_events;
mod large_clusters;
mod leases;
mod liveness;
mod slices;
mod states;
mod subject_names;
mod switched_off;
mod tapes;

use hasty_reader::HastyReader;
use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::{Subject, run_plan};

const MS: u64 = 1_000_000;

/// The failure of the first of `seeds` seeds of the swarm in which this subject fails.
fn first_failure<S: Subject<Settings = Settings>>(seeds: u64) -> Option<sim::run::Failure> {
    let scenario = catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it");
    (0..seeds).find_map(|seed| run_plan::<S>(&scenario.plan(seed), seed).expect("a plan").failure)
}

#[test]
fn a_leader_that_does_not_ask_whether_it_still_leads_reads_what_is_stale() {
    let failure = first_failure::<HastyReader<false>>(400).expect("a deposed leader that is asked");
    assert_eq!(failure.checker, "linearizable_reads", "{}", failure.detail);
}

#[test]
fn a_follower_that_answers_from_what_it_has_applied_reads_what_is_stale() {
    let failure = first_failure::<HastyReader<true>>(20).expect("a follower that is asked");
    assert_eq!(failure.checker, "linearizable_reads", "{}", failure.detail);
}

#[test]
fn messages_that_the_network_keeps_for_later_do_not_count_as_growth() {
    let scenario = catalogue::find::<RaftCore>("bench", None).expect("it is there");
    let mut plan = scenario.plan(1);
    plan.duration_ns = 15_000 * MS;
    // Every message arrives once more, and none of them before the end.
    (plan.network.stale_ppm, plan.network.stale_ns) = (1_000_000, 1_000_000 * MS);
    let report = run_plan::<RaftCore>(&plan, 1).expect("a plan");
    assert_eq!(report.failure, None);
    assert!(report.totals.deliveries > 15_000, "{} messages are kept, as many as arrive", report.totals.deliveries);
}
