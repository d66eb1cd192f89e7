//! Draws crashes inside [compound writes](crate::Disk::is_compound), and inside the recovery after them. Also draws
//! crashes during the syncs of files.

use sim_engine::base::{Choice, NodeSet};
use sim_engine::model::plan::{Aim, Effect, Fault, Moment, Plan, Step, Trigger};

/// The smallest and the largest number of such crashes in a run.
const CRASHES: (u64, u64) = (2, 6);

/// The smallest and the largest number of crashes during syncs, in a run of a program with files that has any. Few of
/// them lose something that a client can notice.
const CRASHES_IN_SYNCS: (u64, u64) = (4, 16);

/// Lets the power fail during some syncs, in half of the plans whose syncs take time. A third of these crashes wait for
/// a compound write. If `may_stall` is true, another third follow a stall of the disk, so that clients can see what is
/// not durable.
pub(crate) fn add_sync_crashes<Settings>(plan: &mut Plan<Settings>, may_stall: bool, choice: &mut Choice) {
    if plan.disk.write_ns.1 == 0 || choice.chance_ppm(500_000) {
        return;
    }
    plan.disk.loses = true;
    let (nodes, longest_ns) = (NodeSet::all(1), plan.duration_ns / 100);
    for _ in 0..choice.within(CRASHES_IN_SYNCS) {
        let (at_ns, down_ns) = (choice.below(plan.duration_ns.max(1)), choice.within((0, longest_ns)));
        let (nth, mut after_ns) = (choice.within((1, 4)) as u32, choice.within((0, plan.disk.write_ns.0)));
        let trigger = Trigger { nth, ..Trigger::new(Moment::WriteStarts, Aim::There) };
        let kind = choice.below(3);
        if kind == 1 && may_stall {
            after_ns += choice.within((0, 2 * longest_ns));
            plan.steps.push(Step::new(at_ns, Some(trigger), Fault::new(nodes, Effect::StallDisk, after_ns + 1)));
        }
        let trigger = Trigger { after_ns, needs_compound_write: kind == 0, ..trigger };
        plan.steps.push(Step::new(at_ns, Some(trigger), Fault::new(nodes, Effect::Crash, down_ns)));
    }
}

/// Adds crashes at the start of compound writes. Some get a second crash just after the restart. Adds nothing unless
/// crashes of the plan can tear writes.
pub(crate) fn add_compound_crashes<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    if !plan.disk.loses || !plan.disk.tears || plan.disk.write_ns.1 == 0 {
        return;
    }
    let nodes = NodeSet::all(1);
    for _ in 0..choice.within(CRASHES) {
        let (at_ns, down_ns) = (choice.below(plan.duration_ns.max(1)), choice.within((0, plan.duration_ns / 50)));
        let nth = choice.within((1, 4)) as u32;
        let trigger = Trigger { nth, needs_compound_write: true, ..Trigger::new(Moment::WriteStarts, Aim::There) };
        plan.steps.push(Step::new(at_ns, Some(trigger), Fault::new(nodes, Effect::Crash, down_ns)));
        // The next node to restart is mostly the same one, and its first write repairs what the crash has left.
        if choice.chance_ppm(300_000) {
            let after_ns = choice.within((0, plan.disk.write_ns.1));
            let trigger = Trigger { after_ns, ..Trigger::new(Moment::Restarted, Aim::There) };
            plan.steps.push(Step::new(at_ns, Some(trigger), Fault::new(nodes, Effect::Crash, down_ns)));
        }
    }
}
