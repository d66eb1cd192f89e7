//! `fuzz`: runs many seeds, and reports what failed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use serde::Serialize;
use serde_json::{Map, Value};

use super::args::FuzzArgs;
use super::campaign_page::{Campaigned, campaign_page, write_page};
use super::known::Known;
use super::numbers::{grouped, per_second};
use super::output::{hex, print, print_json};
use super::progress::Progress;
use super::protocol::{Found, Outcome};
use super::session::{Session, processors};
use super::summary::Results;
use super::triage::{DistinctFailure, Shrinker, Triage};
use super::{exit, summary};
use crate::campaign::{Campaign, CampaignReport, never_met};
use crate::coverage::check_faults;
use crate::failure::Failure;
use crate::judges::Judges;
use crate::scenario::Scenario;
use crate::subject::Subject;

/// Number of seeds, unless the command line or the environment says otherwise.
const DEFAULT_COUNT: u64 = 20_000;

pub(super) fn run<S: Subject>(session: &Session, args: &FuzzArgs, found: Found<S>) -> Outcome {
    let scenario = found.scenario.under(args.engine.engine()?);
    let options = session.options(&args.target, &args.engine);
    // Before the campaign, so that a wrong argument is reported at once, and not after hours.
    let seeds = seeds_of(session, args)?;
    let earlier = Triage::earlier::<S>(args, scenario.name)?;
    let known = args.known.read()?;
    let again = format!("{options}{}", args.known.options());
    let jobs = args.jobs.map_or_else(processors, usize::from);
    let campaign = Campaign { seeds, jobs, fail_fast: false };
    // What one seed lacks says nothing about the scenario.
    if campaign.seeds.end - campaign.seeds.start > 1 {
        check_faults(&scenario)?;
    }
    let judges = Judges::of(&scenario, campaign.seeds.clone()).map_err(|problem| problem.to_string())?;
    let interrupts = count_ctrl_c()?;
    let started = Instant::now();
    let mut progress = Progress::new();
    let total = campaign.seeds.end - campaign.seeds.start;
    let mut events_until = BTreeMap::new();
    let mut report = campaign
        .run(&scenario, |report| {
            progress.show(|| progress_line(report, total, started.elapsed()));
            if report.failures.len() > events_until.len()
                && let Some((seed, _)) = report.failures.last()
            {
                events_until.insert(*seed, report.totals.events);
            }
            !is_limit_reached(args, report, &known, started) && interrupts.load(Ordering::Relaxed) == 0
        })
        .map_err(|problem| problem.to_string())?;
    progress.clear();
    let wall = started.elapsed();
    let known = known.take_from(&mut report);
    let was_interrupted = interrupts.load(Ordering::Relaxed) > 0;
    let mut problems = Vec::new();
    if !args.json {
        // Shrinking takes a while, and nobody should wait for the results of the campaign until then.
        let results = Results { report: &report, known: &known, judges: &judges, wall, was_interrupted };
        let text = summary::text(session, &scenario, &found.note, &campaign, &results, (&options, &again));
        problems.extend(print(&text).err());
    }
    let may_shrink = || interrupts.load(Ordering::Relaxed) < 1 + u8::from(was_interrupted);
    let shrinker = Shrinker { session, args, scenario: &scenario, may_shrink: &may_shrink };
    let triage = Triage::of(&shrinker, &report, &known, &options, earlier);
    if args.json {
        let mut document =
            Document::new(session, &scenario, &campaign, &report, &events_until, &triage, wall, &options);
        document.known_failures = known.len() as u64;
        problems.extend(print_json(&document).err());
    } else if !triage.ways.is_empty() {
        problems.extend(print(&format!("\n{}", triage.text(session, args.against.is_some()))).err());
    }
    if let Some(file) = &triage.file {
        let compares = args.against.is_some();
        let first_seed = campaign.seeds.start;
        let page = campaign_page(
            &Campaigned { session, scenario: &scenario, report: &report, judges: &judges, first_seed, wall, compares },
            &triage,
        );
        problems.extend(write_page(file, &page).err());
    }
    problems.extend(triage.problems);
    let code = match exit::code(report.failures.iter().map(|(_, failure)| failure)) {
        exit::CLEAN if !never_met(&scenario, &report).is_empty() => exit::UNMET,
        exit::CLEAN if judges.tests_nothing && total > 1 => exit::UNMET,
        code => code,
    };
    exit::conclude(code, &problems)
}

/// The seeds to run: those of the command line, those of the environment, or the usual ones.
fn seeds_of(session: &Session, args: &FuzzArgs) -> Result<Range<u64>, String> {
    let seeds = match (&args.seeds, args.count) {
        (Some(seeds), _) => seeds.clone(),
        (None, Some(0)) => return Err("--count: 0 runs would test nothing; it must be at least 1".to_owned()),
        (None, Some(count)) => 0..count,
        (None, None) => session.environment.seeds_or(0..DEFAULT_COUNT),
    };
    if seeds.is_empty() {
        return Err("RAFT_SIM_SEEDS: 0 runs would test nothing; it must be at least 1".to_owned());
    }
    Ok(seeds)
}

