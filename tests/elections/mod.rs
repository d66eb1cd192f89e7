//! Elections under random plans. Proptest shrinks a plan that fails.

mod mutant;
mod plans;
#[path = "../../sim/src/support/property.rs"]
mod property;

use mutant::{Bug, Mutant};
use plans::{MS, any_plan};
use property::property;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, TestError, TestRunner};
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::campaign::Totals;
use sim::environment::Environment;
use sim::strategies::check_plan;
use sim::{Plan, Subject, run_plan};

#[test]
fn elections_hold_under_any_plan() {
    let result = TestRunner::new(property(500))
        .run(&(any_plan(), any::<u64>()), |(plan, seed)| check_plan::<RaftCore>(&plan, seed));
    if let Err(failure) = result {
        panic!("{failure}");
    }
}

/// These need a disk that loses durable entries, or fault points.
const BEYOND_THESE_PLANS: [&str; 4] = ["lost_logs", "lost_logs_noticed", "refused_snapshots", "replaced_snapshots"];

/// Among the features are the freedoms that `raft-core` gives its driver and its operator.
#[test]
fn the_plans_use_every_feature_that_their_faults_allow() {
    let (mut runner, mut totals) = (TestRunner::deterministic(), Totals::default());
    let counted = RaftCore::FEATURES.iter().enumerate().filter(|(_, name)| !RaftCore::MARKS.contains(name));
    let mut unused: Vec<_> = counted.collect();
    // The rarest needs a leader that is deposed while it loads a snapshot, and sends the same one when it leads again.
    for seed in 0..5_000 {
        let plan = any_plan().new_tree(&mut runner).expect("a plan").current();
        totals.add(&run_plan::<RaftCore>(&plan, seed).expect("a plan").totals);
        unused.retain(|(place, _)| totals.features.of(*place) == 0);
        if unused.len() == BEYOND_THESE_PLANS.len() {
            break;
        }
    }
    assert_eq!(unused.into_iter().map(|(_, name)| *name).collect::<Vec<_>>(), BEYOND_THESE_PLANS);
}

/// Runs the property on a mutant with `bug`, with all checkers on. Asserts that `checker` reports the shrunk case, and
/// that its plan is small.
///
/// A bug breaks several rules, and proptest accepts any failure while it shrinks. So only failures whose detail
/// contains `symptom` count.
///
/// Removing a node or a fault changes the timing of a run, so shrinking often stops at a local minimum. The search then
/// goes on with the next failing case.
fn assert_shrinks_to(bug: Bug, checker: &str, symptom: &str, is_small: fn(&Plan<Settings>) -> bool) {
    // Both limits are far above what a seed needs.
    const CASES: u32 = 20_000;
    const SEARCHES: u32 = 100;
    let failure_of = |plan: &Plan<Settings>, seed| {
        let failure = run_plan::<Mutant>(&bug.in_plan(plan), seed).expect("a plan").failure;
        failure.filter(|failure| failure.detail.contains(symptom))
    };
    let config = property(CASES);
    let mut runner = TestRunner::new(Config { cases: config.cases.max(CASES), ..config });
    for search in 1..=SEARCHES {
        let result = runner.run(&(any_plan(), any::<u64>()), |(plan, seed)| {
            prop_assert!(failure_of(&plan, seed).is_none());
            Ok(())
        });
        let Err(TestError::Fail(_, (plan, seed))) = result else { panic!("no run fails with '{symptom}': {result:?}") };
        let failure = failure_of(&plan, seed).expect("the shrunk case still fails");
        println!("search {search}: {}: {}\n{plan:#?}", failure.checker, failure.detail);
        assert_eq!(failure.checker, checker);
        if is_small(&plan) {
            return;
        }
    }
    panic!("none of {SEARCHES} failing cases has shrunk to a small plan");
}

/// The number of faults and operations in `plan`.
fn disturbances(plan: &Plan<Settings>) -> usize {
    plan.steps.len() + plan.operations.len()
}

#[test]
fn a_forgotten_vote_shrinks_to_one_crash() {
    assert_shrinks_to(Bug::ForgetsVote, "one_vote", "forgets that it voted", |plan| {
        plan.nodes <= 2 && disturbances(plan) == 1 && plan.duration_ns < 400 * MS
    });
}

#[test]
fn a_violation_of_election_safety_shrinks_to_three_nodes_without_faults() {
    assert_shrinks_to(Bug::CountsRefusals, "election_safety", "two leaders in term", |plan| {
        plan.nodes <= 3 && disturbances(plan) == 0 && plan.duration_ns < 400 * MS
    });
}

#[test]
fn a_violation_of_log_matching_shrinks_to_three_nodes_with_few_faults() {
    assert_shrinks_to(Bug::IgnoresPreviousTerm, "log_matching", "the entry before it", |plan| {
        plan.nodes <= 3 && disturbances(plan) <= 3 && plan.duration_ns < 1_000 * MS
    });
}
