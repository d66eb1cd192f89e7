//! Shrinking: from a failing run, makes a run that fails in the same way and is short enough to read.
//!
//! The failing run is recorded: every delivery, deadline, fault and request, each with its cause. From this recording
//! comes a tape in which nothing else happens, so that steps can be left out one by one. Whole nodes and clients are
//! tried first, then smaller and smaller parts, until every remaining step is needed. At last the plan is simplified,
//! and the times are made shorter and rounder.

pub(crate) mod recording;
mod starts;
mod steps;
mod times;
mod tries;

use std::sync::Arc;

use self::recording::Recording;
pub(crate) use self::tries::Sizes;
use self::tries::{Candidate, FailingRun, Tries};
use crate::checkers::durability;
use crate::choices::Choices;
use crate::engine::Engine;
use crate::failure::{Failure, FailureKind};
use crate::plan::Plan;
use crate::plan_error::PlanError;
use crate::run;
use crate::scenario::Scenario;
use crate::subject::Subject;
use crate::tape::{CLEAN, Decision, Decisions, Jitter, Otherwise, Tape};

#[doc(hidden)]
#[expect(deprecated, reason = "the old name of `shrink_summary`")]
pub use crate::folder::how_far;
pub use crate::folder::{FILES, shrink_summary, write_folder};

/// How to shrink a run, and how much work to spend on it.
#[derive(Clone, Copy)]
pub struct Shrinking<'a> {
    /// The number of threads, at least 1. The result does not depend on it.
    pub jobs: usize,
    /// The largest number of events to simulate.
    pub most_events: u64,
    /// Called between tries. If it returns `false`, the best run so far is the result.
    pub may_go_on: &'a dyn Fn() -> bool,
}

/// The usual value of [`Shrinking::most_events`]: some seconds of work for one failure.
pub const USUAL_EVENTS: u64 = 30_000_000;

impl Shrinking<'_> {
    /// One thread, and the usual amount of work.
    #[must_use]
    pub fn usual() -> Self {
        Self { jobs: 1, most_events: USUAL_EVENTS, may_go_on: &|| true }
    }
}

impl std::fmt::Debug for Shrinking<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shrinking").field("jobs", &self.jobs).finish_non_exhaustive()
    }
}

/// A failing run, as short as it became.
#[derive(Clone, PartialEq, Debug)]
pub struct Shrunk<Settings> {
    /// The shrunk run.
    pub tape: Tape<Settings>,
    /// How the shrunk run fails.
    pub failure: Failure,
    /// The number of steps before and after shrinking. Steps are deliveries, deadlines, faults and requests until the
    /// failure. For a run that fails in the healed phase, only those before that phase count.
    pub steps: (usize, usize),
    /// The number of runs that were tried.
    pub tries: u64,
    /// True if no step can be left out. False if the work ended before that was known.
    pub is_done: bool,
}

/// Shrinks the run of `seed`. If another seed of the scenario fails in the same way and becomes shorter, that run is
/// the result. Returns `None` if the run does not fail.
///
/// # Errors
/// Where the plan of the scenario makes no sense.
pub fn shrink_seed<S: Subject>(
    scenario: &Scenario<S>,
    seed: u64,
    how: &Shrinking<'_>,
) -> Result<Option<Shrunk<S::Settings>>, PlanError> {
    let off = scenario.off()?;
    let tape_of = |seed: u64| {
        let (name, plan, decisions) = (scenario.name.to_owned(), scenario.plan(seed), Decisions::default());
        Tape { scenario: name, seed, expects: String::new(), plan, decisions }.without(off)
    };
    // A rare failure is most likely to happen again with the same plan, so half of the other runs have that plan.
    let plan = scenario.plan(seed);
    let rerolled =
        |number| Tape { seed: Choices::new(seed).rerolled(number).seed(), plan: plan.clone(), ..tape_of(seed) };
    shrink_any::<S>(tape_of(seed), Sizes::of(scenario), how, |number| match number % 2 {
        0 => rerolled(number),
        _ => tape_of(seed.wrapping_add(number.div_ceil(2))),
    })
}

