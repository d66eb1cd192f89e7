//! The first passes for real servers, where any change to a plan changes all later timing.
//!
//! A race is lost if anything before it is removed. So these passes try a few rounds of faults alone, with other seeds. Those runs are
//! short, and have all that the race needs except for luck. If that is not enough, they look for the round at fault, and aim at its call.
//!
//! A race between requests may need no fault at all. Many short runs would spend their time on starting servers, so it gets a few runs of load alone.
//!
//! A round is the faults from one [aim](Fault::AtCall) to the next.

use super::tries::{Candidate, FailingRun, Tries};
use crate::base::{Choices, FailureKind, sort_by_key};
use crate::plan::faults::Calls;
use crate::plan::{Fault, Plan, TimedFault};
use crate::subject::AnyPlan;

const MS: u64 = 1_000_000;
/// The numbers of tries with other seeds. After each, rounds are removed with the seed that there is. Only the later
/// efforts aim at one kind of call.
const EFFORTS: [u64; 3] = [15, 63, 511];
/// A plan with so many faults is short enough, and gets only the first of these efforts.
const FEW: u64 = 5;
/// An aim at one kind of call waits so many times longer.
const LONGER: u64 = 3;
/// A try with load alone is eight times as long as the bursts that it replaces. So it counts as eight tries of an effort.
const MORE_LOAD: u64 = 8;

pub(super) fn shrink(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    failing = end_at_failure(tries, failing);
    for effort in EFFORTS {
        while let Some(shorter) = try_few_rounds(tries, &failing, effort).or_else(|| remove_rounds(tries, &failing)) {
            failing = end_at_failure(tries, shorter);
        }
        if failing.plan.fault_count() <= FEW {
            break;
        }
        if let Some(without_faults) = try_load_alone(tries, &failing, effort) {
            return end_at_failure(tries, without_faults);
        }
        failing = remove_last_faults(tries, failing);
    }
    failing
}

/// The time of the plan at which the run has gone wrong. A history is checked only later.
fn failure_ns(failing: &FailingRun) -> u64 {
    ((failing.failure.virtual_ms + 1) * MS).saturating_sub(failing.recording.origin_ns).max(1)
}

/// Leaves out what comes after the failure. That changes nothing before it.
fn end_at_failure(tries: &mut Tries<'_>, failing: FailingRun) -> FailingRun {
    let duration_ns = failure_ns(&failing);
    if failing.failure.kind == FailureKind::Liveness || duration_ns >= failing.plan.duration_ns {
        return failing;
    }
    let mut plan = Plan { duration_ns, heal: None, ..failing.plan.clone() };
    plan.faults.retain(|timed| timed.at_ns < duration_ns);
    tries.first(vec![Candidate::new(plan, failing.decisions.clone())]).unwrap_or(failing)
}

/// Finds the first round after which no fault is needed. The run stays the same up to there, so its race is kept.
fn remove_last_faults(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let (whole, borders) = (failing.plan.clone(), borders(&failing.plan));
    let (mut too_few, mut enough, mut step) = (0, borders.len() - 1, 1);
    while enough - too_few > 1 {
        // The cause is mostly near the end.
        let rounds = enough.saturating_sub(step).max(too_few.midpoint(enough));
        let mut plan = whole.clone();
        // Damage may show only in later requests. After a healed phase, there are some anyway.
        let keeps_load = |timed: &TimedFault| whole.heal.is_none() && matches!(timed.fault, Fault::Burst { .. });
        plan.faults.retain(|timed| timed.at_ns < borders[rounds] || keeps_load(timed));
        if whole.heal.is_some() {
            plan.duration_ns = end_of_faults(&plan, borders[rounds]).min(whole.duration_ns);
        }
        match tries.first(vec![Candidate::new(plan, failing.decisions.clone())]) {
            Some(shorter) => (failing, enough, step) = (shorter, rounds, 4 * step),
            None => too_few = rounds,
        }
    }
    end_at_failure(tries, failing)
}

/// When the last fault of `plan` is over, and at least `least_ns`.
fn end_of_faults(plan: &AnyPlan, least_ns: u64) -> u64 {
    plan.faults.iter().map(|timed| timed.at_ns.saturating_add(timed.fault.lasts_ns())).fold(least_ns, u64::max)
}

/// When each round begins, and when the last one ends. In a plan without aims, each fault begins one.
fn borders(plan: &AnyPlan) -> Vec<u64> {
    let is_aim = |timed: &TimedFault| matches!(timed.fault, Fault::AtCall { .. });
    let has_aims = plan.faults.iter().any(is_aim);
    let mut times: Vec<u64> =
        plan.faults.iter().filter(|timed| !has_aims || is_aim(timed)).map(|timed| timed.at_ns).collect();
    times.retain(|at_ns| *at_ns < plan.duration_ns);
    times.push(plan.duration_ns);
    sort_by_key(&mut times, Clone::clone);
    times.dedup();
    times
}

