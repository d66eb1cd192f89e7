//! The vote request that a node is handling.

use crate::base::NodeId;
use crate::subject::{Candidacy, TermAndVote};

/// A candidate asks a node for its vote, or whether it would vote.
#[derive(Clone, Debug)]
pub(crate) struct VoteRequest {
    pub(crate) voter: NodeId,
    pub(crate) candidate: NodeId,
    pub(crate) candidacy: Candidacy,
    /// The term and index of the last entry of the voter's own log, when the request arrived.
    pub(crate) own_last: (u64, u64),
    /// The voter's term and vote when the request arrived.
    pub(crate) before: TermAndVote,
    /// If the voter must ignore the candidate, the term of the leader that it has just heard from.
    pub(crate) must_stick_to: Option<u64>,
}

impl VoteRequest {
    /// Whether the voter, which now shows `now`, has given its vote to the candidate.
    pub(crate) fn is_granted(&self, now: TermAndVote) -> bool {
        let vote = TermAndVote { term: self.candidacy.term, voted_for: Some(self.candidate) };
        self.voter != self.candidate && now == vote
    }
}
