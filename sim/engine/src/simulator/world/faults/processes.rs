//! Faults that act inside the process of a program, and processes that exit because of a fault.

use crate::base::{HostSet, NodeId};
use crate::model::plan::{Effect, Fault, FaultClass};
use crate::simulator::context::{RunContext, Signal};
use crate::simulator::subject::{AnyAdapter, AnyInput};
use crate::simulator::world::{Checked, FOR_GOOD, Simulator};

/// `fault` is the number of an entry of the plan.
impl Simulator {
    /// Sends SIGTERM, and kills a process that does not handle it.
    pub(crate) fn terminate(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        RunContext::change_process(node, |faults| faults.signal = Some(Signal::Terminate));
        self.step_node(adapter, node, AnyInput::DeadlineReached)?;
        let is_unhandled = RunContext::take_signal(node).is_some();
        if is_unhandled { self.kill(adapter, node, fault) } else { Ok(()) }
    }

    /// Resets both ends of the connections of `hosts`, so that no lost packet leaves one half-open. A paused host would
    /// not notice, and keeps its connections.
    pub(crate) fn reset_connections(&mut self, adapter: &mut dyn AnyAdapter, hosts: HostSet) -> Checked {
        if !self.cluster.subject.uses_tcp || !self.cluster.subject.platform.is_service {
            return Ok(());
        }
        self.counts[FaultClass::ConnectionReset] += 1;
        let awake = self.cluster.all().difference(self.paused);
        for node in awake.iter() {
            let peers = if hosts.contains(node) { awake } else { awake.intersection(hosts) }.without(node);
            RunContext::change_process(node, |faults| faults.signal = Some(Signal::Reset(peers)));
            self.step_node(adapter, node, AnyInput::DeadlineReached)?;
            RunContext::take_signal(node);
        }
        Ok(())
    }

    /// Called when a full disk or a shutdown is over for `node`.
    pub(crate) fn end_cause_of_exits(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId, fault: usize) -> Checked {
        if !self.causes_of_exit(node).any(|(_, cause)| matches!(cause.effect, Effect::FillDisk { .. })) {
            RunContext::change_process(node, |faults| faults.room_bytes = None);
            self.keep_faults_of_scripts(node);
        }
        self.restart(adapter, node, fault)
    }

    /// The faults in force that keep the process of `node` down if it exits, with their numbers.
    fn causes_of_exit(&self, node: NodeId) -> impl Iterator<Item = (usize, &Fault)> {
        let causes = self.causes_of_exits.iter().filter_map(|number| Some((*number, self.entries[*number].fault()?)));
        causes.filter(move |(_, cause)| cause.hosts.contains(node))
    }

    /// Called after a step in which the process of `node` has exited. If a fault has caused the exit, the node restarts
    /// when that fault ends. Otherwise it restarts at once.
    #[cold]
    pub(crate) fn exit(&mut self, adapter: &mut dyn AnyAdapter, node: NodeId) -> Checked {
        self.unfinished.has_exited = false;
        let failing = self.hosts[node].failing.map(|(fault, _)| fault);
        let other_cause = self.causes_of_exit(node).next().map(|(number, _)| number);
        let cause = failing.or(other_cause.filter(|_| !self.are_faults_over));
        let waits_for_script = self.script.as_ref().is_some_and(|script| script.note_exit(node));
        // A host that waits for a script restarts at once, without its program.
        let cause = cause.filter(|_| !waits_for_script);
        self.kill(adapter, node, cause.unwrap_or(FOR_GOOD))?;
        if cause.is_none() { self.restart(adapter, node, FOR_GOOD) } else { Ok(()) }
    }
}
