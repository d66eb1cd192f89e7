//! A leader was granted votes by a quorum of the latest configuration in its own log. In a joint configuration, it
//! needs a majority of both the old and the new voters (§6).
//!
//! Only votes that were sent count. So this catches a leader that counts the vote of a learner, or one vote twice.
//!
//! If configurations take effect when they are applied, a candidate may use
//! the one before the latest, since the quorums of consecutive configurations overlap. If it uses an older one, the
//! other servers may elect a second leader.

use litemap::LiteMap;

use super::{Definition, Part};
use crate::base::{Membership, NodeId, NodeSet};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Claim, Promise};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer};

const NAME: &str = "election_quorum";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "a leader was granted votes by a quorum; in a joint configuration, by a majority of both the old and the \
               new voters",
)
.source("Raft paper, section 5.2 and figure 3")
.needs(&[Part::Claims])];

/// Checks that `node` was elected by a quorum. It leads `term` and uses the configuration `membership`. `voters` have
/// sent it their votes. They include the node itself, if it has voted for itself.
///
/// # Errors
/// If `voters` are no quorum.
pub(super) fn check_elected(node: NodeId, term: u64, membership: Membership, voters: NodeSet) -> Checked {
    if membership.is_quorum(voters) {
        return Ok(());
    }
    Err(Finding::TooFewVotes { node, term, voters: voters.into(), membership }.boxed())
}

/// Remembers all votes that were sent.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker {
    /// By term and voter: the candidates that were sent the vote. `one_vote` fails the run if there are several.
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
        // A leader that resumes an earlier term was checked when it won. If no vote was ever seen, the subject does not
        // report which messages are votes.
        if !change.is_elected || change.resumes || self.sent.is_empty() {
            return Ok(());
        }
        let node = change.node;
        let term = change.term();
        let has_voted = |voter: &NodeId| {
            let has_sent_vote = self.sent.get(&(term, *voter)).is_some_and(|candidates| candidates.contains(node));
            // A candidate does not send itself its own vote.
            has_sent_vote || (*voter == node && change.now.term_and_vote.voted_for == Some(node))
        };
        let voters: NodeSet = NodeId::all(cluster.plan.nodes).filter(has_voted).collect();
        check_elected(node, term, cluster.view.won_by(change), voters)?;

        // The node may have won by an outdated configuration. Then the nodes that did not vote for it must not be a
        // quorum of the last committed configuration, if its log has that one.
        let configurations = &cluster.view.configurations;
        let others = NodeSet::all(cluster.plan.nodes).difference(voters);
        match configurations.last_committed().filter(|last| configurations.logged(node).contains(last)) {
            Some((index, membership)) if cluster.subject.options.applies_members && membership.is_quorum(others) => {
                Err(Finding::OutdatedQuorum { node, term, voters: voters.into(), index, membership }.boxed())
            }
            _ => Ok(()),
        }
    }
}
