//! A server votes for at most one candidate in a term, first come, first served (§5.2).
//!
//! A vote is what a server sends, or counts for itself. From then on, its memory and its disk must keep that vote. Any
//! other value in the field for the vote may change. For example, a server that writes its term and then its vote has
//! the new term with the old vote in between, and may restart with them.

use std::hash::{Hash, Hasher};

use litemap::LiteMap;

use super::About;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Claim, Promise, Role, TermAndVote};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer, Start};

const NAME: &str = "one_vote";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "a server votes for at most one candidate per term, and remembers that vote, even across a crash",
}];

/// Remembers every vote that was sent.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct OneVote {
    /// By term and voter: the first candidate that got the vote.
    given: LiteMap<(u64, NodeId), NodeId>,
    /// By node: a term that it has stored with the vote of an earlier term. It has not chosen that vote again.
    left_over: LiteMap<NodeId, TermAndVote>,
}

/// The hash ignores votes that are left over, so that they do not add to the states of a search.
impl Hash for OneVote {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.given.hash(hasher);
    }
}

impl OneVote {
    /// Called when `voter` sends `candidate` its vote in `term`. Checks that this is its only vote in the term.
    ///
    /// # Errors
    /// Where the voter has sent its vote in this term to another candidate, even if it has crashed since.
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
    /// Where the node changes or forgets its vote within a term.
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
    /// Where the node does not continue with the vote on its disk.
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
        // If no vote was ever seen, the subject may not say what its messages promise.
        let needs_message = candidate != node && !self.given.is_empty();
        self.given.get(&(vote.term, node)) != Some(&candidate)
            && (needs_message || self.left_over.get(&node) == Some(&vote))
    }

    /// Drops the `verdict` on a change of `vote` if `node` has not cast that vote.
    fn if_cast(&self, node: NodeId, vote: TermAndVote, verdict: Checked) -> Checked {
        if verdict.is_err() && self.is_uncast(node, vote) { Ok(()) } else { verdict }
    }

    /// Called when the stored term and vote of `node` have changed from `before` to `now`.
    fn note_stored(&mut self, node: NodeId, before: TermAndVote, now: TermAndVote) {
        if now.term > before.term && now.voted_for.is_some() && now.voted_for == before.voted_for {
            self.left_over.insert(node, now);
        }
    }
}

/// Tells a second vote that can elect nobody from one that can.
#[cold]
fn weighed(cluster: &Cluster, vote: Box<Finding>) -> Box<Finding> {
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
        let (Some(durable), Some(found)) = (start.disk.state().term_and_vote, &start.found) else { return Ok(()) };
        let verdict = if start.disk.has_cached_writes() {
            // The node may have found a vote in the page cache that is not durable. It must only keep one that is.
            self.note_stored(start.node, durable, found.term_and_vote);
            self.check_remembered(start.node, durable, found.term_and_vote)
        } else {
            self.check_restarted(start.node, durable, found.term_and_vote)
        };
        self.if_cast(start.node, durable, verdict).map_err(|vote| weighed(cluster, vote))
    }

    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        match claim {
            Claim::Promises(Promise::Vote { term, candidate }) => {
                self.check_given(node, term, candidate).map_err(|vote| weighed(cluster, vote))
            }
            _ => Ok(()),
        }
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let (node, before, now) = (change.node, change.before.term_and_vote, change.now.term_and_vote);
        // After a start, the state before is that of term 0.
        let chooses = before.term > 0 && before != now;
        let counts = matches!(change.now.role, Role::Candidate | Role::Leader) && now.voted_for == Some(node);
        if self.left_over.get(&node) == Some(&now) && (chooses || counts) {
            self.left_over.remove(&node);
        }
        self.if_cast(node, before, self.check_remembered(node, before, now)).map_err(|vote| weighed(cluster, vote))
    }

    fn vote_written(&mut self, cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked {
        let before = cluster.view.nodes[node].durable;
        if cluster.seen(node).term_and_vote != durable {
            self.note_stored(node, before, durable);
        }
        self.if_cast(node, before, self.check_remembered(node, before, durable)).map_err(|vote| weighed(cluster, vote))
    }
}
