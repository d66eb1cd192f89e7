//! When each node last heard from a leader.

use crate::base::{MAX_NODES, NodeId};

/// When each node last heard from a leader, and which candidates were told by a leader to campaign.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct LeaderContacts {
    /// By node: the term of the leader that it last heard from, and when that was on its own clock.
    heard: [Option<(u64, u64)>; MAX_NODES],
    /// Voters, each with a later term in which it need not ignore candidates. All such terms are kept, since a vote
    /// request of one term may arrive after one of the next term.
    released: Vec<(NodeId, u64)>,
}

impl LeaderContacts {
    /// `node` accepts a message from the leader of `term`. This term is not lower than the node's own. `local_ns` is
    /// the time on the node's own clock.
    #[inline]
    pub(crate) fn heard(&mut self, node: NodeId, term: u64, local_ns: u64) {
        if let Some(heard) = self.heard.get_mut(node.index()) {
            *heard = Some((term, local_ns));
        }
    }

    /// The term of the leader that `node` has last heard from, and when that was on its own clock.
    pub(crate) fn last(&self, node: NodeId) -> Option<(u64, u64)> {
        *self.heard.get(node.index())?
    }

    /// True if some node has heard from a leader.
    pub fn has_any(&self) -> bool {
        self.heard.iter().any(Option::is_some)
    }

    /// A candidate asks `node` for its vote in `term`, and says that a leader has asked it to campaign.
    pub(crate) fn asked_on_behalf(&mut self, node: NodeId, term: u64) {
        self.release(node, term);
    }

    /// `node` may vote in `term`, however recently it has heard from a leader.
    pub(crate) fn release(&mut self, node: NodeId, term: u64) {
        if let Some(heard) = self.heard.get(node.index()) {
            // Forget this voter's releases for terms up to that of its last leader. They no longer matter.
            let led = heard.map_or(0, |(led, _)| led);
            self.released.retain(|(voter, earlier)| *voter != node || *earlier > led);
            self.released.push((node, term));
        }
    }

    /// `node` has restarted. `keeps_in_term` is `None` if the node may vote for candidates at once. Otherwise it is the
    /// term in which the node restarts. The node then still ignores candidates if it last heard from a leader of that
    /// term or an earlier one. A leader of a later term never got an answer from the node, so it does not rely on the
    /// node.
    pub(crate) fn restarted(&mut self, node: NodeId, keeps_in_term: Option<u64>) {
        if let Some(heard) = self.heard.get_mut(node.index()) {
            *heard = heard.filter(|(led, _)| keeps_in_term.is_some_and(|term| *led <= term));
        }
    }

    /// If `voter` must ignore a candidate of `term` at `local_ns` on its own clock, returns the term of the leader that
    /// it has just heard from. `None` if it may listen to the candidate. The voter ignores candidates for
    /// `stickiness_ns` after it has heard from a leader.
    #[must_use]
    pub(crate) fn broken_by(&self, voter: NodeId, term: u64, local_ns: u64, stickiness_ns: u64) -> Option<u64> {
        let (led, heard_ns) = (*self.heard.get(voter.index())?)?;
        // If the voter has heard from the leader of the candidate's own term, that election is over, and the candidate
        // deposes nobody.
        let is_deposing = led < term && !self.released.contains(&(voter, term));
        (is_deposing && local_ns < heard_ns.saturating_add(stickiness_ns)).then_some(led)
    }

    /// When `node` last heard from a leader, on its own clock.
    #[must_use]
    pub(crate) fn heard_ns(&self, node: NodeId) -> Option<u64> {
        self.heard.get(node.index())?.map(|(_, heard_ns)| heard_ns)
    }

    /// When `voter` stops ignoring candidates, in ns on its own clock. `None` if it has heard from no leader.
    #[must_use]
    pub(crate) fn lasts_until(&self, voter: NodeId, stickiness_ns: u64) -> Option<u64> {
        Some(self.heard_ns(voter)?.saturating_add(stickiness_ns))
    }
}
