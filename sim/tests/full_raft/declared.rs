//! The same Raft with rules that it does not keep.

use std::collections::BTreeSet;

use sim::plan::Outside;
use sim::raft::{Node, scenario};
use sim::{Nemesis, OperationClass, Scenario, run_seed};

use super::adapter::Kv;
use super::bug::Bug;
use super::raft::{ELECTION, Raft};
use crate::harness::healed::plan;

/// How a run without faults fails, under [these rules](Kv). `then` is asked of the settled cluster.
fn failure<const IS_STRICT: bool, const DECLARES_ALL: bool>(bug: Bug, then: Option<OperationClass>) -> String {
    failure_without::<IS_STRICT, DECLARES_ALL>(bug, then, &[])
}

fn failure_without<const IS_STRICT: bool, const DECLARES_ALL: bool>(
    bug: Bug,
    then: Option<OperationClass>,
    names: &[&str],
) -> String {
    let mut plan = plan(3, bug as usize, &[Outside::Down]);
    plan.recovery.iter_mut().for_each(|heal| (heal.election_timeout_ns, heal.then) = (ELECTION, then));
    let scenario = Scenario::<Node<Raft<Kv<IS_STRICT, DECLARES_ALL>>>>::new("plan", "", &[], move |_| plan.clone());
    let report = run_seed(&scenario.without(names), 0).expect("a plan");
    report.failure.map_or(String::new(), |failure| failure.signature)
}

#[test]
fn one_ignored_transfer_fails_only_under_strict_rules() {
    let transfer = Some(OperationClass::TransferLeadership);
    let strict = failure::<true, false>(Bug::None, transfer);
    assert!(strict.starts_with("liveness/no_progress/failed_transfer"), "{strict}");
    assert_eq!(failure_without::<false, false>(Bug::None, transfer, &["retry"]), "");
}

#[test]
fn a_follower_must_name_its_leader_if_hints_are_declared() {
    let declared = failure::<false, true>(Bug::GivesNoHints, None);
    assert!(declared.starts_with("members_serve/"), "{declared}");
    assert_eq!([failure::<false, true>(Bug::None, None), failure::<true, false>(Bug::GivesNoHints, None)], ["", ""]);
}

#[test]
fn a_transfer_a_change_and_a_relayed_read_must_succeed_unless_the_test_opts_out() {
    let (transfer, change) = (Some(OperationClass::TransferLeadership), Some(OperationClass::ChangeMembership));
    for (bug, then, signature) in [
        (Bug::None, transfer, "liveness/transfer_never_succeeds"),
        (Bug::RefusesChanges, change, "liveness/change_never_succeeds"),
        (Bug::RelaysInVain, None, "members_serve/"),
    ] {
        let found = failure::<false, false>(bug, then);
        assert!(found.starts_with(signature), "{bug:?}: {found}");
        assert_eq!(failure_without::<false, false>(bug, then, &["retry", "members_serve"]), "", "{bug:?}");
    }
    assert_eq!(failure::<false, true>(Bug::RefusesThreeChanges, change), "");
}

#[test]
fn a_sticky_leader_must_also_accept_a_new_voter() {
    let scenario = scenario::<Node<Raft<Kv<false, true>>>>(Nemesis::raft(), Bug::RefusesNewVoters as usize);
    let has_change = |seed: &u64| scenario.plan(*seed).recovery.is_some_and(|heal| heal.then.is_some());
    let failure = (0..500).filter(has_change).find_map(|seed| run_seed(&scenario, seed).expect("a plan").failure);
    assert_eq!(failure.expect("a failure").signature, "liveness/change_never_succeeds");
}

#[test]
fn clusters_of_one_and_two_run_unless_the_test_opts_out() {
    let smallest = |nemesis, without: &[&str]| {
        let scenario = scenario::<Node<Raft<Kv>>>(nemesis, 0).without(without);
        let sizes = BTreeSet::from_iter((0..100).map(|seed| scenario.plan(seed).nodes));
        Vec::from_iter(sizes.into_iter().take(2))
    };
    assert_eq!([smallest(Nemesis::raft(), &[]), smallest(Nemesis::raft(), &["small_clusters"])], [[1, 2], [3, 4]]);
    assert_eq!(smallest(Nemesis { nodes: vec![(5, 1)], ..Nemesis::raft() }, &[]), [5]);
}
