//! `shrink`: makes a failing run as short as possible, and writes its folder.

use std::path::{Path, PathBuf};
use std::time::Instant;

use serde::Serialize;

use super::args::ShrinkArgs;
use super::exit;
use super::output::{print, print_json, tell, warn, width};
use super::protocol::{Found, Outcome};
use super::session::{Session, processors};
use super::tape_file::TapeFile;
use super::watch::Watch;
use crate::analysis::report::nearby::{Search, counts_in_words, is_enough, test_in_words};
use crate::analysis::report::story::Story;
use crate::analysis::run::AnyScenario;
use crate::analysis::run::MAY_NOT_REPLAY;
use crate::analysis::shrink::claim::{Claim, keep_shorter};
use crate::analysis::shrink::folder::{Original, TAPE, page_of_seed, record_variations, summary_of, write_run};
use crate::analysis::shrink::{AnyShrunk, Effort, Sizes, shrink_any_seed, shrink_tape_to};
use crate::stored::tape::Variations;
use crate::support::outputs::{check_folder, is_same_file};
use crate::trace::{Length, Slice, with_legend};
use sim_engine::base::{run_name, wrapped_within};
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::SubjectInfo;

/// What `shrink --json` prints.
#[derive(Serialize)]
struct Document<'a> {
    scenario: &'a str,
    subject: &'a str,
    seed: u64,
    shrunk_seed: u64,
    steps_before: usize,
    steps: usize,
    nodes: u8,
    tries: u64,
    is_minimal: bool,
    seconds: u64,
    failure: &'a Failure,
    variations: Option<Variations>,
    folder: String,
    version: &'a str,
}

pub(super) fn of_seed(session: &Session, args: &ShrinkArgs, found: Found, seed: u64) -> Outcome {
    check_out(args)?;
    let scenario = found.scenario.under(args.engine.engine()?);
    let replay = session.replay(seed, &session.options(&args.target, &args.engine));
    let page = || page_of_seed(&scenario, seed, &replay);
    shrink_and_show(
        session,
        scenario.subject(),
        args,
        &replay,
        &Start::Seed { seed, scenario: scenario.folder_label(), page: &page },
        |how| shrink_any_seed(&scenario, seed, how).map_err(|error| error.to_string()),
    )
}

/// `scenarios` are all scenarios of the protocol.
pub(super) fn of_tape(
    session: &Session,
    subject: &SubjectInfo,
    args: &ShrinkArgs,
    file: &TapeFile<'_>,
    scenarios: &[AnyScenario],
) -> Outcome {
    let tape = file.tape(subject, &session.files)?.without(&args.target.off(subject)?);
    check_out(args)?;
    // This refuses a tape of which nothing happens.
    let in_tape = |problem| format!("{}: {problem}", file.path.display());
    if tape.decisions.values.is_empty() {
        tape.world().map_err(in_tape)?;
    } else {
        tape.run_once().map_err(in_tape)?;
    }
    let scenario = scenarios.iter().find(|scenario| scenario.name == tape.scenario);
    let sizes = scenario.map_or(Sizes::default(), Sizes::of);
    let replay = session.replay_tape(&args.seed_or_tape) + &session.option_of(subject);
    shrink_and_show(session, subject, args, &replay, &Start::Tape { seed: tape.seed, file: &file.path }, |how| {
        shrink_tape_to(tape, sizes, how).map_err(|error| error.to_string())
    })
}

fn check_out(args: &ShrinkArgs) -> Result<(), String> {
    args.out.as_ref().map_or(Ok(()), |folder| check_folder("--out", folder))
}

/// What is known of the original run. The shrunk run may have another seed.
enum Start<'a> {
    Seed {
        seed: u64,
        /// The scenario as in the name of the folder.
        scenario: String,
        /// Makes a page of the run.
        page: &'a dyn Fn() -> Option<String>,
    },
    Tape {
        seed: u64,
        file: &'a Path,
    },
}

/// The folder for the `shrunk` run. Its usual name has `seed`, and its report has `replay`.
fn folder_for(
    session: &Session,
    args: &ShrinkArgs,
    start: &Start<'_>,
    shrunk: &AnyShrunk,
    (seed, replay): (u64, &str),
) -> PathBuf {
    let (tape, subject) = (&shrunk.tape, shrunk.tape.subject().name);
    let (first_seed, scenario, input) = match start {
        Start::Seed { seed, scenario, .. } => (*seed, scenario.clone(), None),
        Start::Tape { seed, file } => (*seed, tape.plan.settings.folder_label(&tape.label()), Some(*file)),
    };
    // Different tapes may have the same seed. So one from elsewhere is known only by its command.
    let run = input.map(|_| (&[][..], replay));
    let claim = Claim { failure: Some(&shrunk.failure), run, in_use: input.as_slice(), ..Claim::of_tape(tape) };
    if let Some(out) = &args.out {
        let is_inside = input.is_some_and(|file| is_same_file(file, &out.join(file.file_name().unwrap_or_default())));
        let seeds = [first_seed, seed];
        let claim = Claim { run: run.filter(|_| !is_inside).or(Some((&seeds, replay))), ..claim };
        return claim.named_folder(out, &run_name(subject, &scenario, first_seed)).announce();
    }
    let mut usual = session.environment.run_folder(subject, &scenario, seed);
    // The report there has the seed of the original run, which a tape does not know.
    if input.is_some() && usual.join("report.txt").exists() {
        usual.as_mut_os_string().push("-again");
    }
    claim.folder(&usual).announce()
}

