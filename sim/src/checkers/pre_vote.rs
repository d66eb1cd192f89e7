//! A server that uses PreVote starts an election only after a quorum has granted it pre-votes for that term
//! (dissertation §9.6), or after the leader has told it to campaign. So a server that could not win an election does
//! not disturb the others.
//!
//! The checker uses the answers that voters sent and the transfers that leaders started. It does not use the
//! candidate's own count.

use super::About;
use crate::base::{MAX_NODES, Membership, NodeId, NodeSet};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, Claim, Role};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer};

const NAME: &str = "pre_vote";

pub(super) const ABOUT: &[About] = &[About {
    name: NAME,
    property: "with PreVote, a server starts an election only with pre-votes from a quorum for that term, or in a leadership transfer",
}];

/// For each candidate, the answers of voters are remembered for this many terms. One would not be enough: a node may
/// lose its latest term in a crash, and then ask about an earlier one again. That may be a much earlier one, if it
/// skips terms.
const REMEMBERED: usize = 64;

/// Remembers which nodes would vote for which candidate.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct PreVotes {
    candidates: [Support; MAX_NODES],
}

/// Why a node may campaign.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
struct Support {
    /// True if the node uses PreVote.
    has_pre_vote: bool,
    /// The latest terms for which the node was granted pre-votes, in ascending order, each with the voters that granted
    /// them.
    voters: Vec<(u64, NodeSet)>,
    /// The voters whose pre-votes for earlier terms have reached the node, and the term that was its next one then.
    late: (u64, NodeSet),
    /// The latest term whose leader has told the node to campaign.
    handed_over: Option<u64>,
}

impl PreVotes {
    /// Called when `node` starts or restarts. `asks_first` is true if it uses PreVote. Answers that voters gave before
    /// a crash still count, since they may arrive only now.
    pub(super) fn started(&mut self, node: NodeId, has_pre_vote: bool) {
        if let Some(support) = self.candidates.get_mut(node.index()) {
            support.has_pre_vote = has_pre_vote;
        }
    }

    /// Called when `voter` says that it would vote for `candidate` in `term`.
    pub(super) fn would_vote(&mut self, voter: NodeId, candidate: NodeId, term: u64) {
        let Some(support) = self.candidates.get_mut(candidate.index()) else { return };
        match support.voters.binary_search_by_key(&term, |(term, _)| *term) {
            Ok(place) => support.voters[place].1 = support.voters[place].1.with(voter),
            Err(place) => support.voters.insert(place, (term, NodeSet::default().with(voter))),
        }
        if support.voters.len() > REMEMBERED {
            support.voters.remove(0);
        }
    }

    /// Called when the leader of `term` asks `node` to campaign.
    pub(super) fn handed_over(&mut self, node: NodeId, term: u64) {
        if let Some(support) = self.candidates.get_mut(node.index()) {
            support.handed_over = support.handed_over.max(Some(term));
        }
    }

    /// True if the leader of the term right before `term` has asked `node` to campaign.
    fn is_asked_to(&self, node: NodeId, term: u64) -> bool {
        let handed_over = self.candidates.get(node.index()).and_then(|support| support.handed_over);
        // That leader may hand over at any time, even if it has been deposed since.
        handed_over.is_some_and(|led| led < term && term - led == 1)
    }

    /// Called when `node` begins `term` as a candidate. Checks that it was allowed to. It uses the configuration
    /// `membership`.
    ///
    /// # Errors
    /// Where the node uses PreVote, no leader has asked it to campaign, and no quorum has said that it would vote for
    /// it in `term`.
    pub(super) fn check_campaigns(&self, node: NodeId, term: u64, membership: Membership) -> Checked {
        let Some(support) = self.candidates.get(node.index()) else { return Ok(()) };
        if !support.has_pre_vote || self.is_asked_to(node, term) {
            return Ok(());
        }
        let place = support.voters.binary_search_by_key(&term, |(term, _)| *term);
        let voters = place.map_or(NodeSet::default(), |place| support.voters[place].1);
        if membership.is_quorum(voters.with(node)) {
            return Ok(());
        }
        let (late_for, late) = support.late;
        if late_for == term && membership.is_quorum(voters.union(late).with(node)) {
            return Err(Finding::OldPreVotes { node, term, voters: late.difference(voters).into() }.boxed());
        }
        Err(match voters.is_empty() {
            true => Finding::NoPreVotes { node, term, membership }.boxed(),
            false => Finding::TooFewPreVotes { node, term, voters: voters.into(), membership }.boxed(),
        })
    }
}

pub(super) use PreVotes as Checker;

impl Observer for PreVotes {
    fn claimed(&mut self, _: &Cluster, node: NodeId, claim: Claim, _: &dyn AnyAdapter) -> Checked {
        match claim {
            Claim::WouldVote { term, candidate } => self.would_vote(node, candidate, term),
            Claim::HandsOver { term, to } => self.handed_over(to, term),
            Claim::Promises(_) => {}
        }
        Ok(())
    }

    fn got_pre_vote(&mut self, candidate: NodeId, voter: NodeId, term: u64) {
        self.would_vote(voter, candidate, term);
    }

    fn got_old_pre_vote(&mut self, candidate: NodeId, voter: NodeId, term: u64) {
        let (late_for, late) = &mut self.candidates[candidate.index()].late;
        *late = if *late_for == term { *late } else { NodeSet::default() }.with(voter);
        *late_for = term;
    }

    fn role_changed(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let Change { node, before, now, .. } = change;
        // A node may show the role `Candidate` while it only asks for pre-votes. Its term and vote then stay as they are.
        let only_asks = before.role != Role::PreCandidate && before.term_and_vote == now.term_and_vote;
        let votes_for_itself = now.term_and_vote.voted_for == Some(*node) && before.term_and_vote != now.term_and_vote;
        let is_new_role = before.role != Role::Candidate && !only_asks;
        let begins = now.role == Role::Candidate && (is_new_role || votes_for_itself || change.is_new_term());
        if !begins {
            return Ok(());
        }
        // The node may have shown only since its start that it has PreVote.
        Self::started(self, *node, cluster.rules[*node].has_pre_vote);
        self.check_campaigns(change.node, change.term(), cluster.membership_of(change.node))
    }
}
