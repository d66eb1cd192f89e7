//! Runs the seeds of a long test on several processes.
//!
//! A *worker* is a copy of this program that runs the same test, and so has the same statics and thread-locals. In the
//! call of [`check`](crate::check) that has started it, it runs a share of the seeds, and prints a summary of those
//! that pass. It then finishes the test.
//!
//! **A worker can only vouch for seeds that pass.** The test itself runs every other seed, in the usual order. So it
//! reports the same failure as on one process, and a worker that ends early only costs time.
#![expect(clippy::disallowed_methods, reason = "no run depends on the process that makes it")]

use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Write};
use std::ops::Range;
use std::process::{self, Child, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::{env, mem, thread};

use serde::{Deserialize, Serialize};
use sim_engine::base::environment::{JOBS, WORKER, parse_jobs};
use sim_engine::base::{Environment, Fingerprint};
use sim_engine::simulator::trace::{FeatureCounts, Totals};

use super::check::{allows_any_order, by_priority};
use crate::analysis::run::any_world::{add_work, work_of_thread};
use crate::analysis::run::{AnyScenario, CampaignReport, RunReport};

/// The processes take turns, each for this many seeds.
const BLOCK: u64 = 16;
/// Workers start once a test has done this much [work](work_of_thread), which takes longer than their start.
const WORK_BEFORE_START: u64 = 200_000;
/// Begins each line with a [`Passed`], among whatever else a worker prints.
const MARK: &str = "raft-sim-worker: ";

/// The workers that the tests of this process have at the moment.
static RUNNING: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// How often the current test has called `check`.
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

/// The seeds of one worker.
#[derive(Clone, Serialize, Deserialize)]
struct Share {
    /// The number of the call of `check`, from 1.
    call: u64,
    is_by_priority: bool,
    /// A seed that the test has run, and the [`identity`] of that run.
    sample: (u64, u64),
    /// The worker has one in `processes` of their blocks, beginning with the block `place`.
    seeds: Range<u64>,
    place: u64,
    processes: u64,
}

/// Consecutive seeds that have passed in a worker.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Passed {
    /// Each seed, with the trace hash and the number of nodes of its run.
    runs: Vec<(u64, u64, u8)>,
    work: u64,
    /// The counts of the totals of these runs, and the rest of those totals.
    counts: Vec<u64>,
    features: FeatureCounts,
}

impl Passed {
    fn print(runs: &mut Vec<RunReport>, work: u64) -> io::Result<()> {
        if runs.is_empty() {
            return Ok(());
        }
        let (mut passed, mut totals) = (Self { work, ..Self::default() }, Totals::default());
        for run in runs.drain(..) {
            passed.runs.push((run.seed, run.trace_hash, run.nodes));
            totals.add(&run.totals);
        }
        passed.features = totals.features.clone();
        totals.for_each_count(&[], |_, count| passed.counts.push(*count));
        // Unlike `println`, this is not captured by the test harness.
        io::stdout().write_all(format!("\n{MARK}{}\n", serde_json::to_string(&passed)?).as_bytes())
    }

    /// The number of its seeds.
    pub(super) fn len(&self) -> usize {
        self.runs.len()
    }

    /// Has the same effect as making these runs on this thread.
    pub(super) fn add_to(self, report: &mut CampaignReport) {
        let (mut totals, mut counts) = (Totals::default(), self.counts.into_iter());
        totals.for_each_count(&[], |_, count| *count = counts.next().unwrap_or(0));
        let evidence = mem::replace(&mut totals.features, self.features).evidence;
        totals.features.evidence = evidence;
        for (_, trace_hash, nodes) in self.runs {
            report.count_run(trace_hash);
            report.include_size(nodes);
        }
        report.totals.add(&totals);
        report.unknown += totals.keys_left_open;
        add_work(self.work);
    }
}

/// Equal in a test and its worker, unless the test builds its scenario from the time, the process id or the like.
fn identity(scenario: &AnyScenario, seed: u64, trace_hash: u64) -> u64 {
    Fingerprint::of((scenario.engine_label(), format!("{:?}", scenario.plan(seed)), trace_hash))
}

