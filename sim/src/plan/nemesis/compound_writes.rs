//! Draws crashes inside [compound writes](crate::Disk::is_compound), and inside the recovery after them.

use crate::base::{Choice, NodeSet};
use crate::plan::{Aim, Fault, Moment, Plan, TimedFault, Trigger};

/// The smallest and the largest number of such crashes in a run.
const CRASHES: (u64, u64) = (2, 6);

/// Adds nothing unless crashes of the plan can tear writes.
pub(crate) fn add_compound_crashes<Settings>(plan: &mut Plan<Settings>, choice: &mut Choice) {
    if !plan.disk.loses || !plan.disk.tears || plan.disk.write_ns.1 == 0 {
        return;
    }
    let nodes = NodeSet::all(1);
    for _ in 0..choice.within(CRASHES) {
        let (at_ns, down_ns) = (choice.below(plan.duration_ns.max(1)), choice.within((0, plan.duration_ns / 50)));
        let trigger =
            Trigger { moment: Moment::WriteStarts, nth: choice.within((1, 4)) as u32, after_ns: 0, aim: Aim::There };
        plan.faults.push(TimedFault {
            at_ns,
            trigger: Some(trigger),
            fault: Fault::CrashInCompoundWrite { nodes, down_ns },
        });
        // The next node to restart is mostly the same one, and its first write repairs what the crash has left.
        if choice.chance_ppm(300_000) {
            let after_ns = choice.within((0, plan.disk.write_ns.1));
            let trigger = Trigger { moment: Moment::Restarted, nth: 1, after_ns, aim: Aim::There };
            plan.faults.push(TimedFault { at_ns, trigger: Some(trigger), fault: Fault::Crash { nodes, down_ns } });
        }
    }
}
