//! Shrinking: from a failing run, makes a run that fails in the same way and is short enough to read.
//!
//! The failing run is cut at its violation, and recorded: every delivery, deadline, fault and request, each with its
//! cause. From this recording comes a tape in which nothing else happens, so that steps can be left out one by one.
//! Whole nodes, clients and classes of faults are tried first, then smaller and smaller parts, until every remaining
//! step is needed. At last the plan is simplified, and the times are made shorter and rounder. Other seeds that fail in
//! the same way are shrunk too, if the failure is late or the result is long.
//!
//! In some long runs, nearly every removal changes all later events, and the failure disappears. So removals stop when
//! they make too little progress (`turn.rs`). The budget then goes to a search for a smaller run that fails in the same
//! way, with less time, another load or fewer servers (`search.rs`). The two alternate until the run is short or the
//! budget is spent.
//!
//! If a cluster fails to [recover](crate::Scenario::with_liveness), only the plan is shrunk, and no single message is
//! left out. Dropping messages could make a correct protocol fail too, and the shrunk run must pass once the bug is
//! fixed.
//!
//! A Raft that exposes its state is an exception, if it stalls before the stage `failover`. Shrinking then does drop
//! single events, but only from the time before the recovery phase.
//!
//! # Budgets
//!
//! | Who shrinks | Budget |
//! |---|---|
//! | the command `shrink` | 30 million events for state machines, 3 million for async services, and 2.4 million events and system calls for real servers. `--shrink-time` sets a time limit instead |
//! | `fuzz` and `explain` | a third of the budget of `shrink` |
//! | a failing test | half as many events as the test would simulate if it passed, but at least 1/64 and at most a third of the budget of `shrink` |

pub(crate) mod claim;
mod coarse;
#[doc(hidden)]
pub mod explain;
mod first_faults;
pub(crate) mod folder;
mod passes;
mod plans;
mod recording;
mod rounds;
mod search;
mod short_plans;
mod starts;
mod steps;
mod streams;
pub(crate) mod test_source;
mod times;
mod tries;
mod turn;

use std::sync::Arc;

pub(crate) use self::starts::SHORT;
pub(crate) use self::tries::Sizes;

use self::recording::Edit;
use self::tries::{FailingRun, Tries};
use crate::analysis::run;
use crate::analysis::run::{AnyScenario, AnyWorld, Scenario};
use crate::stored::tape::{AnyTape, CLEAN, Tape};
use sim_engine::base::Choices;
use sim_engine::model::findings::{Code, Failure};
use sim_engine::model::plan::{Engine, Otherwise, Plan, PlanError};
use sim_engine::simulator::subject::{AnyPlan, Subject, SubjectInfo};
use sim_engine::simulator::world::Recording;

pub use self::folder::{FILES, shrink_summary, write_folder};

/// How to shrink a run, and how much work to spend on it.
#[derive(Clone, Copy)]
pub struct Shrinking<'a> {
    /// The number of threads, at least 1. The result does not depend on it.
    pub jobs: usize,
    /// The budget: the most events to simulate, in all attempts together.
    pub most_events: u64,
    /// Called between attempts. If it returns `false`, shrinking stops, and the best run so far is the result.
    pub may_go_on: &'a dyn Fn() -> bool,
}

/// The usual value of [`Shrinking::most_events`]: some seconds of work for one failure.
pub(crate) const USUAL_EVENTS: u64 = 30_000_000;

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

/// A [`Shrinking`] with what only our own commands and tests need.
#[derive(Clone, Copy)]
pub(crate) struct Effort<'a> {
    pub(crate) jobs: usize,
    /// The [work](AnyWorld::work) of all runs.
    pub(crate) budget: u64,
    /// False if the budget counts only events.
    pub(crate) counts_calls: bool,
    pub(crate) may_go_on: &'a dyn Fn() -> bool,
    /// Called after each run, with its work. If it has failed in the same way, also with its steps.
    pub(crate) watch: &'a dyn Fn(u64, Option<usize>),
}