/// Calls `shrink`, writes the folder, and prints the shrunk run. `replay` is the command that shows the original run.
fn shrink_and_show(
    session: &Session,
    subject: &SubjectInfo,
    args: &ShrinkArgs,
    replay: &str,
    start: &Start<'_>,
    shrink: impl FnOnce(&Effort<'_>) -> Result<Option<AnyShrunk>, String>,
) -> Outcome {
    let (started, watch) = (Instant::now(), Watch::new(args.shrink_time));
    let jobs = args.jobs.map_or_else(processors, usize::from);
    let budget = if args.shrink_time.is_some() { u64::MAX } else { subject.platform.shrink_work };
    let shrunk = watch.shrink((jobs, budget), shrink)?;
    let Some(mut shrunk) = shrunk else {
        return Err(format!("{}: this run does not fail, so there is nothing to shrink", args.seed_or_tape));
    };
    if shrunk.failure.is_preempted {
        return Err(format!("{}: {MAY_NOT_REPLAY}, so it gets no tape", args.seed_or_tape));
    }
    let seconds = started.elapsed().as_secs();
    if shrunk.is_cut || !watch.may_go_on() {
        let advice = if watch.is_interrupted() { "" } else { ": a longer --shrink-time may find a shorter run" };
        warn(&format!("shrinking {}{advice}", watch.cause()));
    }
    let (seed, in_name, page) = match start {
        Start::Seed { seed, page, .. } => (*seed, *seed, page()),
        Start::Tape { seed, .. } => (*seed, shrunk.tape.seed, None),
    };
    let folder = folder_for(session, args, start, &shrunk, (in_name, replay));
    keep_shorter(&folder, &mut shrunk).inspect(|warning| warn(warning));
    let tape = &shrunk.tape;
    let file = folder.join(TAPE).to_string_lossy().into_owned();
    let replay_tape = session.replay_tape(&file);
    // The shrunk run is shown even if it cannot be saved.
    let written = write_run(&folder, &shrunk, &Original { seed, is_changed: false, replay, page }, Some(&replay_tape));
    let written = written.and_then(|()| {
        if tape.subject().platform.is_slow && !watch.is_interrupted() {
            tell(&format!("wrote {file}; counting how often its variations fail (Ctrl-C ends that)"));
        }
        let watch = Watch::new(args.shrink_time);
        let (may_go_on, note) = (&|| watch.may_go_on(), &|stage, _| watch.note_variation(stage));
        let evidence = record_variations(&folder, &shrunk, Search { jobs, may_go_on, watch: note, ..Search::USUAL });
        watch.clear();
        if evidence.as_ref().is_ok_and(|evidence| !is_enough(evidence.counts)) {
            warn(&format!("counting {}", watch.cause()));
        }
        evidence
    });
    if let Err(problem) = &written {
        warn(&format!("this run was not saved: {problem}"));
    }
    let printed = if args.json {
        print_json(&Document {
            scenario: &tape.scenario,
            subject: shrunk.tape.subject().name,
            seed,
            shrunk_seed: tape.seed,
            steps_before: shrunk.steps.0,
            steps: shrunk.steps.1,
            nodes: tape.plan.nodes,
            tries: shrunk.tries,
            is_minimal: shrunk.is_done,
            seconds,
            failure: &shrunk.failure,
            variations: written.ok().map(|evidence| evidence.counts),
            folder: folder.display().to_string(),
            version: session.version,
        })
    } else {
        let (world, _) = tape.record().map_err(|problem| problem.to_string())?;
        let records = world.records();
        let slice = Slice::of(records, &shrunk.failure);
        let lines = Story::of(&world, &shrunk.failure)
            .map_or_else(|| with_legend(tape.plan.nodes, records, &slice, Length::Page, width()), |story| story.text());
        let saved = match written {
            Err(_) => "This run was not saved.".to_owned(),
            Ok(evidence) => format!(
                "Wrote {}/, with a report and a test that replays this run.\n{}.\n{}\
                 Next: see it again  {replay_tape}\n      {}",
                folder.display(),
                counts_in_words(evidence.counts),
                test_in_words(&evidence).map_or(String::new(), |sentence| sentence + "\n"),
                match is_enough(evidence.counts) {
                    true => format!("check a fix   {}", session.regress(&file)),
                    false => format!(
                        "count more    {} --record --budget {}",
                        session.regress(&file),
                        100 + 5 * evidence.counts.tried
                    ),
                }
            ),
        };
        let summary = wrapped_within(&summary_of(&shrunk, seed), 0, width());
        print(&format!("{lines}\nFAILED: {}\n{summary}\n\n{saved}", shrunk.failure.with_detail_within(8, width())))
    };
    exit::conclude(exit::of_failure(&shrunk.failure), printed.err().as_slice())
}
