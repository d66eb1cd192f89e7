//! The runs that a guided campaign keeps, and which of them it continues next.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::AnyRun;
use crate::base::{Choice, sort_by_key};
use crate::coverage::states::{Coverage, Visit};
use crate::tape::AnyTape;

/// The most runs in a corpus.
pub const MOST_TAPES: usize = 500;

/// A kept run has at most twice the faults of its seed, and this many more.
const MORE_FAULTS: usize = 32;
/// What any run is taken to cost besides its events, in events.
const FIXED_COST: u64 = 500;
/// The run to continue is the best of this many.
const RUNS_DRAWN: u32 = 8;
/// The state to continue from is the rarest of this many.
const STATES_DRAWN: u32 = 4;

#[derive(Debug)]
pub(super) struct Corpus {
    /// Each run has only the visits at which it can be continued, and at least one.
    runs: Vec<AnyRun>,
    /// The states of all runs, also of those that were not kept.
    pub(super) coverage: Coverage,
}

impl Corpus {
    pub(super) fn new() -> Self {
        Self { runs: Vec::new(), coverage: Coverage::default() }
    }

    pub(super) fn tapes(&self) -> impl Iterator<Item = &AnyTape> {
        self.runs.iter().take(MOST_TAPES).map(|run| &run.tape)
    }

    /// Keeps a run of an earlier campaign, even if its states are known.
    pub(super) fn import(&mut self, run: &AnyRun) {
        self.coverage.add(run.tape.seed, run.states());
        self.keep(run.clone());
        if self.runs.len() > 2 * MOST_TAPES {
            self.trim();
        }
    }

    /// Counts the states of these runs, and keeps the runs that reached a new one.
    pub(super) fn add(&mut self, runs: Vec<AnyRun>) {
        for run in runs {
            if self.coverage.add(run.tape.seed, run.states()) > 0 {
                self.keep(run);
            }
        }
        self.trim();
    }

    fn keep(&mut self, mut run: AnyRun) {
        // Faults cannot be added in the recovery phase.
        run.visits.retain(|visit| visit.at_ns + 1 < run.tape.plan.duration_ns);
        let is_small = run.tape.plan.faults.len() <= 2 * run.origin.faults.len() + MORE_FAULTS;
        if run.report.failure.is_none() && !run.visits.is_empty() && is_small {
            self.runs.push(run);
        }
    }

    /// Sorts the runs by their rare states per event, and drops the worst. Only one run of each seed stays: such runs
    /// share their settings, and most bugs need certain settings.
    pub(super) fn trim(&mut self) {
        let coverage = &self.coverage;
        sort_by_key(&mut self.runs, |run| {
            let rarity: u64 = run.states().map(|state| (1 << 30) / coverage.runs_of(state).max(1)).sum();
            let events = run.visits.last().map_or(0, |visit| visit.event);
            Reverse(rarity / (events + FIXED_COST))
        });
        let mut seeds = BTreeSet::new();
        self.runs.retain(|run| seeds.insert(run.tape.seed));
        self.runs.truncate(MOST_TAPES);
    }

    /// Draws a run, and the state from which to continue it. `None` if the corpus is empty.
    pub(super) fn pick(&self, choice: &mut Choice) -> Option<(&AnyRun, Visit)> {
        let rank = (0..RUNS_DRAWN).map(|_| choice.below(self.runs.len() as u64)).min()?;
        let run = self.runs.get(rank as usize)?;
        let visits = (0..STATES_DRAWN).map(|_| *choice.pick(&run.visits));
        Some((run, visits.min_by_key(|visit| self.coverage.runs_of(visit.state))?))
    }
}
