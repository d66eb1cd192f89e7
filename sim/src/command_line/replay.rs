//! `replay`: runs one seed or tape again, and shows what happened.

use std::fmt::Write;
use std::path::Path;

use serde::Serialize;
use serde_json::Value;

use super::again::path_argument;
use super::args::{ReplayArgs, TraceFormat};
use super::exit;
use super::numbers::{counted, grouped};
use super::output::{hex, muted, print, print_json, tell, warn, width};
use super::protocol::{Found, Outcome};
use super::replay_files::{ReplayFiles, subcommand};
use super::session::Session;
use super::tape_file::TapeFile;
use crate::analysis::report::conclusion::{Cause, Conclusion};
use crate::analysis::report::ledger::run_warnings;
use crate::analysis::report::nearby::{Doubts, Search};
use crate::analysis::report::page::{Title, data_of, run_page};
use crate::analysis::report::story::Story;
use crate::analysis::run::{AnyWorld, RunReport, record};
use crate::analysis::shrink::folder::{export_disks, is_title_of, timeline_of, title_of};
use crate::support::outputs::{has_entries, new_folder};
use crate::support::{seal::Seal, text_file};
use crate::trace::{
    Divergence, FOR_SHORT_TIMELINE, Length, MAX_ON_A_PAGE, Named, Slice, elle, mermaid, perfetto, shiviz,
    with_all_ticks, with_legend,
};
use sim_engine::base::wrapped_within;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::PlanError;
use sim_engine::simulator::subject::SubjectInfo;
use sim_engine::simulator::trace::{Record, Thinning};
use sim_engine::simulator::world::length::MAX_RECORDED;

/// Recording more events than this takes seconds or minutes.
const SLOW_TO_RECORD: u64 = 250_000;

pub(super) fn of_seed(session: &Session, args: &ReplayArgs, found: Found, seed: u64) -> Outcome {
    let scenario = found.scenario.under(args.engine.engine()?);
    let note = if found.note.is_empty() { String::new() } else { found.note + "\n" };
    let is_own = |title: &str| is_title_of(title, &scenario.plan(seed).settings, &scenario.label(), seed);
    let argument = format!("{seed:#x}{}", session.options(&args.target, &args.engine));
    let run = Run {
        files: &ReplayFiles::choose(args, None, &argument, &is_own)?,
        scenario: &scenario.label(),
        about: &note,
        argument,
        doubts: &Doubts::default(),
        is_seed: true,
    };
    if args.until.is_some() || args.disks.is_some() {
        return show_part(session, args, &run, seed, &|| scenario.world(seed));
    }
    let record = |thinning| record(scenario.world(seed)?.thinned(thinning), seed);
    // As in a campaign: a run that fails is made twice, and reported if it does not repeat itself.
    let (world, first) = recorded_at_once(scenario.subject(), args, &record).unzip();
    let report = first
        .map_or_else(|| scenario.run_once(seed), Ok)
        .and_then(|first| muted(scenario.subject(), || scenario.check_repeatable(first)));
    let report = report.map_err(|problem| problem.to_string())?;
    show(session, args, &run, &report, world, &|thinning| muted(scenario.subject(), || record(thinning)))
}

