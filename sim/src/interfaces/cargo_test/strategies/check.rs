//! Runs a case of a property test, saves it if it fails, and replays it.

use std::cell::RefCell;
use std::fs;
use std::panic::Location;
use std::path::{Path, PathBuf};

use proptest::test_runner::TestCaseError;

use super::remembering::after_case;
use crate::analysis::report::ledger::checked_in_part;
use crate::analysis::run::Scenario;
use crate::analysis::run::any_world::work_of_thread;
use crate::analysis::shrink::claim::Claim;
use crate::analysis::shrink::folder::{FILES, summary_of, warnings_of, write_any_folder};
use crate::analysis::shrink::{Shrinking, Sizes, shrink_tape_to};
use crate::interfaces::cargo_test;
use crate::interfaces::cargo_test::remembered::{OnExit, PROPERTY};
use crate::interfaces::cargo_test::screen::Screen;
use crate::stored::tape::{AnyTape, MAX_BYTES, Tape, warnings};
use crate::support::checksums::{is_unchanged, write_with};
use crate::support::outputs::{Place, Reason, choose, obstacle_at};
use crate::support::text_file;
use crate::support::whole::write;
use sim_engine::base::caller::{Called, Caller, Host};
use sim_engine::base::environment::TAPE;
use sim_engine::base::{Environment, run_name, wrapped};
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::{Decisions, Plan};
use sim_engine::simulator::subject::{AnyPlan, Subject, SubjectInfo};

/// The file with the failing case.
const CASE: &str = "case.json";

/// Proptest prints the plan below the report, so that gets only a part of the screen.
const REPORT_LINES: usize = 36;

/// If this many cases have no recovery phase, the strategy is taken to draw none. Of `Nemesis::raft`, one test in
/// 15,000 begins so.
const CASES_WITHOUT_PROGRESS: u32 = 8;

/// Runs one case of a property test: this plan with this seed.
///
/// A case that fails is saved as a tape, `case.json` in a folder of its own for each test. The folder is in
/// `target/raft-sim`, or in `RAFT_SIM_ARTIFACTS` if that is set. While proptest shrinks a failure, each simpler case that
/// fails replaces the one before, so that the simplest is left. A case with another failure gets a numbered folder.
///
/// The first case that fails is also [remembered](crate::check) in your crate. Later runs of the test play its tape
/// between their cases, with only the kinds of faults that those cases have had so far. Variations of the tape are
/// first tried after four cases.
///
/// Progress is checked only if the plan has a [recovery phase](crate::plan::RecoveryPhase), or the subject has
/// conditions. The plans of [`any_plan`](super::any_plan) have no such phase. A test with only such plans gets one
/// warning.
///
/// The error has the failure, the events that led to it, and the command that replays the saved case:
///
/// ```text
/// RAFT_SIM_TAPE=target/raft-sim/store-properties-my_protocol_survives_any_plan/case.json cargo test my_protocol_survives_any_plan
/// ```
///
/// With this variable, the function runs the tape instead of the plan that it is given, so ignore the "minimal failing
/// input" that proptest then prints. If the tape still fails, it is shrunk to the steps that the failure needs, and the
/// folder gets [all files](FILES) of a failing run.
///
/// # Errors
/// If the run fails, the plan is invalid, or the tape in `RAFT_SIM_TAPE` cannot be read.
#[track_caller]
pub fn check_plan<S: Subject>(plan: &Plan<S::Settings>, seed: u64) -> Result<(), TestCaseError> {
    check_any_plan(AnyPlan::of::<S>(plan), seed, (&[], &[]), Location::caller())
}

/// Like [`check_plan`], but applies the [opt-outs](Scenario::without) and the [known
/// failures](Scenario::with_known_failures) of `scenario`.
///
/// # Errors
/// As for [`check_plan`].
#[track_caller]
pub fn check_plan_in<S: Subject>(
    scenario: &Scenario<S>,
    plan: &Plan<S::Settings>,
    seed: u64,
) -> Result<(), TestCaseError> {
    let scenario = scenario.erased();
    check_any_plan(AnyPlan::of::<S>(plan), seed, (scenario.off()?, &scenario.source.known), Location::caller())
}

