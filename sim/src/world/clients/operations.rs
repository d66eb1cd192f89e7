//! What operators ask the cluster to do while the faults last.

use crate::base::NodeSet;
use crate::schedule::Operation;
use crate::subject::AnyAdapter;
use crate::trace::{Source, What};
use crate::world::{Checked, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// An operator asks the leader for the operation with this number in the plan. The operation is dropped if no node
    /// leads, or if the disks of the new leader or of all new voters are destroyed or damaged.
    #[inline(never)]
    pub(crate) fn operator_asks(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        if self.is_healed() {
            return Ok(());
        }
        let planned = self.cluster.schedule.operations[number].operation;
        let nodes = self.cluster.schedule.nodes;
        let client_hosts = NodeSet::all(nodes).difference(self.cluster.subject.servers(nodes));
        let operation = without_gone(planned, self.damage_budget.gone().union(self.rotten()).union(client_hosts));
        let leader = self.current_leader();
        let asks = || {
            let says = leader.map_or(String::new(), |leader| format!("──▶ {leader}  "));
            What::Operation {
                number,
                says: format!("{says}{planned}"),
                is_dropped: leader.is_none() || operation.is_none(),
            }
        };
        self.trace.note(self.cluster.now_ns, leader, Source::Plan, asks);
        let (Some(leader), Some(operation)) = (leader, operation) else { return Ok(()) };
        if let Some(taped) = &mut self.taped {
            taped.operation(self.cluster.now_ns, leader, operation);
        }
        self.step_with_operation(adapter, leader, operation)
    }
}

/// The same operation without the nodes in `gone`. Their disks are destroyed, so no operator makes them leaders or
/// members. `None` if the new leader, or every new voter, is in `gone`.
fn without_gone(operation: Operation, gone: NodeSet) -> Option<Operation> {
    match operation {
        Operation::TransferLeadership { to } if gone.contains(to) => None,
        Operation::ChangeMembership { voters, learners } => {
            let (voters, learners) = (voters.difference(gone), learners.difference(gone));
            (!voters.is_empty()).then_some(Operation::ChangeMembership { voters, learners })
        }
        _ => Some(operation),
    }
}
