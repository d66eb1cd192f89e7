//! The interpreter of faults: what each effect does, and how it is undone. Plans and scripts both use it.

use crate::base::{HostSet, IS_HERMETIC, NodeId};
use crate::model::plan::{Effect, Fault, FaultClass, HoldPoint, class_of};
use crate::simulator::context::{RunContext, TaskHold};
use crate::simulator::subject::{AnyAdapter, AnyInput, MachineEvent};
use crate::simulator::world::network::holds::Hold;
use crate::simulator::world::{Checked, FOR_GOOD, Simulator};

/// Who has injected a fault. Only the same owner undoes it, except that a script also undoes those of the plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Owner {
    /// The entry of the plan with this number.
    Entry(usize),
    Script,
}

impl Owner {
    /// The fault number that a host stores as the cause of a crash, a pause or a failing disk.
    fn number(self) -> usize {
        if let Self::Entry(number) = self { number } else { FOR_GOOD }
    }
}

impl Simulator {
    /// Injects `fault`. Returns the delay in ns after which the caller must [undo](Self::undo) it. `None` if there is
    /// nothing to undo, because the fault ends by itself or cannot take effect now.
    pub(crate) fn inject(&mut self, adapter: &mut dyn AnyAdapter, owner: Owner, fault: &Fault) -> Checked<Option<u64>> {
        let hosts = fault.hosts;
        let for_ns = fault.for_ns;
        let number = owner.number();
        let end = fault.effect.has_length().then(|| fault.lasts_ns());
        self.note_injected(fault.effect.class().filter(|_| owner != Owner::Script));
        if fault.effect.loses_durable_data() || fault.effect.replaces_disks() {
            self.excuse_promises(hosts);
        }
        // Some platforms carry out certain effects themselves, and only need to be told.
        if let Some(class) = (self.cluster.subject.platform.own_faults)(&fault.effect) {
            self.counts[class] += hosts.intersection(self.cluster.running).len() as u64;
            return self.notify_machines(adapter, hosts, MachineEvent::Begins(*fault)).map(|()| end);
        }
        match fault.effect {
            Effect::Partition { .. } => self.close_links(owner, fault, Some(FaultClass::Partition)),
            Effect::OneWayPartition { .. } => self.close_links(owner, fault, Some(FaultClass::OneWayPartition)),
            Effect::Cut { shape, .. } => self.close_links(owner, fault, Some(class_of(shape))),
            Effect::ClientPartition => self.close_links(owner, fault, Some(FaultClass::ClientPartition)),
            // A clog is counted once for each message that it holds.
            Effect::Clog { .. } => self.close_links(owner, fault, None),
            Effect::Hold { kind, room, until, after_ns } => {
                self.holds.push(Hold::new(number, kind, room, until, after_ns));
            }
            Effect::FaultPoints { groups, calls } => {
                RunContext::with(|context| context.fault_points.enable(groups, calls));
            }
            Effect::ResetConnections => self.reset_connections(adapter, hosts)?,
            Effect::Reseed { salt } => self.reseed(salt),
            Effect::Lull => self.lull.begin(),
            Effect::CrashTogether { apart_ns, order } => {
                let down_ns = |node| apart_ns.saturating_mul(order.turn_of(node).into()).saturating_add(for_ns);
                return self.crash_together(adapter, number, hosts, &down_ns).map(|()| None);
            }
            Effect::SlowDisk { extra_ns } => {
                self.slow_disks(hosts, extra_ns, for_ns);
                return Ok(None);
            }
            Effect::StallDisk => {
                self.stall_disks(hosts, for_ns);
                return Ok(None);
            }
            Effect::Wipe { ask_every_ns } => return Ok(self.wipe(adapter, only(hosts))?.then_some(ask_every_ns)),
            Effect::BitRot => return Ok(self.rot(adapter, only(hosts), number)?.then_some(for_ns)),
            Effect::LyingSync => return Ok(self.begin_lie(adapter, only(hosts)).then_some(for_ns)),
            // Only real servers have threads and system calls, and a run is measured after its end.
            Effect::ReorderingPause { .. }
            | Effect::HoldThreads { .. }
            | Effect::HoldCaller
            | Effect::MeasureGrowth => {
                return Ok(None);
            }
            effect => {
                if owner != Owner::Script && matches!(effect, Effect::FillDisk { .. } | Effect::Terminate) {
                    self.causes_of_exits.push(number);
                }
                // Whether a process can get a signal is decided before any of them has reacted.
                let is_signal = owner != Owner::Script && effect == Effect::Terminate;
                let reached =
                    if is_signal { hosts.intersection(self.cluster.running).difference(self.paused) } else { hosts };
                for node in self.cluster.members(reached) {
                    self.inject_on(adapter, owner, &effect, node)?;
                }
            }
        }
        Ok(end)
    }