impl Effort<'_> {
    pub(crate) fn of(budget: u64) -> Self {
        Self { jobs: 1, budget, counts_calls: true, may_go_on: &|| true, watch: &|_, _| {} }
    }

    fn work_of(counts_calls: bool, world: &AnyWorld) -> u64 {
        world.work() - if counts_calls { 0 } else { world.system_calls() }
    }
}

impl<'a> From<&Shrinking<'a>> for Effort<'a> {
    fn from(&Shrinking { jobs, most_events, may_go_on }: &Shrinking<'a>) -> Self {
        Self { jobs, counts_calls: false, may_go_on, ..Self::of(most_events) }
    }
}

/// The budget of a command or a test that shrinks beside its own job.
pub(crate) fn small_budget(subject: &SubjectInfo) -> u64 {
    subject.platform.shrink_work / 3
}

/// The result of shrinking: the shortest failing run that was found.
#[derive(Clone, PartialEq, Debug)]
pub struct Shrunk<Settings> {
    /// The shrunk run.
    pub tape: Tape<Settings>,
    /// How the shrunk run fails.
    pub failure: Failure,
    /// The number of steps before and after shrinking. Steps are deliveries, deadlines, faults and requests until the
    /// failure. For a run that fails in the recovery phase, only those before that phase count, except in a safety
    /// failure of a program that uses TCP.
    pub steps: (usize, usize),
    /// The number of runs that were tried.
    pub tries: u64,
    /// True if no step can be left out. False if shrinking stopped before that was known.
    pub is_done: bool,
}

/// A [`Shrunk`] of any subject.
pub(crate) struct AnyShrunk {
    pub(crate) tape: AnyTape,
    pub(crate) failure: Failure,
    pub(crate) steps: (usize, usize),
    pub(crate) tries: u64,
    pub(crate) is_done: bool,
    /// True if shrinking would have gone on with more work or time.
    pub(crate) is_cut: bool,
    /// The plan before shrinking, up to its violation.
    pub(crate) original: Option<Plan<()>>,
}

impl AnyShrunk {
    fn typed<S: Subject>(self) -> Shrunk<S::Settings> {
        let Self { tape, failure, steps, tries, is_done, .. } = self;
        Shrunk { tape: tape.typed::<S>(), failure, steps, tries, is_done }
    }
}

/// Shrinks the run of `seed`. If another seed of the scenario fails in the same way and becomes shorter, that run is
/// the result. Returns `None` if the run does not fail.
///
/// # Errors
/// If the scenario or its plan is invalid.
pub fn shrink_seed<S: Subject>(
    scenario: &Scenario<S>,
    seed: u64,
    how: &Shrinking<'_>,
) -> Result<Option<Shrunk<S::Settings>>, PlanError> {
    Ok(shrink_any_seed(&scenario.erased(), seed, &how.into())?.map(AnyShrunk::typed::<S>))
}

pub(crate) fn shrink_any_seed(
    scenario: &AnyScenario,
    seed: u64,
    how: &Effort<'_>,
) -> Result<Option<AnyShrunk>, PlanError> {
    scenario.off()?;
    let tape_of = |seed: u64| Tape { expects: String::new(), ..scenario.tape(seed, scenario.plan(seed)) };
    // A rare failure is most likely to happen again with the same plan, so half of the other runs have that plan.
    let plan = scenario.plan(seed);
    let rerolled =
        |number| Tape { seed: Choices::new(seed).rerolled(number).seed(), plan: plan.clone(), ..tape_of(seed) };
    shrink_any(&tape_of(seed), Sizes::of(scenario), how, &|number| match number % 2 {
        0 => rerolled(number),
        _ => tape_of(seed.wrapping_add(number.div_ceil(2))),
    })
}

