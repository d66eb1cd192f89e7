//! Some plans end with the loss of a snapshot.

use sim::faults::{Aim, Effect, Moment, Step};
use sim::plan::Plan;
use sim::raft::scenario;
use sim::run::run_seed;
use sim::{FaultClass, Nemesis, Scenario};

use super::Server;
use super::bug::Bug;

/// Those of the first 100 seeds that end with the loss of a snapshot.
fn aimed_seeds(scenario: Scenario<Server>) -> Vec<u64> {
    let scenario = scenario.with_long_runs(0);
    let is_loss = |step: &Step| {
        let is_aimed = step.trigger().is_some_and(|it| it.aim == Aim::Peer && matches!(it.moment, Moment::Sent { .. }));
        is_aimed && step.has(|effect| matches!(effect, Effect::OneWayPartition { .. }))
    };
    // The first loss and a later one are two steps in a row.
    let is_pair = |pair: &[Step]| pair.iter().all(is_loss) && pair[0].at_ns == pair[1].at_ns;
    let has_loss = |plan: Plan<usize>| plan.small_knobs == u64::MAX && plan.steps.windows(2).any(is_pair);
    (0..100).filter(|seed| has_loss(scenario.plan(*seed))).collect()
}

#[test]
fn several_of_a_hundred_seeds_find_a_snapshot_that_is_never_resent() {
    let [right, wrong] = [Bug::None, Bug::SnapshotNeverResent].map(|bug| scenario(Nemesis::raft(), bug as usize));
    let checker = |scenario: &Scenario<Server>, seed| Some(run_seed(scenario, seed).expect("a plan").failure?.checker);
    let stalls = aimed_seeds(scenario(Nemesis::raft(), Bug::SnapshotNeverResent as usize))
        .into_iter()
        .filter(|seed| checker(&wrong, *seed).as_deref() == Some("liveness"));
    assert_eq!(Vec::from_iter(stalls.take(4).map(|seed| checker(&right, seed))), [None, None, None, None]);
}

#[test]
fn no_snapshot_is_lost_by_a_fault_that_the_nemesis_lacks() {
    for lacking in [FaultClass::Partition, FaultClass::OneWayPartition, FaultClass::Ambush] {
        let mut nemesis = Nemesis::raft();
        nemesis.faults.retain(|class| *class != lacking);
        assert!(aimed_seeds(scenario(nemesis, Bug::None as usize)).is_empty(), "{lacking:?}");
    }
}

#[test]
fn a_scenario_without_fault_points_keeps_its_knobs() {
    assert!(aimed_seeds(scenario(Nemesis::raft(), Bug::None as usize).without_buggify()).is_empty());
}
