//! Leader stickiness: a server that has just heard from a leader ignores candidates for a while (end of §6;
//! dissertation §4.2.3). It does not vote for them, does not say that it would, and does not take up their terms. So
//! servers that cannot hear the leader do not depose it, and leases can rely on it.
//!
//! This is judged by the messages that were delivered to the voter and by those that it sends, whatever the voter
//! itself remembers. A leader counts only if it was heard before the candidate's request, since the answer may have
//! waited for a write. A vote for a candidate that the leader has asked to campaign is allowed. So is one after the
//! voter has learned of a later term, unless leases rely on it. A restarted server may repeat the vote on its disk.

use super::About;
use crate::base::NodeId;
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Claim, Promise};
use crate::world::view::LeaderContacts;
use crate::world::{Checked, Cluster, Observer, VoteRequest};

const NAME: &str = "silence";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "leader stickiness: a server that recently heard from a leader grants no vote or pre-vote, and does not adopt the term of a candidate; with leases, this also holds after a restart",
}];

/// What a voter does for a candidate that it should ignore.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Listens {
    /// It gives the candidate its vote.
    Votes,
    /// It says that it would vote for the candidate.
    WouldVote,
    /// It takes up the candidate's term.
    TakesUpTerm,
}

impl LeaderContacts {
    /// Called when `voter` does not ignore `candidate` in `term`. Checks that it may listen. It must ignore candidates
    /// for `stickiness_ns` after it has heard from a leader. `local_ns` is the time on its own clock.
    ///
    /// # Errors
    /// Where this time is not over. The voter may vote for itself: when it may campaign depends on its election timeout
    /// alone.
    pub(super) fn check_listens(
        &self,
        voter: NodeId,
        candidate: NodeId,
        term: u64,
        how: Listens,
        local_ns: u64,
        stickiness_ns: u64,
    ) -> Checked {
        let is_own = candidate == voter;
        match self.broken_by(voter, term, local_ns, stickiness_ns).filter(|_| !is_own) {
            None => Ok(()),
            Some(led) => Err(check_breach(voter, candidate, term, how, led)),
        }
    }
}

/// The violation for a `voter` that does not ignore `candidate` in `term`, although it has just heard from the leader
/// of term `led`.
#[cold]
pub(super) fn check_breach(voter: NodeId, candidate: NodeId, term: u64, how: Listens, led: u64) -> Box<Finding> {
    let answer = match how {
        Listens::Votes => Finding::VotesInSilence { candidate, term },
        Listens::WouldVote => Finding::WouldVoteInSilence { candidate, term },
        Listens::TakesUpTerm => Finding::TakesTermInSilence { term, candidate },
    };
    Finding::ListensTooSoon { voter, answer: answer.boxed(), led }.boxed()
}

/// The checker. It remembers nothing: the view of the cluster knows when each node last heard from a leader.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    fn claimed(&mut self, cluster: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        let (term, candidate, how) = match claim {
            Claim::Promises(Promise::Vote { term, candidate }) => (term, candidate, Listens::Votes),
            Claim::WouldVote { term, candidate } => (term, candidate, Listens::WouldVote),
            _ => return Ok(()),
        };
        let Some(stickiness_ns) = cluster.stickiness_ns(node).filter(|_| cluster.knows_timers()) else { return Ok(()) };
        let asked = cluster.view.open_votes.behind(node, claim);
        if cluster.timer_ns(node) >= asked.map_or_else(|| cluster.sticks_until_ns(node), |asked| asked.free_from_ns) {
            return Ok(());
        }
        let contacts = &cluster.view.leader_contacts;
        contacts.check_listens(node, candidate, term, how, cluster.timer_ns(node), stickiness_ns)
    }

    fn vote_request_handled(&mut self, cluster: &Cluster, request: &VoteRequest) -> Checked {
        let &VoteRequest { voter, candidate, candidacy, must_stick_to, .. } = request;
        match must_stick_to {
            Some(led) if cluster.seen(voter).term_and_vote.term == candidacy.term => {
                Err(check_breach(voter, candidate, candidacy.term, Listens::TakesUpTerm, led))
            }
            _ => Ok(()),
        }
    }
}