    /// Injects `effect` on one host. For the effects that treat each of their hosts separately.
    fn inject_on(&mut self, adapter: &mut dyn AnyAdapter, owner: Owner, effect: &Effect, node: NodeId) -> Checked {
        let number = owner.number();
        let by_script = owner == Owner::Script;
        if by_script {
            self.take_over(adapter, effect, node);
        }
        match *effect {
            Effect::Crash => return self.crash(adapter, node, number),
            // After a script has ended a process, its host must refuse connections.
            Effect::Kill if by_script => return self.kill_program(adapter, node),
            Effect::Terminate if by_script => return self.stop_program(adapter, node),
            Effect::Kill => {
                // A kill during a write is counted with what it leaves in the page cache.
                let is_idle = self.cluster.running.contains(node) && self.hosts[node].writes.is_empty();
                self.counts[FaultClass::ProcessCrash] += u64::from(is_idle && self.cluster.subject.platform.is_service);
                return self.kill(adapter, node, number);
            }
            Effect::Terminate => return self.terminate(adapter, node, number),
            Effect::Upgrade => return self.upgrade(adapter, node, number),
            Effect::LoseLog => return self.lose_log(adapter, node, number),
            Effect::EmptyDisk { .. } | Effect::OldDisk => return self.replace_disk(adapter, node, effect, number),
            Effect::Pause => self.pause(node, number),
            Effect::HoldTasks { polls, after, each_ns, times, at } => {
                let at = at.filter(|_| IS_HERMETIC).unwrap_or(HoldPoint::Operation);
                RunContext::change_process(node, |faults| {
                    faults.hold = Some(TaskHold { polls, after, each_ns, times, at });
                });
            }
            Effect::DelayFiles { operations, each_ns } => {
                RunContext::change_process(node, |faults| faults.file_delay = Some((operations, each_ns)));
            }
            Effect::FailAccepts => {
                RunContext::change_process(node, |faults| faults.accept_faults += 1);
                self.counts[FaultClass::AcceptError] += 1;
            }
            Effect::FailAppend { after, is_partial } => {
                RunContext::change_process(node, |faults| {
                    // Bit `n` of both masks stands for the append that comes after `n` more appends.
                    faults.failing_appends |= 1 << after;
                    faults.partial_appends |= u64::from(is_partial) << after;
                });
            }
            Effect::FailWrites { error, .. } => {
                self.set_failing(node, self.hosts[node].failing.or(Some((number, error))));
            }
            Effect::FillDisk { room_bytes } => {
                RunContext::change_process(node, |faults| _ = faults.room_bytes.get_or_insert(room_bytes.into()));
                self.counts[FaultClass::DiskFull] += u64::from(self.cluster.subject.has_files && !by_script);
            }
            // As on Linux, a script sets only the wall clock back.
            Effect::StepClock { by_ns: by_ns @ ..0 } if by_script => {
                RunContext::change_process(node, |faults| {
                    faults.wall_lag_ns = faults.wall_lag_ns.saturating_add(by_ns.unsigned_abs());
                });
            }
            Effect::StepClock { by_ns } => self.set_clock(adapter, node, by_ns),
            Effect::FreezeClock => self.stop_clock(adapter, node),
            _ => unreachable!("`inject` has no arm for {effect:?}"),
        }
        Ok(())
    }

