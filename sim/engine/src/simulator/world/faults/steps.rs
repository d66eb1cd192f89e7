//! Follows the steps of the plan: when each fault begins to wait, is injected, and ends. `number` is always the index
//! of an entry of the plan.

use crate::model::plan::{Effect, Entry, Fault, FaultClass};
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::Caption;
use crate::simulator::trace::{ShownFault, Source, What};
use crate::simulator::world::{Checked, Event, Owner, Simulator};

impl Simulator {
    /// Called when an entry of the plan is due. Injects its fault, or begins its wait.
    #[inline(never)]
    pub(crate) fn fault_starts(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        let counts_calls = self.cluster.subject.platform.counts_calls;
        match self.entries[number] {
            _ if self.are_faults_over => {}
            Entry::Wait(trigger, _) if counts_calls => return self.begin_wait_for_call(adapter, number, trigger),
            Entry::OnCall(_) if counts_calls => {}
            Entry::Now(_) | Entry::OnCall(_) => return self.inject_entry(adapter, number),
            Entry::OnMoment(trigger, _) => self.await_moment(number, trigger),
            // Clients read bursts from the plan.
            Entry::Wait(..) | Entry::Burst(_) => {}
        }
        Ok(())
    }

    /// Injects a fault whose trigger has fired.
    #[inline(never)]
    pub(crate) fn fault_strikes(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        if self.are_faults_over {
            return Ok(());
        }
        self.counts[FaultClass::Ambush] += 1;
        self.inject_entry(adapter, number)?;
        self.pass_turn(number);
        Ok(())
    }

    /// Injects a fault, and schedules its end.
    fn inject_entry(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        debug_assert!(!self.are_faults_over, "the plan injects no fault in the recovery phase");
        let Some(&fault) = self.entries[number].fault() else { return Ok(()) };
        if let Effect::FastForward { at } = fault.effect {
            self.await_milestone(number, at, fault.for_ns);
            return Ok(());
        }
        // Timelines leave out these two faults, which often have no effect. They show each buggify call that returns
        // true, and each task that is preempted.
        if self.trace.is_recording() && !matches!(fault.effect, Effect::FaultPoints { .. } | Effect::HoldTasks { .. }) {
            self.note_fault(number, fault);
        }
        self.note_large_change();
        self.trace.leads_to(Source::Fault(number));
        // A tape has a crash for each of the nodes that crash together, and a latency for each message that was held.
        if let Some(taped) = &mut self.taped
            && !matches!(fault.effect, Effect::CrashTogether { .. } | Effect::Hold { .. })
        {
            taped.fault(self.cluster.now_ns, number, fault);
        }
        if let Some(ends_in_ns) = self.inject(adapter, Owner::Entry(number), &fault)? {
            self.queue.push(self.cluster.now_ns.saturating_add(ends_in_ns), Event::FaultEnds { fault: number });
        }
        Ok(())
    }

    /// Adds the injection of `fault` to the record of the current event.
    #[cold]
    fn note_fault(&mut self, number: usize, fault: Fault) {
        let wording = self.cluster.plan.settings.wording();
        let what = || What::Fault { number, says: Caption::Fault { fault: &fault, plan: &self.cluster.plan }.text() };
        self.trace.note(self.cluster.now_ns, None, Source::Fault(number), what);
        self.trace
            .note_details(|details| details.fault = Some(Box::new(ShownFault { fault, title: fault.title(wording) })));
    }

    /// Called when a fault ends, or when a wait for a system call times out.
    #[inline(never)]
    pub(crate) fn fault_ends(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        // From here on, nodes outside the healthy quorum stay broken until the run ends.
        if self.are_faults_over {
            return Ok(());
        }
        let Some(&fault) = self.entries[number].fault() else {
            if self.awaited_call == Some(number) {
                self.end_wait_for_call(None);
            }
            return Ok(());
        };
        self.note_large_change();
        let ends =
            || What::FaultEnds { number, says: Caption::Fault { fault: &fault, plan: &self.cluster.plan }.text() };
        self.trace.note(self.cluster.now_ns, None, Source::Fault(number), ends);
        if let Some(taped) = &mut self.taped
            && !matches!(fault.effect, Effect::Wipe { .. })
        {
            taped.fault_ends(self.cluster.now_ns, number, None);
        }
        self.undo(adapter, Owner::Entry(number), &fault)
    }
}
