//! Faults: when each starts, what it does, and how it ends.

use crate::base::{NodeSet, Points, TaskHold, Violation};
use crate::plan::{Fault, FaultClass, class_of};
use crate::subject::{AnyAdapter, MachineEvent};
use crate::trace::{Source, What};
use crate::world::network::holds::Hold;
use crate::world::{Checked, Event, Observer, Simulator};

impl<O: Observer> Simulator<O> {
    /// The time of a fault in the plan has come. The fault strikes, or begins to wait for its trigger.
    #[inline(never)]
    pub(crate) fn fault_starts(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        if self.is_healed() {
            return Ok(());
        }
        if self.waits_for_call(number) {
            return Ok(());
        }
        match self.faults[number] {
            Fault::AtCall { .. } => return self.begin_wait_for_call(adapter, number),
            // Clients read it from the plan.
            Fault::Burst { .. } => return Ok(()),
            _ => {}
        }
        let Some(trigger) = self.cluster.plan.faults[number].trigger else { return self.strike(adapter, number) };
        let waits = || What::FaultWaits { number, says: trigger.in_words(self.cluster.subject.message_kinds) };
        self.trace.note(self.cluster.now_ns, None, Source::Plan, waits);
        self.ambushes.add(number, trigger, matches!(self.faults[number].kind(), Fault::CrashInCompoundWrite { .. }));
        Ok(())
    }

    /// A fault strikes whose trigger has fired.
    #[inline(never)]
    pub(crate) fn fault_strikes(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        if self.is_healed() {
            return Ok(());
        }
        self.counts[FaultClass::Ambush] += 1;
        self.strike(adapter, number)
    }

    /// Lets a fault take effect, and schedules its end.
    fn strike(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        let fault = self.faults[number];
        let strikes = || What::Fault { number, says: self.cluster.subject.words_for(fault) };
        // Timelines show each call of a fault point that returns true, and each task that is held. Often there is none.
        if !matches!(fault.kind(), Fault::Buggify { .. } | Fault::HoldTasks { .. }) {
            self.trace.note(self.cluster.now_ns, None, Source::Fault(number), strikes);
        }
        self.note_large_change();
        self.trace.leads_to(Source::Fault(number));
        // A tape has a crash for each of the nodes that crash together, and a latency for each message that was held.
        if let Some(taped) = &mut self.taped
            && !matches!(fault.kind(), Fault::CrashTogether { .. } | Fault::Hold { .. })
        {
            taped.fault(self.cluster.now_ns, number, fault);
        }
        if let Some(ends_in_ns) = self.take_effect(adapter, number, fault)? {
            self.queue.push(self.cluster.now_ns.saturating_add(ends_in_ns), Event::FaultEnds { fault: number });
        }
        Ok(())
    }