/// Whether the campaign has used up the time, the failing seeds or the events that the command line allows.
fn is_limit_reached(args: &FuzzArgs, report: &CampaignReport, known: &Known, started: Instant) -> bool {
    let enough = if args.fail_fast { Some(1) } else { args.enough };
    args.time.is_some_and(|time| started.elapsed() >= time)
        || enough.is_some_and(|enough| known.count_others(report) as u64 >= enough)
        || args.budget_events.is_some_and(|budget| report.totals.events >= budget)
}

/// Returns a count of the user's Ctrl-C. The first ends the campaign, the second ends shrinking, and each leaves the
/// results so far. One more ends the process at once.
pub(super) fn count_ctrl_c() -> Result<&'static AtomicU8, String> {
    static COUNT: AtomicU8 = AtomicU8::new(0);
    ctrlc::set_handler(|| {
        if COUNT.fetch_add(1, Ordering::Relaxed) >= 2 {
            std::process::exit(130);
        }
    })
    .map_err(|error| format!("cannot handle Ctrl-C: {error}"))?;
    Ok(&COUNT)
}

/// How far the campaign is, in one line.
fn progress_line(report: &CampaignReport, total: u64, elapsed: Duration) -> String {
    let failures = match report.failures.len() {
        0 => "no failure so far".to_owned(),
        count => format!("{count} failed"),
    };
    format!(
        "{} of {} seeds, {} a second, {failures}",
        grouped(report.runs),
        grouped(total),
        grouped(per_second(report.runs, elapsed))
    )
}

/// What `fuzz --json` prints.
#[derive(Serialize)]
struct Document<'a> {
    scenario: &'a str,
    /// The checkers that were switched off.
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    without: &'a [&'static str],
    subject: &'a str,
    first_seed: u64,
    runs: u64,
    events: u64,
    deliveries: u64,
    virtual_ms: u64,
    wall_ms: u64,
    nodes: [u8; 2],
    trace_hash: String,
    elections: u64,
    commits: u64,
    recoveries: u64,
    operations: u64,
    repeats: u64,
    keys_left_open: u64,
    unknown: u64,
    faults: Map<String, Value>,
    features: Map<String, Value>,
    /// How often each rare state was reached.
    marks: Map<String, Value>,
    never_met: Vec<&'a str>,
    /// How many runs failed in a known way (`--known`). They are not among `failures`.
    known_failures: u64,
    failures: Vec<FailureRow<'a>>,
    /// The distinct failures, each with its shortest run.
    ways: &'a [DistinctFailure],
    version: &'a str,
}

#[derive(Serialize)]
struct FailureRow<'a> {
    seed: u64,
    #[serde(flatten)]
    failure: &'a Failure,
    /// The events of all runs up to this failure, in the order of seeds.
    events_until: u64,
    replay: String,
}

impl<'a> Document<'a> {
    #[expect(clippy::too_many_arguments, reason = "it is called once, to put all parts of the document together")]
    fn new<S: Subject>(
        session: &Session,
        scenario: &'a Scenario<S>,
        campaign: &Campaign,
        report: &'a CampaignReport,
        events_until: &BTreeMap<u64, u64>,
        triage: &'a Triage,
        wall: Duration,
        options: &str,
    ) -> Self {
        let (least, most) = report.nodes.unwrap_or_default();
        let failures = report.failures.iter();
        Self {
            scenario: scenario.name,
            without: scenario.off().unwrap_or_default(),
            subject: S::NAME,
            first_seed: campaign.seeds.start,
            runs: report.runs,
            events: report.totals.events,
            deliveries: report.totals.deliveries,
            virtual_ms: report.totals.virtual_ns / 1_000_000,
            wall_ms: wall.as_millis() as u64,
            nodes: [least, most],
            trace_hash: hex(report.trace_hash),
            elections: report.totals.elections,
            commits: report.totals.commits,
            recoveries: report.totals.recoveries,
            operations: report.totals.operations,
            repeats: report.totals.repeats,
            keys_left_open: report.totals.keys_left_open,
            unknown: report.unknown,
            faults: scenario
                .faults
                .iter()
                .map(|class| (class.name().to_owned(), report.totals.faults[*class].into()))
                .collect(),
            features: (0..)
                .zip(S::FEATURES)
                .filter(|(_, name)| !S::MARKS.contains(name))
                .map(|(feature, name)| ((*name).to_owned(), report.totals.features.of(feature).into()))
                .collect(),
            marks: summary::marks::<S>(&report.totals).map(|(name, count)| (name.to_owned(), count.into())).collect(),
            never_met: never_met(scenario, report),
            known_failures: 0,
            failures: failures
                .map(|(seed, failure)| FailureRow {
                    seed: *seed,
                    failure,
                    events_until: events_until.get(seed).copied().unwrap_or_default(),
                    replay: session.replay(*seed, options),
                })
                .collect(),
            ways: &triage.ways,
            version: session.version,
        }
    }
}
