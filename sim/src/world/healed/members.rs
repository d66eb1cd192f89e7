//! Adapts the healed set when the configuration of the cluster changes.

use super::HealedPhase;
use crate::base::{NodeId, NodeSet};
use crate::schedule::OutsideState;
use crate::subject::AnyAdapter;
use crate::world::{Checked, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// Lets a node that gets a vote join the healed set if it works normally, and lets a node that loses its vote leave
    /// the healed set. Called after each event of the healed phase.
    pub(super) fn update_healed_set(&mut self, adapter: &mut dyn AnyAdapter) -> Checked {
        let changes = self.cluster.view.membership_changes();
        let Some(HealedPhase { healed: before, bystanders, may_have_bystanders, membership_changes, hung, .. }) =
            self.healed_phase
        else {
            return Ok(());
        };
        if membership_changes == changes {
            return Ok(());
        }
        if self.is_outvoted(adapter, before.union(bystanders)) {
            self.trace.turning_point(|| {
                "the operator's change leaves no working quorum, so recovery is not checked".to_owned()
            });
            (self.healed_phase, self.traffic, self.ends_ns) = (None, None, self.cluster.now_ns.max(1));
            return Ok(());
        }
        let healed = self.healed_after_change(adapter, before, bystanders);
        let others = before.union(bystanders).difference(healed);
        // Where nodes without a vote can disturb the protocol, they are cut off, except learners that have not been voters.
        let bystanders = match may_have_bystanders {
            true => others,
            false => self.learners_among(adapter, bystanders.difference(healed), healed),
        };
        let broken = others.difference(bystanders);
        if let Some(phase) = &mut self.healed_phase {
            (phase.membership_changes, phase.healed, phase.bystanders) = (changes, healed, bystanders);
        }
        if healed != before {
            self.trace.remark(|| format!("the healthy quorum is {healed:?} now"));
            self.links.calm(healed.union(others).union(hung).into());
        }
        for node in self.cluster.members(broken) {
            self.break_for_good(adapter, node, OutsideState::CutOff)?;
        }
        Ok(())
    }

    /// True if a change that an operator has asked for during the faults has led to a configuration of which the
    /// `working` nodes are no quorum. A leader may take its steps in any order, so the healed set could not be chosen
    /// for it. No Raft makes progress then.
    fn is_outvoted(&self, adapter: &dyn AnyAdapter, working: NodeSet) -> bool {
        self.healed_phase.as_ref().is_some_and(|phase| phase.has_earlier_change) && !self.can_decide(adapter, working)
    }

    /// The nodes that are the healed set now. It was `before` until the configuration changed.
    fn healed_after_change(&self, adapter: &dyn AnyAdapter, before: NodeSet, bystanders: NodeSet) -> NodeSet {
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
