//! Runs the seeds of a campaign.

use std::time::Instant;

use super::FuzzArgs;
use super::report::Reporter;
use super::shrinking::remove_example;
use super::tally::{Keep, Tally};
use crate::analysis::coverage::states;
use crate::analysis::report::conclusion::{Cause, Gap};
use crate::analysis::run::RunReport;
use crate::analysis::shrink::folder::TAPE;
use crate::command_line::numbers::{counted, grouped, per_second};
use crate::command_line::progress::Progress;
use crate::support::Threads;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::PlanError;
use sim_engine::simulator::world::search::abstraction::State;

/// Called after each seed, and once more at the end, when its last argument is true. An error ends the campaign.
pub(super) type Watch<'a> = &'a mut dyn FnMut(&mut Tally, bool) -> Result<(), String>;

/// Adds the run of the next seed. Returns false if no more are wanted.
pub(super) type Take<'a> = &'a mut dyn FnMut(&mut Tally, RunReport, Vec<State>) -> Result<bool, String>;

/// A call of `fuzz`.
pub(super) struct Fuzzer<'a> {
    pub(super) args: &'a FuzzArgs,
    pub(super) reporter: Reporter<'a>,
    /// `--time` counts from here.
    pub(super) started: Instant,
}

impl Fuzzer<'_> {
    /// Runs the seeds from the next one of `tally` up to `end`, or until a limit is reached.
    pub(super) fn run(&self, tally: &mut Tally, end: u64, watch: Watch<'_>) -> Result<(), String> {
        let (wall_before, started, mut progress) = (tally.wall, Instant::now(), Progress::new());
        let total = (end < u64::MAX).then(|| end - tally.first_seed());
        let mut watch = |tally: &mut Tally, is_over| {
            tally.wall = wall_before + started.elapsed();
            progress.show(|| progress_line(tally, total));
            watch(tally, is_over)
        };
        let result = self.run_seeds(tally, end, &mut watch);
        progress.clear();
        result
    }

    fn run_seeds(&self, tally: &mut Tally, end: u64, watch: Watch<'_>) -> Result<(), String> {
        let scenario = &self.reporter.scenario;
        let threads = Threads::new(self.args.report.jobs());
        let may_stop_early = tally.keep != Keep::Failures || self.args.time.is_some();
        let is_slow = scenario.subject().platform.is_slow;
        let threads = match may_stop_early {
            _ if is_slow => threads.one_by_one(self.args.time.map(|time| (self.started, time))),
            true => threads.in_small_parts(),
            false => threads,
        };
        let take: Take<'_> = &mut |tally, report, states| {
            self.add(tally, report, states);
            tally.end_seed();
            watch(tally, false).map(|()| {
                if is_slow { self.wants_more(tally) && !self.is_futile(tally) } else { self.may_go_on(tally) }
            })
        };
        #[cfg(feature = "os")]
        if is_slow {
            self.run_servers(threads, tally, end, take)?;
            return watch(tally, true);
        }
        let seeds = tally.next_seed()..end;
        let take = |run: Result<_, PlanError>| {
            let (report, states) = run.map_err(|problem| problem.to_string())?;
            take(tally, report, states)
        };
        let first_runs = &self.reporter.first_runs;
        let made = |seed| first_runs.iter().find(|(report, _)| report.seed == seed).cloned();
        threads.in_order(seeds, |seed| made(seed).map_or_else(|| states::of_any_seed(scenario, seed), Ok), take)?;
        watch(tally, true)
    }

    /// Adds a run. If it becomes the example of a failure, its tape is written at once, in case the process is killed.
    /// Shards and endless campaigns have checkpoints for that.
    fn add(&self, tally: &mut Tally, run: RunReport, states: impl IntoIterator<Item = State>) {
        let is_saved = |failure: &&Failure| tally.keep == Keep::Failures && !self.reporter.known.has(failure);
        let Some(signature) = run.failure.as_ref().filter(is_saved).map(|failure| failure.signature.clone()) else {
            return tally.add(run, states);
        };
        let (seed, before) = (run.seed, tally.group(&signature).map(|group| group.seed));
        tally.add(run, states);
        // The end of the campaign tries again, and reports what cannot be written.
        if tally.group(&signature).is_some_and(|group| group.seed == seed && self.reporter.save_original(group).is_ok())
            && let Some(folder) = before.map(|seed| self.reporter.folder_of_seed(seed, &signature))
            && !folder.join(TAPE).exists()
        {
            remove_example(&folder);
        }
    }

    /// Called after the last run. Says why the campaign has not run what the user has asked for.
    pub(super) fn left_out(&self, tally: &Tally) -> Option<Gap> {
        let is_done = tally.next_seed() >= self.reporter.seeds.end || !self.has_time() || !self.has_budget(tally);
        let text = format!("a signal has interrupted the campaign after {}", counted(tally.seed_count(), "seed"));
        (self.reporter.interrupts() > 0 && !is_done).then_some(Gap { cause: Cause::Interrupted, text })
    }

    fn may_go_on(&self, tally: &Tally) -> bool {
        self.has_time() && self.wants_more(tally)
    }

    fn has_time(&self) -> bool {
        self.args.time.is_none_or(|time| self.started.elapsed() < time)
    }

    /// True if a campaign without a last seed has had the default number, and its real servers have served no request.
    /// Servers without clients need only state facts.
    fn is_futile(&self, tally: &Tally) -> bool {
        let Self { args, reporter, .. } = self;
        let is_open = reporter.seeds.end == u64::MAX && !args.forever;
        let has_facts = tally.report.totals.features.raft_facts.as_ref().is_some_and(|counts| counts.facts > 0);
        let (asked, served) = tally.requests;
        is_open && served == 0 && (asked > 0 || !has_facts) && tally.report.runs >= reporter.session.default_count
    }

    fn wants_more(&self, tally: &Tally) -> bool {
        self.has_budget(tally) && self.reporter.interrupts() == 0
    }

    /// False if the campaign has used up the failing runs or the events that it may have.
    fn has_budget(&self, tally: &Tally) -> bool {
        let Self { args, reporter, .. } = self;
        let enough = if args.fail_fast { Some(1) } else { args.enough };
        enough.is_none_or(|enough| reporter.failed(tally) < enough)
            && args.budget_events.is_none_or(|budget| tally.report.totals.events < budget)
    }
}

/// How far the campaign is, in one line. `total` is the number of its seeds, if it has an end.
fn progress_line(tally: &Tally, total: Option<u64>) -> String {
    let failures = match tally.failed(|_| true) {
        0 => "no failure so far".to_owned(),
        count => format!("{count} failed"),
    };
    let total = total.map_or(String::new(), |total| format!(" of {}", grouped(total)));
    let (seeds, states) = (tally.seed_count(), counted(tally.coverage.distinct(), "state"));
    format!(
        "{}{total} seeds, {} a second, {states}, {failures}",
        grouped(seeds),
        grouped(per_second(seeds, tally.wall))
    )
}
