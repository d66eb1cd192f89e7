//! The checker [`CHANGES_END`]: the configuration of the settled healed set is the one that an operator has asked for last.

use crate::base::{About, Membership, NodeId, PerNode, Violation};
use crate::plan::Operation;
use crate::world::{Observer, Simulator};

/// A checker for [`Subject::CHECKERS`](crate::Subject::CHECKERS) of a Raft. It needs
/// [`log_membership`](crate::Subject::log_membership).
///
/// A change of members is accepted if a configuration that the leader has appended for it is committed, and the leader has
/// [ended the operation](crate::Outputs::end_operation) without [giving it up](crate::Outputs::give_up_operation). After the faults,
/// the cluster must have the voters and learners of the last such change. A new voter may stay a learner while it is broken.
/// A change is not judged if its leader had another operation open.
pub const CHANGES_END: About = About {
    name: "changes_end",
    property: "an accepted change of members reaches its goal after the faults, or is reported as given up",
};

/// The changes of members that operators have asked for. Empty unless the subject has the checker.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberChanges {
    /// By node: the goal of its open operation, if it has only one, and that is a change.
    goals: PerNode<Option<Membership>>,
    /// The configurations that nodes have appended while they had operations open, the latest last.
    appended: Vec<Begun>,
}

#[derive(Clone, Copy, Debug)]
struct Begun {
    /// The node, and its incarnation.
    by: (NodeId, u32),
    index: u64,
    term: u64,
    /// `None` if it is not known, or was given up.
    goal: Option<Membership>,
    has_ended: bool,
}

impl<O: Observer> Simulator<O> {
    fn follows_changes(&self) -> bool {
        !self.cluster.is_searched && self.cluster.subject.has_checker(CHANGES_END.name)
    }

    /// Called before `node` gets an operation.
    pub(crate) fn note_operation(&mut self, node: NodeId, operation: Operation) {
        self.member_changes.goals[node] = match operation {
            Operation::ChangeMembership { voters, learners } if self.hosts[node].operations == 0 => {
                Some(Membership { voters, learners: learners.difference(voters), ..Membership::default() })
            }
            _ => None,
        };
    }

    /// `node` appends a new configuration, and has an operation open or has just ended one.
    #[cold]
    pub(crate) fn note_operated_entry(&mut self, node: NodeId, index: u64, term: u64) {
        if self.follows_changes() {
            let (host, goal) = (&self.hosts[node], self.member_changes.goals[node]);
            let begun = Begun { by: (node, host.incarnation), index, term, goal, has_ended: host.operations == 0 };
            self.member_changes.appended.push(begun);
        }
    }

    /// `node` has ended an operation.
    pub(crate) fn note_end_of_operation(&mut self, node: NodeId, is_given_up: bool) {
        let (host, MemberChanges { goals, appended }) = (&self.hosts[node], &mut self.member_changes);
        goals[node].take_if(|_| is_given_up);
        for begun in appended.iter_mut().filter(|begun| begun.by == (node, host.incarnation) && !begun.has_ended) {
            begun.goal.take_if(|_| is_given_up);
            begun.has_ended = host.operations == 0;
        }
    }

    /// Says how the configuration of `leader` differs from the goal of the last accepted change.
    pub(super) fn find_unfinished_change(&self, leader: NodeId) -> Option<Box<Violation>> {
        let committed = &self.cluster.view.committed;
        let is_committed = |begun: &&Begun| committed.at(begun.index).is_some_and(|entry| entry.term == begun.term);
        let last = self.member_changes.appended.iter().rfind(is_committed).filter(|begun| begun.has_ended)?;
        let (goal, now) = (last.goal?, self.cluster.membership_of(leader));
        let broken = self.working_members(leader).fold(now.learners, |broken, node| broken.without(node));
        let waiting = broken.intersection(goal.voters);
        let is_reached = (now.voters.union(waiting), now.learners.difference(waiting)) == (goal.voters, goal.learners);
        (!is_reached).then(|| {
            let (node, index) = (last.by.0, last.index);
            let detail = format!(
                "{node} has accepted the change to {goal} at index {index}, but {leader} leads the settled core with {now}"
            );
            Violation::new(CHANGES_END.name, detail)
        })
    }
}