pub(super) fn of_tape(session: &Session, subject: &SubjectInfo, args: &ReplayArgs, file: &TapeFile<'_>) -> Outcome {
    let tape = file.tape(subject, &session.files)?.without(&args.target.off(subject)?);
    let path = file.path.to_string_lossy();
    let argument = path_argument(&path) + &session.option_of(subject);
    let is_own = |title: &str| is_title_of(title, &tape.plan.settings, &tape.label(), tape.seed);
    let files = &ReplayFiles::choose(args, Some(&file.path), &argument, &is_own)?;
    if args.until.is_some() || args.disks.is_some() {
        let run =
            Run { files, scenario: &tape.label(), about: "", argument, doubts: &Doubts::default(), is_seed: false };
        return show_part(session, args, &run, tape.seed, &|| tape.world());
    }
    let in_tape = |problem| format!("{path}: {problem}");
    let record = |thinning| record(tape.world()?.thinned(thinning), tape.seed);
    let recorded = recorded_at_once(subject, args, &record);
    // `run_once` refuses a tape of which nothing happens.
    let (world, first) = recorded.filter(|(world, _)| !world.ignores_tape()).unzip();
    let report = first
        .map_or_else(|| tape.run_once(), Ok)
        .and_then(|first| muted(subject, || tape.check_repeatable(first)))
        .map_err(in_tape)?;
    let doubts = match report.failure {
        Some(_) => Doubts::failed(report.failure.clone()),
        // Only the cheap variations. The whole search is for `regress`.
        None if let Some(world) = &world => Doubts::after(world, &tape, None, Search::USUAL).map_err(in_tape)?,
        None => muted(subject, || Doubts::of(&tape, None, Search::USUAL)).map_err(in_tape)?,
    };
    if let Some(nearby) = &doubts.results.nearby {
        warn(&format!(
            "{path}: the run of the tape is clean, but a nearby run fails with {}",
            nearby.failure.signature
        ));
    }
    let Conclusion { gaps, warnings, .. } = doubts.conclusion(&tape);
    let misfits = gaps.into_iter().filter(|gap| matches!(gap.cause, Cause::OutdatedTape | Cause::NothingTested));
    warnings.into_iter().chain(misfits.map(|gap| gap.text)).for_each(|warning| warn(&format!("{path}: {warning}")));
    let expects = format!("replayed from a tape, which expects this result: {}", tape.expects);
    let mut expects = wrapped_within(&expects, 2, width()) + "\n";
    if !tape.decisions.values.is_empty() {
        let decisions = counted(tape.decisions.values.len() as u64, "decision");
        let _ = writeln!(expects, "the tape has {decisions}, such as delays, which override the settings below");
    }
    let run = Run { files, scenario: &tape.label(), about: &expects, argument, doubts: &doubts, is_seed: false };
    let outcome = show(session, args, &run, &report, world, &|thinning| muted(subject, || record(thinning)));
    if report.failure.is_none() && tape.expects_failure() && outcome.is_ok() {
        tell(&format!("A clean run does not show a fix. To check one: {} regress {}", session.command, run.argument));
    }
    outcome
}

/// Makes the run with records, and returns it with its report.
type Recorder<'a> = &'a dyn Fn(Option<Thinning>) -> Result<(AnyWorld, RunReport), PlanError>;

/// Records a slow run the first time that it is made, which saves a run. `None` for other runs, if no record is needed,
/// or if the run is too long for one.
fn recorded_at_once(subject: &SubjectInfo, args: &ReplayArgs, record: Recorder<'_>) -> Option<(AnyWorld, RunReport)> {
    (subject.platform.is_slow && needs_record(args)).then(|| record(thinning(args)))?.ok()
}

/// Which records are enough for the outputs of `args`, unless they show the slice of a failure. `None` for all.
fn thinning(args: &ReplayArgs) -> Option<Thinning> {
    let is_short = args.json || matches!(args.trace, TraceFormat::Short);
    (is_short && args.html.is_none()).then_some(FOR_SHORT_TIMELINE)
}

fn needs_record(args: &ReplayArgs) -> bool {
    !args.json || args.html.is_some() || args.history.is_some()
}

/// What the text says of a run beside its report, and where its files go.
struct Run<'a> {
    files: &'a ReplayFiles,
    scenario: &'a str,
    /// Where the cluster or the run comes from: a line, or nothing.
    about: &'a str,
    /// What `explain` and `shrink` take to find the same run.
    argument: String,
    /// Why a clean run of a tape may mean little.
    doubts: &'a Doubts,
    /// False for a tape, which needs no options.
    is_seed: bool,
}

/// Makes the run of `world` once, up to `--until`. Writes its disks to `--disks`, and prints it.
fn show_part(
    session: &Session,
    args: &ReplayArgs,
    run: &Run<'_>,
    seed: u64,
    new_world: &dyn Fn() -> Result<AnyWorld, PlanError>,
) -> Outcome {
    let world = new_world().map_err(|problem| problem.to_string())?;
    match &args.disks {
        Some(_) if world.plan().settings.deployment.is_none() => {
            return Err("--disks: only real servers have files; see --cluster".to_owned());
        }
        Some(folder) => new_folder("--disks", folder)?,
        None => {}
    }
    let until_ns = args.until.map_or(u128::MAX, |time| time.as_nanos());
    let (world, exported) = record_until(world.thinned(thinning(args)), until_ns, args.disks.as_deref());
    exported?;
    world.within_limits().map_err(|problem| problem.to_string())?;
    let report = RunReport::of(&world, seed);
    let again = |thinning| {
        let (world, _) = record_until(new_world()?.thinned(thinning), until_ns, None);
        world.within_limits().map(|()| (world, report.clone()))
    };
    show(session, args, run, &report, Some(world), &again)
}