fn check_any_plan(
    mut plan: AnyPlan,
    seed: u64,
    (off, known): (&[&str], &[String]),
    caller: &Location<'_>,
) -> Result<(), TestCaseError> {
    plan.check_conditions(None);
    let test = Test::of_caller(caller);
    if let Some(file) = std::env::var_os(TAPE) {
        let line = test.replay_line(Path::new(&file));
        let _called = Caller::new(Host::Test, true, Box::new(move |_| line.clone())).enter();
        return replay(plan.subject(), Path::new(&file), &test).map_err(TestCaseError::fail);
    }
    let mut tape =
        Tape { scenario: test.name.clone(), seed, expects: String::new(), plan, decisions: Decisions::default() }
            .without(off);
    let _called = saves_before_exit(tape.clone(), test.clone());
    let (whole, before) = (tape.clone(), work_of_thread());
    let stores = OnExit::new(&Environment::default()).of_run(PROPERTY, seed, Box::new(move || whole.clone()));
    let run = tape.run()?;
    drop(stores);
    let is_known = |failure: &Failure| known.iter().any(|signature| failure.has_signature(signature));
    let (work, new) = (work_of_thread() - before, run.failure.as_ref().filter(|failure| !is_known(failure)));
    let stored = after_case((&tape, &caller.to_string()), work, new, known).map_err(TestCaseError::fail)?;
    run.totals.features.advice.iter().for_each(|advice| warn_once(&advice.code, &advice.to_string()));
    checked_in_part(&run.totals).inspect(|warning| warn_once(warning, warning));
    let Some(failure) = run.failure else {
        note_progress(&test, !run.totals.features.stages.is_empty() || off.contains(&"liveness"));
        return Ok(());
    };
    if is_known(&failure) {
        warn_once(&failure.signature, &format!("cases end in a known failure: {}", failure.signature));
        return Ok(());
    }
    tape.expects.clone_from(&failure.signature);
    let mut text = format!("signature: {}{stored}\n", failure.signature);
    let saved = save(&tape, Some(&failure), &test);
    text += &cargo_test::warning_line(saved.as_ref().ok().and_then(|place| place.warning.clone()));
    text += &match saved.map(|place| place.path) {
        // The tape has no code, and proptest would make the test from other inputs.
        Ok(file) if tape.plan.settings.layout().is_some() => format!(
            "\nreplay: make the test from the failing input below, and call `.check_tape(..)` with the text of {}",
            file.display()
        ),
        Ok(file) => format!(
            "\nreplay: {}\nThe replay also shrinks the run to the steps that it needs, and writes a report beside that file",
            test.replay_line(&file)
        ),
        Err(problem) => format!("\nwarning: the case is not saved: {problem}"),
    };
    Err(TestCaseError::fail(failure_text(&tape, &failure, &text)))
}

/// Counts a case of `test` that has passed. Warns if its first ones have all lacked a recovery phase.
fn note_progress(test: &Test, is_checked: bool) {
    thread_local! {
        /// The test, and the number of its cases. That is `None` once one has checked progress.
        static CASES: RefCell<(String, Option<u32>)> = RefCell::default();
    }
    let cases = CASES.with_borrow_mut(|(name, cases)| {
        if *name != test.name {
            (*name, *cases) = (test.name.clone(), Some(0));
        }
        *cases = cases.filter(|_| !is_checked).map(|cases| cases.saturating_add(1));
        *cases
    });
    if cases == Some(CASES_WITHOUT_PROGRESS) {
        cargo_test::tapes::warn(&format!(
            "progress was not checked in the first {CASES_WITHOUT_PROGRESS} cases, since their plans have no \
             recovery phase. So a cluster that does nothing passes. For a Raft, draw plans with \
             `sim::raft::any_plan` or `any_plan_of(Nemesis::raft(), ..)`. For any protocol, map a seed to `plan` \
             of a `Scenario::standard`"
        ));
    }
}

/// A test has many cases, and only the first with this `topic` warns.
fn warn_once(topic: &str, warning: &str) {
    thread_local! {
        static WARNED: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    }
    if !WARNED.with_borrow(|topics| topics.iter().any(|known| known == topic)) {
        WARNED.with_borrow_mut(|topics| topics.push(topic.to_owned()));
        cargo_test::tapes::warn(warning);
    }
}

/// Until the result is dropped, a run that ends the process is saved as `tape`. Proptest cannot do that any more.
fn saves_before_exit(tape: AnyTape, test: Test) -> Called {
    let replay = move |_| match save(&tape, None, &test) {
        Ok(place) => test.replay_line(&place.path),
        Err(problem) => format!("none, since the case is not saved: {problem}"),
    };
    Caller::new(Host::Test, false, Box::new(replay)).enter()
}

/// The test that calls [`check_plan`].
#[derive(Clone)]
struct Test {
    /// The name of the test. Where it is not known, the place of the call.
    name: String,
    /// What `cargo test` gets to run this test only.
    filter: Option<String>,
    /// The name of the source file, without its extension.
    file: String,
}

impl Test {
    fn of_caller(at: &Location<'_>) -> Self {
        let file = Path::new(at.file()).file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let filter = cargo_test::name();
        let name = filter.clone().unwrap_or_else(|| format!("line_{}", at.line()));
        Self { name, filter, file }
    }

