//! A server's term never falls, not even across a crash. Its commit index and the last entry that it has applied do not
//! fall while the server runs.

use super::About;
use crate::base::{NodeId, Violation};
use crate::subject::TermAndVote;
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer, Start};

pub(super) const ABOUT: &[About] = &[
    About { name: "monotonic_term", property: "a server's term never decreases, even across a crash" },
    About { name: "monotonic_commit", property: "a server's commit index never decreases between restarts" },
    About { name: "monotonic_applied", property: "a server's last applied index never decreases between restarts" },
];

/// Checks that the term of `node` never falls while it runs. It has changed from `before` to `now`.
///
/// # Errors
/// Where the term has fallen.
pub fn term(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
    if now >= before {
        return Ok(());
    }
    Err(Violation::found("monotonic_term", move || format!("{node}'s term falls from {before} to {now}")))
}

/// Checks that the term on the disk of `node` never falls. It has changed from `before` to `now`.
///
/// # Errors
/// Where the term has fallen.
pub fn term_on_disk(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
    if now >= before {
        return Ok(());
    }
    Err(Violation::found("monotonic_term", move || format!("the term on {node}'s disk falls from {before} to {now}")))
}

/// Checks that `node` restarts in the term on its disk, or a later one. It restarts in the term `found`, and its disk
/// has `durable`.
///
/// # Errors
/// Where the term on the disk is higher.
pub fn term_after_restart(node: NodeId, durable: u64, found: u64) -> Result<(), Box<Violation>> {
    if found >= durable {
        return Ok(());
    }
    Err(Violation::found("monotonic_term", move || format!("{node} restarts in term {found}, its disk says {durable}")))
}

/// Checks that the commit index of `node` never falls while it runs. It has changed from `before` to `now`.
///
/// # Errors
/// Where the commit index has fallen.
#[inline]
pub fn commit(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
    if now >= before {
        return Ok(());
    }
    Err(Violation::found("monotonic_commit", move || format!("{node}'s commit index falls from {before} to {now}")))
}

/// Checks that the index up to which `node` has applied entries never falls while it runs. It has changed from `before`
/// to `now`.
///
/// # Errors
/// Where the index has fallen.
#[inline]
pub fn applied(node: NodeId, before: u64, now: u64) -> Result<(), Box<Violation>> {
    if now >= before {
        return Ok(());
    }
    Err(Violation::found("monotonic_applied", move || format!("what {node} has applied falls from {before} to {now}")))
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(crate) struct Checker;

impl Observer for Checker {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        match (start.disk.state().term_and_vote, &start.found) {
            (Some(durable), Some(found)) => term_after_restart(start.node, durable.term, found.term_and_vote.term),
            _ => Ok(()),
        }
    }

    fn role_changed(&mut self, _: &Cluster, change: &Change) -> Checked {
        term(change.node, change.before.term_and_vote.term, change.term())
    }

    #[inline]
    fn commit_moved(&mut self, _: &Cluster, change: &Change) -> Checked {
        commit(change.node, change.before.commit_index, change.now.commit_index)
    }

    #[inline]
    fn stepped(&mut self, _: &Cluster, change: &Change) -> Checked {
        applied(change.node, change.before.applied_index, change.now.applied_index)
    }

    fn vote_written(&mut self, cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked {
        term_on_disk(node, cluster.view.nodes[node].durable.term, durable.term)
    }
}