/// Records the run of `world` up to `until_ns`, and writes its disks to the folder `disks`. Returns the run, and
/// whether they were written.
fn record_until(world: AnyWorld, until_ns: u128, disks: Option<&Path>) -> (AnyWorld, Result<(), String>) {
    let mut world = world.recorded_with_log_lines();
    let exported = world.with_nodes(|world, adapter| {
        world.catching_panics(&mut |world| {
            while u128::from(world.next_ns()) <= until_ns {
                if !world.step(adapter) {
                    return;
                }
            }
            world.stop(adapter);
        });
        let Some(folder) = disks else { return Ok(()) };
        export_disks(world, adapter, folder).map_err(|error| format!("--disks: {}: {error}", folder.display()))
    });
    (world, exported)
}

/// The run with the records that the outputs need. `recorded` is the run with those of [`thinning`], if it was made.
fn with_records(
    args: &ReplayArgs,
    report: &RunReport,
    recorded: Option<AnyWorld>,
    record: Recorder<'_>,
) -> Result<AnyWorld, PlanError> {
    // Any earlier event may have led to a failure.
    let needs_slice = report.failure.is_some() && !args.json;
    if needs_slice && thinning(args).is_some() && recorded.as_ref().is_none_or(|world| world.is_thinned()) {
        match record(None) {
            Ok((world, _)) => return Ok(world),
            Err(error) => warn(&format!("{}, so the timeline does not show what led to the failure", error.problem)),
        }
    }
    recorded.map_or_else(|| record(thinning(args)).map(|(world, _)| world), Ok)
}

/// Prints the run, and writes the files that the user has asked for.
fn show(
    session: &Session,
    args: &ReplayArgs,
    run: &Run<'_>,
    report: &RunReport,
    recorded: Option<AnyWorld>,
    record: Recorder<'_>,
) -> Outcome {
    let beside = args.beside.as_deref().map(run_in_page).transpose()?;
    let code = report.failure.as_ref().map_or(exit::CLEAN, exit::of_failure);
    run_warnings(&report.totals).for_each(|warning| warn(&warning));
    let mut problems = Vec::new();
    if args.json {
        problems.extend(print_json(&Document::new(session, run, report)).err());
        if !needs_record(args) {
            return exit::conclude(code, &problems);
        }
    }
    let events = counted(report.totals.events, "event");
    let world = if report.totals.events > MAX_RECORDED {
        Err(format!("the run has {events}; the limit for a timeline is {}", grouped(MAX_RECORDED)))
    } else {
        if report.totals.events > SLOW_TO_RECORD && recorded.is_none() {
            // An output may not fit into memory, and that ends the process.
            tell(&format!("{}\nrecording {events}; --json shows only the result", result_of(report)));
        }
        with_records(args, report, recorded, record).map_err(|error| error.problem)
    };
    let world = match world {
        Ok(world) => world,
        Err(problem) => {
            let is_timeline = matches!(args.trace, TraceFormat::Short | TraceFormat::Full);
            if args.html.is_some() || args.history.is_some() || !is_timeline {
                problems.push(problem);
            } else {
                warn(&problem);
            }
            if !args.json {
                problems.extend(print(&result_of(report)).err());
            }
            return exit::conclude(code, &problems);
        }
    };
    if !args.json {
        problems.extend(print(text(session, args, run, &world, report)?.trim_end()).err());
    }
    if let Some(file) = &run.files.history {
        problems.extend(
            write_history(&world, file).map_err(|error| format!("--history: {}: {error}", file.display())).err(),
        );
    }
    if let Some(file) = &run.files.html {
        let page = page(session, args, run, &world, report, beside, record)?;
        problems.extend(
            Seal::Markup.write(file, &page).map_err(|error| format!("--html: {}: {error}", file.display())).err(),
        );
    }
    exit::conclude(code, &problems)
}

/// The result of a run, without its timeline.
fn result_of(report: &RunReport) -> String {
    let failure = report.failure.as_ref().map(|failure| format!("FAILED: {}", failure.with_detail(8)));
    failure.unwrap_or_else(|| "Nothing was violated.".to_owned())
}

fn write_history(world: &AnyWorld, file: &Path) -> std::io::Result<()> {
    let (lines, left_out) = elle::export(world.history());
    if left_out > 0 {
        warn(&format!("--history: {} left out, since registers have no appends", counted(left_out, "key")));
    }
    Seal::Array.write(file, &format!("[{}]", lines.join(",\n")))
}