    /// Does what the fault says. Returns after what time [`fault_ends`](Self::fault_ends) must undo it, in ns. `None`
    /// where nothing is to undo, because the fault ends by itself or cannot strike now.
    fn take_effect(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        number: usize,
        fault: Fault,
    ) -> Result<Option<u64>, Box<Violation>> {
        if let Some((nodes, class)) = self.machines_of(fault) {
            self.counts[class] += nodes.intersection(self.cluster.running).len() as u64;
            self.notify_machines(adapter, nodes, MachineEvent::Begins(fault.kind()))?;
            return Ok((!fault.breaks_clocks()).then(|| fault.lasts_ns()));
        }
        let nodes = fault.struck().unwrap_or_default();
        match fault.kind() {
            Fault::Partition { for_ns, .. }
            | Fault::OneWayPartition { for_ns, .. }
            | Fault::Cut { for_ns, .. }
            | Fault::ClientPartition { for_ns, .. }
            | Fault::Clog { for_ns, .. } => {
                self.cut_links(fault);
                Ok(Some(for_ns))
            }
            Fault::Hold { kind, room, until, after_ns, for_ns } => {
                self.holds.push(Hold::new(number, kind, room, until, after_ns));
                Ok(Some(for_ns))
            }
            Fault::Crash { down_ns, .. } | Fault::CrashInCompoundWrite { down_ns, .. } => {
                for node in self.cluster.members(nodes) {
                    self.crash(adapter, node, number)?;
                }
                Ok(Some(down_ns))
            }
            Fault::ProcessCrash { down_ns, .. } => {
                for node in self.cluster.members(nodes) {
                    // A kill during a write is counted with what it leaves in the page cache.
                    let is_idle = self.cluster.running.contains(node) && self.hosts[node].writes.is_empty();
                    self.counts[FaultClass::ProcessCrash] += u64::from(is_idle && self.cluster.subject.is_service());
                    self.kill(adapter, node, number)?;
                }
                Ok(Some(down_ns))
            }
            Fault::CrashTogether { down_ns, apart_ns, order, .. } => {
                let down_ns = |place: u8| apart_ns.saturating_mul(place.into()).saturating_add(down_ns);
                let group_of =
                    |node| (0..).zip(order).find(|(group, _)| fault.hosts(NodeSet(1 << group)).contains(node));
                let down_ns = |node| down_ns(group_of(node).map_or(0, |(_, place)| place));
                self.crash_together(adapter, number, nodes, &down_ns).map(|()| None)
            }
            Fault::Upgrade { down_ns, .. } => {
                for node in self.cluster.members(nodes) {
                    self.upgrade(adapter, node, number)?;
                }
                Ok(Some(down_ns))
            }
            Fault::Pause { for_ns, .. } => {
                for node in self.cluster.members(nodes) {
                    self.pause(node, number);
                }
                Ok(Some(for_ns))
            }
            Fault::StepClock { by_ns, .. } => {
                self.set_clocks(adapter, nodes, by_ns);
                Ok(None)
            }
            Fault::FreezeClock { for_ns, .. } => {
                self.stop_clocks(adapter, nodes);
                Ok(Some(for_ns))
            }
            Fault::SlowDisk { extra_ns, for_ns, .. } => {
                self.slow_disks(nodes, extra_ns, for_ns);
                Ok(None)
            }
            Fault::StallDisk { for_ns, .. } => {
                self.stall_disks(nodes, for_ns);
                Ok(None)
            }
            Fault::FailWrites { error, for_ns, down_ns, .. } => {
                for node in self.cluster.members(nodes) {
                    self.hosts[node].failing.get_or_insert((number, error));
                }
                Ok(Some(for_ns.saturating_add(down_ns)))
            }
            Fault::LoseLog { node, down_ns } => self.lose_log(adapter, node, number).map(|()| Some(down_ns)),
            Fault::Wipe { node, ask_every_ns } => Ok(self.wipe(adapter, node)?.then_some(ask_every_ns)),
            Fault::BitRot { node, down_ns } => Ok(self.rot(adapter, node, number)?.then_some(down_ns)),
            Fault::Buggify { groups, calls } => {
                Points::enable(groups, calls);
                Ok(None)
            }
            Fault::HoldTasks { polls, after, each_ns, times, .. } => {
                for node in self.cluster.members(nodes) {
                    Points::change(node, |faults| faults.hold = Some(TaskHold { polls, after, each_ns, times }));
                }
                Ok(None)
            }
            Fault::DelayFiles { operations, each_ns, .. } => {
                for node in self.cluster.members(nodes) {
                    Points::change(node, |faults| faults.file_delay = Some((operations, each_ns)));
                }
                Ok(None)
            }
            Fault::FillDisk { room_bytes, for_ns, .. } => {
                self.fill_disks(number, nodes, room_bytes);
                Ok(Some(for_ns))
            }
            Fault::Terminate { down_ns, .. } => self.terminate(adapter, number, nodes).map(|()| Some(down_ns)),
            Fault::MeasureGrowth {}
            | Fault::OnGroups(_)
            | Fault::Burst { .. }
            | Fault::AtCall { .. }
            | Fault::ReorderingPause { .. }
            | Fault::HoldThreads { .. } => Ok(None),
            Fault::Redraw { salt } => {
                self.redraw(salt);
                Ok(None)
            }
            Fault::LyingSync { node, for_ns } => Ok(self.begin_lie(adapter, node).then_some(for_ns)),
        }
    }

