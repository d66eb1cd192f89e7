//! `regress`: replays tapes and their variations, and says of each whether its bug is gone.

mod junit;
mod paths;

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use serde::Serialize;

pub(super) use self::junit::note_problem;
pub(super) use self::paths::tapes_in;
use super::args::parse_time;
use super::exit;
use super::known::KnownArgs;
use super::numbers::counted;
use super::output::{muted, print, print_json, warn};
use super::protocol::Outcome;
use super::session::{Session, processors};
use super::watch::Watch;
use crate::analysis::report::conclusion::{Cause, Conclusion, Verdict};
use crate::analysis::report::nearby::{Doubts, Nearby, Search, counts_in_words, is_enough};
use crate::analysis::shrink::claim::Claim;
use crate::analysis::shrink::folder::{timeline_of, write_tape};
use crate::interfaces::cargo_test::updating::Changes;
use crate::stored::tape::variations::with_counts_of;
use crate::stored::tape::{AnyTape, Evidence, MAX_VARIATIONS, Variations};
use crate::support::checksums::{amend, is_unchanged};
use crate::support::outputs::{Reason, choose, head_of, obstacle_at};
use sim_engine::base::{one_line, wrapped};
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::PlanError;

/// So many other failures of variations are named.
const MAX_OTHERS: usize = 4;

#[derive(Args, Debug)]
pub(super) struct RegressArgs {
    /// Tapes, or folders that are searched for tapes
    #[arg(value_name = "PATH", required = true)]
    pub(super) paths: Vec<PathBuf>,
    /// Try this many variations of each tape, unless one fails [default: as many as its counts call for]
    #[arg(long, value_name = "RUNS", value_parser = value_parser!(u64).range(1..=MAX_VARIATIONS))]
    budget: Option<u64>,
    /// Try no further variation after this time (90s, 5m, 1h). Tapes that have had too few are inconclusive
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    time: Option<Duration>,
    #[command(flatten)]
    known: KnownArgs,
    /// Number of threads. It does not change the results [default: one per processor]
    #[arg(long, value_name = "J", value_parser = value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// For each tape whose bug is still there, count how often its variations fail, and write that into its file
    #[arg(long)]
    record: bool,
    /// Also write the results to this file as JUnit XML. An inconclusive tape or an aborted rerun is an `error` there
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// Print one JSON document instead of text
    ///
    /// Its main keys are `tapes`, each with `path`, `verdict`, `gaps`, `warnings`, `summary`, `failure`, `wall_ms`, and
    /// the variations `then` and `now`, as in a tape.
    #[arg(long)]
    json: bool,
}

/// A tape that was read.
pub(super) struct Case<'a> {
    pub(super) path: &'a Path,
    /// What its file had.
    pub(super) text: String,
    pub(super) tape: AnyTape,
    /// About its file. They were printed when it was read.
    pub(super) warnings: Vec<String>,
    pub(super) recorded: Option<Evidence>,
    pub(super) changes: Changes,
}

/// The result for one tape.
#[derive(Serialize)]
struct Checked {
    path: String,
    verdict: Verdict,
    #[serde(flatten)]
    conclusion: Conclusion,
    /// One sentence with the reason for the verdict.
    summary: String,
    failure: Option<Failure>,
    then: Option<Variations>,
    now: Variations,
    wall_ms: u64,
    /// What follows the summary, for people.
    #[serde(skip)]
    details: String,
}

#[derive(Serialize)]
struct Document<'a> {
    tapes: &'a [Checked],
    version: &'a str,
}

