//! A server votes for at most one candidate in a term, first come, first served (§5.2).

use litemap::LiteMap;

use super::About;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Claim, Promise, TermAndVote};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer, Start};

const NAME: &str = "one_vote";

pub(super) const ABOUT: &[About] =
    &[About { name: NAME, property: "a server votes for at most one candidate per term, even across a crash" }];

/// Remembers every vote that was sent.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct OneVote {
    /// By term and voter: the first candidate that got the vote.
    given: LiteMap<(u64, NodeId), NodeId>,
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
}

pub(crate) use OneVote as Checker;

impl Observer for OneVote {
    fn started(&mut self, _: &Cluster, start: &Start) -> Checked {
        let (Some(durable), Some(found)) = (start.disk.state().term_and_vote, &start.found) else { return Ok(()) };
        if start.disk.has_cached_writes() {
            // The node may have found a vote in the page cache that is not durable. It must only keep one that is.
            self.check_remembered(start.node, durable, found.term_and_vote)
        } else {
            self.check_restarted(start.node, durable, found.term_and_vote)
        }
    }

    fn claimed(&mut self, _: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        match claim {
            Claim::Promises(Promise::Vote { term, candidate }) => self.check_given(node, term, candidate),
            _ => Ok(()),
        }
    }

    fn role_changed(&mut self, _: &Cluster, change: &Change) -> Checked {
        self.check_remembered(change.node, change.before.term_and_vote, change.now.term_and_vote)
    }

    fn vote_written(&mut self, cluster: &Cluster, node: NodeId, durable: TermAndVote) -> Checked {
        self.check_remembered(node, cluster.view.nodes[node].durable, durable)
    }
}
