//! From a schedule back to a plan.
//!
//! A fault becomes one of the old variants if that is lowered to the same again, and a [`Fault::Step`] otherwise. So a
//! new effect needs no change here.

use super::lowering::Cluster;
use super::{Fault, Heal, Plan, StepFault, TimedFault, Trigger};
use crate::base::{MAX_NODES, NodeId, NodeSet};
use crate::schedule::{Burst, CallTrigger, Effect, Entry, Injection, MomentTrigger, Schedule};

impl<Settings> Plan<Settings> {
    /// The plan that is [lowered](Self::lower) to `schedule` with so many `roles`. A plan has no list of checkers.
    pub(crate) fn raise(schedule: Schedule<Settings>, roles: usize) -> Self {
        let mut entries = Vec::new();
        schedule.for_entries(&mut |at_ns, entry| entries.push((at_ns, entry)));
        Self {
            faults: raise_entries(&entries, schedule.small_knobs, Cluster { nodes: schedule.nodes, roles }),
            nodes: schedule.nodes,
            members: schedule.members,
            duration_ns: schedule.duration_ns,
            settings: schedule.settings,
            network: schedule.network,
            links: schedule.links,
            disk: schedule.disk,
            clock_drift_ppm: schedule.clock_drift_ppm,
            clients: schedule.clients,
            operations: schedule.operations,
            heal: schedule.recovery.map(Heal::raise),
            engine: schedule.engine,
        }
    }
}

fn raise_entries(entries: &[(u64, Entry)], small_knobs: u64, cluster: Cluster) -> Vec<TimedFault> {
    let (mut faults, mut missing_knobs) = (Vec::new(), small_knobs);
    // The time of the wait that would take the next fault.
    let mut open_ns = None;
    for &(at_ns, entry) in entries {
        let mut timed = TimedFault::of_entry(at_ns, entry, cluster);
        if let Entry::Now(fault) | Entry::OnCall(fault) = entry {
            let at_once = matches!(entry, Entry::Now(_)) && open_ns == Some(at_ns);
            if at_once || timed.small_knobs() & !small_knobs != 0 {
                timed.fault = Fault::Step(StepFault::new(fault, None).with_at_once(at_once));
            }
        }
        open_ns = matches!(entry, Entry::Wait(..) | Entry::OnCall(_)).then_some(at_ns);
        missing_knobs &= !timed.small_knobs();
        faults.push(timed);
    }
    faults.extend((missing_knobs != 0).then(|| TimedFault::at(0, Fault::SmallKnobs { groups: missing_knobs })));
    faults
}

impl TimedFault {
    /// For a nemesis that draws an effect without a variant of its own.
    pub(crate) fn of(at_ns: u64, entry: Entry) -> Self {
        Self::of_entry(at_ns, entry, Cluster::ANY)
    }

    fn of_entry(at_ns: u64, entry: Entry, cluster: Cluster) -> Self {
        let (fault, trigger) = match entry {
            Entry::Burst(Burst { think_ns, for_ns, .. }) => return Self::at(at_ns, Fault::Burst { think_ns, for_ns }),
            Entry::Wait(trigger, _) => return Self::at(at_ns, Fault::of_wait(trigger)),
            Entry::Now(fault) | Entry::OnCall(fault) => (fault, None),
            Entry::OnMoment(trigger, fault) => (fault, Some(trigger)),
        };
        let public = |MomentTrigger { moment, nth, after_ns, aim, .. }| Trigger { moment, nth, after_ns, aim };
        let mut timed = Self { at_ns, trigger: trigger.map(public), fault: Fault::of_first_nodes(fault) };
        if let Fault::Crash { nodes, down_ns } = timed.fault
            && trigger.is_some_and(|trigger| trigger.needs_compound_write)
        {
            timed.fault = Fault::CrashInCompoundWrite { nodes, down_ns };
        }
        let wanted = trigger.map_or(Entry::Now(fault), |trigger| Entry::OnMoment(trigger, fault));
        // Even if the digits of its length fit its role, a person may edit that length.
        if timed.entry(cluster) != Some(wanted) || cluster.roles > 0 && fault.effect.may_have_role() {
            timed.fault = Fault::Step(StepFault::new(fault, trigger.as_ref()));
        }
        timed
    }

