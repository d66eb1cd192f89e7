//! Draws [holds](Effect::Hold), which delay a message until a moment at which it is dangerous.

use super::Pace;
use sim_engine::base::{Choice, HostSet, NodeId, NodeSet};
use sim_engine::model::plan::{Aim, Effect, Fault, MAX_KINDS, Moment, Plan, Step, Trigger};

/// Adds holds for some of `meetings` to a plan whose network reorders messages. Each meeting is a message type, and the
/// moment after which a held message of that type arrives. `may_cut` allows one-way partitions with a trigger.
pub(crate) fn add_holds<Settings>(
    plan: &mut Plan<Settings>,
    meetings: &[(u8, Moment)],
    may_cut: bool,
    pace: &Pace,
    choice: &mut Choice,
) {
    if plan.network.reordering_ppm == 0 || plan.groups() < 2 {
        return;
    }
    let latency_ns = plan.network.latency_ns.1;
    for &(kind, until) in meetings {
        if !choice.chance_ppm(pace.hold_ppm) {
            continue;
        }
        // The hold covers half of the run, so that the messages of the first outage do not always fill it.
        let for_ns = plan.duration_ns / 2;
        let at_ns = choice.within((0, for_ns));
        // Mostly the message races with those that the moment causes.
        let most_ns = if choice.chance_ppm(666_667) { 3 * latency_ns } else { plan.network.reordering_ns };
        let (room, after_ns) = (*choice.pick(&[1, 2, 8]), choice.within((0, most_ns)));
        plan.steps
            .push(Step::at(at_ns, Fault::new(HostSet::NONE, Effect::Hold { kind, room, until, after_ns }, for_ns)));
        // Other faults seldom catch a message of a rare type.
        if may_cut && kind < MAX_KINDS && choice.chance_ppm(pace.catch_ppm) {
            let from = NodeSet::default().with(NodeId(0));
            let fault = Fault::new(
                from,
                Effect::OneWayPartition { to: NodeSet::all(plan.groups()).difference(from).into() },
                latency_ns + 1,
            );
            let trigger = Trigger::new(Moment::Sent { kind }, Aim::There);
            plan.steps.push(Step::new(at_ns, Some(trigger), fault));
        }
    }
}