/// Shrinks the run of `tape`. If another run with the same plan and other small choices fails in the same way and
/// becomes shorter, that run is the result. Returns `None` if the run does not fail.
///
/// The cluster keeps its size: which other sizes the protocol allows is not known.
///
/// # Errors
/// Where the plan of the tape makes no sense.
pub fn shrink_tape<S: Subject>(
    tape: Tape<S::Settings>,
    how: &Shrinking<'_>,
) -> Result<Option<Shrunk<S::Settings>>, PlanError> {
    shrink_tape_to::<S>(tape, Sizes::default(), how)
}

/// Like [`shrink_tape`], but the cluster may get any of these `sizes`.
pub(crate) fn shrink_tape_to<S: Subject>(
    tape: Tape<S::Settings>,
    sizes: Sizes,
    how: &Shrinking<'_>,
) -> Result<Option<Shrunk<S::Settings>>, PlanError> {
    let others = tape.clone();
    shrink_any::<S>(tape, sizes, how, |number| {
        let seed = Choices::new(others.seed).rerolled(number).seed();
        Tape { seed, ..others.clone() }
    })
}

/// Shrinks the run of `tape`. If the result is still long, other runs are tried: `others(n)` is the tape of the n-th one,
/// from 1. Of those that fail in the same way, the shortest ones are shrunk too. Returns the shortest result, or `None` if
/// the run of `tape` does not fail.
fn shrink_any<S: Subject>(
    tape: Tape<S::Settings>,
    sizes: Sizes,
    how: &Shrinking<'_>,
    others: impl Fn(u64) -> Tape<S::Settings>,
) -> Result<Option<Shrunk<S::Settings>>, PlanError> {
    let has_random_decisions = tape.decisions.otherwise != Otherwise::Nothing;
    let Some((mut best, mut events_left)) = shrink_one::<S>(tape, sizes, how)? else { return Ok(None) };
    let is_long = best.steps.1 > starts::SHORT && best.failure.kind != FailureKind::Divergence;
    if !has_random_decisions || !is_long || events_left == 0 || !(how.may_go_on)() {
        return Ok(Some(best));
    }
    let mut search_runs = 0;
    for start in starts::find::<S>(&best.failure, &mut events_left, how, &mut search_runs, others)? {
        let Some((other, left)) = shrink_one::<S>(start, sizes, &Shrinking { most_events: events_left, ..*how })?
        else {
            continue;
        };
        events_left = left;
        best.tries += other.tries;
        // A run that was not shrunk for lack of time may be longer.
        if other.failure.signature == best.failure.signature && other.steps.1 < best.steps.1 {
            let (before, tries) = (best.steps.0, best.tries);
            best = Shrunk { steps: (before, other.steps.1), tries, ..other };
        }
        if best.steps.1 <= starts::SHORT || events_left == 0 || !(how.may_go_on)() {
            break;
        }
    }
    best.tries += search_runs;
    Ok(Some(best))
}

/// A shrunk run, and the number of events that may still be simulated.
type AndEventsLeft<Settings> = (Shrunk<Settings>, u64);

/// Shrinks the run of `tape`. Also returns the number of events that may still be simulated.
fn shrink_one<S: Subject>(
    tape: Tape<S::Settings>,
    sizes: Sizes,
    how: &Shrinking<'_>,
) -> Result<Option<AndEventsLeft<S::Settings>>, PlanError> {
    let off = tape.off()?;
    let (mut world, report) = run::run_taped::<S>(&tape.plan, tape.seed, &Arc::new(tape.decisions.clone()), &off)?;
    let Some(failure) = report.failure else { return Ok(None) };
    let recording = world.take_recording();
    let failing = FailingRun { plan: tape.plan, decisions: tape.decisions, recording, failure };
    // A run that is not the same each time cannot be shrunk.
    let can_shrink = failing.failure.kind != FailureKind::Divergence;
    let mut tries = Tries::<S>::new(tape.seed, &off, &failing, sizes, *how);
    let before = failing.before_heal();
    let failing = if can_shrink { shrink(&mut tries, failing) } else { failing };
    let shrunk = Shrunk {
        steps: (before, failing.before_heal()),
        tries: tries.made(),
        is_done: !tries.are_over() && failing.decisions.otherwise == Otherwise::Nothing,
        tape: Tape {
            scenario: tape.scenario,
            seed: tape.seed,
            expects: failing.failure.signature.clone(),
            plan: failing.plan,
            decisions: failing.decisions,
        },
        failure: failing.failure,
    };
    Ok(Some((shrunk, tries.events_left())))
}