pub(super) fn run(session: &Session, args: &RegressArgs, cases: &[Case<'_>]) -> Outcome {
    if let Some(file) = args.junit.as_ref().filter(|file| paths::is_json(file)) {
        return Err(format!("--junit: {} may be a tape; name a file for the XML, such as results.xml", file.display()));
    }
    let junit = args.junit.as_deref().map(junit::choose_file).transpose()?;
    // The tapes, and the variations that were saved.
    let mut in_use: Vec<PathBuf> = cases.iter().map(|case| case.path.to_owned()).collect();
    let (watch, known) = (Watch::new(args.time), args.known.read(Vec::new())?);
    let search = Search {
        jobs: args.jobs.map_or_else(processors, usize::from),
        budget: args.budget,
        may_go_on: &|| watch.may_go_on(),
        watch: &|stage, _| watch.note_variation(stage),
        is_known: &|failure| known.has(failure),
    };
    let (mut all, mut problems) = (Vec::new(), Vec::new());
    for case in cases.iter().take_while(|_| !watch.is_interrupted()) {
        let mut one = check(session, case, (search, &args.known.options()), &mut in_use)
            .map_err(|problem| format!("{}: {problem}", case.path.display()))?;
        if args.record {
            problems.extend(record(case, search, &mut one).err());
        }
        watch.clear();
        if !args.json {
            problems.extend(print(&one.text()).err());
        }
        all.push(one);
    }
    if !watch.may_go_on() {
        warn(&format!("the search {} after {} of {}", watch.cause(), all.len(), counted(cases.len() as u64, "tape")));
    }
    let [passed, failed, open] = [Verdict::Passed, Verdict::Failed, Verdict::Inconclusive].map(|it| count(&all, it));
    let tapes = counted(all.len() as u64, "tape");
    let printed = match args.json {
        true => print_json(&Document { tapes: &all, version: session.version }),
        false => print(&format!("\n{tapes}: {passed} passed, {failed} failed, {open} inconclusive")),
    };
    problems.extend(printed.err());
    if let Some(file) = &junit {
        problems
            .extend(junit::write(file, &all).map_err(|error| format!("--junit: {}: {error}", file.display())).err());
    }
    let codes = all.iter().map(|one| exit::of(&one.conclusion)).chain((all.len() < cases.len()).then_some(exit::UNMET));
    exit::conclude(codes.filter(|code| *code != exit::CLEAN).min().unwrap_or(exit::CLEAN), &problems)
}

fn count(all: &[Checked], verdict: Verdict) -> usize {
    all.iter().filter(|one| one.verdict == verdict).count()
}

/// `known` are the options that name known failures.
fn check(
    session: &Session,
    case: &Case<'_>,
    (search, known): (Search<'_>, &str),
    in_use: &mut Vec<PathBuf>,
) -> Result<Checked, PlanError> {
    let (Case { tape, recorded, .. }, started) = (case, Instant::now());
    let path = case.path.to_string_lossy().into_owned();
    let doubts = muted(tape.subject(), || Doubts::of(tape, recorded.as_ref(), search))?;
    let recorded = recorded.as_ref().map(|recorded| recorded.counts);
    let mut conclusion = case.changes.judge(doubts.conclusion(tape));
    let verdict = conclusion.verdict();
    conclusion.warnings.iter().for_each(|warning| warn(&format!("{path}: {warning}")));
    conclusion.warnings.extend_from_slice(&case.warnings);
    let (summary, mut details) = if let Some(failure) = &doubts.own_failure {
        // `replay` plays the settings in the file of a tape.
        let updated = case.changes.has_other_settings.then(|| save_for_replay(session, tape, in_use)).flatten();
        let replay = updated.unwrap_or_else(|| replay_line(session, tape, &path));
        let details = format!("  {}\n\n{replay}", failure.with_detail(2));
        match verdict {
            Verdict::Inconclusive => ("its run has no verdict".to_owned(), details),
            _ if failure.has_signature(&tape.expects) => ("its run still fails".to_owned(), details),
            _ => ("its run has a failure that the tape does not expect".to_owned(), details),
        }
    } else if let Some(nearby) = &doubts.results.nearby {
        (doubts.evidence(), show_nearby(session, tape, nearby, in_use))
    } else if let Some(gap) = conclusion.gaps.first() {
        let command = session.regress(&path) + &session.option_of(tape.subject()) + known;
        let mut advice = format!("Count failing variations with the code that has the bug:\n  {command} --record");
        if let Some(then) = recorded {
            let _ = write!(advice, " --budget {}", MAX_VARIATIONS.min(100 + 5 * then.tried));
        }
        let (clean, runs) = (doubts.results.counts.tried, doubts.results.runs);
        if doubts.has_similar_failure(tape) {
            "If those are other bugs, write their signatures into a file, and name it with --known."
                .clone_into(&mut advice);
        } else if clean == 0 && doubts.results.known > 0 {
            "A known failure hides this one in all variations. Fix that first.".clone_into(&mut advice);
        } else if let Some(needed) = recorded.and_then(Variations::needed) {
            // Further variations will be lost to other failures as often as these.
            let budget = MAX_VARIATIONS.min(2 * needed * (runs / clean.max(1)).max(1));
            let _ = write!(advice, "\nOr try more of them now:\n  {command} --budget {budget}");
        }
        (gap.text.clone(), if gap.cause == Cause::FewVariations { advice } else { String::new() })
    } else if tape.expects_failure() {
        (doubts.evidence(), String::new())
    } else {
        ("its run is clean, as the tape expects".to_owned(), String::new())
    };
    if doubts.failure().is_none() {
        for other in doubts.results.others.iter().take(MAX_OTHERS) {
            let signature = one_line(&other.failure.signature);
            let _ = write!(details, "\nVariations with another failure were not counted, such as: {signature}");
            let moved = muted(tape.subject(), || other.tape(tape));
            details
                .extend(moved.and_then(|it| save_for_replay(session, &it, in_use)).map(|line| format!("\n  {line}")));
        }
    }
    let (failure, wall_ms) = (doubts.failure().cloned(), started.elapsed().as_millis() as u64);
    Ok(Checked {
        path,
        verdict,
        conclusion,
        summary,
        failure,
        then: recorded,
        now: doubts.results.counts,
        wall_ms,
        details,
    })
}

fn replay_line(session: &Session, tape: &AnyTape, path: &str) -> String {
    format!("replay: {}{}", session.replay_tape(path), session.option_of(tape.subject()))
}

/// Describes the variation that has failed. Saves it too, if a tape can express it.
fn show_nearby(session: &Session, tape: &AnyTape, nearby: &Nearby, in_use: &mut Vec<PathBuf>) -> String {
    let (world, moved) = muted(tape.subject(), || (nearby.record(), nearby.tape(tape)));
    let timeline = world.map(|world| timeline_of(&world, &nearby.failure)).unwrap_or_default();
    let saved = moved.and_then(|moved| save_for_replay(session, &moved, in_use));
    format!("{}\n\n{timeline}\n{}", nearby.describe(), saved.unwrap_or_default())
}

/// Saves the tape of a variation, and returns the line that replays it.
fn save_for_replay(session: &Session, tape: &AnyTape, in_use: &mut Vec<PathBuf>) -> Option<String> {
    let file = save_variation(session, tape, in_use).inspect_err(|problem| warn(problem)).ok()?;
    Some(replay_line(session, tape, &in_use.push_mut(file).to_string_lossy()))
}

/// Writes the tape of a variation that has failed, and returns its file.
fn save_variation(session: &Session, tape: &AnyTape, in_use: &[PathBuf]) -> Result<PathBuf, String> {
    let (scenario, json) = (tape.plan.settings.folder_label(&tape.label()), tape.to_json());
    let folder = session.environment.run_folder(tape.subject().name, &scenario, tape.seed);
    let usual = folder.join("variation.json");
    let name_of = |file: &Path| file.file_name().unwrap_or_default().display().to_string();
    let (claim, in_use) = (Claim::of_tape(tape), in_use.iter().map(PathBuf::as_path).collect::<Vec<_>>());
    // The variation that the last call has saved may be among the tapes of this one.
    let obstacle = |file: &Path| {
        obstacle_at(file, &in_use, &|text| claim.check_tape(text).or(Reason::OtherContent.unless(is_unchanged(file))))
            .filter(|_| head_of(file).as_ref() != Some(&json))
    };
    write_tape(&folder, &name_of(&choose(&usual, &usual, true, &obstacle).announce()), json)
}

/// Counts the failing variations, and writes the tape again. Without the bug, the counts would mean nothing.
fn record(
    Case { path, text, tape, recorded, .. }: &Case<'_>,
    search: Search<'_>,
    checked: &mut Checked,
) -> Result<(), String> {
    if !checked.failure.as_ref().is_some_and(|failure| failure.has_signature(&tape.expects)) {
        warn(&format!("--record: {} is unchanged, since its failure has not occurred", path.display()));
        return Ok(());
    }
    let offered = recorded.as_ref().and_then(|it| Some(it.test.as_ref()?.plan.as_ref()?.with_settings(())));
    let evidence = muted(tape.subject(), || search.count(tape, offered.as_ref()));
    checked.now = evidence.counts;
    if checked.then.is_some_and(|then| checked.now.tried < then.tried) && !is_enough(checked.now) {
        warn(&format!("--record: {} is unchanged, since it records more variations than these", path.display()));
        return Ok(());
    }
    if head_of(path).as_deref() != Some(text.as_str()) {
        warn(&format!("--record: {} gets no counts, since it has changed meanwhile", path.display()));
        return Ok(());
    }
    // A tape of an earlier version is converted.
    let counted = tape.to_json_recounted(text, &evidence).map_err(|problem| format!("--record: {problem}"))?;
    amend(path, &with_counts_of(text, &counted).unwrap_or(counted))
        .map_err(|problem| format!("--record: cannot write {problem}"))?;
    let advice = if is_enough(checked.now) { "" } else { ". A larger --budget counts more" };
    let _ = write!(checked.summary, ". The tape now records that {}{advice}", counts_in_words(evidence.counts));
    Ok(())
}

impl Checked {
    fn text(&self) -> String {
        let verdict = match self.verdict {
            Verdict::Passed => "passed",
            Verdict::Failed => "FAILED",
            Verdict::Inconclusive => "INCONCLUSIVE",
        };
        let head = format!("{}: {verdict}\n  {}", one_line(&self.path), wrapped(&self.summary, 2));
        if self.details.is_empty() { head } else { format!("{head}\n\n{}\n", self.details.trim_matches('\n')) }
    }
}
