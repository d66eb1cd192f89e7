//! In one run of three, an operator asks for something every few round trips.

use sim::Nemesis;
use sim::faults::Effect;
use sim::plan::{Operation, Plan};
use sim::raft::scenario;

use super::Server;
use super::bug::Bug;
use super::raft::ELECTION;

/// It has at least four operations in each election timeout.
fn is_busy(plan: &Plan<usize>) -> bool {
    plan.operations.iter().filter(|timed| timed.at_ns < 10 * ELECTION.1).count() >= 40
}

#[test]
fn a_third_of_the_plans_with_operations_is_busy_with_those_that_the_rules_declare() {
    let scenario = scenario::<Server>(Nemesis::raft(), Bug::None as usize);
    let plans = Vec::from_iter((0..90).map(|seed| scenario.plan(seed)).filter(is_busy));
    assert!((20..=30).contains(&plans.len()), "{}", plans.len());
    for plan in plans {
        assert!(plan.operations.iter().all(|timed| matches!(timed.operation, Operation::ChangeMembership { .. })));
        let begins_with_operation = |at_ns| plan.operations.iter().any(|timed| timed.at_ns == at_ns);
        let mut points =
            plan.steps.iter().filter(|timed| timed.has(|effect| matches!(effect, Effect::FaultPoints { .. })));
        assert!(points.any(|timed| begins_with_operation(timed.at_ns)));
    }
}

#[test]
fn a_scenario_without_fault_points_gets_none_and_keeps_its_knobs() {
    let scenario = scenario::<Server>(Nemesis::raft(), Bug::None as usize).without_buggify();
    let plans = Vec::from_iter((0..30).map(|seed| scenario.plan(seed)).filter(is_busy));
    let mut faults = plans.iter().flat_map(Plan::faults);
    assert!(!plans.is_empty());
    assert!(faults.all(|fault| !matches!(fault.effect, Effect::FaultPoints { .. })));
    assert!(plans.iter().all(|plan| plan.small_knobs == 0));
}
