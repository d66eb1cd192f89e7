//! Runs the seeds of real servers. Such runs are slow, so it repeats as few as possible, and stops soon after `--time`
//! or SIGTERM.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::{Costs, OTHER, REPEATS};
use crate::analysis::coverage::states;
use crate::analysis::run::RunReport;
use crate::command_line::fuzz::report::Reporter;
use crate::command_line::fuzz::running::{Fuzzer, Take};
use crate::command_line::fuzz::tally::{Keep, Tally};
use crate::support::Threads;
use sim_engine::base::Interest;
use sim_engine::model::findings::Code;
use sim_engine::model::plan::PlanError;
use sim_engine::simulator::subject::servers::{MISSING_CALLS, SPENT};
use sim_engine::simulator::trace::history::reports::RequestCounts;
use sim_engine::simulator::world::search::abstraction::State;

/// How often a campaign looks whether its runs must stop.
const WATCHED_EVERY: Duration = Duration::from_millis(50);

/// How long the runs that have begun may go on after `time`.
fn grace(time: Duration) -> Duration {
    (time / 10).max(Duration::from_secs(30)).min(time.saturating_mul(10)).max(Duration::from_secs(2))
}

/// What the threads of a campaign share.
struct Runner<'a> {
    reporter: &'a Reporter<'a>,
    /// It is lost when the grace is over, and at SIGTERM or a second Ctrl-C.
    interest: Interest,
    /// The signatures of the failures that a second run has confirmed.
    confirmed: Mutex<Vec<String>>,
}

struct Run {
    report: RunReport,
    states: Vec<State>,
    is_unfinished: bool,
    requests: RequestCounts,
    costs: Costs,
}

impl Fuzzer<'_> {
    /// Runs the seeds from the next one of `tally` up to `end`.
    pub(in crate::command_line::fuzz) fn run_servers(
        &self,
        threads: Threads,
        tally: &mut Tally,
        end: u64,
        take: Take<'_>,
    ) -> Result<(), String> {
        let confirmed = Mutex::new(tally.groups().iter().map(|group| group.failure.signature.clone()).collect());
        let runner = &Runner { reporter: &self.reporter, interest: Interest::default(), confirmed };
        let (seeds, must_stop) = (tally.next_seed()..end, || runner.reporter.interrupts() >= 2);
        // A checkpoint must not mix the runs of two versions of a file.
        let has_checkpoints = tally.keep != Keep::Failures;
        let take = |run: Result<Run, PlanError>| {
            let Run { report, states, is_unfinished, requests, costs } = run.map_err(|problem| problem.to_string())?;
            // A campaign that is resumed runs this seed again.
            if is_unfinished && must_stop() || has_checkpoints && !self.reporter.changed_files().is_empty() {
                return Ok(false);
            }
            tally.costs.add(costs);
            tally.add_requests(requests);
            tally.unfinished.extend(is_unfinished.then_some(report.seed));
            take(tally, report, states)
        };
        std::thread::scope(|scope| {
            let (_running, ended) = mpsc::channel::<()>();
            let left = |time: Duration| time.saturating_sub(self.started.elapsed()).saturating_add(grace(time));
            let (since, left) = (Instant::now(), self.args.time.map_or(Duration::MAX, left));
            let watch = move || {
                while ended.recv_timeout(WATCHED_EVERY) == Err(RecvTimeoutError::Timeout) {
                    if must_stop() || since.elapsed() >= left {
                        return runner.interest.lose();
                    }
                }
            };
            let watcher = std::thread::Builder::new().spawn_scoped(scope, watch);
            watcher.map_err(|error| format!("cannot start a thread: {error}"))?;
            threads.in_order(seeds, |seed| runner.run(seed), take)
        })
    }
}

impl Runner<'_> {
    fn run(&self, seed: u64) -> Result<Run, PlanError> {
        self.interest.serve();
        SPENT.take();
        let (began, mut costs) = (Instant::now(), Costs::default());
        let mut world = self.reporter.scenario.world(seed)?;
        let (mut report, states) = world.with_nodes(|world, adapter| states::finish(world, adapter, seed));
        costs.spent_us.extend(SPENT.take().0);
        costs.missing_calls.extend(MISSING_CALLS.take().0.into_iter().map(|(call, _)| call));
        let first_us = began.elapsed().as_micros() as u64;
        costs.spent_us.insert(OTHER.to_owned(), first_us.saturating_sub(costs.total_us()));
        if let Some(deployment) = &world.plan().settings.deployment {
            let count = |name: &String| (name.clone(), u64::from(deployment.choices.contains(name)));
            costs.choices.extend(deployment.alternatives.iter().map(count));
            if report.totals.keys_left_open > 0 {
                costs.undecided.extend(deployment.choices.iter().map(count));
            }
        }
        // A violation in the history so far has replaced this finding.
        let is_unfinished = world.failure().is_some_and(|failure| failure.code == Code::Abandoned);
        if is_unfinished {
            // Real time has decided where it ends, so its hash says nothing.
            (report.failure, report.trace_hash) = (None, 0);
        } else if self.needs_second_run(&report) {
            report = self.reporter.scenario.check_repeatable(report)?;
            let signature = report.failure.as_ref().map(|failure| failure.signature.clone());
            self.confirmed.lock().unwrap_or_else(PoisonError::into_inner).extend(signature);
            costs.spent_us.insert(REPEATS.to_owned(), began.elapsed().as_micros() as u64 - first_us);
            costs.repeated_runs = 1;
        }
        let requests = world.history().request_counts();
        Ok(Run { report, states, is_unfinished, requests, costs })
    }

    fn needs_second_run(&self, RunReport { seed, failure, .. }: &RunReport) -> bool {
        let Reporter { scenario, known, seeds, .. } = self.reporter;
        let confirmed = self.confirmed.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = failure.as_ref().is_some_and(|it| !known.has(it) && !confirmed.contains(&it.signature));
        (is_new || scenario.is_sampled(*seed) && *seed != seeds.start) && !Interest::is_lost_here()
    }
}
