//! Steps that wait for a system call of a real server.

use crate::base::{HostSet, NodeId};
use crate::model::plan::{CallTrigger, Calls, Entry};
use crate::simulator::subject::{AnyAdapter, MachineEvent};
use crate::simulator::texts::{Caption, TurningPoint};
use crate::simulator::trace::{Source, What};
use crate::simulator::world::{Checked, Event, Simulator};

impl Simulator {
    /// Lets the plan's entry with this `number` wait for a system call. An earlier wait ends first.
    pub(super) fn begin_wait_for_call(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        number: usize,
        trigger: CallTrigger,
    ) -> Checked {
        let now_ns = self.cluster.now_ns;
        self.trace.note(now_ns, None, Source::Plan, || What::FaultWaits {
            number,
            says: Caption::AwaitsCall(&trigger).text(),
        });
        self.end_wait_for_call(None);
        debug_assert!(self.awaited_call.is_none(), "only one entry waits for a call at a time");
        self.awaited_call = Some(number);
        self.queue.push(now_ns.saturating_add(trigger.for_ns), Event::FaultEnds { fault: number });
        self.announce_awaited_call(adapter, self.cluster.all())
    }

    /// Tells `nodes` to count their system calls, if a step of the plan waits for one.
    pub(crate) fn announce_awaited_call(&mut self, adapter: &mut dyn AnyAdapter, nodes: HostSet) -> Checked {
        match self.awaited_call.filter(|_| !self.are_faults_over).map(|number| self.entries[number]) {
            Some(Entry::Wait(trigger, _)) => self.notify_machines(adapter, nodes, MachineEvent::CountCalls(trigger)),
            _ => Ok(()),
        }
    }

    /// Called after each step of a real server. If the step has ended with the awaited system call, `call` has the kind
    /// and the description of that call.
    pub(crate) fn note_call(&mut self, node: NodeId, call: Option<(u32, String)>) {
        // While the plan waits for election wins, a server reports every log line as a call, since only the simulator
        // can tell which lines are wins. `note_win` ends that wait.
        let call = call.filter(|_| self.awaited_wins().is_none());
        self.skip_if_reached(call.is_some() && self.awaited_call.is_some());
        let Some((kind, description)) = call else { return };
        if let (Some(taped), Some(number)) = (&mut self.taped, self.awaited_call) {
            let is_wait = |entry: &&Entry| matches!(entry, Entry::Wait(..));
            let earlier_waits = self.entries[..number].iter().filter(is_wait).count();
            taped.awaited_call_is_made(earlier_waits, kind);
        }
        self.end_wait_for_call(Some((node, description)));
    }

    /// Called when `node` has stated that it leads `term`.
    pub(crate) fn note_win(&mut self, node: NodeId, term: u64) {
        let Some(left) = self.awaited_wins() else { return };
        *left -= 1;
        if *left == 0 {
            self.skip_if_reached(true);
            self.end_wait_for_call(Some((node, Caption::Wins { term }.text())));
        }
    }

    /// The number of wins that a step still waits for, if one does.
    fn awaited_wins(&mut self) -> Option<&mut u32> {
        match &mut self.entries[self.awaited_call?] {
            Entry::Wait(CallTrigger { calls: Calls::Wins, nth, .. }, _) => Some(nth),
            _ => None,
        }
    }

    /// Ends the wait for a system call, and schedules the faults of the waiting step. `call` has the caller and a
    /// description of its call. It is `None` if the wait ends without the call.
    pub(crate) fn end_wait_for_call(&mut self, call: Option<(NodeId, String)>) {
        let Some(number) = self.awaited_call.take().filter(|_| !self.are_faults_over) else { return };
        let Entry::Wait(_, count @ 1..) = self.entries[number] else { return };
        // The faults of the step are the `count` entries after the wait.
        let waiting = number + 1..number + 1 + count;
        if let Some((caller, description)) = call {
            let description = description.as_str();
            self.trace.note_turning_point(TurningPoint::Call { caller, description });
            self.trace
                .note_details(|details| details.awaited_call = Some(Caption::Call { caller, description }.text()));
            // Aim the faults at the caller: it swaps places with a victim. Faults that lose durable data keep their
            // victims, since only a minority may lose data, and the caller may be outside that minority.
            let first = self.entries[waiting.start].fault().filter(|fault| !fault.effect.loses_durable_data());
            let victims = first.map_or(HostSet::NONE, |fault| fault.victims(self.cluster.all()));
            if let Some(victim) = victims.first().filter(|_| !victims.contains(caller)) {
                let faults = self.entries[waiting.clone()].iter_mut().filter_map(Entry::fault_mut);
                faults.for_each(|fault| fault.swap(victim, caller));
            }
        }
        for fault in waiting {
            self.trace.leads_to(Source::Fault(fault));
            self.queue.push(self.cluster.now_ns, Event::FaultStrikes { fault });
        }
    }
}
