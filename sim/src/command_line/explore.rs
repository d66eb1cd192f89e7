//! `explore`: tries every possible run of a small cluster, up to a number of events.

use std::fmt::Write;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Instant;

use serde::Serialize;

use super::exit;
use super::interrupts::on_ctrl_c;
use super::numbers::{average, counted, grouped, readable};
use super::output::{print, print_json, warn};
use super::progress::Progress;
use super::protocol::Outcome;
use super::session::{Session, processors};
use crate::analysis::coverage::engine::explore::explore_watched;
use crate::analysis::coverage::engine::{Exploration, Verdict, search_plan};
use crate::analysis::coverage::states::{self, Coverage};
use crate::analysis::report::conclusion::{Cause, Conclusion, Gap};
use crate::analysis::run::AnyScenario;
use crate::support::Threads;
use sim_engine::base::MAX_NODES;
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::{AnySettings, SearchedSubject};
use sim_engine::simulator::trace::Record;
use sim_engine::simulator::world::Bounds;

/// A fault that the user allows, with the most times that it may happen in a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum AllowedFault {
    /// A fault that is part of every search: any message may be lost, late, or out of order.
    Always,
    Crash(u32),
    LostWrite(u32),
    Duplication(u32),
}

#[derive(clap::Args, Debug)]
pub(super) struct ExploreArgs {
    /// The protocol to test; `list` shows those of this build
    #[arg(long, value_name = "NAME")]
    pub(super) subject: Option<String>,
    /// Take the protocol's settings from this scenario instead of its first one. Not for protocols that have their own
    /// settings for `explore`
    #[arg(long, value_name = "NAME")]
    pub(super) scenario: Option<String>,
    /// Number of nodes in the cluster
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=MAX_NODES as i64))]
    nodes: u8,
    /// Length of the longest run, in events
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=1000))]
    depth: u32,
    /// Faults that may happen, and how often in a run: crash, lost_write (a crash that loses pending writes) and
    /// duplication, as in crash=2,duplication. Messages may always be lost, late or reordered, which includes
    /// partitions and pauses. Without lost_write, every write is durable at once
    #[arg(long, value_name = "FAULTS", value_delimiter = ',', value_parser = parse_fault)]
    faults: Vec<AllowedFault>,
    /// Number of commands that clients may send in a run
    #[arg(long, value_name = "K", default_value_t = 0)]
    commands: u32,
    /// Nodes in this term or a later one start no election [default: no limit]
    #[arg(long, value_name = "T")]
    terms: Option<u64>,
    /// Turn on PreVote and CheckQuorum
    #[arg(long)]
    pub(super) pre_vote: bool,
    /// Give up, without a result, after this many distinct states (they are kept in memory)
    #[arg(long, value_name = "S", default_value_t = 50_000_000, value_parser = clap::value_parser!(u64).range(1..))]
    states: u64,
    /// Try both orders of events on different nodes. It takes longer, and should not change the result
    #[arg(long)]
    all_orders: bool,
    /// Also run this many seeds of the scenario, and say which share of the search's abstract states they reach. Only runs
    /// with as many nodes as the search count
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    compare_seeds: Option<u64>,
    /// Number of threads; the results do not depend on it [default: one per processor]
    #[arg(long, value_name = "J", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Print one JSON document instead of text
    ///
    /// Its main keys are `verdict` (`clean`, `violated` or `unknown`), `states`, `covered_depth`, `is_whole` (true if
    /// no longer run exists), `failure`, `run` (the events of the failing run).
    #[arg(long)]
    json: bool,
}

/// A fault with its number, such as `crash=2`. The number is 1 if it is left out.
fn parse_fault(text: &str) -> Result<AllowedFault, String> {
    let (name, times) = match text.split_once('=') {
        None => (text, 1),
        Some((name, times)) => {
            (name, times.parse().map_err(|_| format!("'{times}' is not a number of times, as in {name}=2"))?)
        }
    };
    match name {
        "crash" => Ok(AllowedFault::Crash(times)),
        "lost_write" => Ok(AllowedFault::LostWrite(times)),
        "duplication" => Ok(AllowedFault::Duplication(times)),
        "loss" | "reordering" | "partition" | "one_way_partition" | "pause" => Ok(AllowedFault::Always),
        _ => Err(format!("unknown fault '{name}'; `explore` knows crash, lost_write and duplication")),
    }
}

/// The runs of `--compare-seeds`.
pub(super) struct Fuzzed {
    runs: u64,
    coverage: Coverage,
}

/// How many abstract states of a search the runs of `--compare-seeds` reach.
#[derive(Clone, Copy, Serialize)]
struct Comparison {
    runs: u64,
    abstract_states: u64,
    reached: u64,
}

