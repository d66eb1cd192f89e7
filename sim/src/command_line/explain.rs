//! `explain`: says on a page why a seed or tape fails.

use std::fmt::Write;
use std::process::ExitCode;

use serde::Serialize;

use super::args::ExplainArgs;
use super::exit;
use super::numbers::counted;
use super::output::{print, print_json, width};
use super::progress::Progress;
use super::protocol::{Found, Outcome};
use super::session::Session;
use super::tape_file::TapeFile;
use crate::base::{Failure, FailureKind, wrapped};
use crate::checkers;
use crate::findings::Failed;
use crate::run::{AnyWorld, Judged};
use crate::schedule::{Decision, Decisions, Otherwise, PlanError};
use crate::shrink::explain::{Explanation, Necessity, Share, TurningPoint, Turns, explain_watched};
use crate::shrink::{Shrinking, Sizes, shrink_tape_to};
use crate::subject::SubjectInfo;
use crate::tape::{AnyTape, Tape};
use crate::trace::{Length, Record, Slice, with_legend};

pub(super) fn of_seed(session: &Session, args: &ExplainArgs, found: Found, seed: u64) -> Outcome {
    let scenario = found.scenario.under(args.engine.engine()?);
    let report = scenario.run(seed).map_err(|problem| problem.to_string())?;
    let tape = Tape {
        scenario: scenario.name.to_owned(),
        seed,
        expects: String::new(),
        plan: scenario.plan(seed),
        decisions: Decisions::default(),
    };
    let replay = session.replay(seed, &session.options(&args.target, &args.engine));
    let run = Run { tape: tape.without(&args.target.off(scenario.subject())?), replay };
    show(session, args, &run, &report, || scenario.record(seed))
}

pub(super) fn of_tape(session: &Session, subject: &SubjectInfo, args: &ExplainArgs, file: &TapeFile<'_>) -> Outcome {
    let tape = file.tape(subject, &session.files)?.without(&args.target.off(subject)?);
    let report = tape.run().map_err(|problem| problem.to_string())?;
    let run = Run { tape, replay: session.replay_tape(&args.seed_or_tape) + &session.option_of(subject) };
    show(session, args, &run, &report, || run.tape.record())
}

/// The run to explain.
struct Run {
    /// The run as a tape. If it comes from a seed, the tape leaves all decisions to the seed.
    tape: AnyTape,
    /// The command that shows the run.
    replay: String,
}

/// Explains the failure in `report`, and prints the explanation. `record` makes the run once more, with a record of
/// every event.
fn show(
    session: &Session,
    args: &ExplainArgs,
    run: &Run,
    report: &Judged,
    record: impl FnOnce() -> Result<(AnyWorld, Judged), PlanError>,
) -> Outcome {
    let Some(failure) = &report.failure else {
        return show_clean(session, args);
    };
    if failure.kind == FailureKind::Divergence {
        return Err(format!(
            "{}: two runs of this seed differ, which must be mended first; this shows where: {}",
            args.seed_or_tape, run.replay
        ));
    }
    let mut progress = Progress::new();
    let mut watch = |run| progress.show(|| format!("finding what the failure needs: run {run} of a few hundred"));
    let explained = explain_watched(&run.tape, failure, &mut watch);
    progress.clear();
    let explanation = explained.map_err(|problem| problem.to_string())?;
    let (world, _) = record().map_err(|problem| problem.to_string())?;
    let slice = Slice::of(world.records(), failure);
    let printed = if args.json {
        print_json(&Document::new(session, run.tape.seed, failure, &explanation, &slice, world.records()))
    } else {
        print(&page(session, run, failure, &explanation, world.records(), &slice))
    };
    exit::conclude(exit::of_failure(failure), printed.err().as_slice())
}

/// Says that there is nothing to explain.
fn show_clean(session: &Session, args: &ExplainArgs) -> Outcome {
    if args.json {
        print_json(&serde_json::json!({ "run": args.seed_or_tape, "failure": null, "version": session.version }))?;
    } else {
        print(&format!("{}: this run does not fail, so there is nothing to explain", args.seed_or_tape))?;
    }
    Ok(ExitCode::from(exit::CLEAN))
}