/// Shrinks the run of `tape`. If another run with the same plan and other small choices fails in the same way and
/// becomes shorter, that run is the result. Returns `None` if the run does not fail.
///
/// The cluster keeps its size, because a tape does not say which other sizes the protocol supports.
///
/// # Errors
/// If the plan of the tape is invalid.
#[allow(clippy::needless_pass_by_value, reason = "the signature is public")]
pub fn shrink_tape<S: Subject>(
    tape: Tape<S::Settings>,
    how: &Shrinking<'_>,
) -> Result<Option<Shrunk<S::Settings>>, PlanError> {
    let shrunk = shrink_tape_to(AnyTape::of::<S>(&tape), Sizes::default(), &how.into())?;
    Ok(shrunk.map(AnyShrunk::typed::<S>))
}

/// Like [`shrink_tape`], but the cluster may get any of these `sizes`.
pub(crate) fn shrink_tape_to(tape: AnyTape, sizes: Sizes, how: &Effort<'_>) -> Result<Option<AnyShrunk>, PlanError> {
    shrink_any(&tape.clone(), sizes, how, &move |number| {
        let seed = Choices::new(tape.seed).rerolled(number).seed();
        Tape { seed, ..tape.clone() }
    })
}

/// Returns the tape of the n-th other run that may fail in the same way, from 1.
type Others<'a> = &'a dyn Fn(u64) -> AnyTape;

/// Shrinks the run of `tape`, and other runs that fail in the same way. Returns the shortest result, or `None` if the
/// run of `tape` does not fail.
fn shrink_any(
    tape: &AnyTape,
    sizes: Sizes,
    how: &Effort<'_>,
    others: Others<'_>,
) -> Result<Option<AnyShrunk>, PlanError> {
    let Some(original) = record(tape)? else { return Ok(None) };
    let (failure, steps_before) = (original.failure.clone(), original.before_heal());
    let has_others = tape.decisions.otherwise != Otherwise::Nothing
        && failure.repeats()
        && failure.code != Code::Grows
        && tape.subject().platform.has_further_runs;
    let plan = coarse::until_violation(&original).unwrap_or_else(|| original.plan.clone());
    let scope = Scope { sizes, others: has_others.then_some(others) };
    let mut work = Work { events_left: how.budget, runs: 0 };
    // Each try on a long run is slow, so an earlier failure is shrunk first.
    let sooner = if has_others { starts::find_sooner(&original, &mut work, how, others)? } else { None };
    let sooner = match &sooner {
        Some(sooner) => shrink_other(sooner, &failure, scope, how, &mut work)?,
        None => None,
    };
    // Handshakes alone take some steps.
    let short = if original.is_unsafe_over_tcp() { passes::READABLE } else { SHORT };
    let goes_on = |best: &AnyShrunk, work: &Work| best.steps.1 > short && work.events_left > 0 && (how.may_go_on)();
    let mut best = match sooner {
        Some(best) if !goes_on(&best, &work) => best,
        Some(best) => shorter(shrink_one(tape, original, scope, how, &mut work), best),
        None => shrink_one(tape, original, scope, how, &mut work),
    };
    if has_others && goes_on(&best, &work) {
        for start in starts::find(&failure, &mut work, how, others)? {
            if let Some(other) = shrink_other(&start, &failure, scope, how, &mut work)? {
                best = shorter(best, other);
            }
            if !goes_on(&best, &work) {
                break;
            }
        }
    }
    let (steps, original) = ((steps_before, best.steps.1), Some(plan.with_settings(())));
    Ok(Some(AnyShrunk { steps, tries: work.runs, original, ..best }))
}

/// The run of `tape` as a result of shrinking, without any try. `None` if it does not fail.
pub(crate) fn as_it_is(tape: AnyTape) -> Result<Option<AnyShrunk>, PlanError> {
    Ok(record(&tape)?.map(|run| {
        let steps = (run.before_heal(), run.before_heal());
        AnyShrunk { tape, failure: run.failure, steps, tries: 0, is_done: false, is_cut: false, original: None }
    }))
}

/// The one with fewer steps, or `first` if they have as many.
fn shorter(first: AnyShrunk, second: AnyShrunk) -> AnyShrunk {
    if second.steps.1 < first.steps.1 { second } else { first }
}

/// Which runs may replace the failing one.
#[derive(Clone, Copy)]
struct Scope<'a> {
    sizes: Sizes,
    /// `None` if no other seed may be tried.
    others: Option<Others<'a>>,
}

