//! Runs the seeds of a test, and sorts their failures.

use std::fmt::Write;
use std::time::{Duration, Instant};

use crate::base::sort_by_key;
use crate::findings::{Class, Failed};
use crate::run::{AnyScenario, CampaignReport};
use crate::schedule::PlanError;

/// After its first failure, a test runs so many more seeds at most, for so long at most. Shrinking mostly costs more.
const FURTHER_SEEDS: u64 = 100;
const FURTHER_TIME: Duration = Duration::from_secs(10);

/// The runs that have failed with one signature, and the first of them.
pub(super) struct Distinct {
    pub(super) seed: u64,
    pub(super) failure: Failed,
    pub(super) runs: u64,
}

#[derive(Default)]
pub(super) struct Results {
    pub(super) report: CampaignReport,
    /// The gravest comes first.
    pub(super) failures: Vec<Distinct>,
    pub(super) known: Vec<Distinct>,
}

impl Results {
    /// `known` are the signatures that the test accepts.
    #[allow(clippy::disallowed_methods, reason = "wall time decides how many runs follow a failure, and changes none")]
    pub(super) fn of(
        scenario: &AnyScenario,
        known: &[String],
        seeds: &mut dyn Iterator<Item = u64>,
    ) -> Result<Self, PlanError> {
        let mut results = Self::default();
        while results.failures.is_empty()
            && let Some(seed) = seeds.next()
        {
            results.run(scenario, known, seed)?;
        }
        let started = Instant::now();
        for seed in seeds.take(FURTHER_SEEDS as usize) {
            // Runs that do not repeat themselves show nothing, and a later error must not hide the failure.
            let diverges = results.failures.iter().any(|one| one.failure.class() == Class::Divergence);
            if diverges || started.elapsed() > FURTHER_TIME || results.run(scenario, known, seed).is_err() {
                break;
            }
        }
        sort_by_key(&mut results.failures, |one| (one.failure.class(), !one.failure.code.shows_harm(), one.seed));
        Ok(results)
    }

    fn run(&mut self, scenario: &AnyScenario, known: &[String], seed: u64) -> Result<(), PlanError> {
        let mut run = scenario.run_once(seed)?;
        if !run.failure.as_ref().is_some_and(|failure| self.count_again(failure)) {
            run = scenario.check_repeatable(run)?;
            if let Some(failure) = run.failure.clone().filter(|failure| !self.count_again(failure)) {
                let is_known = known.iter().any(|signature| failure.has_signature(signature));
                let list = if is_known { &mut self.known } else { &mut self.failures };
                list.push(Distinct { seed, failure, runs: 1 });
            }
        }
        self.report.add(run.into_report());
        Ok(())
    }

    /// Returns false if no earlier run has had this `failure`.
    fn count_again(&mut self, failure: &Failed) -> bool {
        let mut all = self.failures.iter_mut().chain(&mut self.known);
        all.find(|one| one.failure.signature == failure.signature).map(|one| one.runs += 1).is_some()
    }

    /// The list with which a failing test ends.
    pub(super) fn text(&self) -> String {
        let (failed, runs) = (self.failures.iter().map(|one| one.runs).sum::<u64>(), self.report.runs);
        let mut text = format!("{failed} of the first {runs} runs have failed. Their signatures, the gravest first:\n");
        for Distinct { seed, failure, runs } in &self.failures {
            let _ = writeln!(text, "{runs:>5} like {:<6} {}", format!("{seed:#x}"), failure.signature);
        }
        text + "To accept one, name it in `Scenario::with_known_failures`."
    }
}
