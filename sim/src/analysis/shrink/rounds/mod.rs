//! The first passes for real servers, where any change to a plan changes all later timing.
//!
//! Removing anything before a race makes the race disappear. So these passes try a few rounds of faults alone, with
//! other seeds. Those runs are short, and have all that the race needs except for luck. If that is not enough, the
//! passes look for the round that causes the failure, and target the call that it waits for.
//!
//! A race between requests may need no fault at all. It gets a few runs with load only, since many short runs would
//! spend their time on starting servers.
//!
//! A round begins with each step that waits for a call.

mod failed_syncs;

use super::coarse::end_at_violation;
use super::tries::{Candidate, FailingRun, Tries};
use sim_engine::base::{Choices, sort_by_key};
use sim_engine::model::plan::{Action, Burst, CallTrigger, Calls, Effect, Plan, Step};
use sim_engine::simulator::subject::AnyPlan;

/// The numbers of tries with other seeds. After each, rounds are removed with the seed that there is.
const EFFORTS: [u64; 3] = [15, 63, 511];
/// A plan with so many faults is short enough, and gets only the first of these efforts.
const FEW: u64 = 2;
/// An aim at one kind of call waits so many times longer.
const LONGER: u64 = 3;
/// A try with more load has bursts that are so many times as long. With load alone, it counts as so many tries.
const MORE_LOAD: u64 = 8;
/// So many seeds are tried without a fault, or with simpler settings.
const SEEDS_OF_A_CHANGE: u64 = 3;

pub(super) fn shrink(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    if cfg!(feature = "os") && failing.recording.has_lost_failed_sync && failing.plan.fault_count() > FEW {
        failing = failed_syncs::try_pairs(tries, &failing).map_or(failing, |pair| end_at_violation(tries, pair));
    }
    for effort in EFFORTS {
        while let Some(shorter) = try_fewer_rounds(tries, &failing, effort) {
            failing = end_at_violation(tries, shorter);
        }
        if cfg!(feature = "os") && failing.plan.settings.deployment.is_some() {
            failing = remove_single_faults(tries, failing);
            failing = simplify_settings(tries, failing);
        }
        if failing.plan.fault_count() <= FEW {
            break;
        }
        if let Some(without_faults) = try_load_alone(tries, &failing, effort) {
            return end_at_violation(tries, without_faults);
        }
        failing = remove_last_faults(tries, failing);
    }
    failing
}

/// Tries `plan` with the seed that there is, and then with a few others.
fn try_with_seeds(tries: &mut Tries<'_>, failing: &FailingRun, mut plan: AnyPlan) -> Option<FailingRun> {
    // With other timing, the failure may need the rest of its round.
    plan.duration_ns = end_of_faults(&plan, plan.duration_ns);
    let (seeds, same) = (Choices::new(tries.seed()), Candidate::new(plan, failing.decisions.clone()));
    let mut candidates = vec![same.clone()];
    for number in 1..SEEDS_OF_A_CHANGE {
        candidates.push(same.clone().with_seed(seeds.rerolled(tries.made() + number).seed()));
    }
    tries.first(candidates).map(|failing| end_at_violation(tries, failing))
}

/// Removes single rounds from the last to the first, and then single faults of the rounds whose load is needed. Only
/// for plans that skip ahead: the others have a later pass.
fn remove_single_faults(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    if !failing.plan.has(Effect::is_fast_forward) {
        return failing;
    }
    for round in (0..borders(&failing.plan).len() - 1).rev() {
        let borders = borders(&failing.plan);
        if let Some(&[from_ns, until_ns]) = borders.get(round..round + 2).filter(|_| borders.len() > 2) {
            failing = try_with_seeds(tries, &failing, without(&failing.plan, from_ns, until_ns)).unwrap_or(failing);
        }
    }
    for place in (0..failing.plan.fault_count()).rev() {
        let (mut plan, mut places) = (failing.plan.clone(), 0..);
        plan.steps.retain_mut(|step| {
            step.retain_faults(&mut |fault| !fault.effect.is_fault() || places.next() != Some(place))
        });
        if place < failing.plan.fault_count() {
            failing = try_with_seeds(tries, &failing, plan).unwrap_or(failing);
        }
    }
    failing
}

/// Takes back what the seed has chosen for a deployment, as far as the failure allows.
fn simplify_settings(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let mut place = 0;
    while let Some(settings) = failing.plan.settings.simpler().into_iter().nth(place) {
        match try_with_seeds(tries, &failing, Plan { settings, ..failing.plan.clone() }) {
            Some(simpler) => failing = simpler,
            None => place += 1,
        }
    }
    failing
}

/// Finds the first round after which no fault is needed. The run stays the same up to there, so its race is kept.
fn remove_last_faults(tries: &mut Tries<'_>, mut failing: FailingRun) -> FailingRun {
    let (whole, borders) = (failing.plan.clone(), borders(&failing.plan));
    let (mut too_few, mut enough, mut step) = (0, borders.len() - 1, 1);
    while enough - too_few > 1 {
        // The cause is mostly near the end.
        let rounds = enough.saturating_sub(step).max(too_few.midpoint(enough));
        let mut plan = whole.clone();
        plan.steps.retain(|step| step.at_ns < borders[rounds]);
        // Damage may show only in later requests. After a recovery phase, there are some anyway.
        if whole.recovery.is_some() {
            plan.bursts.retain(|burst| burst.at_ns < borders[rounds]);
            plan.duration_ns = end_of_faults(&plan, borders[rounds]).min(whole.duration_ns);
        }
        match tries.first(vec![Candidate::new(plan, failing.decisions.clone())]) {
            Some(shorter) => (failing, enough, step) = (shorter, rounds, 4 * step),
            None => too_few = rounds,
        }
    }
    end_at_violation(tries, failing)
}

