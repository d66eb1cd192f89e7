//! Shrinking passes for real servers that leave the beginning of a run unchanged, so that a race in it still happens.
//!
//! A cluster that fails to recover was often damaged early. The later faults then only prevent the repair, by keeping a
//! server away and making requests fail. One long fault and a pause in the requests can have the same effect.

use super::tries::{Candidate, FailingRun, Tries};
use sim_engine::base::HostSet;
use sim_engine::model::plan::{Action, Effect, Fault, Step};
use sim_engine::simulator::subject::AnyPlan;

/// At most so many faults are kept.
const MAX_FAULTS: usize = 5;
/// The lull is tried at so many times after the last of them, half a timeout apart.
const LULLS: u64 = 16;
/// In so many timeouts, servers finish their own work, such as a snapshot.
const LULL_IN_TIMEOUTS: u64 = 2;

pub(super) fn shrink(tries: &mut Tries<'_>, failing: FailingRun) -> FailingRun {
    // Only then is the number of an entry the place of its step. Other plans have rounds.
    let is_light = failing.plan.entry_count() == failing.plan.steps.len();
    // A test with a script may rely on the length of its faults.
    if !is_light || !failing.plan.subject().platform.has_kernel {
        return failing;
    }
    let struck = struck(&failing);
    if let Some(shorter) = tries.first(with_long_last_fault(&failing, &struck)) {
        return shorter;
    }
    // Many triggers never fire.
    let (mut plan, mut places) = (failing.plan.clone(), 0..);
    plan.steps.retain(|step| {
        let place = places.next();
        !matches!(step.action, Action::OnMoment(..)) || struck.iter().any(|(other, _)| Some(*other) == place)
    });
    if plan == failing.plan {
        return failing;
    }
    tries.first(vec![Candidate::new(plan, failing.decisions.clone())]).unwrap_or(failing)
}

/// The steps that have struck, in that order: the place of each, and its time in the plan.
fn struck(FailingRun { recording, .. }: &FailingRun) -> Vec<(usize, u64)> {
    let mut struck = recording.struck.clone();
    struck.dedup_by_key(|(place, _)| *place);
    struck.iter().map(|(place, at_ns)| (*place, at_ns.saturating_sub(recording.origin_ns))).collect()
}

/// Runs with the first few faults, of which the last goes on until the end. They end with a lull.
fn with_long_last_fault(failing: &FailingRun, struck: &[(usize, u64)]) -> Vec<Candidate> {
    let (whole, mut candidates) = (&failing.plan, Vec::new());
    let has_many = struck.len() > MAX_FAULTS && failing.failure.code.is_failure_to_recover();
    let Some(recovery) = whole.recovery.as_ref().filter(|_| has_many) else { return candidates };
    let timeout_ns = recovery.election_timeout_ns.1;
    let lull = Fault::new(HostSet::NONE, Effect::Lull, LULL_IN_TIMEOUTS * timeout_ns);
    for count in 1..=MAX_FAULTS {
        let (last, struck_ns) = struck[count - 1];
        for lull_ns in (1..=LULLS).map(|halves| struck_ns + halves * timeout_ns / 2) {
            let (duration_ns, mut places) = (lull_ns + lull.for_ns, 0..);
            let mut plan = AnyPlan { duration_ns, ..whole.clone() };
            plan.steps[last].faults_mut().iter_mut().for_each(|fault| fault.set_lasts_ns(duration_ns - struck_ns));
            plan.steps.retain(|_| places.next().is_some_and(|place| struck[..count].iter().any(|it| it.0 == place)));
            plan.steps.push(Step::at(lull_ns, lull));
            candidates.push(Candidate::new(plan, failing.decisions.clone()));
        }
    }
    candidates
}
