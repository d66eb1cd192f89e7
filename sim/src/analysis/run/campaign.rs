//! Many runs: on one thread or several, with the same report in either case.

use std::ops::Range;

use super::RunReport;
use super::scenario::Scenario;
use crate::support::Threads;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::PlanError;
use sim_engine::simulator::subject::Subject;

pub use crate::analysis::run::goals::{RUNS_THAT_MEET_ALL, RUNS_THAT_REACH_ALL, never_met};
pub use sim_engine::simulator::trace::marks::{Mark, MarkCounts};
pub use sim_engine::simulator::trace::totals::{FeatureCounts, Totals};

/// Which seeds to run, on how many threads, and whether to stop at the first failure.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// The seeds to run.
    pub seeds: Range<u64>,
    /// The number of threads, at least 1. The report does not depend on it.
    pub jobs: usize,
    /// True if the campaign ends with the first failing seed.
    pub fail_fast: bool,
}

/// The results of many runs.
#[derive(Clone, Debug, Default)]
pub struct CampaignReport {
    /// The number of runs.
    pub runs: u64,
    /// The node counts of the smallest and the largest cluster. `None` if there was no run.
    pub nodes: Option<(u8, u8)>,
    /// A hash over all runs in the order of their seeds. For a single run, the hash of that run.
    pub trace_hash: u64,
    /// Counts of what happened in all runs together.
    pub totals: Totals,
    /// The number of keys whose history was too costly to check for linearizability.
    pub unknown: u64,
    /// The failing seeds in order, each with its failure.
    pub failures: Vec<(u64, Failure)>,
}

impl CampaignReport {
    /// Adds the run of the next seed.
    pub fn add(&mut self, run: RunReport) {
        self.count_run(run.trace_hash);
        self.include_size(run.nodes);
        self.totals.add(&run.totals);
        self.unknown += run.totals.keys_left_open;
        if let Some(failure) = run.failure {
            self.failures.push((run.seed, failure));
        }
    }

    /// Counts one more run, and mixes its hash into that of the campaign. The order of the runs matters. The multiplier
    /// is 2^64 divided by the golden ratio, which spreads the bits.
    pub(crate) fn count_run(&mut self, trace_hash: u64) {
        self.trace_hash = match self.runs {
            0 => trace_hash,
            _ => (self.trace_hash.rotate_left(7) ^ trace_hash).wrapping_mul(0x9E37_79B9_7F4A_7C15),
        };
        self.runs += 1;
    }

    /// Widens the range of cluster sizes so that it includes `nodes`.
    pub(crate) fn include_size(&mut self, nodes: u8) {
        let (least, most) = self.nodes.unwrap_or((nodes, nodes));
        self.nodes = Some((least.min(nodes), most.max(nodes)));
    }
}

impl Campaign {
    /// Runs the seeds. After each run, in seed order, `watch` gets the report so far. If it returns `false`, the
    /// campaign stops, and later runs that other threads have already made are discarded.
    ///
    /// The report covers all seeds from the first one on, without a gap.
    ///
    /// # Errors
    /// If the scenario or one of its plans is invalid, or a run exceeds the length limit.
    pub fn run<S: Subject>(
        &self,
        scenario: &Scenario<S>,
        mut watch: impl FnMut(&CampaignReport) -> bool,
    ) -> Result<CampaignReport, PlanError> {
        let scenario = scenario.erased();
        self.run_any(&|seed| scenario.run(seed), &mut watch)
    }

    /// Like [`run`](Self::run). `run_seed` makes the run of a seed.
    fn run_any(
        &self,
        run_seed: &(dyn Fn(u64) -> Result<RunReport, PlanError> + Sync),
        watch: &mut dyn FnMut(&CampaignReport) -> bool,
    ) -> Result<CampaignReport, PlanError> {
        let mut report = CampaignReport::default();
        let take = |run: Result<RunReport, PlanError>| {
            report.add(run?);
            Ok(watch(&report) && (!self.fail_fast || report.failures.is_empty()))
        };
        Threads::new(self.jobs).in_order(self.seeds.clone(), run_seed, take)?;
        Ok(report)
    }
}