impl ExploreArgs {
    fn jobs(&self) -> usize {
        self.jobs.map_or_else(processors, usize::from)
    }

    /// Runs the seeds of `--compare-seeds`. `None` without that option.
    pub(super) fn fuzz(&self, scenario: &AnyScenario) -> Result<Option<Fuzzed>, String> {
        let Some(count) = self.compare_seeds else { return Ok(None) };
        let mut fuzzed = Fuzzed { runs: 0, coverage: Coverage::default() };
        let run = |seed| (scenario.plan(seed).nodes == self.nodes).then(|| states::of_any_seed(scenario, seed));
        Threads::new(self.jobs()).in_order(0..count, run, |run| {
            if let Some((report, states)) = run.transpose().map_err(|problem| problem.to_string())? {
                fuzzed.runs += 1;
                fuzzed.coverage.add(report.seed, states);
            }
            Ok::<_, String>(true)
        })?;
        Ok(Some(fuzzed))
    }
}

/// Searches all short runs of a cluster with these settings.
pub(super) fn run(
    subject: &dyn SearchedSubject,
    args: &ExploreArgs,
    session: &Session,
    settings: AnySettings,
    fuzzed: Option<Fuzzed>,
) -> Outcome {
    let mut bounds = Bounds {
        commands: args.commands,
        terms: args.terms,
        states: args.states,
        reduction: !args.all_orders,
        ..Bounds::to_depth(args.depth)
    };
    let mut loses = false;
    for fault in &args.faults {
        match *fault {
            AllowedFault::Always => {}
            AllowedFault::Crash(times) => bounds.crashes = bounds.crashes.max(times),
            AllowedFault::LostWrite(times) => (bounds.crashes, loses) = (bounds.crashes.max(times), true),
            AllowedFault::Duplication(times) => bounds.duplications = times,
        }
    }
    let plan = search_plan(args.nodes, settings, loses);
    let started = Instant::now();
    let mut progress = Progress::new();
    static SEARCHED: AtomicU32 = AtomicU32::new(0);
    let interrupted = || {
        let depth = SEARCHED.load(Ordering::Relaxed);
        warn(&format!("interrupted: all runs of up to {} are clean", counted(depth.into(), "event")));
        std::process::exit(130);
    };
    on_ctrl_c(interrupted)?;
    let mut watch = |depth: u32, states| {
        SEARCHED.store(depth.saturating_sub(1), Ordering::Relaxed);
        let (depth, states) = (counted(depth.into(), "event"), counted(states, "distinct state"));
        progress.show(|| format!("runs of {depth}, {states} so far"));
    };
    let (found, states) = explore_watched(subject, &plan, &bounds, args.jobs(), fuzzed.is_some(), &mut watch)
        .map_err(|problem| problem.to_string())?;
    progress.clear();
    let wall = started.elapsed();
    let compared = fuzzed.map(|Fuzzed { runs, coverage }| {
        let reached = states.iter().filter(|state| coverage.runs_of(**state) > 0).count() as u64;
        Comparison { runs, abstract_states: states.len() as u64, reached }
    });
    if args.json {
        let document =
            Document::new(session, plan.subject().name, args.nodes, &bounds, &found, wall.as_millis() as u64);
        print_json(&Document { compared, ..document })?;
    } else {
        let (nodes, depth) = (counted(args.nodes.into(), "node"), counted(args.depth.into(), "event"));
        let (moves, wall) = (counted(found.moves, "step"), readable(wall));
        let asked = match args.commands {
            0 => "no client asks for anything (--commands)".to_owned(),
            count => format!("clients ask {}", counted(count.into(), "time")),
        };
        let unchecked = match args.commands {
            0 => "",
            _ => "  The search does not check `linearizability`, which needs a whole history: use `fuzz` for that.\n",
        };
        let writes = match loses {
            true => "",
            false => "  Every write was durable at once. With --faults lost_write, writes take time and can be lost.\n",
        };
        let compared = compared.map_or(String::new(), |Comparison { runs, abstract_states, reached }| {
            let (runs, share) = (counted(runs, "run"), average(100 * reached, abstract_states));
            format!("  Of its {abstract_states} abstract states, {runs} of `fuzz` on {nodes} reached {reached} ({share} %).\n")
        });
        print(&format!(
            "{}: {} on {nodes}, every run of up to {depth}\nin which {asked}\n\n{}{writes}{unchecked}{compared}\n{moves} tried in {wall}",
            session.title,
            plan.subject().name,
            result(&found)
        ))?;
    }
    Ok(ExitCode::from(exit::of(&conclusion(&found))))
}

