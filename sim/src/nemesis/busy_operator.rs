//! Adds a busy operator, who asks for an operation every few round trips, so that the features of a Raft interact.
//!
//! Most bugs of mature Rafts need two things at once, such as a change of members and a snapshot, or a transfer and a
//! late apply. The usual operations are timeouts apart, and many find no leader. A plan with a busy operator also has
//! fewer faults, small knobs, and fault points that fire as an operation begins.

use super::fault_points::draw_calls;
use super::operations::{draw_change, next_voters};
use super::{aimed_timeouts, allows};
use sim_engine::base::{Choice, HostSet, NodeId, NodeSet};
use sim_engine::model::plan::short_plan::ISOLATION;
use sim_engine::model::plan::{
    Aim, Effect, FactKind, Fault, FaultClass, MAX_PLANNED, Moment, Operation, Plan, Step, TimedOperation, Trigger,
};

/// The range of a plan's longest gap between two operations, as divisors of the longest election timeout: from 1/64 to
/// 1/4 of it.
const GAPS_IN_TIMEOUT: (u64, u64) = (64, 4);
/// Each plan draws one of these as the share of transfers, in a million operations.
const TRANSFERS_PPM: [u32; 2] = [100_000, 400_000];
/// The chance that a step of the plan is kept, in ppm.
const KEPT_FAULTS_PPM: u32 = 400_000;
/// The chance that an operation comes with fault points, in ppm.
const FAULT_POINTS_PPM: u32 = 300_000;
/// The chance that a requested configuration with fewer than three voters gets further ones, in ppm. With few voters,
/// all of them are soon down.
const REFILL_PPM: u32 = 700_000;
/// The time from one fault that waits for a membership change to the next, in election timeouts.
const AIMED_APART: usize = 4;

fn drop_most_faults<S>(plan: &mut Plan<S>, choice: &mut Choice) {
    // Steps at time 0 stay, because fault points at time 0 may decide which knobs are small.
    plan.retain_steps(&mut |step| step.at_ns == 0 || choice.chance_ppm(KEPT_FAULTS_PPM));
}

/// For a `Test`, whose operator is a host and not a part of the plan. Under the usual faults, few of its changes find a
/// leader. So this drops most faults, and adds some that wait until a server states other members.
pub(crate) fn aim_at_changes<S>(plan: &mut Plan<S>, classes: &[FaultClass], timeout_ns: u64, choice: &mut Choice) {
    drop_most_faults(plan, choice);
    let fixed = choice.fixed;
    let is_on = |class| allows(classes, fixed, class) && allows(classes, fixed, FaultClass::Ambush);
    let faults = [
        // The change may be lost with its leader.
        (FaultClass::Isolation, ISOLATION, Aim::There, 3 * timeout_ns),
        // The next change meets one that is not committed.
        (FaultClass::DiskStall, Effect::StallDisk, Aim::Followers, 4 * timeout_ns),
        // The server must remember the change.
        (FaultClass::Crash, Effect::Crash, Aim::There, timeout_ns / 4),
    ];
    let faults = Vec::from_iter(faults.into_iter().filter(|(class, ..)| is_on(*class)));
    let timeouts = if faults.is_empty() { 0 } else { aimed_timeouts(plan, timeout_ns) };
    for timeout in (0..timeouts).step_by(AIMED_APART).skip(1) {
        let (_, effect, aim, longest_ns) = *choice.pick(&faults);
        let after_ns = if effect == Effect::Crash { choice.within((0, longest_ns)) } else { 0 };
        let trigger = Trigger { after_ns, ..Trigger::new(Moment::States { fact: FactKind::Members }, aim) };
        let fault = Fault::new(HostSet::all(1), effect, choice.within((longest_ns / 2, longest_ns)));
        plan.steps.push(Step::new(timeout * timeout_ns, Some(trigger), fault));
    }
}

/// Replaces the operations of `plan` by many more of the same classes. `timeout_ns` is the longest election timeout.
pub(crate) fn add_busy_operator<S>(plan: &mut Plan<S>, timeout_ns: u64, has_fault_points: bool, choice: &mut Choice) {
    let is_change = |timed: &TimedOperation| matches!(timed.operation, Operation::ChangeMembership { .. });
    let transfers_ppm = match (plan.operations.iter().any(is_change), plan.operations.iter().all(is_change)) {
        (_, true) => 0,
        (true, _) => *choice.pick(&TRANSFERS_PPM),
        _ => 1_000_000,
    };
    drop_most_faults(plan, choice);
    if has_fault_points {
        let groups = choice.below(u64::MAX) | choice.below(u64::MAX);
        plan.small_knobs |= groups;
    }
    let longest_gap_ns = choice.within((timeout_ns / GAPS_IN_TIMEOUT.0, timeout_ns / GAPS_IN_TIMEOUT.1));
    let (nodes, mut voters, mut at_ns) = (plan.groups(), plan.members, choice.within((1, longest_gap_ns)));
    plan.operations.clear();
    // Stop at half of the limit, so that a very long plan has room for the steps that are added later.
    while at_ns < plan.duration_ns && plan.operations.len() + plan.steps.len() < MAX_PLANNED / 2 {
        let operation = if choice.chance_ppm(transfers_ppm) {
            // Many changes are refused, so the target may still be no voter.
            let to = voters.iter().nth(choice.below(voters.len() as u64) as usize).unwrap_or(NodeId(0));
            Operation::TransferLeadership { to }
        } else {
            voters = next_voters(choice, voters, nodes);
            if voters.len() < 3 && choice.chance_ppm(REFILL_PPM) {
                voters = voters.union(NodeSet(choice.below(1 << nodes) as u8));
            }
            draw_change(choice, voters, nodes)
        };
        plan.operations.push(TimedOperation { at_ns, operation });
        if has_fault_points && choice.chance_ppm(FAULT_POINTS_PPM) {
            let (groups, calls) = (choice.below(u64::MAX), draw_calls(choice));
            plan.steps.push(Step::at(at_ns, Fault::new(HostSet::NONE, Effect::FaultPoints { groups, calls }, 0)));
        }
        at_ns += choice.within((1, longest_gap_ns));
    }
}