/// The work on one failure.
struct Work {
    /// The number of events that may still be simulated.
    events_left: u64,
    /// The number of runs that were tried.
    runs: u64,
}

/// Runs `tape` and records it. Returns `None` if the run does not fail.
fn record(tape: &AnyTape) -> Result<Option<FailingRun>, PlanError> {
    let (plan, decisions) = (tape.plan.clone(), tape.decisions.clone());
    let (mut world, report) = run::run_taped(&plan, tape.seed, &Arc::new(decisions.clone()))?;
    let (seed, recording) = (tape.seed, world.take_recording());
    Ok(report.failure.map(|failure| FailingRun { seed, plan, decisions, recording, failure }))
}

/// Shrinks the run of `tape`. Returns `None` unless it fails like `failure`.
fn shrink_other(
    tape: &AnyTape,
    failure: &Failure,
    scope: Scope<'_>,
    how: &Effort<'_>,
    work: &mut Work,
) -> Result<Option<AnyShrunk>, PlanError> {
    let failing = record(tape)?.filter(|failing| failing.failure.signature == failure.signature);
    Ok(failing.map(|failing| shrink_one(tape, failing, scope, how, work)))
}

/// Shrinks `failing`, which is the run of `tape`.
fn shrink_one(tape: &AnyTape, failing: FailingRun, scope: Scope<'_>, how: &Effort<'_>, work: &mut Work) -> AnyShrunk {
    // A run that is not the same each time cannot be shrunk.
    let can_shrink = failing.failure.repeats();
    let how = Effort { budget: work.events_left, ..*how };
    let mut tries = Tries::new(&failing, scope.sizes, how);
    let before = failing.before_heal();
    let failing = if can_shrink { passes::shrink(&mut tries, failing, scope.others) } else { failing };
    *work = Work { events_left: tries.events_left(), runs: work.runs + tries.made() };
    AnyShrunk {
        steps: (before, failing.before_heal()),
        tries: tries.made(),
        is_done: !tries.are_over() && failing.decisions.otherwise == Otherwise::Nothing,
        is_cut: tries.are_over(),
        original: None,
        tape: Tape {
            scenario: tape.scenario.clone(),
            seed: failing.seed,
            expects: failing.failure.signature.clone(),
            plan: failing.plan,
            decisions: failing.decisions,
        },
        failure: failing.failure,
    }
}

/// Returns a tape of the same run with an explicit decision for everything that happens before the recovery phase. Only
/// the protocol's own random numbers and the commands of clients still come from the seed.
///
/// # Errors
/// If the plan of the tape is invalid.
pub fn spell_out<S: Subject>(tape: &Tape<S::Settings>) -> Result<Tape<S::Settings>, PlanError> {
    Ok(spell_out_any(&AnyTape::of::<S>(tape))?.typed::<S>())
}

fn spell_out_any(tape: &AnyTape) -> Result<AnyTape, PlanError> {
    let decisions = Arc::new(tape.decisions.clone());
    let mut plan = tape.plan.clone();
    let (mut world, report) = run::run_taped(&plan, tape.seed, &decisions)?;
    // Under random priorities, a run ends after a number of events instead of a time, and has no recovery phase.
    if plan.engine != Engine::Time {
        (plan.duration_ns, plan.recovery) = (world.now_ns() + 1, None);
    }
    Ok(spelled_out(tape, &plan, &world.take_recording(), report.failure.as_ref()))
}

/// `tape` with all decisions of a run of `plan`.
pub(crate) fn spelled_out(tape: &AnyTape, plan: &AnyPlan, run: &Recording, failure: Option<&Failure>) -> AnyTape {
    let (plan, recording) = run.keep(plan, |_| true);
    let (plan, recording) = recording.in_order(&plan);
    Tape {
        expects: failure.map_or(CLEAN, |failure| &failure.signature).to_owned(),
        decisions: recording.decisions(&plan),
        plan,
        ..tape.clone()
    }
}