/// When the last fault of `plan` is over, and at least `least_ns`.
fn end_of_faults(plan: &AnyPlan, least_ns: u64) -> u64 {
    plan.spans_ns().into_iter().map(|(_, ends_ns)| ends_ns).fold(least_ns, u64::max)
}

/// When each round begins, and when the last one ends. If no step waits for a call, each step and burst begins one.
pub(super) fn borders(plan: &AnyPlan) -> Vec<u64> {
    let mut times: Vec<u64> = plan.steps.iter().filter(|step| step.waits_for_call()).map(|step| step.at_ns).collect();
    if times.is_empty() {
        times.extend(plan.spans_ns().into_iter().map(|(at_ns, _)| at_ns));
    }
    times.retain(|at_ns| *at_ns < plan.duration_ns);
    times.push(plan.duration_ns);
    sort_by_key(&mut times, Clone::clone);
    times.dedup();
    times
}

/// The plan without the time from `from_ns` to `until_ns`, and without the faults that begin then.
fn without(plan: &AnyPlan, from_ns: u64, until_ns: u64) -> AnyPlan {
    let mut plan = Plan { duration_ns: (plan.duration_ns - (until_ns - from_ns)).max(1), ..plan.clone() };
    plan.retain_times(&|at_ns| !(from_ns..until_ns).contains(&at_ns));
    let (steps, bursts) = (plan.steps.iter_mut(), plan.bursts.iter_mut());
    let times = steps.map(|step| &mut step.at_ns).chain(bursts.map(|burst| &mut burst.at_ns));
    times.filter(|at_ns| **at_ns >= until_ns).for_each(|at_ns| *at_ns -= until_ns - from_ns);
    plan
}

/// The first effort changes the aim of a round only as its last resort.
fn try_fewer_rounds(tries: &mut Tries<'_>, failing: &FailingRun, effort: u64) -> Option<FailingRun> {
    let is_first = effort == EFFORTS[0];
    let shorter = try_rounds_alone(tries, failing, effort, !is_first).or_else(|| remove_rounds(tries, failing));
    if shorter.is_none() && is_first && failing.plan.fault_count() > FEW {
        return try_rounds_alone(tries, failing, effort, true);
    }
    shorter
}

/// Tries 1, 2, 4 or more rounds in a row, mostly the last ones, with another seed each time.
/// Twice as many rounds get half as many tries. With `ties`, most tries are [tied to a call](tied_to_call).
fn try_rounds_alone(tries: &mut Tries<'_>, failing: &FailingRun, effort: u64, ties: bool) -> Option<FailingRun> {
    let (plan, borders) = (&failing.plan, borders(&failing.plan));
    let (rounds, seeds, made) = (borders.len() - 1, Choices::new(tries.seed()), tries.made());
    let candidate = |number: u64| {
        let size = Some(1 << number.trailing_zeros()).filter(|size| *size < rounds)?;
        let variant = number >> (size.ilog2() + 1);
        let tied = tied_to_call(failing, borders[rounds - 1], variant).filter(|_| ties);
        let whole = tied.as_ref().unwrap_or(plan);
        // What shows only after the faults may also come from other rounds.
        let later = if plan.recovery.is_some() && tied.is_none() { variant as usize % (rounds - size + 1) } else { 0 };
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
    let bursts = failing.plan.bursts.iter().map(|burst| (burst.think_ns, burst.for_ns));
    let (think_ns, _) = bursts.clone().min()?;
    let for_ns = MORE_LOAD * bursts.filter(|burst| burst.0 == think_ns).map(|(_, for_ns)| for_ns).sum::<u64>();
    let (at_ns, seeds, made) = (borders(&failing.plan)[0], Choices::new(tries.seed()), tries.made());
    let bursts = vec![Burst::new(at_ns, for_ns, think_ns)];
    let plan = Plan { bursts, steps: Vec::new(), duration_ns: at_ns + for_ns, ..failing.plan.clone() };
    let candidate = |number| {
        Candidate::new(plan.clone(), failing.decisions.clone()).with_seed(seeds.rerolled(made + number).seed())
    };
    tries.first((1..=effort.div_ceil(MORE_LOAD)).map(candidate).collect())
}

/// The plan in which the last round, from `from_ns` on, waits longer, and for the kind of call at which it has struck.
/// Its burst is longer too, since that call may need the requests of earlier rounds. In every other `variant` it has
/// no bursts, since requests may repair the damage. `None` for one variant in three, which stays as it is.
fn tied_to_call(failing: &FailingRun, from_ns: u64, variant: u64) -> Option<AnyPlan> {
    let ((wait, kind), mut plan) = (failing.recording.last_call?, failing.plan.clone());
    let Step { at_ns, action, .. } = plan.steps.iter_mut().filter(|step| step.waits_for_call()).nth(wait)?;
    // The other aims choose a node, such as the leader.
    let Action::OnCall(
        CallTrigger { calls: calls @ (Calls::Rare(_) | Calls::Cuts | Calls::Lines | Calls::All), nth, for_ns },
        _,
    ) = action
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
        plan.bursts.retain(|burst| burst.at_ns < from_ns);
    } else if let Some(burst) = plan.bursts.iter_mut().find(|burst| burst.at_ns == from_ns) {
        burst.for_ns = burst.for_ns.saturating_mul(MORE_LOAD);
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
