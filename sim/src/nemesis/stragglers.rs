//! Leaves a follower behind when the faults end, so that a Raft has something to catch up on.

use sim_engine::base::{Choice, NodeId, NodeSet};
use sim_engine::model::plan::{Clients, Effect, Fault, FaultClass, Plan, Step};

/// The chance that a node is cut off in one direction shortly before the faults end, in ppm.
const LAST_CUT_PPM: u32 = 300_000;
/// In such a plan, the other faults end this many election timeouts earlier, so that the cluster is working again.
const CALM: u64 = 5;
/// The chance that a node misses thousands of entries, in ppm.
const LONG_ABSENCE_PPM: u32 = 5_000;
/// The length of that absence in timeouts, and the number of requests per timeout.
const ABSENCE: (u64, u64) = (20, 200);

/// Changes some plans so that one node is behind when the faults end. `classes` are the faults that the scenario
/// allows, and `timeout_ns` is the longest election timeout. Returns false if the plan stays as it is.
pub(crate) fn add_straggler<S>(
    plan: &mut Plan<S>,
    classes: &[FaultClass],
    timeout_ns: u64,
    choice: &mut Choice,
) -> bool {
    let straggler = NodeSet::default().with(NodeId(choice.below(plan.groups().into()) as u8));
    let others = NodeSet::all(plan.groups()).difference(straggler);
    if plan.recovery.is_none() || others.is_empty() {
        return false;
    }
    let has_clients = !matches!(plan.clients, Clients::Closed { count: 0, .. });
    if has_clients && classes.contains(&FaultClass::Partition) && choice.chance_ppm(LONG_ABSENCE_PPM) {
        let (timeouts, requests) = ABSENCE;
        let every_ns = (timeout_ns / requests).max(1);
        plan.duration_ns = timeouts * timeout_ns;
        (plan.clients, plan.disk.write_ns) = (Clients::Stream { every_ns, timeout_ns }, (0, every_ns / 4));
        plan.operations.clear();
        plan.clear_faults();
        plan.steps.push(Step::at(0, Fault::new(straggler, Effect::Partition { peers: None }, plan.duration_ns)));
        // A new leader does not know where the straggler's log ends.
        if classes.contains(&FaultClass::Crash) {
            plan.steps.push(Step::at(plan.duration_ns - timeout_ns, Fault::new(others, Effect::Crash, 0)));
        }
    } else if classes.contains(&FaultClass::OneWayPartition) && choice.chance_ppm(LAST_CUT_PPM) {
        let calm_ns = plan.duration_ns.saturating_sub(CALM * timeout_ns);
        plan.retain_steps(&mut |step| step.at_ns <= calm_ns);
        plan.end_faults_by(calm_ns);
        // Either the straggler lacks the last entries, or its leader does not know that it has them.
        let (from, to) = *choice.pick(&[(straggler, others), (straggler, others), (others, straggler)]);
        let for_ns = choice.within((timeout_ns / 8, 2 * timeout_ns)).min(plan.duration_ns);
        plan.steps.push(Step::at(
            plan.duration_ns - for_ns,
            Fault::new(from, Effect::OneWayPartition { to: to.into() }, for_ns),
        ));
    } else {
        return false;
    }
    true
}