fn conclusion(found: &Exploration) -> Conclusion {
    let mut conclusion = Conclusion::default();
    match &found.verdict {
        Verdict::Violated(failure, _) => conclusion.add_failure(failure),
        Verdict::Clean { .. } if found.moves == 0 => conclusion.add_gap(
            Cause::NothingTested,
            "nothing can happen after the start, so nothing was tested. Allow --commands or --faults".to_owned(),
        ),
        Verdict::Clean { .. } => {}
        Verdict::Unknown => {
            conclusion.add_gap(Cause::NoVerdict, format!("gave up after {} distinct states", grouped(found.states)));
        }
    }
    conclusion
}

/// What the search found, and how many states it saw.
fn result(found: &Exploration) -> String {
    let gap = conclusion(found).gaps.pop();
    if let Some(Gap { cause: Cause::NothingTested, text }) = &gap {
        return format!("INCOMPLETE: {text}.\n");
    }
    let mut text = match &found.verdict {
        Verdict::Clean { is_whole: false } => {
            format!("All runs of up to {} events: clean, {} distinct states.\n", found.depth, grouped(found.states))
        }
        Verdict::Clean { is_whole: true } => format!(
            "All runs, however long: clean, {} distinct states, the farthest {} events from the start.\n",
            grouped(found.states),
            found.depth.saturating_sub(1)
        ),
        Verdict::Unknown => format!(
            "UNKNOWN: {}. All runs of up to {} events: clean. To search longer runs, raise --states.\n",
            gap.map(|gap| gap.text).unwrap_or_default(),
            found.depth
        ),
        Verdict::Violated(failure, steps) => describe_shortest_failure(failure, steps),
    };
    for (elections, states) in (0..).zip(&found.by_elections).filter(|_| found.by_elections.len() > 1) {
        let elections = if elections == 0 { "no won election".to_owned() } else { counted(elections, "won election") };
        let _ = writeln!(text, "  {:>14} states after {elections}", grouped(*states));
    }
    // Each pair of states has the same hash with a probability of 1 in 2^64.
    let pairs = u128::from(found.states) * u128::from(found.states.saturating_sub(1)) / 2;
    let one_in = (1u128 << 64) / pairs.max(1);
    let one_in = u64::try_from(one_in).map_or_else(|_| "2^64".to_owned(), grouped);
    let _ = writeln!(text, "  States are compared by 64-bit hashes: the chance that one was missed is 1 in {one_in}.");
    text
}

/// A shortest run that fails, event by event.
fn describe_shortest_failure(failure: &Failure, steps: &[Record]) -> String {
    let mut text = format!("The shortest failing run has {}:\n\n", counted(steps.len() as u64, "event"));
    for record in steps {
        let (what, change) = (record.happening(), record.changes_in_words());
        let pad = if change.is_empty() { 0 } else { 56usize.saturating_sub(what.chars().count()) };
        let arrow = if change.is_empty() { "" } else { "  => " };
        let _ = writeln!(text, "  {:>3}  {what}{:pad$}{arrow}{change}", record.event, "");
    }
    let _ = writeln!(text, "\nFAILED: {}\n", failure.with_detail(8));
    text +=
        "Next: change the protocol, and run the same command again. It finds this run as long as the bug exists.\n\n";
    text
}

/// What `explore --json` prints.
#[derive(Serialize)]
struct Document<'a> {
    subject: &'a str,
    nodes: u8,
    depth: u32,
    commands: u32,
    terms: Option<u64>,
    crashes: u32,
    duplications: u32,
    verdict: &'static str,
    covered_depth: u32,
    is_whole: bool,
    states: u64,
    moves: u64,
    states_by_elections: &'a [u64],
    #[serde(skip_serializing_if = "Option::is_none")]
    compared: Option<Comparison>,
    failure: Option<&'a Failure>,
    run: &'a [Record],
    wall_ms: u64,
    version: &'a str,
}

impl<'a> Document<'a> {
    fn new(
        session: &Session,
        subject: &'a str,
        nodes: u8,
        bounds: &Bounds,
        found: &'a Exploration,
        wall_ms: u64,
    ) -> Self {
        let (verdict, failure, steps) = match &found.verdict {
            Verdict::Clean { .. } => ("clean", None, &[][..]),
            Verdict::Unknown => ("unknown", None, &[][..]),
            Verdict::Violated(failure, steps) => ("violated", Some(failure), &steps[..]),
        };
        Self {
            subject,
            nodes,
            depth: bounds.depth,
            commands: bounds.commands,
            terms: bounds.terms,
            crashes: bounds.crashes,
            duplications: bounds.duplications,
            verdict,
            covered_depth: found.depth,
            is_whole: found.verdict == Verdict::Clean { is_whole: true },
            states: found.states,
            moves: found.moves,
            states_by_elections: &found.by_elections,
            compared: None,
            failure,
            run: steps,
            wall_ms,
            version: session.version,
        }
    }
}