/// The plan without the time from `from_ns` to `until_ns`, and without the faults that begin then.
fn without(plan: &AnyPlan, from_ns: u64, until_ns: u64) -> AnyPlan {
    let mut plan = Plan { duration_ns: (plan.duration_ns - (until_ns - from_ns)).max(1), ..plan.clone() };
    plan.faults.retain(|timed| !(from_ns..until_ns).contains(&timed.at_ns));
    plan.faults.iter_mut().filter(|timed| timed.at_ns >= until_ns).for_each(|timed| timed.at_ns -= until_ns - from_ns);
    plan
}

/// Tries 1, 2, 4 or more rounds in a row, mostly the last ones, with another seed each time.
/// Twice as many rounds get half as many tries.
fn try_few_rounds(tries: &mut Tries<'_>, failing: &FailingRun, effort: u64) -> Option<FailingRun> {
    let (plan, borders) = (&failing.plan, borders(&failing.plan));
    let (rounds, seeds, made) = (borders.len() - 1, Choices::new(tries.seed()), tries.made());
    let candidate = |number: u64| {
        let size = Some(1 << number.trailing_zeros()).filter(|size| *size < rounds)?;
        let variant = number >> (size.ilog2() + 1);
        let tied = tied_to_call(failing, borders[rounds - 1], variant).filter(|_| effort > EFFORTS[0]);
        let whole = tied.as_ref().unwrap_or(plan);
        // What shows only after the faults may also come from other rounds.
        let later = if plan.heal.is_some() && tied.is_none() { variant as usize % (rounds - size + 1) } else { 0 };
        let until_ns = if later == 0 { whole.duration_ns } else { borders[rounds - later] };
        let mut plan =
            without(&without(whole, until_ns, whole.duration_ns), borders[0], borders[rounds - later - size]);
        // With another seed, the failure may need the rest of its round.
        plan.duration_ns = end_of_faults(&plan, plan.duration_ns).min(whole.duration_ns);
        Some(Candidate::new(plan, failing.decisions.clone()).with_seed(seeds.rerolled(made + number).seed()))
    };
    tries.first((1..=effort).filter_map(candidate).collect())
}

/// Tries one long burst in place of all rounds, with another seed each time. Its clients pause as briefly as in the plan's fastest burst.
fn try_load_alone(tries: &mut Tries<'_>, failing: &FailingRun, effort: u64) -> Option<FailingRun> {
    let bursts = failing.plan.faults.iter().filter_map(|timed| match timed.fault {
        Fault::Burst { think_ns, for_ns } => Some((think_ns, for_ns)),
        _ => None,
    });
    let (think_ns, _) = bursts.clone().min()?;
    let for_ns = MORE_LOAD * bursts.filter(|burst| burst.0 == think_ns).map(|(_, for_ns)| for_ns).sum::<u64>();
    let (at_ns, seeds, made) = (borders(&failing.plan)[0], Choices::new(tries.seed()), tries.made());
    let faults = vec![TimedFault::at(at_ns, Fault::Burst { think_ns, for_ns })];
    let plan = Plan { faults, duration_ns: at_ns + for_ns, ..failing.plan.clone() };
    let candidate = |number| {
        Candidate::new(plan.clone(), failing.decisions.clone()).with_seed(seeds.rerolled(made + number).seed())
    };
    tries.first((1..=effort.div_ceil(MORE_LOAD)).map(candidate).collect())
}

/// The plan in which the last round, from `from_ns` on, waits longer, and for the kind of call at which it has struck. In every other
/// `variant` it has no bursts, since requests may repair the damage. `None` for one variant in three, which stays as it is.
fn tied_to_call(failing: &FailingRun, from_ns: u64, variant: u64) -> Option<AnyPlan> {
    let ((number, kind), mut plan) = (failing.recording.last_call?, failing.plan.clone());
    // The other aims choose a node, such as the leader.
    let TimedFault {
        at_ns,
        fault: Fault::AtCall { calls: calls @ (Calls::Rare(_) | Calls::Cuts | Calls::All), nth, for_ns },
        ..
    } = plan.faults.get_mut(number)?
    else {
        return None;
    };
    if *at_ns != from_ns || variant.is_multiple_of(3) {
        return None;
    }
    let more_ns = LONGER * failing.plan.duration_ns.min(*for_ns);
    plan.duration_ns += more_ns;
    (*calls, *nth, *for_ns) = (Calls::OfKind(kind), 1 + (variant / 6 % 3) as u32, for_ns.saturating_add(more_ns));
    if variant % 2 == 1 {
        plan.faults.retain(|timed| timed.at_ns < from_ns || !matches!(timed.fault, Fault::Burst { .. }));
    }
    Some(plan)
}

/// Tries to remove a half or a quarter of the rounds, from the last to the first.
fn remove_rounds(tries: &mut Tries<'_>, failing: &FailingRun) -> Option<FailingRun> {
    let (borders, mut candidates) = (borders(&failing.plan), Vec::new());
    let rounds = borders.len() - 1;
    for parts in [2, 4].into_iter().filter(|parts| *parts <= rounds) {
        for part in (0..parts).rev() {
            let plan = without(&failing.plan, borders[rounds * part / parts], borders[rounds * (part + 1) / parts]);
            candidates.push(Candidate::new(plan, failing.decisions.clone()));
        }
    }
    tries.first(candidates)
}
