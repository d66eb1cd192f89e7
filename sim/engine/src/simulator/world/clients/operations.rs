//! What operators ask the cluster to do while the faults last.

use crate::base::{NodeId, NodeSet};
use crate::model::plan::Operation;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::{Caption, Note};
use crate::simulator::trace::{Source, What};
use crate::simulator::world::{Checked, Simulator};

impl Simulator {
    /// An operator asks the leader for the operation with this number in the plan. The operation is dropped if no node
    /// leads, or if the disks of the new leader or of all new voters are destroyed or damaged.
    #[inline(never)]
    pub(crate) fn operator_asks(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        if self.are_faults_over {
            return Ok(());
        }
        let planned = self.cluster.plan.operations[number].operation;
        let nodes = self.cluster.plan.nodes;
        let client_hosts = NodeSet::all(nodes).difference(self.cluster.subject.servers(nodes));
        let operation = without_gone(planned, self.damage_budget.gone().union(self.rotten()).union(client_hosts));
        let leader = self.current_leader();
        let asks = || What::Operation {
            number,
            says: Caption::Operation { to: leader, operation: planned }.text(),
            is_dropped: leader.is_none() || operation.is_none(),
        };
        self.trace.note(self.cluster.now_ns, leader, Source::Plan, asks);
        let (Some(leader), Some(operation)) = (leader, operation) else { return Ok(()) };
        if let Some(taped) = &mut self.taped {
            taped.operation(self.cluster.now_ns, leader, operation);
        }
        self.step_with_operation(adapter, leader, operation)
    }

    /// Records a request to transfer leadership to a voter, for the checkers. Called before `leader` gets any
    /// operation.
    pub(crate) fn note_transfer(&mut self, leader: NodeId, operation: Operation) {
        if let Operation::TransferLeadership { to } = operation
            && !self.cluster.is_searched
            && self.cluster.membership_of(leader).is_voter(to)
        {
            let seen = *self.cluster.seen(leader);
            self.cluster.view.asked_transfers.push((seen.term_and_vote.term, to, seen.last_index));
        }
    }

    /// Returns the [supported part](Self::supported_part) of `operation`, and notes in the timeline if that is not the
    /// whole operation.
    pub(crate) fn fit_operation(&mut self, leader: NodeId, operation: Operation) -> Operation {
        let fitted = self.supported_part(leader, operation);
        if fitted != operation {
            self.trace.add_note(Note::AsksForPart { leader, fitted });
        }
        fitted
    }

    /// The part of `operation` that the subject supports, as `leader` gets it.
    pub(crate) fn supported_part(&self, leader: NodeId, operation: Operation) -> Operation {
        let Operation::ChangeMembership { mut voters, mut learners } = operation else { return operation };
        let options = self.cluster.subject.options;
        let now = self.cluster.membership_of(leader);
        if !options.has_learners {
            learners = NodeSet::default();
        }
        if options.changes_one_member {
            // Voters join before others leave, and broken ones leave first. So a quorum that works goes on working.
            let leaving = now.voters.difference(voters);
            let joining = voters.difference(now.voters);
            let broken_and_leaving = leaving.difference(self.working_nodes());
            // The XOR of the two bit sets has the nodes that become learners or stop being learners.
            let changed_learners = NodeSet(now.learners.0 ^ learners.0);
            let order = [joining, broken_and_leaving, leaving, changed_learners];
            let first = order.iter().find_map(|nodes| nodes.iter().next());
            let one = first.map_or(NodeSet::default(), |node| NodeSet::default().with(node));
            // Only that one node moves to its place in the goal. All others stay as they are.
            let step = |now: NodeSet, goal: NodeSet| now.difference(one).union(goal.intersection(one));
            voters = step(now.voters, voters);
            learners = step(now.learners, learners);
        }
        Operation::ChangeMembership { voters, learners }
    }
}

/// The same operation without the nodes in `gone`. Their disks are destroyed, so no operator makes them leaders or
/// members. `None` if the new leader, or every new voter, is in `gone`.
fn without_gone(operation: Operation, gone: NodeSet) -> Option<Operation> {
    match operation {
        Operation::TransferLeadership { to } if gone.contains(to) => None,
        Operation::ChangeMembership { voters, learners } => {
            let voters = voters.difference(gone);
            let learners = learners.difference(gone);
            (!voters.is_empty()).then_some(Operation::ChangeMembership { voters, learners })
        }
        _ => Some(operation),
    }
}
