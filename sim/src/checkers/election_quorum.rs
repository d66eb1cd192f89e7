//! A leader has got the votes of a quorum. The quorum is one of the configuration in force in the leader's own log, and
//! in a joint configuration of both halves (§6).
//!
//! Only votes that were sent count. So a leader is noticed that counts the vote of a learner, or one vote twice.
//!
//! A configuration that takes effect [when it is applied](crate::raft::Rules::members_when_applied) may be one behind
//! the log, since the quorums of neighbours overlap. If it is further behind, the others may elect a second leader.

use litemap::LiteMap;

use super::About;
use crate::base::{Membership, NodeId, NodeSet};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Claim, Promise};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer};

const NAME: &str = "election_quorum";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "a leader was granted votes by a quorum; in a joint configuration, by a majority of both the old and the new voters",
}];

/// Checks that `node` was elected by a quorum. It leads `term` and uses the configuration `membership`. `voters` have
/// sent it their votes. They include the node itself, if it has voted for itself.
///
/// # Errors
/// Where `voters` are no quorum.
pub(super) fn check_elected(node: NodeId, term: u64, membership: Membership, voters: NodeSet) -> Checked {
    if membership.is_quorum(voters) {
        return Ok(());
    }
    Err(Finding::TooFewVotes { node, term, voters: voters.into(), membership }.boxed())
}

/// Remembers all votes that were sent.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker {
    /// By term and voter: the candidates that were sent the vote. `one_vote` objects if there are several.
    sent: LiteMap<(u64, NodeId), NodeSet>,
}

impl Observer for Checker {
    fn claimed(&mut self, _: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        if let Claim::Promises(Promise::Vote { term, candidate }) = claim {
            let candidates = self.sent.entry((term, node)).or_default();
            *candidates = candidates.with(candidate);
        }
        Ok(())
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        // Where no vote was ever seen, the subject does not say what its messages promise.
        if !change.is_elected || change.resumes || self.sent.is_empty() {
            return Ok(());
        }
        let (node, term) = (change.node, change.term());
        // A candidate does not send itself its own vote.
        let has_voted = |voter: &NodeId| {
            self.sent.get(&(term, *voter)).is_some_and(|candidates| candidates.contains(node))
                || *voter == node && change.now.term_and_vote.voted_for == Some(node)
        };
        let voters = NodeId::all(cluster.schedule.nodes).filter(has_voted).fold(NodeSet::default(), NodeSet::with);
        check_elected(node, term, cluster.view.won_by(change), voters)?;
        let configurations = &cluster.view.configurations;
        let others = NodeSet::all(cluster.schedule.nodes).difference(voters);
        match configurations.last_committed().filter(|last| configurations.logged(node).contains(last)) {
            Some((index, membership)) if cluster.subject.options.applies_members && membership.is_quorum(others) => {
                Err(Finding::OutdatedQuorum { node, term, voters: voters.into(), index, membership }.boxed())
            }
            _ => Ok(()),
        }
    }
}