/// The whole explanation as text.
fn page(
    session: &Session,
    run: &Run,
    failure: &Failed,
    explanation: &Explanation,
    records: &[Record],
    slice: &Slice,
) -> String {
    let Tape { scenario, seed, plan, decisions, .. } = &run.tape;
    let mut text = format!("{}: {}, seed {seed:#x}\n\n", session.title, plan.settings.title(scenario));
    text += &violation(run.tape.subject(), failure);
    text.push('\n');
    // A tape may name everything that happens. Then there is nothing to randomise, and the run is short already.
    let is_scripted = decisions.otherwise == Otherwise::Nothing;
    text += &match is_scripted {
        true => needed_decisions(&explanation.decisions, run.tape.subject().message_kinds),
        false => {
            let reruns = counted(explanation.reruns, "run");
            let turning_points = turning_points(&explanation.turns, failure, records);
            needed_parts(explanation) + &turning_points + &format!("\n({reruns} were made to find this out.)\n")
        }
    };
    let events = counted(slice.len() as u64, "event");
    if !is_scripted && let Some(story) = shortest_run(run) {
        text += &format!("\n{story}\nIn the run of this seed, {events} led to the failure:\n  {} --slice", run.replay);
    } else {
        let lines = with_legend(plan.nodes, records, slice, Length::Slice, width());
        text += &format!("\nThe {events} that led to the failure\n{lines}\nThe whole run: {}", run.replay);
    }
    text
}

/// What went wrong, and which rule that breaks.
fn violation(subject: &SubjectInfo, failure: &Failed) -> String {
    let (checker, Failure { event, virtual_ms, .. }) = (failure.checker_in_words(), &failure.public);
    let (kind, detail) = (failure.kind_in_words(), failure.indented_detail(2, width()));
    let rule = checkers::rule_of(subject, failure);
    let rule = rule.map_or(String::new(), |rule| format!("  {}\n", wrapped(&format!("The rule: {rule}."), 2)));
    format!("{checker} ({kind}), after event {event}, at {virtual_ms} ms:\n  {detail}\n{rule}")
}

/// Which decisions the failure needs, for a tape that names everything that happens.
fn needed_decisions(decisions: &[(Decision, bool)], kinds: &[&str]) -> String {
    let mut text = "Decisions of the tape that the failure needs\n".to_owned();
    let needless: Vec<&Decision> =
        decisions.iter().filter(|(_, is_needed)| !is_needed).map(|(decision, _)| decision).collect();
    let _ = match (decisions.len(), needless.len()) {
        (0, _) => writeln!(text, "  Not known: the tape has too many to leave each out once. Shrink it first."),
        (all, 0) => writeln!(text, "  All {all}: without any one of them, the run does not fail like this."),
        (all, some) => writeln!(text, "  {} of {all}. It does not need these:", all - some),
    };
    for decision in needless {
        let _ = writeln!(text, "    {}", decision.in_words(kinds));
    }
    text
}

/// Which planned faults, operations and network properties the failure needs.
fn needed_parts(explanation: &Explanation) -> String {
    let Explanation { necessary, needless, with_all, .. } = explanation;
    let mut text = "Faults and operations that the failure needs\n".to_owned();
    if necessary.is_empty() {
        let _ = writeln!(
            text,
            "  None, not even a bad network: the run fails without the {needless} that were planned.\n  If none is \
             kept, and delays, timeouts and requests are drawn anew, {with_all} runs fail like this."
        );
        return text;
    }
    for necessity in necessary {
        let _ = writeln!(text, "  {}", wrapped(&necessity.words, 2));
        let _ = writeln!(text, "      {}", wrapped(&without(necessity.without, *with_all), 6));
    }
    let _ = match needless {
        0 => writeln!(text, "  Nothing else was planned."),
        1 => writeln!(text, "  1 other was planned, and is not needed."),
        count => writeln!(text, "  {count} others were planned, and are not needed."),
    };
    let with_all = format!(
        "If only these are kept, and delays, timeouts and requests are drawn anew, {with_all} runs fail like this."
    );
    let _ = writeln!(text, "  {}", wrapped(&with_all, 2));
    text
}

/// How much one needed part matters. `without` is the share of re-randomised runs that fail without the part, and
/// `with` the share that fails with it.
fn without(without: Share, with: Share) -> String {
    match without.failing {
        0 if with.failing == 0 => {
            "without it, this seed does not fail. Re-randomised runs say nothing: none fails, with or without it"
                .to_owned()
        }
        0 => format!("without it, none of {} re-randomised runs fails", without.of),
        _ if without.failing >= with.failing => {
            format!("without it this seed does not fail, but {without} re-randomised runs do: only this seed needs it")
        }
        _ => format!("without it, {without} re-randomised runs fail"),
    }
}

