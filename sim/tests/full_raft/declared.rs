//! The same Raft with rules that it does not keep.

use sim::raft::Node;
use sim::{OperationClass, Outside, run_plan};

use super::adapter::Kv;
use super::bug::Bug;
use super::raft::{ELECTION, Raft};
use crate::harness::healed::plan;

/// How a run without faults fails, under [these rules](Kv). `then` is asked of the settled cluster.
fn failure<const IS_STRICT: bool, const HAS_HINTS: bool>(bug: Bug, then: Option<OperationClass>) -> String {
    let mut plan = plan(3, bug as usize, &[Outside::Down]);
    plan.heal.iter_mut().for_each(|heal| (heal.election_timeout_ns, heal.then) = (ELECTION, then));
    let report = run_plan::<Node<Raft<Kv<IS_STRICT, HAS_HINTS>>>>(&plan, 0).expect("a plan");
    report.failure.map_or(String::new(), |failure| failure.signature)
}

#[test]
fn an_ignored_transfer_fails_only_under_strict_rules() {
    let transfer = Some(OperationClass::TransferLeadership);
    let strict = failure::<true, false>(Bug::None, transfer);
    assert!(strict.starts_with("liveness: n# was to be given the leadership"), "{strict}");
    assert_eq!(failure::<false, true>(Bug::None, transfer), "");
}

#[test]
fn a_follower_must_name_its_leader_if_hints_are_declared() {
    let declared = failure::<false, true>(Bug::GivesNoHints, None);
    assert!(declared.starts_with("members_serve: "), "{declared}");
    assert_eq!([failure::<false, true>(Bug::None, None), failure::<true, false>(Bug::GivesNoHints, None)], ["", ""]);
}
