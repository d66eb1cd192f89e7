//! A feature of `raft-core` is counted only in runs in which it can take effect.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::campaign::Totals;
use sim::faults::Effect;
use sim::{NodeSet, Plan, Subject, run_plan};

/// How often each of `features` is counted in 150 runs of a scenario, whose plans `change` alters.
fn counts<const N: usize>(scenario: &str, features: [&str; N], change: impl Fn(&mut Plan<Settings>)) -> [u64; N] {
    let scenario = catalogue::find::<RaftCore>(scenario, None).expect("the catalogue has it");
    let mut totals = Totals::default();
    for seed in 0..150 {
        let mut plan = scenario.plan(seed);
        // An upgrade would bring other settings, and the healed phase was drawn for the unchanged plan.
        plan.steps.retain(|timed| !timed.has(|effect| matches!(effect, Effect::Upgrade)));
        plan.recovery = None;
        change(&mut plan);
        let report = run_plan::<RaftCore>(&plan, seed).expect("the plan is valid");
        assert_eq!(report.failure, None);
        totals.add(&report.totals);
    }
    features.map(|name| totals.features.of(RaftCore::FEATURES.iter().position(|known| *known == name).expect(name)))
}

#[test]
fn features_that_the_settings_turn_off_are_never_counted() {
    let features = ["step_downs", "lease_reads", "forwarded_reads", "promotions", "priority_refusals"];
    assert!(!counts("swarm", features, |_| {}).contains(&0));
    let without = counts("swarm", features, |plan| {
        plan.settings.check_quorum = NodeSet::default();
        plan.settings.lease_clock_drift_ppm = None;
        plan.settings.forward_reads = false;
        plan.settings.promotes = false;
        plan.settings.preferred = NodeSet::default();
    });
    assert_eq!(without, [0; 5]);
}

#[test]
fn an_operators_transfer_is_no_handover_of_a_slow_disk() {
    let [transfers, handovers] = counts("transfers", ["transfers", "slow_disk_handovers"], |plan| {
        plan.steps.clear();
        plan.disk.write_ns = (0, 0);
    });
    assert!(transfers > 0);
    assert_eq!(handovers, 0);
}

#[test]
fn the_swarm_takes_each_kind_of_number_across_a_limit() {
    let counted = counts("swarm", ["large_terms", "large_indexes", "large_rounds", "large_times"], |_| {});
    assert!(!counted.contains(&0), "{counted:?}");
}

#[test]
fn only_the_scenario_with_all_faults_and_operations_must_reach_the_rare_states() {
    let all = catalogue::all::<RaftCore>(None);
    let with_marks: Vec<&str> = all.iter().filter(|scenario| !scenario.marks.is_empty()).map(|it| it.name).collect();
    assert_eq!(with_marks, ["swarm"]);
}
