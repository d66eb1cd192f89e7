//! Finds out why a run fails: which parts of its plan the failure needs, and after which event it became likely.
//!
//! Parts of the plan are removed one by one, as long as the run still fails in the same way. Reruns then show how much
//! depends on chance. They redraw the *small choices*, such as latencies: either all of them, or only those after a
//! certain event.

mod turning_point;

use std::sync::Arc;

pub use sim_engine::model::plan::parts::Part;
pub use turning_point::{Share, TurningPoint, Turns};

use crate::analysis::run::run_taped;
use crate::stored::tape::{AnyTape, Tape};
use crate::support::Threads;
use sim_engine::base::Choices;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::{Decision, Decisions, Otherwise, Plan, PlanError};
use sim_engine::simulator::subject::{AnyPlan, Subject};

/// The number of reruns, each with redrawn small choices, from which a `Share` is computed.
pub(crate) const REROLLS: u64 = 16;

/// If a tape has more decisions than this, `explain` does not test which of them the failure needs.
pub const MAX_DECISIONS: usize = 200;

/// What is known about the cause of a failure.
#[derive(Clone, PartialEq, Debug)]
pub struct Explanation {
    /// The parts of the plan that the failure needs. Without any one of them, this seed does not fail in the same way.
    pub necessary: Vec<Necessity>,
    /// The number of parts that the failure does not need.
    pub needless: usize,
    /// The share of reruns that fail in the same way, with only the necessary parts and all small choices redrawn.
    pub with_all: Share,
    /// For a tape that leaves nothing to chance: each of its decisions, and whether the failure needs it. Empty for
    /// other runs, and for tapes with more than [`MAX_DECISIONS`] decisions.
    pub decisions: Vec<(Decision, bool)>,
    /// The events after which the failure became likely, and certain.
    pub turns: Turns,
    /// The number of runs that computing this explanation took.
    pub reruns: u64,
}

/// A part of the plan that the failure needs.
#[derive(Clone, PartialEq, Debug)]
pub struct Necessity {
    /// The part.
    pub part: Part,
    /// A description of the part, for reports.
    pub words: String,
    /// The share of reruns that fail in the same way without this part, with all other necessary parts and all small
    /// choices redrawn. If this is as high as `Explanation::with_all`, the part matters only for this seed, not for the
    /// bug.
    pub without: Share,
}

/// Explains why the run of `plan` with `seed` and `decisions` ends with `failure`. It makes up to a few hundred runs,
/// and always gives the same answer.
///
/// # Errors
/// If the plan is invalid.
pub fn explain<S: Subject>(
    plan: &Plan<S::Settings>,
    seed: u64,
    decisions: &Decisions,
    failure: &Failure,
) -> Result<Explanation, PlanError> {
    let (scenario, expects, decisions) = (String::new(), String::new(), decisions.clone());
    explain_any(&Tape { scenario, seed, expects, plan: AnyPlan::of::<S>(plan), decisions }, failure)
}

/// Like [`explain`], for the run of `tape`. The tape's opt-outs apply.
///
/// # Errors
/// If the plan is invalid.
pub fn explain_tape<S: Subject>(tape: &Tape<S::Settings>, failure: &Failure) -> Result<Explanation, PlanError> {
    explain_any(&AnyTape::of::<S>(tape), failure)
}

fn explain_any(tape: &AnyTape, failure: &Failure) -> Result<Explanation, PlanError> {
    match Inquiry::new(tape, failure, 1, &|| true).whole() {
        Ok(explanation) => Ok(explanation),
        Err(Stop::Invalid(problem)) => Err(problem),
        Err(Stop::Ended) => unreachable!("it may always go on"),
    }
}

/// Why a question of an [`Inquiry`] has no answer.
pub(crate) enum Stop {
    Invalid(PlanError),
    /// It was told to end.
    Ended,
}

impl From<PlanError> for Stop {
    fn from(problem: PlanError) -> Self {
        Self::Invalid(problem)
    }
}

/// The questions about one failing run, each of which takes some runs.
pub(crate) struct Inquiry<'a> {
    tape: &'a AnyTape,
    failure: &'a Failure,
    jobs: usize,
    /// Called after each run. If it returns false, the current question gets no answer.
    may_go_on: &'a dyn Fn() -> bool,
    /// The number of runs so far.
    pub(crate) runs: u64,
}

impl<'a> Inquiry<'a> {
    pub(crate) fn new(tape: &'a AnyTape, failure: &'a Failure, jobs: usize, may_go_on: &'a dyn Fn() -> bool) -> Self {
        Self { tape, failure, jobs, may_go_on, runs: 0 }
    }

