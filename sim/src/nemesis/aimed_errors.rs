//! Draws errors of sockets and files that wait for the program to use them. At a random time, most would hit nothing.

use sim_engine::base::{Choice, HostSet, NodeId};
use sim_engine::model::plan::{
    Action, Aim, Effect, Fault, FaultClass, LONGEST_NS, MAX_KINDS, Moment, Plan, Step, Trigger, WriteError,
};

/// For each fault class, the chance that a plan gets such errors, in ppm.
const AIMED_PPM: u32 = 250_000;
/// The write time for a plan with I/O errors whose writes would take no time. An instant sync would be over before the
/// error that it triggers.
const SHORTEST_SYNC_NS: u64 = 10_000;

/// The inputs for drawing such errors.
pub(crate) struct AimedErrors<'a> {
    pub(crate) classes: &'a [FaultClass],
    /// The message type of TCP segments with bytes. `None` without sockets.
    pub(crate) data_kind: Option<u8>,
    pub(crate) has_files: bool,
    /// The longest timeout of the program.
    pub(crate) timeout_ns: u64,
    /// True if the run may end long before its plan does, so that the errors wait from its start.
    pub(crate) may_end_early: bool,
}

impl AimedErrors<'_> {
    pub(crate) fn add_to<Settings>(&self, plan: &mut Plan<Settings>, choice: &mut Choice) {
        use FaultClass::{AcceptError, ConnectionReset, DiskFull, IoError};
        for class in [ConnectionReset, AcceptError, IoError, DiskFull] {
            let is_possible = if class.needs_sockets() { self.data_kind.is_some() } else { self.has_files };
            if !is_possible || !self.classes.contains(&class) || !choice.chance_ppm(AIMED_PPM) {
                continue;
            }
            if class == IoError && plan.disk.write_ns.1 == 0 {
                plan.disk.write_ns = (SHORTEST_SYNC_NS, SHORTEST_SYNC_NS);
            }
            for _ in 0..*choice.pick(&[1, 2, 4]) {
                let is_early = self.may_end_early || choice.chance_ppm(250_000);
                let at_ns = if is_early { 0 } else { choice.below(plan.duration_ns.max(1)) };
                let action = self.draw(class, plan, choice);
                plan.steps.push(Step::of_action(at_ns, action));
            }
        }
    }

    fn draw<Settings>(&self, class: FaultClass, plan: &Plan<Settings>, choice: &mut Choice) -> Action {
        let (all, bound) = (HostSet::all(plan.nodes), *choice.pick(&[4, 8, 16, 64]));
        let skipped = choice.below(bound) as u32;
        let at = |moment, after_ns| Trigger { nth: skipped + 1, after_ns, ..Trigger::new(moment, Aim::There) };
        let fault = match class {
            FaultClass::IoError => {
                let effect = Effect::FailWrites { error: WriteError::Io, down_ns: 0 };
                let mut trigger = at(Moment::WriteStarts, 0);
                // Few syncs belong to a compaction, so a third of the errors wait for a compound write.
                if choice.chance_ppm(333_333) {
                    (trigger.needs_compound_write, trigger.nth) = (true, skipped % 4 + 1);
                }
                return Action::OnMoment(trigger, Fault::new(all, effect, plan.disk.write_ns.1 + 1));
            }
            FaultClass::DiskFull => {
                let effect = Effect::FailAppend { after: skipped, is_partial: choice.chance_ppm(500_000) };
                return Action::Now(Fault::new(all, effect, 0));
            }
            // Some of these faults are long: an accept loop that pauses after each error leaks resources only slowly.
            FaultClass::AcceptError => {
                let longest_ns = self.timeout_ns.saturating_mul(4).min(LONGEST_NS);
                Fault::new(all, Effect::FailAccepts, longest_ns >> choice.below(8))
            }
            _ => Fault::new(HostSet::only(NodeId(choice.below(plan.nodes.into()) as u8)), Effect::ResetConnections, 0),
        };
        // Most faults wait for a data segment. The others hit idle connections, and the first connection of a run.
        match self.data_kind.filter(|kind| *kind < MAX_KINDS && choice.chance_ppm(750_000)) {
            Some(kind) => {
                Action::OnMoment(at(Moment::Sent { kind }, choice.within((0, plan.network.latency_ns.1))), fault)
            }
            None => Action::Now(fault),
        }
    }
}