/// The run in the format that the user chose.
fn text(
    session: &Session,
    args: &ReplayArgs,
    run: &Run<'_>,
    world: &AnyWorld,
    report: &RunReport,
) -> Result<String, String> {
    let (failure, is_whole) = (report.failure.as_ref(), !world.is_thinned());
    let slice = failure.map_or(Slice::default(), |failure| match is_whole {
        true => Slice::of(world.records(), failure),
        false => Slice::only(failure.event..failure.event + 1),
    });
    let (nodes, records, _names) = (world.plan().nodes, world.records(), world.plan().settings.names().enter());
    let length = match args.trace {
        _ if args.slice => Length::Slice,
        TraceFormat::Full => Length::Full,
        _ if is_whole && records.len() <= MAX_ON_A_PAGE => Length::Full,
        _ => Length::Short,
    };
    Ok(match args.trace {
        TraceFormat::Short | TraceFormat::Full => {
            let story =
                failure.filter(|_| is_whole && length == Length::Short).and_then(|failure| Story::of(world, failure));
            let marked = if story.is_some() || !is_whole { &Slice::default() } else { &slice };
            let (head, verdict) =
                (head(session, run, world, report), verdict(session, args, run, world, report, marked));
            let timeline = if matches!(args.trace, TraceFormat::Full) { with_all_ticks } else { with_legend };
            let events = story.map_or_else(|| timeline(nodes, records, &slice, length, width()), |story| story.text());
            format!("{head}\n{events}\n{verdict}")
        }
        TraceFormat::Json => json_lines(records, &slice, args.slice)?,
        TraceFormat::Shiviz => shiviz(records, args.slice.then_some(&slice)),
        TraceFormat::Mermaid => mermaid(nodes, records, &slice),
        TraceFormat::Perfetto => perfetto(nodes, records),
    })
}

/// The run as a page, with the run `beside` it. If two runs of a seed differ, and no other run is asked for, the page
/// shows both. `record` makes the second one.
fn page(
    session: &Session,
    args: &ReplayArgs,
    run: &Run<'_>,
    world: &AnyWorld,
    report: &RunReport,
    mut beside: Option<Value>,
    record: Recorder<'_>,
) -> Result<String, String> {
    let title = title_of(world, run.scenario, report.seed);
    let replay = session.command.clone() + &subcommand(args, &run.argument);
    let title = Title { title: &title, replay: &replay, ..Title::default() };
    let failure = report.failure.as_ref();
    if beside.is_none() && report.divergence.is_some() {
        let (second, _) = record(None).map_err(|problem| problem.to_string())?;
        beside = data_of(&run_page(&second, failure, title));
    }
    Ok(run_page(world, failure, Title { beside: beside.as_ref(), ..title }))
}

/// The run in a page that was written earlier.
fn run_in_page(file: &Path) -> Result<Value, String> {
    let page = text_file::read(file).map_err(|error| format!("--beside: {}: {error}", file.display()))?;
    data_of(&page).ok_or_else(|| {
        format!("--beside: {}: this is no HTML report of a run, as --html writes it, with all events", file.display())
    })
}

/// The text before the timeline: the cluster and its plan.
fn head(session: &Session, run: &Run<'_>, world: &AnyWorld, report: &RunReport) -> String {
    let (plan, Run { scenario, about, .. }) = (world.plan(), run);
    let heal = match (world.checks_progress(), world.exposes_raft()) {
        (true, true) => ", then a phase in which one quorum works normally",
        (true, false) => ", then a phase in which all nodes work normally",
        (false, _) => "",
    };
    let (nodes, faults) = (counted(plan.nodes.into(), "node"), counted(plan.fault_count(), "planned fault"));
    format!(
        "{}: {}, seed {:#x}\n{about}{}\n{}",
        session.title,
        plan.settings.title(scenario),
        report.seed,
        wrapped_within(&format!("{nodes} for {} ms, {faults}{heal}", plan.duration_ns / 1_000_000), 0, width()),
        plan.surroundings_in_words(width())
    )
}

