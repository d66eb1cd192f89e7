//! A server votes for at most one candidate in a term, first come, first served (§5.2).
//!
//! A server has cast a vote once it sends it, or counts it for itself. From then on, its memory and its disk must keep
//! that vote. Until then, the field for the vote may change. For example, a server may write its term first and its
//! vote afterwards. In between, its disk has the new term with the old vote, and it may restart in that state.

use std::hash::{Hash, Hasher};

use litemap::LiteMap;

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, Claim, Promise, Role, TermAndVote};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer, Start};

const NAME: &str = "one_vote";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "a server votes for at most one candidate per term, and remembers that vote, even across a crash",
)
.source("Raft paper, section 5.2 and figure 3")
.needs(&[Part::State])
.uses(&[Part::Disks, Part::Claims])];

/// Remembers every vote that was sent.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct OneVote {
    /// By term and voter: the first candidate that got the vote.
    given: LiteMap<(u64, NodeId), NodeId>,
    /// By node: a stored term whose vote is only left over from an earlier term. The node has not cast it in this term.
    left_over: LiteMap<NodeId, TermAndVote>,
}

/// `explore` compares states by this hash. It ignores left-over votes, which would only multiply the states.
impl Hash for OneVote {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.given.hash(hasher);
    }
}

impl OneVote {
    /// Called when `voter` sends `candidate` its vote in `term`. Checks that this is its only vote in the term.
    ///
    /// # Errors
    /// If the voter has sent its vote in this term to another candidate, even if it has crashed since.
    pub(super) fn check_given(&mut self, voter: NodeId, term: u64, candidate: NodeId) -> Checked {
        let first = *self.given.entry((term, voter)).or_insert(candidate);
        if first == candidate {
            return Ok(());
        }
        Err(Finding::SecondVote { voter, candidate, term, first }.boxed())
    }

    /// Checks that `node` keeps its vote until the term ends. Its term and vote have changed from `before` to `now`,
    /// without a crash in between. Both are in memory, or both on disk.
    ///
    /// # Errors
    /// If the node changes or forgets its vote within a term.
    pub(super) fn check_remembered(&self, node: NodeId, before: TermAndVote, now: TermAndVote) -> Checked {
        let Some(first) = before.voted_for else { return Ok(()) };
        if now.term != before.term || now.voted_for == before.voted_for {
            return Ok(());
        }
        let term = now.term;
        Err(match now.voted_for {
            Some(second) => Finding::MovedVote { node, term, first, second }.boxed(),
            None => Finding::ForgottenVote { node, first, term }.boxed(),
        })
    }

    /// Checks that `node` restarts with the vote on its disk. It restarts with the term and vote `found`, and its disk
    /// has `durable`.
    ///
    /// # Errors
    /// If the node does not continue with the vote on its disk.
    pub(super) fn check_restarted(&self, node: NodeId, durable: TermAndVote, found: TermAndVote) -> Checked {
        if durable.term == found.term
            && durable.voted_for.is_none()
            && let Some(candidate) = found.voted_for
        {
            let term = found.term;
            return Err(Finding::InventedVote { node, candidate, term }.boxed());
        }
        self.check_remembered(node, durable, found)
    }

    /// True if `vote` names a candidate, but `node` has neither sent nor counted it.
    #[cold]
    fn is_uncast(&self, node: NodeId, vote: TermAndVote) -> bool {
        let Some(candidate) = vote.voted_for else { return false };
        if self.given.get(&(vote.term, node)) == Some(&candidate) {
            return false;
        }
        // A vote for another node is cast by a message. But if no vote was ever seen, the subject may not report which
        // messages are votes.
        let needs_message = candidate != node && !self.given.is_empty();
        needs_message || self.left_over.get(&node) == Some(&vote)
    }

    /// `verdict` says whether `node` has kept `vote`. Returns it, or `Ok` if the node never cast that vote.
    fn only_if_cast(&self, node: NodeId, vote: TermAndVote, verdict: Checked) -> Checked {
        if verdict.is_err() && self.is_uncast(node, vote) { Ok(()) } else { verdict }
    }

    /// Called when the stored term and vote of `node` have changed from `before` to `now`. Records the vote as left
    /// over if only the term has changed.
    fn record_stored(&mut self, node: NodeId, before: TermAndVote, now: TermAndVote) {
        if now.term > before.term && now.voted_for.is_some() && now.voted_for == before.voted_for {
            self.left_over.insert(node, now);
        }
    }
}

/// Wraps the finding about a second vote in `VoteForLeader` if that vote goes to the leader of its term. Such a vote
/// cannot elect a second leader. Returns other findings unchanged.
#[cold]
fn mark_if_for_leader(cluster: &Cluster, vote: Box<Finding>) -> Box<Finding> {
    match *vote {
        Finding::SecondVote { term, candidate: leader, .. } | Finding::MovedVote { term, second: leader, .. }
            if cluster.view.leaders.get(&term) == Some(&leader) =>
        {
            Finding::VoteForLeader { vote, leader }.boxed()
        }
        _ => vote,
    }
}

pub(super) use OneVote as Checker;

impl Observer for OneVote {
    fn started(&mut self, cluster: &Cluster, start: &Start) -> Checked {
        let Some(durable) = start.disk.state().term_and_vote else { return Ok(()) };
        let Some(found) = &start.found else { return Ok(()) };
        let verdict = if start.disk.has_cached_writes() {
            // The node may have found a vote in the page cache that is not durable. It must only keep one that is.
            self.record_stored(start.node, durable, found.term_and_vote);
            self.check_remembered(start.node, durable, found.term_and_vote)
        } else {
            self.check_restarted(start.node, durable, found.term_and_vote)
        };
        self.only_if_cast(start.node, durable, verdict).map_err(|vote| mark_if_for_leader(cluster, vote))
    }

    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        match claim {
            Claim::Promises(Promise::Vote { term, candidate }) => {
                self.check_given(node, term, candidate).map_err(|vote| mark_if_for_leader(cluster, vote))
            }
            _ => Ok(()),
        }
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let node = change.node;
        let before = change.before.term_and_vote;
        let now = change.now.term_and_vote;
        // A vote is no longer left over once the node chooses it again, or counts it for itself. Right after a start,
        // `before` is the empty state of term 0, and the change from it is no choice.
        let chooses = before.term > 0 && before != now;
        let counts = matches!(change.now.role, Role::Candidate | Role::Leader) && now.voted_for == Some(node);
        if self.left_over.get(&node) == Some(&now) && (chooses || counts) {
            self.left_over.remove(&node);
        }
        let verdict = self.check_remembered(node, before, now);
        self.only_if_cast(node, before, verdict).map_err(|vote| mark_if_for_leader(cluster, vote))
    }

    fn vote_written(&mut self, cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked {
        let before = cluster.view.nodes[node].durable;
        if cluster.seen(node).term_and_vote != durable {
            self.record_stored(node, before, durable);
        }
        let verdict = self.check_remembered(node, before, durable);
        self.only_if_cast(node, before, verdict).map_err(|vote| mark_if_for_leader(cluster, vote))
    }
}
