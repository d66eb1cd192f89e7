//! Finds out why a run fails: which parts of its plan the failure needs, and after which event it became likely.
//!
//! Parts of the plan are removed one by one, as long as the run still fails in the same way. How much depends on chance
//! is seen from repeated runs, in which the small choices (such as latencies) are drawn again, either all of them or
//! only those after a certain event.

mod turning_point;

use std::sync::Arc;

pub use crate::plan::parts::Part;
pub use turning_point::{Share, TurningPoint, Turns};

use crate::base::{Choices, Failure};
use crate::plan::Plan;
use crate::run::run_taped;
use crate::schedule::{Decision, Decisions, Otherwise, PlanError};
use crate::subject::{AnyPlan, Subject};
use crate::tape::{AnyTape, Tape};

/// The number of repeated runs from which the share of failing ones is computed.
pub const REROLLS: u64 = 16;

/// For tapes with more decisions than this, the decisions are not tried one by one.
pub const MOST_DECISIONS: usize = 200;

/// What is known about the cause of a failure.
#[derive(Clone, PartialEq, Debug)]
pub struct Explanation {
    /// The parts of the plan that the failure needs. Without any one of them, this seed does not fail in the same way.
    pub necessary: Vec<Necessity>,
    /// The number of parts that the failure does not need.
    pub needless: usize,
    /// How many runs fail in the same way with only the necessary parts, if all small choices are drawn again.
    pub with_all: Share,
    /// For a tape that leaves nothing to chance: each of its decisions, and whether the failure needs it. Empty for
    /// other runs, and for tapes with more than [`MOST_DECISIONS`] decisions.
    pub decisions: Vec<(Decision, bool)>,
    /// The events after which the failure became likely, and certain.
    pub turns: Turns,
    /// The number of runs that this took.
    pub reruns: u64,
}

/// A part of the plan that the failure needs.
#[derive(Clone, PartialEq, Debug)]
pub struct Necessity {
    /// The part.
    pub part: Part,
    /// The part, in words.
    pub words: String,
    /// How many runs fail in the same way without this part, but with all other necessary ones, if all small choices
    /// are drawn again. Where this is as many as with the part, the part has no influence on the bug itself and only
    /// matters for this seed.
    pub without: Share,
}

/// Explains why the run of `plan` with `seed` and `decisions` ends with `failure`. It makes up to a few hundred runs,
/// and always gives the same answer.
///
/// # Errors
/// Where the plan makes no sense.
pub fn explain<S: Subject>(
    plan: &Plan<S::Settings>,
    seed: u64,
    decisions: &Decisions,
    failure: &Failure,
) -> Result<Explanation, PlanError> {
    explain_without(&AnyPlan::of::<S>(plan), seed, decisions, &[], failure, &mut |_| {})
}

/// Explains why `tape` ends in `failure`, like [`explain`], with the checkers switched off that the tape names.
///
/// # Errors
/// Where the plan makes no sense.
pub fn explain_tape<S: Subject>(tape: &Tape<S::Settings>, failure: &Failure) -> Result<Explanation, PlanError> {
    explain_watched(&AnyTape::of::<S>(tape), failure, &mut |_| {})
}

/// Like [`explain_tape`]. Calls `watch` before each run, with the number of that run.
pub(crate) fn explain_watched(
    tape: &AnyTape,
    failure: &Failure,
    watch: &mut dyn FnMut(u64),
) -> Result<Explanation, PlanError> {
    explain_without(&tape.plan, tape.seed, &tape.decisions, &tape.off()?, failure, watch)
}

fn explain_without(
    plan: &AnyPlan,
    seed: u64,
    decisions: &Decisions,
    off: &[&'static str],
    failure: &Failure,
    watch: &mut dyn FnMut(u64),
) -> Result<Explanation, PlanError> {
    let decisions = Arc::new(decisions.clone());
    let mut runs = Runs { seed, off, decisions: decisions.clone(), signature: &failure.signature, made: 0, watch };
    let (minimal, necessary) = runs.minimise_plan(plan, failure)?;
    let needless = Part::all_of(plan).len() - necessary.len();
    let with_all = runs.share_of(&minimal)?;
    let mut necessities = Vec::new();
    for part in necessary {
        let words = part.in_words(&minimal, plan.settings.wording());
        let without = runs.share_of(&part.removed_from(&minimal))?;
        necessities.push(Necessity { part, words, without });
    }
    let needed = runs.try_without_each_decision(plan)?;
    let turns = turning_point::find(&plan.clone().schedule(off)?, seed, &decisions, failure, &mut || runs.count())?;
    Ok(Explanation { necessary: necessities, needless, with_all, decisions: needed, turns, reruns: runs.made })
}

struct Runs<'a> {
    seed: u64,
    off: &'a [&'static str],
    decisions: Arc<Decisions>,
    signature: &'a str,
    made: u64,
    watch: &'a mut dyn FnMut(u64),
}

impl Runs<'_> {
    fn count(&mut self) {
        self.made += 1;
        (self.watch)(self.made);
    }

    fn fails(&mut self, plan: &AnyPlan, seed: u64) -> Result<bool, PlanError> {
        self.count();
        let (_, report) = run_taped(&plan.clone().schedule(self.off)?, seed, &self.decisions)?;
        let failure = report.failure;
        Ok(failure.is_some_and(|failure| failure.signature == self.signature))
    }

    /// Removes everything from the plan that the failure does not need. Returns the smaller plan, and the parts that
    /// are left.
    fn minimise_plan(&mut self, plan: &AnyPlan, failure: &Failure) -> Result<(AnyPlan, Vec<Part>), PlanError> {
        let mut minimal = plan.clone();
        let mut parts = Part::all_of(plan);
        // Late parts are removed first, since they are needed least. The second round removes parts that only mattered
        // for parts that the first round removed later.
        for _ in 0..2 {
            let before = parts.len();
            for place in (0..parts.len()).rev() {
                let shorter = parts[place].removed_from(&minimal);
                let is_too_late = parts[place].starts_ms().is_some_and(|ms| ms > failure.virtual_ms);
                if is_too_late || self.fails(&shorter, self.seed)? {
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
    fn try_without_each_decision(&mut self, plan: &AnyPlan) -> Result<Vec<(Decision, bool)>, PlanError> {
        let whole = Arc::clone(&self.decisions);
        let mut needed = Vec::new();
        if whole.otherwise != Otherwise::Nothing || whole.values.len() > MOST_DECISIONS {
            return Ok(needed);
        }
        for decision in whole.values.keys() {
            let mut without = Decisions::clone(&whole);
            without.values.remove(decision);
            self.decisions = Arc::new(without);
            needed.push((*decision, !self.fails(plan, self.seed)?));
        }
        self.decisions = whole;
        Ok(needed)
    }

    fn share_of(&mut self, plan: &AnyPlan) -> Result<Share, PlanError> {
        let mut share = Share { failing: 0, of: REROLLS };
        for salt in 1..=REROLLS {
            let seed = Choices::new(self.seed).rerolled(salt).seed();
            share.failing += u64::from(self.fails(plan, seed)?);
        }
        Ok(share)
    }
}
