//! Faults that strike inside the process of a program, and processes that exit because of a fault.

use crate::base::{HostSet, NodeId, Points, Signal};
use crate::plan::{Fault, FaultClass};
use crate::subject::{AnyAdapter, AnyInput};
use crate::world::{Checked, FOR_GOOD, Observer, Simulator};

/// `fault` is the number of a fault in the plan.
impl<O: Observer> Simulator<O> {
    /// Carries out [`Fault::FillDisk`].
    pub(crate) fn fill_disks(&mut self, fault: usize, nodes: HostSet, room_bytes: u32) {
        self.causes_of_exits.push(fault);
        for node in self.cluster.members(nodes) {
            Points::change(node, |faults| _ = faults.room_bytes.get_or_insert(room_bytes.into()));
            self.counts[FaultClass::DiskFull] += u64::from(self.cluster.subject.has_files);
        }
    }

    /// Carries out [`Fault::Terminate`].
    pub(crate) fn terminate(&mut self, adapter: &mut dyn AnyAdapter, fault: usize, nodes: HostSet) -> Checked {
        self.causes_of_exits.push(fault);
        for node in self.cluster.members(nodes.intersection(self.cluster.running).difference(self.paused)) {
            Points::change(node, |faults| faults.signal = Some(Signal::Terminate));
            self.step_node(adapter, node, AnyInput::DeadlineReached)?;
            if Points::take_signal(node).is_some() {
                self.kill(adapter, node, fault)?;
            }
        }
        Ok(())
    }

    /// Ends one of the two faults above.
    pub(crate) fn end_cause_of_exits(&mut self, adapter: &mut dyn AnyAdapter, fault: usize, nodes: HostSet) -> Checked {
        self.causes_of_exits.retain(|cause| *cause != fault);
        for node in self.cluster.members(nodes) {
            let fills = |cause: &usize| {
                matches!(self.faults[*cause].kind(), Fault::FillDisk { .. }) && self.strikes(*cause, node)
            };
            if !self.causes_of_exits.iter().any(fills) {
                Points::change(node, |faults| faults.room_bytes = None);
                self.keep_faults_of_scripts(node);
            }
            self.restart(adapter, node, fault)?;
        }
        Ok(())
    }

    fn strikes(&self, fault: usize, node: NodeId) -> bool {
        self.faults[fault].struck().is_some_and(|hosts| hosts.contains(node))
    }

    /// Called after a step in which the process of `node` has [exited](crate::subject::EXITS). It starts again when the fault is
    /// over that has caused this, or else at once.
    #[cold]
    pub(crate) fn exit(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        self.unfinished.has_exited = false;
        let strikes = |cause: &usize| self.strikes(*cause, node);
        let failing = self.hosts[node].failing.map(|(fault, _)| fault);
        let cause = failing.or(self.causes_of_exits.iter().copied().find(strikes).filter(|_| !self.is_healed));
        let waits_for_script = self.script.as_ref().is_some_and(|script| script.note_exit(node));
        let cause = cause.filter(|_| !waits_for_script);
        self.kill(adapter, node, cause.unwrap_or(FOR_GOOD))?;
        if cause.is_none() { self.restart(adapter, node, FOR_GOOD) } else { Ok(()) }
    }
}
