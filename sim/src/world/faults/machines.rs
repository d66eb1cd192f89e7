//! Faults that a node carries out itself, because it is a whole [machine](crate::subject::Machine).

use crate::base::NodeSet;
use crate::plan::{Fault, FaultClass, WriteError};
use crate::subject::{AnyAdapter, AnyInput, MachineEvent};
use crate::world::{Checked, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// The nodes that carry out `fault` themselves, and its class. `None` if the simulator carries it out.
    pub(crate) fn machines_of(&self, fault: Fault) -> Option<(NodeSet, FaultClass)> {
        Some(match fault {
            _ if !self.cluster.subject.is_machine => return None,
            Fault::ProcessCrash { nodes, .. } => (nodes, FaultClass::ProcessCrash),
            Fault::Pause { nodes, .. } => (nodes, FaultClass::Pause),
            Fault::Upgrade { nodes, .. } => (nodes, FaultClass::RollingUpgrade),
            Fault::StepClock { nodes, by_ns: ..0 } => (nodes, FaultClass::ClockBackward),
            Fault::StepClock { nodes, .. } => (nodes, FaultClass::ClockForward),
            Fault::FailWrites { nodes, error: WriteError::Io, .. } => (nodes, FaultClass::IoError),
            Fault::FailWrites { nodes, .. } => (nodes, FaultClass::DiskFull),
            _ => return None,
        })
    }

    /// Tells those of `nodes` that are up of `event`.
    #[cold]
    pub(crate) fn notify_machines(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        nodes: NodeSet,
        event: MachineEvent,
    ) -> Checked {
        for node in self.cluster.members(nodes) {
            self.step_node(adapter, node, AnyInput::Machine(Box::new(event)))?;
        }
        Ok(())
    }
}