/// Makes a tape of the same run that names everything that happens while the faults last. Only the random numbers of
/// the protocol, and what clients ask for, still come from the seed.
///
/// # Errors
/// Where the plan of the tape makes no sense.
pub fn spell_out<S: Subject>(tape: &Tape<S::Settings>) -> Result<Tape<S::Settings>, PlanError> {
    let decisions = Arc::new(tape.decisions.clone());
    let (mut world, report) = run::run_taped::<S>(&tape.plan, tape.seed, &decisions, &tape.off()?)?;
    let mut plan = tape.plan.clone();
    // Under random priorities, a run ends after a number of events instead of a time, and has no healed phase.
    if plan.engine != Engine::Time {
        (plan.duration_ns, plan.heal) = (world.now_ns() + 1, None);
    }
    let (plan, recording) = world.take_recording().keep(&plan, |_| true);
    let (plan, recording) = recording.in_order(&plan);
    Ok(Tape {
        expects: report.failure.map_or(CLEAN.to_owned(), |failure| failure.signature),
        decisions: recording.decisions(&plan),
        plan,
        ..tape.clone()
    })
}

fn shrink<S: Subject>(tries: &mut Tries<'_, S>, failing: FailingRun<S::Settings>) -> FailingRun<S::Settings> {
    let mut failing = end_at_failure(tries, failing);
    failing = starts::end_faults_earlier(tries, failing);
    let Some(taped) = replay_recording_alone(tries, &failing) else {
        // The recording alone does not repeat the failure, so the seed is still needed. Then only the plan can be made
        // smaller.
        return steps::remove_faults(tries, failing);
    };
    failing = taped;
    loop {
        let before = failing.recording.steps.len();
        failing = steps::remove_steps(tries, failing);
        failing = steps::remove_nodes(tries, failing);
        failing = simplify_plan(tries, failing);
        if failing.recording.steps.len() >= before || tries.are_over() {
            break;
        }
    }
    let failing = times::shorten(tries, failing);
    default_write_times(tries, failing)
}

/// Removes the times of writes from the tape wherever the usual time will do.
fn default_write_times<S: Subject>(
    tries: &mut Tries<'_, S>,
    mut failing: FailingRun<S::Settings>,
) -> FailingRun<S::Settings> {
    let is_write = |decision: &Decision| matches!(decision, Decision::Disk { .. });
    let mut writes: Vec<Decision> = failing.decisions.values.keys().copied().filter(is_write).collect();
    let mut size = writes.len();
    while size > 0 && !tries.are_over() {
        let mut from = 0;
        while from < writes.len() {
            let part = from..(from + size).min(writes.len());
            let mut decisions = failing.decisions.clone();
            decisions.values.retain(|decision, _| !writes[part.clone()].contains(decision));
            let simpler = tries.first(vec![Candidate::new(failing.plan.clone(), decisions)]);
            match simpler.filter(|simpler| simpler.before_heal() <= failing.before_heal()) {
                Some(simpler) => {
                    failing = simpler;
                    writes.drain(part);
                }
                None => from += size,
            }
        }
        size /= 2;
    }
    failing
}

