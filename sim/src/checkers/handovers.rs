//! A leader asks another server to campaign at once only if that server has a vote, and has acknowledged the leader's
//! whole log (dissertation §3.10).
//!
//! A server without a vote would do nothing, while the leader accepts no proposals. A server that lacks entries may
//! lose the election after all servers have moved to its term, or win it and remove these entries from the other logs.
//! A leader that has lost its own vote is an exception: it must step down in favour of a voter, and cannot wait until
//! that one has everything.

use super::About;
use crate::base::{Membership, NodeId, Violation};
use crate::subject::{AnyAdapter, Claim};
use crate::world::{Checked, Cluster, Observer};

const NAME: &str = "handovers";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "a leader that is a voter transfers leadership only to a voter that has acknowledged its whole log",
}];

/// Checks that `leader` asks only a voter to campaign. It asks `to`, and uses the configuration `membership`.
///
/// # Errors
/// Where `to` has no vote in this configuration.
pub fn to_voter(leader: NodeId, to: NodeId, membership: Membership) -> Result<(), Box<Violation>> {
    if membership.is_voter(to) {
        return Ok(());
    }
    Err(Violation::new(NAME, format!("{leader} asks {to} to take its place, which has no vote in {membership}")))
}

/// Checks that `leader` asks only a node that has its whole log to campaign. It asks `to`, which has acknowledged all
/// entries up to `acknowledged` in this term. The leader's log ends at `last_index`.
///
/// # Errors
/// Where `to` has not acknowledged the whole log.
pub fn asked(leader: NodeId, to: NodeId, last_index: u64, acknowledged: u64) -> Result<(), Box<Violation>> {
    if acknowledged >= last_index {
        return Ok(());
    }
    Err(Violation::found(NAME, move || {
        format!(
            "{leader}, whose log ends at {last_index}, asks {to} to take its place, which has acknowledged no more than \
             {acknowledged}"
        )
    }))
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(crate) struct Checker;

impl Observer for Checker {
    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        let Claim::HandsOver { term, to } = claim else { return Ok(()) };
        let membership = cluster.membership_of(node);
        // A leader that has lost its vote steps down at once.
        if !membership.is_voter(node) {
            return Ok(());
        }
        to_voter(node, to, membership)?;
        asked(node, to, cluster.seen(node).last_index, cluster.view.nodes[to].acknowledged.in_term(term))
    }
}