// ---- In a worker ----

/// True if this process is a worker.
pub(super) fn is_worker() -> bool {
    env::var_os(WORKER).is_some()
}

/// Called by each `check`. In a worker, this takes the place of that call, and returns its report.
pub(super) fn serve(scenario: &AnyScenario) -> Option<CampaignReport> {
    CALLS.set(CALLS.get() + 1);
    let share: Share = serde_json::from_str(&env::var(WORKER).ok()?).ok()?;
    if CALLS.get() < share.call {
        return Some(CampaignReport::default());
    }
    if CALLS.get() > share.call {
        // The test has passed whatever it asserts between the two calls.
        process::exit(0);
    }
    let scenario = if share.is_by_priority { by_priority(scenario) } else { Some(scenario.clone()) };
    Some(scenario.and_then(|scenario| run_share(&scenario, &share)).unwrap_or_else(|| process::exit(1)))
}

/// `None` if this is not the test that the share is meant for, or that test no longer listens.
fn run_share(scenario: &AnyScenario, share: &Share) -> Option<CampaignReport> {
    let (Share { seeds, sample: (sample, expected), .. }, mut report) = (share, CampaignReport::default());
    if identity(scenario, *sample, scenario.run(*sample).ok()?.trace_hash) != *expected {
        return None;
    }
    for start in seeds.clone().step_by(BLOCK as usize).skip(share.place as usize).step_by(share.processes as usize) {
        let (mut runs, mut work) = (Vec::new(), 0);
        let block = start..start.saturating_add(BLOCK).min(seeds.end);
        for seed in block.filter(|seed| !share.is_by_priority || allows_any_order(scenario, *seed)) {
            let (before, run) = (work_of_thread(), scenario.run(seed).ok()?);
            report.add(run.clone());
            if run.failure.is_some() {
                Passed::print(&mut runs, mem::take(&mut work)).ok()?;
                // An empty line tells the test to run its next seed itself.
                io::stdout().write_all(format!("\n{MARK}\n").as_bytes()).ok()?;
            } else {
                work += work_of_thread() - before;
                runs.push(run);
            }
        }
        Passed::print(&mut runs, work).ok()?;
    }
    Some(report)
}

// ---- In the test ----

struct Worker {
    process: Child,
    output: BufReader<ChildStdout>,
    vouched: Vec<u64>,
    /// True once it has ended before its last seed.
    has_ended_early: bool,
}

impl Worker {
    fn start(test: &str, share: &Share) -> io::Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.args([test, "--exact", "--include-ignored"]).env(WORKER, serde_json::to_string(share)?);
        let mut process = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        Ok(Self { process, output, vouched: Vec::new(), has_ended_early: false })
    }

    /// Waits for what it says of `seed`, the next of its share.
    fn answer(&mut self, seed: u64) -> Answer {
        let mut line = Vec::new();
        while !self.has_ended_early && !line.starts_with(MARK.as_bytes()) {
            line.clear();
            self.has_ended_early = self.output.read_until(b'\n', &mut line).unwrap_or(0) == 0;
        }
        let Some(text) = line.strip_prefix(MARK.as_bytes()) else { return Answer::None };
        if text == b"\n" {
            return Answer::Fails;
        }
        let passed = serde_json::from_slice(text).unwrap_or_else(|_| Passed::default());
        if passed.runs.first().is_none_or(|(first, ..)| *first != seed) {
            self.has_ended_early = true;
            return Answer::None;
        }
        self.vouched.extend(passed.runs.iter().map(|(seed, ..)| seed));
        Answer::Passed(Box::new(passed))
    }

    /// Waits for its end. True if the rest of the test has passed there too.
    fn passes(&mut self) -> bool {
        let is_read = !self.has_ended_early && io::copy(&mut self.output, &mut io::sink()).is_ok();
        is_read && self.process.wait().is_ok_and(|status| status.success())
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let _ = (self.process.kill(), self.process.wait());
        RUNNING.fetch_sub(1, Ordering::Relaxed);
    }
}

