//! Sequences of decisions that must be rejected, and correct ones that are close to them.

use super::{N1, N2, N3, assert_rejected};
use crate::base::NodeId;
use crate::model::findings::{Checked, Finding};
use crate::simulator::checkers::decided::Decided;

const NAME: &str = "decided";

/// Clients have asked for the commands 1 to 9.
fn asked() -> Decided {
    let mut decided = Decided::default();
    (1..10).for_each(|digest| decided.record_request(digest));
    decided
}

/// `node` shows all that it has decided.
fn shows(decided: &mut Decided, node: NodeId, sequence: &[u64]) -> Checked<usize> {
    decided.check_shows(node, 1, sequence.iter().copied()).map(<[_]>::len)
}

fn after(history: &[(NodeId, &[u64])]) -> Decided {
    let mut decided = asked();
    for (node, sequence) in history {
        shows(&mut decided, *node, sequence).expect("it is lawful so far");
    }
    decided
}

#[test]
fn another_command_at_a_position_that_somebody_has_decided_is_rejected() {
    let mut decided = after(&[(N1, &[1, 2])]);
    let expected = Finding::DecidesOtherwise { node: N3, digest: 3, index: 2, other: N1, decided: 2 };
    assert_rejected(shows(&mut decided, N3, &[1, 3]), NAME, &expected);
}

#[test]
fn no_command_in_the_place_of_one_is_rejected() {
    let expected = Finding::DecidesOtherwise { node: N2, digest: 0, index: 1, other: N1, decided: 1 };
    assert_rejected(shows(&mut after(&[(N1, &[1])]), N2, &[0]), NAME, &expected);
}

#[test]
fn two_nodes_that_decide_in_another_order_are_rejected() {
    let expected = Finding::DecidesOtherwise { node: N2, digest: 2, index: 1, other: N1, decided: 1 };
    assert_rejected(shows(&mut after(&[(N1, &[1, 2])]), N2, &[2, 1]), NAME, &expected);
}

#[test]
fn a_node_that_decides_otherwise_after_a_restart_is_rejected() {
    let mut decided = after(&[(N1, &[1, 2])]);
    decided.record_start(N1);
    let expected = Finding::DecidesOtherwise { node: N1, digest: 3, index: 2, other: N1, decided: 2 };
    assert_rejected(shows(&mut decided, N1, &[1, 3]), NAME, &expected);
}

#[test]
fn a_whole_cluster_that_decides_otherwise_after_a_restart_is_rejected() {
    let mut decided = after(&[(N1, &[1]), (N2, &[1]), (N3, &[1])]);
    [N1, N2, N3].into_iter().for_each(|node| decided.record_start(node));
    let expected = Finding::DecidesOtherwise { node: N2, digest: 4, index: 1, other: N1, decided: 1 };
    assert_rejected(shows(&mut decided, N2, &[4]), NAME, &expected);
}

#[test]
fn a_decision_that_is_taken_back_is_rejected() {
    let expected = Finding::DecidesLess { node: N1, now: 1, before: 2 };
    assert_rejected(shows(&mut after(&[(N1, &[1, 2])]), N1, &[1]), NAME, &expected);
}

#[test]
fn the_last_decision_taken_back_is_noticed_by_asking_for_it_alone() {
    let mut decided = after(&[(N1, &[1, 2])]);
    let expected = Finding::DecidesLess { node: N1, now: 1, before: 2 };
    assert_rejected(decided.check_shows(N1, 2, std::iter::empty()).map(<[_]>::len), NAME, &expected);
}

#[test]
fn a_command_that_nobody_has_asked_for_is_rejected() {
    let expected = Finding::DecidesUnasked { node: N1, digest: 77, index: 2 };
    assert_rejected(shows(&mut asked(), N1, &[1, 77]), NAME, &expected);
}

#[test]
fn a_node_may_be_behind_and_catch_up() {
    let mut decided = after(&[(N1, &[1, 2, 3]), (N2, &[1])]);
    assert_eq!(shows(&mut decided, N2, &[1, 2, 3]).expect("it is so"), 0);
}

#[test]
fn a_decision_is_reported_as_new_once() {
    let mut decided = after(&[(N1, &[1])]);
    assert_eq!(shows(&mut decided, N2, &[1, 2, 0]).expect("it is so"), 2);
    assert_eq!(shows(&mut decided, N1, &[1, 2, 0]).expect("it is so"), 0);
}

#[test]
fn a_node_that_starts_again_may_have_forgotten_all() {
    let mut decided = after(&[(N1, &[1, 2])]);
    decided.record_start(N1);
    assert_eq!(shows(&mut decided, N1, &[]).expect("it is so"), 0);
    assert_eq!(shows(&mut decided, N1, &[1]).expect("it is so"), 0);
}
