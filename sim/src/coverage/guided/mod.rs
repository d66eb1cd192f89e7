//! Guided campaigns: runs that reached rare [states](crate::states) are continued in other ways.
//!
//! A guided campaign runs each of its seeds as usual. With each seed, it also takes a run from its corpus, repeats it up to
//! a rare state, and continues it twice with other faults and random numbers. A run that reaches a new state
//! joins the corpus. Every changed run is a [`Tape`], so it can be replayed, shrunk and explained.
//!
//! A changed run has only the kinds of faults and operations that its seed had, but more of them, on other nodes and
//! at other times. So guidance is not for scenarios that promise a limit, such as "at most one node is ever down".
//!
//! This module and its options are hidden, because plain seeds find known bugs sooner: see `DECISIONS.md`.
//!
//! On the command line, `fuzz --guided` runs such a campaign:
//!
//! - `--out DIR` stores the corpus of up to [`MOST_TAPES`] runs, and `--corpus DIR` starts from it. `--forever` and
//!   `merge --out` write a corpus too.
//! - The result does not depend on `--jobs`, but changes if a campaign is stopped and continued. Merged shards differ
//!   from one process with the same seeds.
//! - A continued run has no seed. If it fails, its folder has its tape as `original.json`.
//! - The summary does not estimate how likely new states are, because that needs independent runs.
//!
//! [`Scenario::with_copies`] makes guidance faster for a protocol that is `Clone`. Guidance does not work under random
//! priorities (`--engine pct`).
//!
//! ```
//! # fn of<S: sim::Subject>(scenario: sim::Scenario<S>) -> Result<(), sim::PlanError> {
//! let mut guide = sim::guided::Guide::new(&scenario)?;
//! guide.run(0..500, 2, |_seed, runs| {
//!     for run in runs {
//!         assert_eq!(run.report.failure, None, "{}", run.tape.write::<S>());
//!     }
//!     true
//! })?;
//! # Ok(())
//! # }
//! ```

mod changes;
mod corpus;
mod rounds;

use std::marker::PhantomData;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

pub use self::corpus::MOST_TAPES;
pub(crate) use self::rounds::{AnyGuide, AnyRun};
use super::states::{Coverage, State, Visit};
use crate::run::{RunReport, Scenario};
use crate::schedule::PlanError;
use crate::subject::{AnyPlan, Subject};
use crate::tape::{AnyTape, Tape};

/// A run of a guided campaign.
#[derive(Clone, Debug)]
pub struct GuidedRun<Settings> {
    /// What happened. If the run continued a copy, its totals count only what happened after that.
    pub report: RunReport,
    /// The whole run.
    pub tape: Tape<Settings>,
    /// False if the seed alone gives this run.
    pub is_changed: bool,
    visits: Vec<Visit>,
    /// The plan before all changes, from which further changes take their faults.
    origin: Arc<AnyPlan>,
}

impl<Settings> GuidedRun<Settings> {
    /// The distinct states of the run, from its last change on.
    pub fn states(&self) -> impl Iterator<Item = State> {
        self.visits.iter().map(|visit| visit.state)
    }
}

/// A guided campaign. The same tapes and seeds give the same runs, on any number of threads.
#[derive(Debug)]
pub struct Guide<'a, S: Subject> {
    any: AnyGuide,
    /// The corpus with the subject's own type of settings, once the user has asked for it.
    tapes: OnceLock<Vec<Tape<S::Settings>>>,
    scenario: PhantomData<&'a Scenario<S>>,
}

impl<'a, S: Subject> Guide<'a, S> {
    /// A campaign with an empty corpus.
    ///
    /// # Errors
    /// If the scenario does not execute events in the order of time.
    pub fn new(scenario: &'a Scenario<S>) -> Result<Self, PlanError> {
        Ok(Self { any: AnyGuide::new(scenario.erased())?, tapes: OnceLock::new(), scenario: PhantomData })
    }

    /// Takes the states of earlier runs for known.
    pub fn remember(&mut self, coverage: &Coverage) {
        self.any.remember(coverage);
    }

    /// Runs a tape from the corpus of an earlier campaign, and keeps it unless it fails.
    ///
    /// # Errors
    /// If the plan makes no sense, or if the tape names decisions, as a shrunk one does.
    #[allow(clippy::needless_pass_by_value, reason = "the signature is public")]
    pub fn import(&mut self, tape: Tape<S::Settings>) -> Result<GuidedRun<S::Settings>, PlanError> {
        self.tapes.take();
        self.any.import(AnyTape::of::<S>(&tape)).map(|run| Self::typed(&run))
    }

    /// The corpus: at most [`MOST_TAPES`] runs with rare states.
    pub fn tapes(&self) -> impl Iterator<Item = &Tape<S::Settings>> {
        self.tapes.get_or_init(|| self.any.tapes().map(AnyTape::typed::<S>).collect()).iter()
    }

    /// Runs `seeds` on `jobs` threads. `watch` gets each seed with its runs, in order, and ends the campaign by returning
    /// false.
    ///
    /// # Errors
    /// If a plan of the scenario makes no sense.
    pub fn run(
        &mut self,
        seeds: Range<u64>,
        jobs: usize,
        mut watch: impl FnMut(u64, &[GuidedRun<S::Settings>]) -> bool,
    ) -> Result<(), PlanError> {
        self.tapes.take();
        self.any.run(seeds, jobs, &mut |_, seed, runs| watch(seed, &runs.iter().map(Self::typed).collect::<Vec<_>>()))
    }

    fn typed(GuidedRun { report, tape, is_changed, visits, origin }: &AnyRun) -> GuidedRun<S::Settings> {
        let (report, visits, origin) = (report.clone(), visits.clone(), Arc::clone(origin));
        GuidedRun { report, tape: tape.typed::<S>(), is_changed: *is_changed, visits, origin }
    }
}
