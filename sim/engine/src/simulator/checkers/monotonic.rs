//! A server's term never falls, not even across a crash. Its commit index and the last entry that it has applied do not
//! fall while the server runs.

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::model::findings::rules::{check_term, check_term_after_restart};
use crate::simulator::subject::TermAndVote;
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer, Start};

pub(super) const DEFINITIONS: &[Definition] = &[
    Definition::new("monotonic_term", "a server's term never decreases, even across a crash")
        .source("Raft paper, section 5.1")
        .needs(&[Part::State])
        .uses(&[Part::Disks]),
    Definition::new("monotonic_commit", "a server's commit index never decreases between restarts")
        .source("Raft paper, figure 2")
        .needs(&[Part::State]),
    Definition::new("monotonic_applied", "a server's last applied index never decreases between restarts")
        .source("Raft paper, figure 2")
        .needs(&[Part::State])
        .uses(&[Part::AppliedIndex]),
];

/// Checks that the term on the disk of `node` never falls. It has changed from `before` to `now`.
///
/// # Errors
/// If the term has fallen.
pub(super) fn check_term_on_disk(node: NodeId, before: u64, now: u64) -> Checked {
    if now >= before {
        return Ok(());
    }
    Err(Finding::DurableTermFalls { node, before, now }.boxed())
}

/// Checks that the commit index of `node` never falls while it runs. It has changed from `before` to `now`.
///
/// # Errors
/// If the commit index has fallen.
#[inline]
pub(super) fn check_commit(node: NodeId, before: u64, now: u64) -> Checked {
    if now >= before {
        return Ok(());
    }
    Err(Finding::CommitFalls { node, before, now }.boxed())
}

/// Checks that the index up to which `node` has applied entries never falls while it runs. It has changed from `before`
/// to `now`.
///
/// # Errors
/// If the index has fallen.
#[inline]
pub(super) fn check_applied(node: NodeId, before: u64, now: u64) -> Checked {
    if now >= before {
        return Ok(());
    }
    Err(Finding::AppliedFalls { node, before, now }.boxed())
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        match (start.disk.state().term_and_vote, &start.found) {
            (Some(durable), Some(found)) => {
                check_term_after_restart(start.node, durable.term, found.term_and_vote.term)
            }
            _ => Ok(()),
        }
    }

    fn role_changed(&mut self, _: &Cluster, change: &Change) -> Checked {
        check_term(change.node, change.before.term_and_vote.term, change.term())
    }

    #[inline]
    fn commit_moved(&mut self, _: &Cluster, change: &Change) -> Checked {
        check_commit(change.node, change.before.commit_index, change.now.commit_index)
    }

    #[inline]
    fn stepped(&mut self, _: &Cluster, change: &Change) -> Checked {
        check_applied(change.node, change.before.applied_index, change.now.applied_index)
    }

    fn vote_written(&mut self, cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked {
        check_term_on_disk(node, cluster.view.nodes[node].durable.term, durable.term)
    }
}
