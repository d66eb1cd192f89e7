//! Leaves a follower behind when the faults end, so that a Raft has something to catch up on.
//!
//! `classes` are the faults that the scenario allows, and `timeout_ns` is the longest election timeout.

use sim_engine::base::{Choice, NodeId, NodeSet};
use sim_engine::model::plan::{Clients, Effect, Fault, FaultClass, Plan, Step};

/// The chance that a node is cut off in one direction shortly before the faults end, in ppm.
const LAST_CUT_PPM: u32 = 300_000;
/// In such a plan, the other faults end this many election timeouts earlier, so that the cluster is working again.
const CALM: u64 = 5;
/// The length of a long absence in timeouts, and the number of requests per timeout.
const ABSENCE: (u64, u64) = (20, 200);

/// One node, and all others.
fn draw_straggler<S>(plan: &Plan<S>, choice: &mut Choice) -> (NodeSet, NodeSet) {
    let straggler = NodeSet::default().with(NodeId(choice.below(plan.groups().into()) as u8));
    (straggler, NodeSet::all(plan.groups()).difference(straggler))
}

/// Turns `plan` into a run in which one node misses thousands of entries.
pub(crate) fn make_long_absence<S>(plan: &mut Plan<S>, classes: &[FaultClass], timeout_ns: u64, choice: &mut Choice) {
    let ((straggler, others), (timeouts, requests)) = (draw_straggler(plan, choice), ABSENCE);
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
}

/// May cut one node off in one direction, as the last fault of `plan`. Returns true if it does.
pub(crate) fn add_last_cut<S>(
    plan: &mut Plan<S>,
    classes: &[FaultClass],
    timeout_ns: u64,
    choice: &mut Choice,
) -> bool {
    let is_possible = plan.recovery.is_some() && plan.groups() > 1 && classes.contains(&FaultClass::OneWayPartition);
    if !is_possible || !choice.chance_ppm(LAST_CUT_PPM) {
        return false;
    }
    let (straggler, others) = draw_straggler(plan, choice);
    let calm_ns = plan.duration_ns.saturating_sub(CALM * timeout_ns);
    plan.retain_steps(&mut |step| step.at_ns <= calm_ns);
    plan.end_faults_by(calm_ns);
    // Either the straggler lacks the last entries, or its leader does not know that it has them.
    let (from, to) = *choice.pick(&[(straggler, others), (straggler, others), (others, straggler)]);
    let for_ns = choice.within((timeout_ns / 8, 2 * timeout_ns)).min(plan.duration_ns);
    let cut = Fault::new(from, Effect::OneWayPartition { to: to.into() }, for_ns);
    plan.steps.push(Step::at(plan.duration_ns - for_ns, cut));
    true
}