/// The text after the timeline: whether the run failed, and what the user can do next.
fn verdict(
    session: &Session,
    args: &ReplayArgs,
    run: &Run<'_>,
    world: &AnyWorld,
    report: &RunReport,
    slice: &Slice,
) -> String {
    let mut text = counted(report.totals.events, "event");
    if world.cluster().view.shows_roles {
        let _ = write!(text, ", {}", counted(report.totals.elections, "election"));
    }
    if world.cluster().view.shows_roles || world.subject().options.shows_decided {
        let _ = write!(text, ", {}", counted(report.totals.commits, "commit"));
    }
    let _ = writeln!(text, ", trace hash {}", hex(report.trace_hash));
    if let Some(nearby) = &run.doubts.results.nearby {
        let timeline = muted(world.subject(), || nearby.record())
            .map(|world| timeline_of(&world, &nearby.failure))
            .unwrap_or_default();
        return format!("{text}\n{}\n\n{timeline}", nearby.describe());
    }
    if let Some(folder) = args.disks.as_ref().filter(|folder| has_entries(folder)) {
        let _ = writeln!(text, "The files of the servers are in {}.", folder.display());
    }
    let Some(failure) = &report.failure else {
        let is_open = report.totals.keys_left_open > 0;
        if let Some(until) = args.until {
            let doubt = if is_open { " A part of the clients' history has no verdict at that time." } else { "" };
            return format!("{text}Nothing was violated up to {} ms.{doubt}", until.as_millis());
        }
        if is_open {
            text += "A part of the clients' history has no verdict, and so may hide a violation.\n";
        }
        let advice = format!(
            "Nothing was violated. If you expected a failure, use the same options as the campaign that had it, such \
             as {}. Other code, cargo features or profiles can also give another run.",
            session.selectors.join(" or ")
        );
        return text
            + &if run.is_seed { wrapped_within(&advice, 0, width()) } else { "Nothing was violated.".to_owned() };
    };
    let Failure { event, virtual_ms, .. } = *failure;
    let _ = write!(
        text,
        "FAILED: {}\n        after event {event}, at {virtual_ms} ms",
        failure.with_detail_within(8, width())
    );
    if let Some(divergence) = report.divergence.as_deref() {
        text += &both_sides(divergence);
        return text;
    }
    if !slice.is_empty() {
        let events = counted(slice.len() as u64, "event");
        let _ = write!(text, "\n        * marks the {events} that led to it (--slice shows only these)");
    }
    // Real servers have thousands of operations.
    if world.subject().platform.is_users_code
        && let Some(words) = world.history().explanation_of(failure)
    {
        let _ = write!(
            text,
            "\n\nThis order of the client operations explains their replies, but the one marked ✗ fits nowhere.\n\
             [a, b] are the events of the request and of the reply.\n{words}"
        );
    }
    let (command, argument) = (&session.command, &run.argument);
    let _ = write!(
        text,
        "\n\nNext: see why it fails  {command} explain {argument}\n      make it short     {command} shrink {argument}"
    );
    text
}

/// The first event in which two runs of the same seed differ, as it was in each.
fn both_sides(divergence: &Divergence) -> String {
    let Divergence { event, difference, .. } = divergence;
    let mut text = format!("\n        two runs of this seed differ: {} at event {event}", difference.name());
    for (run, record) in [("first ", &divergence.first), ("second", &divergence.second)] {
        match record {
            None => {
                let _ = write!(text, "\n  {run}  this run has ended");
            }
            Some(record) => {
                let _ = write!(text, "\n  {run}  {record}");
                for sent in &record.sent {
                    let _ = write!(text, "\n            sends {} to {}", sent.says, sent.to);
                }
            }
        }
    }
    text
}

/// A line of `--trace json`: an event, and whether it led to the failure.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    record: Named<&'a Record>,
    is_in_slice: bool,
}

fn json_lines(records: &[Record], slice: &Slice, only_slice: bool) -> Result<String, String> {
    let mut text = String::new();
    for record in records {
        let is_in_slice = slice.contains(record.event);
        if only_slice && !is_in_slice {
            continue;
        }
        let line = Line { record: Named::record(record), is_in_slice };
        text += &serde_json::to_string(&line).map_err(|error| error.to_string())?;
        text.push('\n');
    }
    Ok(text)
}

/// What `replay --json` prints.
#[derive(Serialize)]
struct Document<'a> {
    scenario: &'a str,
    seed: u64,
    trace_hash: String,
    events: u64,
    failure: Option<&'a Failure>,
    #[serde(skip_serializing_if = "Option::is_none")]
    divergence: Option<&'a Divergence>,
    /// The failure that a tape expects, if its own run is clean and a run near it fails.
    #[serde(skip_serializing_if = "Option::is_none")]
    nearby_failure: Option<&'a Failure>,
    version: &'a str,
}

impl<'a> Document<'a> {
    fn new(session: &Session, run: &Run<'a>, report: &'a RunReport) -> Self {
        Self {
            scenario: run.scenario,
            nearby_failure: run.doubts.results.nearby.as_ref().map(|nearby| &nearby.failure),
            seed: report.seed,
            trace_hash: hex(report.trace_hash),
            events: report.totals.events,
            failure: report.failure.as_ref(),
            divergence: report.divergence.as_deref(),
            version: session.version,
        }
    }
}