    pub(crate) fn whole(&mut self) -> Result<Explanation, Stop> {
        let (minimal, parts) = self.minimal_plan()?;
        let needless = Part::all_of(&self.tape.plan).len() - parts.len();
        let (with_all, mut necessary) = (self.share_of(&minimal)?, Vec::new());
        for part in parts {
            let words = part.in_words(&minimal, minimal.settings.wording());
            necessary.push(Necessity { without: self.share_of(&part.removed_from(&minimal))?, part, words });
        }
        let (decisions, turns) = (self.needed_decisions()?, self.turns()?);
        Ok(Explanation { necessary, needless, with_all, decisions, turns, reruns: self.runs })
    }

    /// Calls `fails` with the numbers from 1 to `count`, and returns its results.
    fn each(&mut self, count: u64, fails: &(dyn Fn(u64) -> Result<bool, PlanError> + Sync)) -> Result<Vec<bool>, Stop> {
        let mut results = Vec::new();
        let mut take = |result: Result<bool, PlanError>| {
            self.runs += 1;
            results.push(result?);
            if (self.may_go_on)() { Ok(true) } else { Err(Stop::Ended) }
        };
        match self.jobs > 1 && count > 1 {
            true => Threads::new(self.jobs).one_by_one(None).in_order(1..count + 1, fails, take)?,
            false => (1..=count).try_for_each(|number| take(fails(number)).map(drop))?,
        }
        Ok(results)
    }

    fn share(&mut self, fails: &(dyn Fn(u64) -> Result<bool, PlanError> + Sync)) -> Result<Share, Stop> {
        Ok(Share { failing: self.each(REROLLS, fails)?.into_iter().map(u64::from).sum(), of: REROLLS })
    }

    /// Removes everything from the plan that the failure does not need. Returns the smaller plan, and the parts that
    /// are left.
    pub(crate) fn minimal_plan(&mut self) -> Result<(AnyPlan, Vec<Part>), Stop> {
        let (tape, failure, decisions) = (self.tape, self.failure, Arc::new(self.tape.decisions.clone()));
        let (mut minimal, mut parts) = (tape.plan.clone(), Part::all_of(&tape.plan));
        // Late parts are removed first, since they are needed least. The second round removes parts that only mattered
        // for parts that the first round removed later.
        for _ in 0..2 {
            let before = parts.len();
            for place in (0..parts.len()).rev() {
                let shorter = parts[place].removed_from(&minimal);
                // A plan that skips ahead is later than its run.
                let is_too_late = parts[place].starts_ms().is_some_and(|ms| ms > failure.virtual_ms)
                    && !tape.subject().platform.has_kernel;
                if is_too_late || self.each(1, &|_| fails(&shorter, tape.seed, &decisions, failure))?[0] {
                    minimal = shorter;
                    parts.remove(place);
                }
            }
            if parts.len() == before {
                break;
            }
        }
        Ok((minimal, parts))
    }

    /// Removes each decision of a tape that leaves nothing to chance, and returns whether the failure needs it.
    pub(crate) fn needed_decisions(&mut self) -> Result<Vec<(Decision, bool)>, Stop> {
        let Self { tape, failure, .. } = *self;
        let all: Vec<Decision> = tape.decisions.values.keys().copied().collect();
        if tape.decisions.otherwise != Otherwise::Nothing || all.len() > MAX_DECISIONS {
            return Ok(Vec::new());
        }
        let results = self.each(all.len() as u64, &|number| {
            let mut without = tape.decisions.clone();
            without.values.remove(&all[number as usize - 1]);
            fails(&tape.plan, tape.seed, &Arc::new(without), failure)
        })?;
        Ok(all.into_iter().zip(results.into_iter().map(|fails| !fails)).collect())
    }

    /// How many runs of `plan` with other seeds fail in the same way.
    pub(crate) fn share_of(&mut self, plan: &AnyPlan) -> Result<Share, Stop> {
        let (tape, failure, decisions) = (self.tape, self.failure, Arc::new(self.tape.decisions.clone()));
        self.share(&|salt| fails(plan, Choices::new(tape.seed).rerolled(salt).seed(), &decisions, failure))
    }

    pub(crate) fn turns(&mut self) -> Result<Turns, Stop> {
        let (tape, failure, decisions) = (self.tape, self.failure, Arc::new(self.tape.decisions.clone()));
        turning_point::find(failure.event, &mut |event| {
            self.share(&|salt| turning_point::future_fails(&tape.plan, tape.seed, &decisions, (event, salt), failure))
        })
    }
}

fn fails(plan: &AnyPlan, seed: u64, decisions: &Arc<Decisions>, like: &Failure) -> Result<bool, PlanError> {
    let (_, report) = run_taped(plan, seed, decisions)?;
    Ok(report.failure.is_some_and(|failure| failure.signature == like.signature))
}