    /// Called before a script injects `effect`. If a fault of the plan has had the same effect on `node` already, the
    /// script becomes its owner, so that the end of the plan's fault does not undo it.
    fn take_over(&mut self, adapter: &mut dyn AnyAdapter, effect: &Effect, node: NodeId) {
        let host = &mut self.hosts[node];
        match effect {
            Effect::Crash if host.downed_by.is_some() => {
                host.downed_by = Some(FOR_GOOD);
                self.lose_cache(adapter, node);
            }
            Effect::Pause => host.paused_by = host.paused_by.and(Some(FOR_GOOD)),
            Effect::FailWrites { .. } | Effect::FillDisk { .. } => self.keep_faults_of_scripts(node),
            _ => {}
        }
    }

    fn close_links(&mut self, owner: Owner, fault: &Fault, class: Option<FaultClass>) {
        if let Some(class) = class {
            self.counts[class] += 1;
        }
        if owner == Owner::Script { self.links.change_by_script(fault, true) } else { self.links.cut(*fault) }
    }

    /// Undoes what `fault` has done. After a [wipe](Effect::Wipe), the operator asks for a replacement instead.
    pub(crate) fn undo(&mut self, adapter: &mut dyn AnyAdapter, owner: Owner, fault: &Fault) -> Checked {
        let hosts = fault.hosts;
        let number = owner.number();
        if (self.cluster.subject.platform.own_faults)(&fault.effect).is_some() {
            return self.notify_machines(adapter, hosts, MachineEvent::Ends(*fault));
        }
        match fault.effect {
            effect if effect.closes_links() && owner == Owner::Script => self.links.change_by_script(fault, false),
            Effect::Clog { .. } => {
                self.links.heal(fault);
                self.release_held_messages();
            }
            effect if effect.closes_links() || effect == Effect::ClientPartition => self.links.heal(fault),
            Effect::Hold { .. } => self.end_holds(adapter, |hold| hold == number),
            Effect::Lull => self.end_lull(),
            effect => {
                self.causes_of_exits.retain(|cause| *cause != number);
                for node in self.cluster.members(hosts) {
                    self.undo_on(adapter, owner, &effect, node)?;
                }
            }
        }
        Ok(())
    }

    /// Undoes `effect` on one host.
    fn undo_on(&mut self, adapter: &mut dyn AnyAdapter, owner: Owner, effect: &Effect, node: NodeId) -> Checked {
        let number = owner.number();
        let by_script = owner == Owner::Script;
        match *effect {
            Effect::Kill if by_script => return self.restart_program(adapter, node),
            Effect::Pause if by_script => self.resume_at_once(adapter, node),
            Effect::FailWrites { .. } if by_script => self.set_failing(node, None),
            Effect::FillDisk { .. } if by_script => RunContext::change_process(node, |faults| faults.room_bytes = None),
            Effect::Crash | Effect::Kill | Effect::Upgrade | Effect::LoseLog | Effect::BitRot => {
                return self.restart(adapter, node, number);
            }
            Effect::EmptyDisk { .. } | Effect::OldDisk => return self.restart(adapter, node, number),
            Effect::Pause => self.resume(adapter, node, number),
            Effect::FailAccepts => {
                RunContext::change_process(node, |faults| {
                    faults.accept_faults = faults.accept_faults.saturating_sub(1);
                });
            }
            Effect::FreezeClock => self.restart_clock(adapter, node),
            Effect::FailWrites { .. } => {
                self.set_failing(node, self.hosts[node].failing.filter(|(cause, _)| *cause != number));
                return self.restart(adapter, node, number);
            }
            Effect::FillDisk { .. } | Effect::Terminate => return self.end_cause_of_exits(adapter, node, number),
            Effect::LyingSync => return self.end_lie(adapter, node),
            Effect::Wipe { ask_every_ns } => return self.replace(adapter, node, number, ask_every_ns),
            _ => {}
        }
        Ok(())
    }

    /// Steps each of `nodes` with `event`, unless it is down.
    #[cold]
    pub(crate) fn notify_machines(
        &mut self,
        adapter: &mut dyn AnyAdapter,
        nodes: HostSet,
        event: MachineEvent,
    ) -> Checked {
        for node in self.cluster.members(nodes) {
            self.step_node(adapter, node, AnyInput::Machine(Box::new(event)))?;
        }
        Ok(())
    }
}

/// The only host of an effect that [loses durable data](Effect::loses_durable_data).
fn only(hosts: HostSet) -> NodeId {
    hosts.first().expect("the plan is valid")
}