    /// Lets `change` work on its effect, hosts and length. It does nothing to what has none, such as a burst.
    pub(crate) fn change_injection(&mut self, change: &dyn Fn(&mut Injection)) {
        let Some(before) = self.entry_alone() else { return };
        let mut entry = before;
        entry.fault_mut().map(change);
        if entry != before {
            *self = Self::of(self.at_ns, entry);
        }
    }
}

impl Fault {
    pub(crate) fn of_wait(CallTrigger { calls, nth, for_ns }: CallTrigger) -> Self {
        Self::AtCall { calls, nth, for_ns }
    }

    /// The old variant with the effect and the length of `fault`, if there is one. It has no role, and no later hosts
    /// than a [`NodeSet`] can name.
    pub(crate) fn of_first_nodes(fault: Injection) -> Self {
        let (nodes, node) = (fault.hosts.narrow(), fault.hosts.first().unwrap_or(NodeId(0)));
        let (for_ns, down_ns) = (fault.for_ns, fault.for_ns);
        match fault.effect {
            Effect::Partition { peers: None } => Self::Partition { side: nodes, for_ns },
            Effect::OneWayPartition { to } => Self::OneWayPartition { from: nodes, to: to.narrow(), for_ns },
            Effect::Cut { shape, links } => {
                let of_sender = |sender| links.iter().find(|link| link.from.contains(NodeId(sender as u8)));
                let deaf = std::array::from_fn(|sender| of_sender(sender).map_or(NodeSet(0), |link| link.to.narrow()));
                Self::Cut { shape, deaf, for_ns }
            }
            Effect::ClientPartition => Self::ClientPartition { nodes, for_ns },
            Effect::Clog { to, room, is_swizzled } => {
                Self::Clog { from: nodes, to: to.narrow(), room, is_swizzled, for_ns }
            }
            Effect::Hold { kind, room, until, after_ns } => Self::Hold { kind, room, until, after_ns, for_ns },
            Effect::Crash => Self::Crash { nodes, down_ns },
            Effect::CrashTogether { apart_ns, order } => {
                let order: [u8; MAX_NODES] = std::array::from_fn(|node| order.0[node]);
                Self::CrashTogether { nodes, down_ns, apart_ns, order }
            }
            Effect::Kill => Self::ProcessCrash { nodes, down_ns },
            Effect::Terminate => Self::Terminate { nodes, down_ns },
            Effect::Upgrade => Self::Upgrade { nodes, down_ns },
            Effect::Pause => Self::Pause { nodes, for_ns },
            Effect::ReorderingPause { apart_ns } => Self::ReorderingPause { nodes, for_ns, apart_ns },
            Effect::HoldThreads { one_in, longest_ns } => Self::HoldThreads { nodes, one_in, longest_ns, for_ns },
            Effect::HoldCaller => Self::HoldCaller { nodes, for_ns },
            Effect::Lull => Self::Lull { for_ns },
            Effect::HoldTasks { polls, after, each_ns, times, at: None } => {
                Self::HoldTasks { nodes, polls, after, each_ns, times }
            }
            Effect::FaultPoints { groups, calls } => Self::Buggify { groups, calls },
            Effect::StallDisk => Self::StallDisk { nodes, for_ns },
            Effect::SlowDisk { extra_ns } => Self::SlowDisk { nodes, extra_ns, for_ns },
            Effect::FailWrites { error, down_ns } => Self::FailWrites { nodes, error, for_ns, down_ns },
            Effect::FillDisk { room_bytes } => Self::FillDisk { nodes, room_bytes, for_ns },
            Effect::DelayFiles { operations, each_ns } => Self::DelayFiles { nodes, operations, each_ns },
            Effect::Wipe { ask_every_ns } => Self::Wipe { node, ask_every_ns },
            Effect::LyingSync => Self::LyingSync { node, for_ns },
            Effect::BitRot => Self::BitRot { node, down_ns },
            Effect::LoseLog => Self::LoseLog { node, down_ns },
            Effect::StepClock { by_ns } => Self::StepClock { nodes, by_ns },
            Effect::FreezeClock => Self::FreezeClock { nodes, for_ns },
            Effect::Reseed { salt } => Self::Redraw { salt },
            Effect::MeasureGrowth => Self::MeasureGrowth {},
            _ => Self::Step(StepFault::new(fault, None)),
        }
    }
}
