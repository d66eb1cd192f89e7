//! The checkers without a world: users feed them facts from tests and tools of their own. Each test has a lawful fact
//! and one that the checker must refuse.

mod clients;
mod elections;
mod logs;
mod members;

use std::fmt::Debug;

use sim::checkers::{ALL, About};
use sim::{LogEntry, Membership, NodeId, NodeSet, Violation};

const N1: NodeId = NodeId(0);
const N2: NodeId = NodeId(1);
const N3: NodeId = NodeId(2);

fn of_three() -> Membership {
    Membership::of_all(3)
}

fn set(nodes: &[NodeId]) -> NodeSet {
    nodes.iter().copied().fold(NodeSet::default(), NodeSet::with)
}

/// A log whose entries have these terms.
fn log(terms: &[u64]) -> Vec<LogEntry> {
    (1..).zip(terms).map(|(index, &term)| LogEntry { term, digest: 1_000 * term + index }).collect()
}

/// Asserts that the checker of this name refused the fact.
#[track_caller]
fn refuses<T: Debug>(checker: &str, verdict: Result<T, Box<Violation>>) {
    let Violation { checker: found, detail } = *verdict.expect_err("it cannot be");
    assert_eq!(found, checker);
    assert!(!detail.is_empty());
    assert!(ALL.iter().any(|About { name, property }| *name == checker && !property.is_empty()), "{checker}");
}

#[test]
fn configurations_know_their_quorums() {
    let joint = Membership { voters: set(&[N1]), outgoing: set(&[N1, N2, N3]), learners: NodeSet(8) };
    assert!(joint.is_joint() && joint.is_quorum(set(&[N1, N2])) && !joint.is_quorum(set(&[N1])));
    assert!(joint.is_voter(N2) && joint.is_learner(NodeId(3)) && joint.members() == NodeSet::all(4));
}
