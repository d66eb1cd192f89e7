//! Adapts the healthy quorum when the configuration of the cluster changes.

use super::Quorum;
use crate::base::{NodeId, NodeSet};
use crate::model::plan::Outside;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::{Note, TurningPoint};
use crate::simulator::world::Simulator;

impl Simulator {
    /// Lets a node that gets a vote join the quorum if it works normally, and lets a node that loses its vote leave it.
    /// Returns false if no quorum is left.
    #[cold]
    pub(super) fn follow_change_of_members(&mut self, adapter: &mut dyn AnyAdapter) -> bool {
        let Quorum { members: before, bystanders, hung, has_earlier_change, .. } = self.recovery.quorum;
        // A leader may take the steps of a change from the time of the faults in any order, so the choice of the quorum
        // could not allow for them. If the change gives the votes to broken nodes, no Raft makes progress.
        if has_earlier_change && !self.can_decide(adapter, before.union(bystanders)) {
            self.trace.note_turning_point(TurningPoint::NoWorkingQuorum);
            self.recovery.quorum = Quorum::default();
            self.traffic = None;
            return false;
        }
        let quorum = self.members_after_change(adapter, before, bystanders);
        let others = before.union(bystanders).difference(quorum);
        // If nodes without a vote can disturb the protocol, they are cut off, except learners that have not been
        // voters.
        let bystanders = match self.recovery.plan.outside.contains(&Outside::Connected) {
            true => others,
            false => self.learners_among(adapter, bystanders.difference(quorum), quorum),
        };
        let broken = others.difference(bystanders);
        let state = &mut self.recovery.quorum;
        state.membership_changes = self.cluster.view.membership_changes();
        state.members = quorum;
        state.bystanders = bystanders;
        if quorum != before {
            self.trace.add_note(Note::NewQuorum(quorum));
            self.links.calm(quorum.union(others).union(hung).into());
        }
        let result = broken.iter().try_for_each(|node| self.break_for_good(adapter, node, Outside::CutOff));
        self.judge(result);
        true
    }

    /// The nodes that are the healthy quorum now. It was `before` until the configuration changed.
    fn members_after_change(&self, adapter: &dyn AnyAdapter, before: NodeSet, bystanders: NodeSet) -> NodeSet {
        let working = before.union(bystanders);
        // A configuration that only broken nodes have gives nobody a vote.
        let memberships = self.memberships_that_give_votes(adapter, working);
        let has_vote = |node: &NodeId| memberships.iter().any(|membership| membership.is_voter(*node));
        let voters = self.cluster.members(working).filter(has_vote).fold(NodeSet::default(), NodeSet::with);
        // Nodes that have not heard of the change yet still count the votes of those who leave. Nobody leaves until the
        // others can decide and elect a leader alone.
        let can_go_on = self.can_decide(adapter, voters) && self.can_elect(voters);
        if can_go_on { voters } else { before.union(voters) }
    }
}