/// Ends the run right after its failure.
fn end_at_failure<S: Subject>(tries: &mut Tries<'_, S>, failing: FailingRun<S::Settings>) -> FailingRun<S::Settings> {
    if failing.recording.until_healed.is_some() || failing.failure.kind == FailureKind::Liveness {
        return failing;
    }
    let plan = Plan { duration_ns: failing.ends_ns(), heal: None, ..failing.plan.clone() };
    tries.first(vec![Candidate::new(plan, failing.decisions.clone())]).unwrap_or(failing)
}

/// Replays the recording alone, without the seed. Returns `None` if that run does not fail in the same way.
fn replay_recording_alone<S: Subject>(
    tries: &mut Tries<'_, S>,
    failing: &FailingRun<S::Settings>,
) -> Option<FailingRun<S::Settings>> {
    let mut candidates = Vec::new();
    let whole = |plan: &Plan<S::Settings>, jitter: Jitter| {
        let (plan, recording) = failing.recording.keep(plan, |_| true);
        Candidate::of(&plan, &Recording { jitter, ..recording })
    };
    if failing.failure.kind != FailureKind::Liveness {
        let plan = Plan { duration_ns: failing.ends_ns(), heal: None, ..failing.plan.clone() };
        candidates.extend([Jitter::Least, failing.decisions.jitter].map(|jitter| whole(&plan, jitter)));
    }
    candidates.push(whole(&failing.plan, failing.decisions.jitter));
    // If disks do not show their logs, durability is checked only in plans with crashes or lost writes. The recording
    // lacks the crashes that were planned for after the failure, so lost writes must keep the check on.
    if failing.failure.checker == durability::NAME && !failing.plan.disk.loses {
        let mut plan = Plan { duration_ns: failing.ends_ns(), heal: None, ..failing.plan.clone() };
        plan.disk.loses = true;
        candidates.extend([Jitter::Least, failing.decisions.jitter].map(|jitter| whole(&plan, jitter)));
    }
    tries.first(candidates)
}

/// Removes from the plan what the failure does not need.
fn simplify_plan<S: Subject>(
    tries: &mut Tries<'_, S>,
    mut failing: FailingRun<S::Settings>,
) -> FailingRun<S::Settings> {
    type Simplify<Settings> = fn(&mut Plan<Settings>);
    let simplest: [Simplify<S::Settings>; 6] = [
        |plan| plan.links.clear(),
        |plan| plan.network = plan.network.calm(),
        |plan| plan.clock_drift_ppm.fill(0),
        |plan| plan.disk.tears = false,
        |plan| (plan.disk.loses, plan.disk.tears) = (false, false),
        |plan| plan.disk.write_ns = (0, 0),
    ];
    let changes = simplest.len() + S::simpler_settings(&failing.plan.settings).len();
    for change in 0..changes {
        let mut plan = failing.plan.clone();
        match simplest.get(change) {
            Some(simplify) => simplify(&mut plan),
            None => match S::simpler_settings(&plan.settings).into_iter().nth(change - simplest.len()) {
                Some(settings) => plan.settings = settings,
                None => break,
            },
        }
        let simpler = Candidate::of(&plan, &failing.recording_before_heal());
        failing = tries.first(vec![simpler]).unwrap_or(failing);
    }
    make_writes_immediate(tries, failing)
}

/// Makes every write durable in the step that starts it. Then a reader need not think about disks.
fn make_writes_immediate<S: Subject>(
    tries: &mut Tries<'_, S>,
    failing: FailingRun<S::Settings>,
) -> FailingRun<S::Settings> {
    let mut decisions = failing.decisions.clone();
    decisions.values.retain(|decision, _| !matches!(decision, Decision::Disk { .. }));
    if decisions.values.len() == failing.decisions.values.len() {
        return failing;
    }
    let mut plan = failing.plan.clone();
    plan.disk.write_ns = (0, 0);
    let simpler = tries.first(vec![Candidate::new(plan, decisions)]);
    simpler.filter(|simpler| simpler.before_heal() <= failing.before_heal()).unwrap_or(failing)
}