/// What the workers say of a seed.
pub(super) enum Answer {
    /// It and the following seeds of this value have passed.
    Passed(Box<Passed>),
    Fails,
    /// It is a seed of the test's own process, or of a worker that has ended.
    None,
}

/// The workers of one call of `check`, for one order of events.
pub(super) struct Workers {
    /// The most processes, with this one. It is 1 once the workers have started.
    jobs: usize,
    /// True for the further runs under PCT.
    is_by_priority: bool,
    end: u64,
    work_at_start: u64,
    /// The seed with which the first block begins.
    first: u64,
    /// By their places, from 1. This process has the place 0.
    all: Vec<Worker>,
}

impl Workers {
    /// For the seeds before `end`. A test has workers only on request: `RAFT_SIM_SEEDS` asks for one process for each
    /// core, unless `RAFT_SIM_JOBS` has their number.
    pub(super) fn new(environment: &Environment, end: u64) -> Self {
        let cores = || environment.seeds.and(thread::available_parallelism().ok()).map_or(1, usize::from);
        let jobs = env::var(JOBS).ok().and_then(|value| parse_jobs(&value).ok()).unwrap_or_else(cores);
        Self { jobs, is_by_priority: false, end, work_at_start: work_of_thread(), first: 0, all: Vec::new() }
    }

    pub(super) fn by_priority(self) -> Self {
        Self { is_by_priority: true, ..self }
    }

    pub(super) fn none() -> Self {
        Self { jobs: 1, is_by_priority: false, end: 0, work_at_start: 0, first: 0, all: Vec::new() }
    }

    /// Called after each passing run of this process, of which there were `runs`. Starts the workers once that pays.
    pub(super) fn consider_start(&mut self, scenario: &AnyScenario, (seed, trace_hash): (u64, u64), runs: u64) {
        // The sample of the active checkers needs the first runs.
        let is_long = runs >= 2 * BLOCK && work_of_thread() - self.work_at_start >= WORK_BEFORE_START;
        if self.jobs == 1 || !is_long || self.end - seed <= runs {
            return;
        }
        let (most, Some(test)) = (mem::replace(&mut self.jobs, 1) - 1, super::name()) else { return };
        let others = RUNNING.update(Ordering::Relaxed, Ordering::Relaxed, |running| running.max(most));
        let (count, is_by_priority) = (most.saturating_sub(others) as u64, self.is_by_priority);
        let (sample, seeds) = ((seed, identity(scenario, seed, trace_hash)), seed + 1..self.end);
        let share = Share { call: CALLS.get(), is_by_priority, sample, seeds, place: 0, processes: count + 1 };
        self.first = seed + 1;
        self.all.extend((1..=count).map_while(|place| Worker::start(&test, &Share { place, ..share.clone() }).ok()));
        if self.all.len() as u64 != count {
            RUNNING.fetch_sub(count as usize - self.all.len(), Ordering::Relaxed);
            self.all.clear();
        }
    }

    /// Called with each seed that no earlier answer has covered, in their order.
    pub(super) fn answer(&mut self, seed: u64) -> Answer {
        let place = (seed - self.first) / BLOCK % (self.all.len() as u64 + 1);
        place.checked_sub(1).map_or(Answer::None, |place| self.all[place as usize].answer(seed))
    }

    /// Ends the workers. Returns the seeds of those whose word does not count, since their test has not passed. It may
    /// assert something about a static after its call of `check`.
    pub(super) fn finish(self) -> Vec<u64> {
        let doubted = |mut worker: Worker| if worker.passes() { Vec::new() } else { mem::take(&mut worker.vouched) };
        self.all.into_iter().flat_map(doubted).collect()
    }

    /// Ends the workers at once, and returns all seeds for which they have vouched.
    pub(super) fn dismiss(&mut self) -> Vec<u64> {
        self.all.drain(..).flat_map(|mut worker| mem::take(&mut worker.vouched)).collect()
    }
}
