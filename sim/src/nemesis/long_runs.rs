//! Turns a plan into that of a long run, in which memory and disks must level off.

use super::cuts::split;
use sim_engine::base::{Choice, HostSet, NodeId, NodeSet};
use sim_engine::model::plan::{
    Aim, Clients, Effect, Fault, FaultClass, LONGEST_NS, Moment, PROLONGED, Plan, Shape, Step, Trigger,
};

/// The length of the run, and the average time between two faults, in timeouts.
const LENGTH: u64 = 800;
const BETWEEN_FAULTS: u64 = 5;
const CLIENTS: u16 = 2;

/// Gives `plan` a steady load and a calm network. It keeps its cluster, settings, disks and clocks. If `classes` allow
/// it, half of the plans crash nodes again and again. The other plans restart each node at most once, since a restart
/// also ends the growth of memory. A third of these other plans keep cutting off one node, so that requests time out
/// and nodes must catch up.
///
/// `timeout_ns` is the longest timeout of the protocol.
pub(crate) fn lengthen<Settings>(
    plan: &mut Plan<Settings>,
    timeout_ns: u64,
    classes: &[FaultClass],
    has_compound_writes: bool,
    choice: &mut Choice,
) {
    let timeout_ns = timeout_ns.clamp(4, LONGEST_NS / LENGTH / PROLONGED);
    plan.duration_ns = LENGTH * timeout_ns;
    plan.members = NodeSet::all(plan.nodes);
    plan.network = plan.network.calm();
    plan.links.clear();
    plan.operations.clear();
    plan.recovery = None;
    plan.clients = Clients::Closed { count: CLIENTS, think_ns: (0, timeout_ns), timeout_ns: 2 * timeout_ns };
    plan.clear_faults();
    let has = |class| classes.contains(&class);
    if has(FaultClass::Crash) && choice.chance_ppm(500_000) {
        let aims = has_compound_writes && has(FaultClass::TornWrite);
        plan.disk.loses |= aims;
        plan.disk.tears |= aims;
        add_crashes(plan, timeout_ns, aims, choice);
    } else {
        if has(FaultClass::Crash) && choice.chance_ppm(500_000) {
            for (number, node) in (3..).zip(NodeId::all(plan.groups())) {
                let fault = Fault::new(NodeSet::default().with(node), Effect::Crash, timeout_ns / 4);
                plan.steps.push(Step::at(2 * number * timeout_ns, fault));
            }
        }
        if (has(FaultClass::Partition) || has(FaultClass::Isolation)) && plan.nodes > 1 && choice.chance_ppm(333_333) {
            add_cuts(plan, timeout_ns, has(FaultClass::Partition), choice);
        }
    }
    plan.steps.push(Step::at(0, Fault::new(HostSet::NONE, Effect::MeasureGrowth, 0)));
}

/// The times of faults, each with the node that it hits. In half of the plans it is always the same node, so that rare
/// leaks add up.
fn draw_targets(nodes: u8, timeout_ns: u64, choice: &mut Choice) -> Vec<(u64, NodeSet)> {
    let has_victim = choice.chance_ppm(500_000);
    let mut node = || NodeSet::default().with(NodeId(choice.below(nodes.into()) as u8));
    let times_ns = (0..LENGTH / BETWEEN_FAULTS).map(|number| number * BETWEEN_FAULTS * timeout_ns);
    let victim = has_victim.then(&mut node);
    times_ns.map(|at_ns| (at_ns, victim.unwrap_or_else(&mut node))).collect()
}

/// Adds crashes over the whole run. Most come during or right after a write, since those leave files behind. If `aims`
/// is true, half of them wait for a compound write.
fn add_crashes<Settings>(plan: &mut Plan<Settings>, timeout_ns: u64, aims: bool, choice: &mut Choice) {
    for (at_ns, nodes) in draw_targets(plan.groups(), timeout_ns, choice) {
        let (nth, after_ns) = (choice.within((1, 8)) as u32, choice.within((0, plan.disk.write_ns.1)));
        let trigger = Trigger { nth, after_ns, ..Trigger::new(Moment::WriteStarts, Aim::There) };
        let down_ns = choice.within((1, timeout_ns / 2));
        let trigger = match choice.below(4) {
            0 => None,
            1 | 2 if aims => Some(Trigger { nth: 1, after_ns: 0, needs_compound_write: true, ..trigger }),
            _ => Some(trigger),
        };
        plan.steps.push(Step::new(at_ns, trigger, Fault::new(nodes, Effect::Crash, down_ns)));
    }
}

/// Cuts off one node at a time over the whole run. The faults are partitions if `as_partitions` is true, and isolations
/// otherwise.
fn add_cuts<Settings>(plan: &mut Plan<Settings>, timeout_ns: u64, as_partitions: bool, choice: &mut Choice) {
    for (at_ns, side) in draw_targets(plan.groups(), timeout_ns, choice) {
        let for_ns = choice.within((timeout_ns / 4, 2 * timeout_ns));
        let isolation = Fault::cut(Shape::Isolated, &split(side, NodeSet::all(plan.nodes)), for_ns);
        plan.steps.push(Step::at(
            at_ns,
            if as_partitions { Fault::new(side, Effect::Partition { peers: None }, for_ns) } else { isolation },
        ));
    }
}
