//! The same Raft with rules that it does not keep.

use std::collections::BTreeSet;

use sim::raft::{Node, scenario};
use sim::{Nemesis, OperationClass, Outside, run_plan};

use super::adapter::Kv;
use super::bug::Bug;
use super::raft::{ELECTION, Raft};
use crate::checkers::advice::output_of;
use crate::harness::healed::plan;

/// How a run without faults fails, under [these rules](Kv). `then` is asked of the settled cluster.
fn failure<const IS_STRICT: bool, const DECLARES_ALL: bool>(bug: Bug, then: Option<OperationClass>) -> String {
    let mut plan = plan(3, bug as usize, &[Outside::Down]);
    plan.heal.iter_mut().for_each(|heal| (heal.election_timeout_ns, heal.then) = (ELECTION, then));
    let report = run_plan::<Node<Raft<Kv<IS_STRICT, DECLARES_ALL>>>>(&plan, 0).expect("a plan");
    report.failure.map_or(String::new(), |failure| failure.signature)
}

#[test]
fn an_ignored_transfer_fails_only_under_strict_rules() {
    let transfer = Some(OperationClass::TransferLeadership);
    let strict = failure::<true, false>(Bug::None, transfer);
    assert!(strict.starts_with("liveness: n# was to be given the leadership"), "{strict}");
    assert_eq!(failure::<false, false>(Bug::None, transfer), "");
}

#[test]
fn a_follower_must_name_its_leader_if_hints_are_declared() {
    let declared = failure::<false, true>(Bug::GivesNoHints, None);
    assert!(declared.starts_with("members_serve: "), "{declared}");
    assert_eq!([failure::<false, true>(Bug::None, None), failure::<true, false>(Bug::GivesNoHints, None)], ["", ""]);
}

#[test]
fn a_transfer_a_change_and_a_relayed_read_must_succeed_if_retries_are_declared() {
    let (transfer, change) = (Some(OperationClass::TransferLeadership), Some(OperationClass::ChangeMembership));
    for (bug, then, signature) in [
        (Bug::None, transfer, "liveness: TransferNeverSucceeds"),
        (Bug::RefusesChanges, change, "liveness: ChangeNeverSucceeds"),
        (Bug::RelaysInVain, None, "members_serve: "),
    ] {
        let declared = failure::<false, true>(bug, then);
        assert!(declared.starts_with(signature), "{bug:?}: {declared}");
        assert_eq!(failure::<false, false>(bug, then), "", "{bug:?}");
    }
    assert_eq!(failure::<false, true>(Bug::RefusesThreeChanges, change), "");
}

#[test]
fn a_sticky_leader_must_also_accept_a_new_voter() {
    let scenario = scenario::<Node<Raft<Kv<false, true>>>>(Nemesis::raft(), Bug::RefusesNewVoters as usize);
    let has_change = |seed: &u64| scenario.plan(*seed).heal.is_some_and(|heal| heal.then.is_some());
    let failure = (0..500).filter(has_change).find_map(|seed| sim::run_seed(&scenario, seed).expect("a plan").failure);
    assert_eq!(failure.expect("a failure").signature, "liveness: ChangeNeverSucceeds");
}

#[test]
fn clusters_of_one_and_two_run_only_if_they_are_declared() {
    fn smallest<const DECLARES_ALL: bool>(nemesis: Nemesis) -> Vec<u8> {
        let scenario = scenario::<Node<Raft<Kv<false, DECLARES_ALL>>>>(nemesis, 0);
        let sizes = BTreeSet::from_iter((0..100).map(|seed| scenario.plan(seed).nodes));
        sizes.into_iter().take(2).collect()
    }
    assert_eq!([smallest::<false>(Nemesis::raft()), smallest::<true>(Nemesis::raft())], [[3, 4], [1, 2]]);
    assert_eq!(smallest::<true>(Nemesis { nodes: vec![(5, 1)], ..Nemesis::raft() }), [5]);
}

#[test]
#[ignore = "the next test starts it"]
fn passes_without_declarations() {
    sim::raft::check::<Node<Raft<Kv<false, false>>>>(2);
}

#[test]
#[ignore = "the next test starts it"]
fn passes_with_all_declarations() {
    sim::raft::check::<Node<Raft<Kv<false, true>>>>(12);
}

#[test]
fn a_passing_test_names_what_it_has_not_tried() {
    let line = "Not tried: clusters of 1 or 2 (Rules::small_clusters), retries (Rules::retries_succeed).";
    let without = output_of("full_raft::declared::passes_without_declarations");
    assert!(without.contains(line), "{without}");
    let with = output_of("full_raft::declared::passes_with_all_declarations");
    assert!(!with.contains("Not tried") && with.contains("retry") && with.contains("leftovers"), "{with}");
}