/// After which event the failure became likely, and after which it was certain.
fn turning_points(turns: &Turns, failure: &Failed, records: &[Record]) -> String {
    let Turns { at_the_start, likely, certain } = turns;
    let mut text = format!(
        "\nWhen the failure became likely (replayed up to an event, then re-randomised)\n  From the start, \
         {at_the_start} runs fail like this within the same time.\n"
    );
    let place = |point: &TurningPoint| {
        let words = records.get(point.event as usize).map_or(String::new(), ToString::to_string);
        let TurningPoint { before, after, .. } = point;
        let words = wrapped(words.trim_start(), 4);
        format!("replayed up to this event, {after} runs fail; up to the one before it, {before}:\n  {words}")
    };
    text += &match likely.event {
        0 => "  Likely:  from the start.\n".to_owned(),
        // Before the first event, the nodes have started and set their timers.
        1 => format!("  Likely:  as soon as the nodes had set their first timers; {}\n", place(likely)),
        _ => format!("  Likely:  {}\n", place(likely)),
    };
    text += &if certain.event == failure.event {
        "  Certain: only with the failing event itself; until then, the run could have gone well.\n".to_owned()
    } else if certain.event == likely.event {
        "  Certain: from then on.\n".to_owned()
    } else {
        format!("  Certain: {}\n", place(certain))
    };
    text
}

/// The timeline of the shortest run that fails in the same way. `None` if shrinking finds none that can be shown by
/// itself.
fn shortest_run(run: &Run) -> Option<String> {
    let mut progress = Progress::new();
    progress.show(|| "looking for the shortest run that fails in the same way".to_owned());
    let shrunk = shrink_tape_to(run.tape.clone(), Sizes::default(), &Shrinking::usual());
    progress.clear();
    let shrunk = shrunk.ok()??;
    if shrunk.tape.decisions.otherwise != Otherwise::Nothing {
        return None;
    }
    let (world, _) = shrunk.tape.record().ok()?;
    let slice = Slice::of(world.records(), &shrunk.failure);
    let lines = with_legend(shrunk.tape.plan.nodes, world.records(), &slice, Length::Page, width());
    let end = if shrunk.is_done { ", and fails only if all of them happen" } else { "" };
    let (before, steps) = shrunk.steps;
    Some(format!("The shortest failing run found: it has {steps} of {before} steps{end}\n{lines}"))
}

/// What `explain --json` prints.
#[derive(Serialize)]
struct Document<'a> {
    seed: u64,
    failure: &'a Failed,
    necessary: Vec<Row<'a>>,
    needless: usize,
    /// The number of re-randomised runs with everything that is needed.
    rerolls: u64,
    /// How many of them fail.
    failing_rerolls: u64,
    failing_from_the_start: u64,
    likely: Turn<'a>,
    certain: Turn<'a>,
    slice: Vec<&'a Record>,
    reruns: u64,
    version: &'static str,
}

#[derive(Serialize)]
struct Row<'a> {
    what: &'a str,
    /// How many of the same number of re-randomised runs fail without it.
    failing_rerolls_without: u64,
}

#[derive(Serialize)]
struct Turn<'a> {
    event: u64,
    failing_before: u64,
    failing_after: u64,
    record: Option<&'a Record>,
}

impl<'a> Turn<'a> {
    fn new(point: &TurningPoint, records: &'a [Record]) -> Self {
        let TurningPoint { event, before, after } = *point;
        let record = records.get(event as usize);
        Self { event, failing_before: before.failing, failing_after: after.failing, record }
    }
}

impl<'a> Document<'a> {
    fn new(
        session: &Session,
        seed: u64,
        failure: &'a Failed,
        explanation: &'a Explanation,
        slice: &Slice,
        records: &'a [Record],
    ) -> Self {
        let Explanation { necessary, needless, with_all, turns, reruns, .. } = explanation;
        let row = |necessity: &'a Necessity| Row {
            what: &necessity.words,
            failing_rerolls_without: necessity.without.failing,
        };
        Self {
            seed,
            failure,
            necessary: necessary.iter().map(row).collect(),
            needless: *needless,
            rerolls: with_all.of,
            failing_rerolls: with_all.failing,
            failing_from_the_start: turns.at_the_start.failing,
            likely: Turn::new(&turns.likely, records),
            certain: Turn::new(&turns.certain, records),
            slice: slice.events().filter_map(|event| records.get(event as usize)).collect(),
            reruns: *reruns,
            version: session.version,
        }
    }
}
