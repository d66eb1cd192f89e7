//! The damage budget: keeps track of destroyed disks, so that faults never destroy more than Raft can survive.
//!
//! Raft survives the loss of disks on two conditions. Every entry that may be committed must still be on a quorum of
//! other disks. And no node may return under its old id after it has lost what it had promised. The code that draws
//! faults cannot know when this is so. Here it is known, because all disks are visible.

use crate::base::{Membership, NodeSet};
use crate::model::findings::Finding;

/// The nodes that have lost what they had promised to keep.
#[derive(Clone, Debug, Default)]
pub(crate) struct DamageBudget {
    gone: NodeSet,
}

impl DamageBudget {
    /// The nodes whose disks are destroyed. They never start again under their ids.
    pub(crate) fn gone(&self) -> NodeSet {
        self.gone
    }

    /// True if the cluster can lose `nodes` too: without them, the remaining nodes are still a quorum of each of
    /// `memberships`. Lost learners count as voters, since a reply that is still in flight may get one promoted.
    pub(crate) fn spares(&self, nodes: NodeSet, all: NodeSet, memberships: &[Membership]) -> bool {
        let left = all.difference(self.gone).difference(nodes);
        memberships.iter().all(|membership| {
            let voters = membership.voters.union(membership.learners.difference(left));
            Membership { voters, ..*membership }.is_quorum(left)
        })
    }

    /// Notes that the disks of `nodes` are destroyed.
    pub(crate) fn lose(&mut self, nodes: NodeSet) {
        self.gone = self.gone.union(nodes);
    }

    /// Called when the healthy `quorum` makes no progress. Returns a finding that says whether the faults explain that.
    /// `holders` are the nodes that have all committed entries. `elects` is true if a node of the quorum could get
    /// enough votes within it.
    pub(crate) fn verdict(
        &self,
        quorum: NodeSet,
        memberships: &[Membership],
        holders: NodeSet,
        elects: bool,
    ) -> Finding {
        let no_quorum = memberships.iter().find(|membership| !membership.is_quorum(quorum));
        let has_commits = !quorum.intersection(holders).is_empty();
        let quorum = quorum.into();
        match no_quorum {
            Some(membership) => Finding::ExcusedNoQuorum { quorum, membership: *membership },
            None if !has_commits => Finding::ExcusedLostCommits { quorum },
            None if !elects => Finding::ExcusedNoCandidate { quorum },
            None if self.gone.is_empty() => Finding::NoExcuse { quorum },
            None => Finding::NoExcuseDespiteLosses { quorum, gone: self.gone.into() },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_more_than_a_minority_of_every_configuration_is_lost() {
        let all = NodeSet::all(5);
        let five = Membership::of_all(5);
        let mut damage_budget = DamageBudget::default();
        assert!(damage_budget.spares(NodeSet(0b00011), all, &[five]));
        assert!(!damage_budget.spares(NodeSet(0b00111), all, &[five]));
        damage_budget.lose(NodeSet(0b00011));
        assert!(!damage_budget.spares(NodeSet(0b00100), all, &[five]));
        // During the change to the three remaining nodes, both halves must agree.
        let joint = Membership { voters: NodeSet(0b11100), outgoing: five.voters, learners: NodeSet::default() };
        assert!(damage_budget.spares(NodeSet::default(), all, &[joint]));
        assert!(!damage_budget.spares(NodeSet(0b00100), all, &[five, joint]));
    }

    #[test]
    fn a_quorum_remains_even_if_a_lost_learner_is_promoted() {
        let (all, learner) = (NodeSet::all(4), NodeSet(0b1000));
        let beside = |voters| [Membership { learners: learner, ..Membership::of_all(voters) }];
        let mut damage_budget = DamageBudget::default();
        assert!(!damage_budget.spares(learner, all, &beside(1)));
        assert!(damage_budget.spares(learner, all, &beside(2)));
        assert!(damage_budget.spares(NodeSet(0b0001), all, &beside(3)));
        damage_budget.lose(learner);
        assert!(!damage_budget.spares(NodeSet(0b0001), all, &beside(3)));
    }

    #[test]
    fn a_quorum_is_excused_where_it_is_no_quorum_or_has_lost_what_is_committed_or_would_elect_nobody() {
        let damage_budget = DamageBudget::default();
        let (three, quorum) = (Membership::of_all(3), NodeSet(0b011));
        assert!(
            damage_budget.verdict(quorum, &[three], quorum, true).text().starts_with("the faults do not explain it")
        );
        assert!(
            damage_budget.verdict(NodeSet(0b001), &[three], quorum, true).text().starts_with("the faults explain it")
        );
        assert!(
            damage_budget.verdict(quorum, &[three], NodeSet(0b100), true).text().starts_with("the faults explain it")
        );
        assert!(damage_budget.verdict(quorum, &[three], quorum, false).text().starts_with("no voter of"));
    }
}