    /// The folder for the failing case.
    fn folder(&self, subject: &SubjectInfo) -> Result<PathBuf, String> {
        let environment = Environment::read()?;
        let all = cargo_test::artifacts(&environment);
        let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_' | '.');
        let name = format!("{}-{}-{}", subject.name, self.file, self.name.replace("::", "-"));
        Ok(all.join(name.replace(|c| !is_plain(c), "-")))
    }

    /// The command that replays the tape in `file`.
    fn replay_line(&self, file: &Path) -> String {
        cargo_test::command(TAPE, &file.display().to_string(), self.filter.as_deref())
    }
}

/// Saves a failing case, and removes the files of earlier ones with the same `failure`. Returns the place of its file.
fn save(tape: &AnyTape, failure: Option<&Failure>, test: &Test) -> Result<Place, String> {
    let (usual, claim) = (test.folder(tape.subject())?, Claim { failure, ..Claim::of_tape(tape) });
    let Place { path: folder, warning } = choose(&usual, &usual, false, &|folder| {
        let is_edited = || Reason::OtherContent.unless(is_unchanged(&folder.join(CASE)));
        obstacle_at(&folder.join(CASE), &[], &|text| claim.check_tape(text).or_else(is_edited))
            .or_else(|| claim.obstacle_in(folder))
    });
    for (name, _) in FILES {
        // Mostly there is none.
        let _ = fs::remove_file(folder.join(name));
    }
    let file = folder.join(CASE);
    write_with(write, &file, &tape.to_json())?;
    Ok(Place { path: file, warning })
}

/// The failure of the run, the events that led to it, and `foot`.
fn failure_text(tape: &AnyTape, failure: &Failure, foot: &str) -> String {
    let (head, world) = (format!("{} breaks a rule", tape.subject().name), tape.record().ok().map(|(world, _)| world));
    let (hints, world) = (&warnings_of(tape, failure), world.as_ref());
    Screen { hints, world, foot, lines: REPORT_LINES, ..Screen::new(tape.subject(), &head, failure) }
        .text()
        .trim_start()
        .to_owned()
}

thread_local! {
    /// The subject of the tape that this thread has replayed, and the result.
    static REPLAYED: RefCell<Option<(&'static str, Result<(), String>)>> = const { RefCell::new(None) };
}

/// Runs the tape in `file`. Proptest asks for many cases, and for simpler ones after a failure. All of them get the
/// result of the first.
fn replay(subject: &SubjectInfo, file: &Path, test: &Test) -> Result<(), String> {
    let type_name = (subject.type_name)();
    let known = REPLAYED.with_borrow(|replayed| replayed.clone().filter(|(name, _)| *name == type_name));
    if let Some((_, result)) = known {
        return result;
    }
    let result = replay_once(subject, file, test).map_err(|problem| format!("{TAPE}={}: {problem}", file.display()));
    REPLAYED.set(Some((type_name, result.clone())));
    result
}

fn replay_once(subject: &SubjectInfo, file: &Path, test: &Test) -> Result<(), String> {
    let json = text_file::read_at_most(file, MAX_BYTES).map_err(|error| error.to_string())?;
    let tape = AnyTape::from_json(subject, &json).map_err(|error| error.to_string())?;
    warnings(subject, &json).iter().for_each(|warning| cargo_test::tapes::warn(warning));
    let seed = tape.seed;
    let shrunk =
        shrink_tape_to(tape, Sizes::default(), &(&Shrinking::usual()).into()).map_err(|error| error.to_string())?;
    let Some(shrunk) = shrunk else { return Ok(()) };
    let (replay, beside) = (test.replay_line(file), file.parent().filter(|folder| folder.is_dir()));
    let seeds = [seed, shrunk.tape.seed];
    let (run, failure) = (Some((&seeds[..], replay.as_str())), Some(&shrunk.failure));
    let Place { path: folder, warning } = Claim { failure, run, in_use: &[file], ..Claim::of_tape(&shrunk.tape) }
        .named_folder(beside.unwrap_or(Path::new(".")), &run_name(subject.name, &shrunk.tape.scenario, seed));
    let place = cargo_test::warning_line(warning)
        + &match write_any_folder(&folder, &shrunk, seed, &replay) {
            Ok(()) => format!("a report, and a test to paste, are in {}", folder.display()),
            Err(problem) => format!("warning: there is no report: {problem}"),
        };
    let foot = format!(
        "{}\n{place}\nThe tape has replaced the case of proptest, so ignore the input that it prints below",
        wrapped(&summary_of(&shrunk, seed), 0),
    );
    Err(failure_text(&shrunk.tape, &shrunk.failure, &foot))
}
