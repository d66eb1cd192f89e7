//! Steps that wait for a system call of a real server.

use crate::base::{HostSet, NodeId};
use crate::schedule::{CallTrigger, Entry};
use crate::subject::{AnyAdapter, ToMachine};
use crate::trace::{Source, What};
use crate::world::{Checked, Event, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// `number` is that of the entry.
    pub(super) fn begin_wait_for_call(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        number: usize,
        trigger: CallTrigger,
    ) -> Checked {
        let now_ns = self.cluster.now_ns;
        self.trace.note(now_ns, None, Source::Plan, || What::FaultWaits { number, says: trigger.in_words() });
        self.end_wait_for_call(None);
        self.awaited_call = Some(number);
        self.queue.push(now_ns.saturating_add(trigger.for_ns), Event::FaultEnds { fault: number });
        self.announce_awaited_call(adapter, self.cluster.all())
    }

    /// Lets `nodes` count calls, if a step waits for one.
    pub(crate) fn announce_awaited_call(&mut self, adapter: &mut dyn AnyAdapter, nodes: HostSet) -> Checked {
        match self.awaited_call.filter(|_| !self.is_healed()).map(|number| self.entries[number]) {
            Some(Entry::Wait(trigger, _)) => self.notify_machines(adapter, nodes, ToMachine::CountCalls(trigger)),
            _ => Ok(()),
        }
    }

    /// Lets the faults of the waiting step be injected. `call` has the caller, and its call in words.
    pub(crate) fn end_wait_for_call(&mut self, call: Option<(NodeId, String)>) {
        let Some(number) = self.awaited_call.take().filter(|_| !self.is_healed()) else { return };
        let Entry::Wait(_, count @ 1..) = self.entries[number] else { return };
        let waiting = number + 1..number + 1 + count;
        if let Some((caller, words)) = call {
            self.trace.turning_point(|| format!("CALL: {caller} {words}"));
            self.trace.note_details(|details| details.awaited_call = Some(format!("{caller} {words}")));
            // Only a minority may lose durable data, and the caller may be none of it.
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