    /// Closes the links that the fault names.
    fn cut_links(&mut self, fault: Fault) {
        let class = match fault.kind() {
            Fault::Partition { .. } => Some(FaultClass::Partition),
            Fault::OneWayPartition { .. } => Some(FaultClass::OneWayPartition),
            Fault::Cut { shape, .. } => Some(class_of(shape)),
            Fault::ClientPartition { .. } => Some(FaultClass::ClientPartition),
            // A clog is counted once for each message that it holds.
            _ => None,
        };
        if let Some(class) = class {
            self.counts[class] += 1;
        }
        self.links.cut(fault);
    }

    /// Undoes what a fault has done. After a [`Wipe`](Fault::Wipe), the operator asks for a replacement instead.
    #[inline(never)]
    pub(crate) fn fault_ends(&mut self, adapter: &mut dyn AnyAdapter, number: usize) -> Checked {
        // From here on, nodes outside the healed set stay broken until the run ends.
        if self.is_healed() {
            return Ok(());
        }
        if let Fault::AtCall { .. } = self.faults[number] {
            if self.awaited_call == Some(number) {
                self.end_wait_for_call(None);
            }
            return Ok(());
        }
        let fault = self.faults[number];
        self.note_large_change();
        let ends = || What::FaultEnds { number, says: self.cluster.subject.words_for(fault) };
        self.trace.note(self.cluster.now_ns, None, Source::Fault(number), ends);
        if let Some(taped) = &mut self.taped
            && !matches!(fault.kind(), Fault::Wipe { .. })
        {
            taped.fault_ends(self.cluster.now_ns, number, None);
        }
        if let Some((nodes, _)) = self.machines_of(fault) {
            return self.notify_machines(adapter, nodes, MachineEvent::Ends(fault.kind()));
        }
        let nodes = fault.struck().unwrap_or_default();
        match fault.kind() {
            Fault::Partition { .. }
            | Fault::OneWayPartition { .. }
            | Fault::Cut { .. }
            | Fault::ClientPartition { .. } => self.links.heal(fault),
            Fault::Clog { .. } => {
                self.links.heal(fault);
                self.release_held_messages();
            }
            Fault::Hold { .. } => self.end_holds(adapter, |fault| fault == number),
            Fault::Crash { .. }
            | Fault::CrashInCompoundWrite { .. }
            | Fault::ProcessCrash { .. }
            | Fault::Upgrade { .. } => {
                for node in self.cluster.members(nodes) {
                    self.restart(adapter, node, number)?;
                }
            }
            Fault::Pause { .. } => {
                for node in self.cluster.members(nodes) {
                    self.resume(adapter, node, number);
                }
            }
            Fault::FreezeClock { .. } => {
                for node in self.cluster.members(nodes) {
                    self.restart_clock(adapter, node);
                }
            }
            Fault::FailWrites { .. } => {
                for node in self.cluster.members(nodes) {
                    self.hosts[node].failing.take_if(|(fault, _)| *fault == number);
                    self.restart(adapter, node, number)?;
                }
            }
            Fault::FillDisk { .. } | Fault::Terminate { .. } => {
                self.end_cause_of_exits(adapter, number, nodes)?;
            }
            Fault::LoseLog { node, .. } | Fault::BitRot { node, .. } => self.restart(adapter, node, number)?,
            Fault::LyingSync { node, .. } => self.end_lie(adapter, node)?,
            Fault::Wipe { node, ask_every_ns } => self.replace(adapter, node, number, ask_every_ns)?,
            Fault::SlowDisk { .. }
            | Fault::StallDisk { .. }
            | Fault::StepClock { .. }
            | Fault::Redraw { .. }
            | Fault::Buggify { .. }
            | Fault::HoldTasks { .. }
            | Fault::DelayFiles { .. }
            | Fault::MeasureGrowth {}
            | Fault::OnGroups(_)
            | Fault::Burst { .. }
            | Fault::AtCall { .. }
            | Fault::ReorderingPause { .. }
            | Fault::HoldThreads { .. }
            | Fault::CrashTogether { .. } => {}
        }
        Ok(())
    }
}
