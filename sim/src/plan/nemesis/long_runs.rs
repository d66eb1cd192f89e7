//! Turns a plan into that of a long run, in which memory and disks must level off.

use crate::base::{Choice, NodeId, NodeSet};
use crate::plan::{Aim, Clients, Fault, FaultClass, LONGEST_NS, Moment, Plan, TimedFault, Trigger};

/// The length of the run, and the average time between two faults, in timeouts.
const LENGTH: u64 = 800;
const BETWEEN_FAULTS: u64 = 5;
const CLIENTS: u16 = 2;

/// Gives `plan` a steady load and a calm network. It keeps its cluster, settings, disks and clocks. As far as `classes`
/// allow, half of the plans keep crashing nodes. The others have no crashes, since a restart also ends the growth of memory. Half
/// of those keep cutting off one node, so that requests time out and nodes must catch up.
///
/// `timeout_ns` is the longest timeout of the protocol.
pub(crate) fn lengthen<Settings>(
    plan: &mut Plan<Settings>,
    timeout_ns: u64,
    classes: &[FaultClass],
    choice: &mut Choice,
) {
    let timeout_ns = timeout_ns.clamp(4, LONGEST_NS / LENGTH);
    plan.duration_ns = LENGTH * timeout_ns;
    plan.members = NodeSet::all(plan.nodes);
    plan.network = plan.network.calm();
    plan.links.clear();
    plan.operations.clear();
    plan.heal = None;
    plan.clients = Clients::Closed { count: CLIENTS, think_ns: (0, timeout_ns), timeout_ns: 2 * timeout_ns };
    plan.faults.clear();
    if classes.contains(&FaultClass::Crash) && choice.chance_ppm(500_000) {
        for number in 0..LENGTH / BETWEEN_FAULTS {
            let at_ns = number * BETWEEN_FAULTS * timeout_ns;
            let nodes = NodeSet::default().with(NodeId(choice.below(plan.nodes.into()) as u8));
            // A crash within or right after a write is the one that leaves files behind.
            let (nth, after_ns) = (choice.within((1, 8)) as u32, choice.within((0, plan.disk.write_ns.1)));
            let trigger = Trigger { moment: Moment::WriteStarts, nth, after_ns, aim: Aim::There };
            let fault = Fault::Crash { nodes, down_ns: choice.within((1, timeout_ns / 2)) };
            match choice.chance_ppm(750_000) {
                true => plan.faults.push(TimedFault { at_ns, trigger: Some(trigger), fault }),
                false => plan.faults.push(TimedFault::at(at_ns, fault)),
            }
        }
    } else if classes.contains(&FaultClass::Partition) && plan.nodes > 1 && choice.chance_ppm(500_000) {
        for number in 0..LENGTH / BETWEEN_FAULTS {
            let side = NodeSet::default().with(NodeId(choice.below(plan.nodes.into()) as u8));
            let fault = Fault::Partition { side, for_ns: choice.within((timeout_ns / 4, 2 * timeout_ns)) };
            plan.faults.push(TimedFault::at(number * BETWEEN_FAULTS * timeout_ns, fault));
        }
    }
    plan.faults.push(TimedFault::at(0, Fault::MeasureGrowth {}));
}
