//! Aims faults at each [kind of write](WriteKind) equally often.
//!
//! Nearly all writes are appends, so a fault at any write seldom hits a truncation or a snapshot. Here each fault waits
//! for one kind. If that kind never comes, the fault costs nothing.

use super::allows;
use sim_engine::base::{Choice, HostSet};
use sim_engine::model::plan::{Aim, Effect, Fault, FaultClass, Moment, Plan, Step, Trigger, WriteError, WriteKind};

/// How many of a million plans get such faults, if their writes take time.
const RUN_PPM: u32 = 400_000;
/// The range of the number of writes in a row that get a fault, for each kind that a plan aims at.
const IN_A_ROW: (u64, u64) = (1, 4);
/// So many wrong disks of a run are followed by a crash.
const WRONG_DISKS: u32 = 3;

/// What happens to a write.
#[derive(Clone, Copy)]
enum Mishap {
    /// The node goes down before the write is durable, between it and the next, or just after it.
    Outage(Effect),
    Error,
    /// The next inputs of the node meet the open write.
    Stall,
}

/// The inputs for drawing such faults.
pub(crate) struct AimedWrites<'a> {
    /// The faults that the scenario allows.
    pub(crate) classes: &'a [FaultClass],
    pub(crate) kinds: &'a [WriteKind],
    /// True if the scenario may make [knobs](crate::knob) small.
    pub(crate) has_knobs: bool,
    /// The longest timeout of the protocol.
    pub(crate) timeout_ns: u64,
}

impl AimedWrites<'_> {
    pub(crate) fn add_to<Settings>(&self, plan: &mut Plan<Settings>, choice: &mut Choice) {
        let fixed = choice.fixed;
        let is_on = |class| allows(self.classes, fixed, class);
        let all = [
            (FaultClass::Crash, Mishap::Outage(Effect::Crash)),
            (FaultClass::ProcessCrash, Mishap::Outage(Effect::Kill)),
            (FaultClass::IoError, Mishap::Error),
            (FaultClass::DiskStall, Mishap::Stall),
        ];
        let mishaps = Vec::from_iter(all.into_iter().filter(|(class, _)| is_on(*class)).map(|(_, mishap)| mishap));
        let is_possible = !self.kinds.is_empty() && !mishaps.is_empty() && plan.disk.write_ns.1 > 0;
        if !is_possible || !is_on(FaultClass::Ambush) || !choice.chance_ppm(RUN_PPM) {
            return;
        }
        plan.disk.loses |= is_on(FaultClass::LostWrite);
        plan.disk.tears |= is_on(FaultClass::TornWrite) && plan.disk.loses && choice.chance_ppm(500_000);
        // Any knob may be the threshold for a compaction, which causes most kinds of rare write.
        if self.has_knobs && choice.chance_ppm(500_000) {
            plan.small_knobs = u64::MAX;
        }
        for &kind in self.kinds {
            if choice.chance_ppm(500_000) {
                let at_ns = if choice.chance_ppm(500_000) { 0 } else { choice.below(plan.duration_ns.max(1)) };
                for nth in 1..=choice.within(IN_A_ROW) as u32 {
                    let trigger = Trigger { nth, ..Trigger::new(Moment::Writes { kind }, Aim::There) };
                    let mishap = *choice.pick(&mishaps);
                    for (after_ns, fault) in self.draw(mishap, is_on(FaultClass::Crash), plan, choice) {
                        plan.steps.push(Step::new(at_ns, Some(Trigger { after_ns, ..trigger }), fault));
                    }
                }
            }
        }
    }

    /// The faults of `mishap`, each with its time after the start of the write.
    fn draw<S>(&self, mishap: Mishap, may_crash: bool, plan: &Plan<S>, choice: &mut Choice) -> Vec<(u64, Fault)> {
        let (host, write_ns) = (HostSet::all(1), plan.disk.write_ns.1);
        let down_ns = *choice.pick(&[0, 2 * plan.network.latency_ns.1, self.timeout_ns]);
        match mishap {
            Mishap::Outage(effect) => {
                let after_ns = if choice.chance_ppm(333_333) { 0 } else { choice.within((0, 3 * write_ns)) };
                vec![(after_ns, Fault::new(host, effect, down_ns))]
            }
            Mishap::Error => {
                let fails = Fault::new(host, Effect::FailWrites { error: WriteError::Io, down_ns: 0 }, write_ns + 1);
                // A node that ignores the error misses the write only after its next start.
                let crash = (
                    choice.within((write_ns + 2, write_ns + self.timeout_ns)),
                    Fault::new(host, Effect::Crash, down_ns),
                );
                [(0, fails)].into_iter().chain((may_crash && choice.chance_ppm(500_000)).then_some(crash)).collect()
            }
            Mishap::Stall => {
                vec![(
                    0,
                    Fault::new(host, Effect::StallDisk, choice.within((self.timeout_ns / 4, 3 * self.timeout_ns))),
                )]
            }
        }
    }
}

/// Crashes a node whose [disk looks wrong](Moment::DiskLooksWrong), if a crash in `plan` can lose the later writes.
pub(crate) fn add_crashes_at_wrong_disks<Settings>(plan: &mut Plan<Settings>, classes: &[FaultClass], choice: &Choice) {
    let is_allowed = [FaultClass::Crash, FaultClass::Ambush].into_iter().all(|it| allows(classes, choice.fixed, it));
    if is_allowed && plan.disk.loses && plan.disk.write_ns.1 > 0 {
        for nth in 1..=WRONG_DISKS {
            let trigger = Trigger { nth, ..Trigger::new(Moment::DiskLooksWrong, Aim::There) };
            plan.steps.push(Step::new(0, Some(trigger), Fault::new(HostSet::all(1), Effect::Crash, 0)));
        }
    }
}
