//! A pass for real servers that have lost a write whose sync had failed.
//!
//! That takes an I/O error and a power failure, which may be many rounds apart. If they hit one
//! replica, the others mostly hide the loss. So this pass tries the two faults alone, on all servers. A later pass
//! spares the servers that the failure does not need.

use super::{borders, end_of_faults, without};
use crate::analysis::shrink::tries::{Candidate, FailingRun, Tries};
use sim_engine::base::{Choices, HostSet};
use sim_engine::model::plan::{Action, Calls, Effect, Fault, WriteError};
use sim_engine::simulator::subject::AnyPlan;

const TRIES: u32 = 32;
/// The time for a cluster to come back and show the loss, in its longest timeouts.
const RETURN_IN_TIMEOUTS: u64 = 4;

/// Tries each I/O error with the next power failure, the last one first. Each try has another seed.
pub(super) fn try_pairs(tries: &mut Tries<'_>, failing: &FailingRun) -> Option<FailingRun> {
    let (mut pairs, mut next_crash) = (Vec::new(), None);
    for (place, step) in failing.plan.steps.iter().enumerate().rev() {
        if step.faults().iter().any(is_io_error) {
            pairs.extend(next_crash.map(|crash| [place, crash]));
        } else if step.faults().iter().any(is_power_failure) {
            next_crash = Some(place);
        }
    }
    let (seeds, mut candidates) = (Choices::new(tries.seed()), Vec::new());
    for (number, pair) in (1..=TRIES).zip(pairs.iter().cycle()) {
        let mut plan = alone(&failing.plan, *pair, 2 + number % 8);
        plan.duration_ns += tries.heal().map_or(0, |heal| RETURN_IN_TIMEOUTS * heal.election_timeout_ns.1);
        let seed = seeds.rerolled(tries.made() + u64::from(number)).seed();
        candidates.push(Candidate::new(plan, failing.decisions.clone()).with_seed(seed));
    }
    tries.first(candidates)
}

fn is_io_error(fault: &Fault) -> bool {
    matches!(fault.effect, Effect::FailWrites { error: WriteError::Io, .. })
}

fn is_power_failure(fault: &Fault) -> bool {
    matches!(fault.effect, Effect::Crash | Effect::CrashTogether { .. })
}

/// The plan with only the faults of this `pair` of steps. Each keeps its round, and the load of the next one. It
/// waits for so many `syncs`, so that it meets fresh writes.
fn alone(whole: &AnyPlan, pair: [usize; 2], syncs: u32) -> AnyPlan {
    let (mut plan, mut places) = (whole.clone(), 0..);
    let servers = HostSet::all(whole.nodes - whole.subject().client_hosts);
    plan.steps.retain_mut(|step| {
        let is_in_pair = places.next().is_some_and(|place| pair.contains(&place));
        if let Action::OnCall(trigger, _) = &mut step.action {
            (trigger.calls, trigger.nth) = (Calls::Syncs, syncs);
            let burst = whole.bursts.iter().find(|burst| burst.at_ns == step.at_ns);
            trigger.for_ns = burst.map_or(trigger.for_ns, |burst| burst.for_ns);
        }
        step.retain_faults(&mut |fault| {
            let is_kept = is_in_pair && (is_io_error(fault) || is_power_failure(fault));
            if is_kept {
                fault.hosts = servers;
            }
            is_kept || !fault.effect.is_fault()
        })
    });
    let borders = borders(whole);
    for round in (0..borders.len() - 1).rev() {
        let this_and_previous = borders[round.saturating_sub(1)]..borders[round + 1];
        if !pair.iter().any(|place| this_and_previous.contains(&whole.steps[*place].at_ns)) {
            plan = without(&plan, borders[round], borders[round + 1]);
        }
    }
    plan.duration_ns = end_of_faults(&plan, plan.duration_ns);
    plan
}
