//! A leader asks another server to campaign at once only if that server has a vote, and has acknowledged the leader's
//! whole log (dissertation §3.10).
//!
//! A server without a vote would do nothing, while the leader accepts no proposals. A server that lacks entries may
//! lose the election after all servers have moved to its term, or win it and remove these entries from the other logs.
//! A leader that has lost its own vote is an exception: it must step down in favour of a voter, and cannot wait until
//! that voter has the whole log.
//!
//! The message may wait for a write, while the leader gives up the transfer and appends more. So it is enough if the
//! server has the log that the leader had when it was asked for the transfer.

use super::{Definition, Part};
use crate::base::{Membership, NodeId};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Claim};
use crate::simulator::world::{Checked, Cluster, Observer, Start};

const NAME: &str = "handovers";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "a leader that is a voter transfers leadership only to a voter that has acknowledged its whole log",
)
.source("Raft dissertation, section 3.10")
.needs(&[Part::Claims])];

/// Checks that `leader` asks only a voter to campaign. It asks `to`, and uses the configuration `membership`.
///
/// # Errors
/// If `to` has no vote in this configuration.
pub(super) fn check_to_voter(leader: NodeId, to: NodeId, membership: Membership) -> Checked {
    if membership.is_voter(to) {
        return Ok(());
    }
    Err(Finding::HandoverToNonVoter { leader, to, membership }.boxed())
}

/// Checks that `leader` asks only a node that has its whole log to campaign. It asks `to`, which has acknowledged all
/// entries up to `acknowledged` in this term. The leader's log ends at `last_index`.
///
/// # Errors
/// If `to` has not acknowledged the whole log.
pub(super) fn check_asked(leader: NodeId, to: NodeId, last_index: u64, acknowledged: u64) -> Checked {
    if acknowledged >= last_index {
        return Ok(());
    }
    Err(Finding::EarlyHandover { leader, last: last_index, to, acknowledged }.boxed())
}

/// Checks both rules for a transfer from `node`, the leader of `term`, to `to`. Uses the last state that `node` showed.
#[cold]
fn check_transfer(cluster: &Cluster, node: NodeId, term: u64, to: NodeId) -> Checked {
    let membership = cluster.membership_of(node);
    // A leader that has lost its vote steps down at once.
    if !membership.is_voter(node) {
        return Ok(());
    }
    let acknowledged = cluster.view.nodes[to].acknowledged.in_term(term);
    // It is enough if `to` has the log that the leader had when an operator asked for this transfer.
    let was_right = |&(asked_in, voter, last): &_| asked_in == term && voter == to && acknowledged >= last;
    if cluster.view.asked_transfers.iter().any(was_right) {
        return Ok(());
    }
    check_to_voter(node, to, membership)?;
    check_asked(node, to, cluster.seen(node).last_index, acknowledged)
}

/// The checker.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker {
    /// The sender, the term and the target of each transfer that looks wrong in the state before the current step. The
    /// step may have changed the configuration first, so these are checked again when it ends.
    doubtful: Vec<(NodeId, u64, NodeId)>,
}

impl Observer for Checker {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        self.doubtful.retain(|(sender, ..)| *sender != start.node);
        Ok(())
    }

    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        if let Claim::HandsOver { term, to } = claim
            && check_transfer(cluster, node, term, to).is_err()
        {
            self.doubtful.push((node, term, to));
        }
        Ok(())
    }

    #[inline]
    fn step_ended(&mut self, cluster: &Cluster, node: NodeId, _: Option<u64>) -> Checked {
        if self.doubtful.is_empty() {
            return Ok(());
        }
        let mut own = self.doubtful.extract_if(.., |(sender, ..)| *sender == node);
        own.try_for_each(|(node, term, to)| check_transfer(cluster, node, term, to))
    }
}
