//! What a test does with a failing seed: it saves the run, shrinks it, and describes it.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::base::{Environment, FailureKind, wrapped};
use crate::cargo_test;
use crate::findings::Failed;
use crate::report::nearby::{Search, counts_in_words};
use crate::run::{AnyScenario, AnyWorld, Judged};
use crate::schedule::Engine;
use crate::shrink::AnyShrunk;
use crate::shrink::claim::{Claim, keep_shorter};
use crate::shrink::folder::{
    ORIGINAL_TAPE, Original, PAGE, original_page, record_variations, summary_of, timeline_of, warnings_of, write_run,
    write_tape,
};
use crate::shrink::{Effort, Sizes, shrink_any_seed, shrink_tape_to, small_budget};
use crate::tape::AnyTape;
use crate::trace::lines_only_in;

/// Makes the run of a failing seed short. That takes a while, so it first prints the failure and the `next` steps.
/// `None` if the run cannot be shrunk, because two runs of its seed differ.
fn shrunk(
    scenario: &AnyScenario,
    seed: u64,
    failure: &Failed,
    next: &str,
    is_gravest: &dyn Fn() -> bool,
) -> Option<AnyShrunk> {
    if failure.kind == FailureKind::Divergence {
        return None;
    }
    // Unlike `eprintln`, this is shown while the test still runs.
    let _ = writeln!(
        io::stderr(),
        "\n{} fails with seed {seed:#x} ({}).\n\n{}\n\nLooking for a short run that fails in the same way.\n{next}",
        scenario.subject().name,
        failure.checker_in_words(),
        failure.paragraph(),
    );
    let how = Effort { may_go_on: is_gravest, ..Effort::of(small_budget(scenario.subject())) };
    shrink_any_seed(scenario, seed, &how).ok()?
}

pub(crate) fn replay_command(seed: u64) -> String {
    cargo_test::command("RAFT_SIM_SEED", &format!("{seed:#x}"), cargo_test::name().as_deref())
}

/// The folder for the files of a failing seed, and a line with a warning if it is not the usual one.
pub(super) fn folder_of(
    scenario: &AnyScenario,
    seed: u64,
    failure: &Failed,
    environment: &Environment,
) -> (PathBuf, String) {
    let usual = cargo_test::run_folder(environment, scenario.subject().name, &scenario.folder_label(), seed);
    let place = Claim::of_failure(scenario, failure).folder(&usual);
    (place.path, cargo_test::warning_line(place.warning))
}

/// Writes the run of `seed` into `folder` as a tape. Returns a line that says where it is.
pub(super) fn save_original(scenario: &AnyScenario, seed: u64, failure: &Failed, folder: &Path) -> String {
    match write_tape(folder, ORIGINAL_TAPE, scenario.failing_tape(seed, &failure.signature).to_json()) {
        Ok(file) => format!("tape:   {}", cargo_test::shown(&file)),
        Err(problem) => format!("warning: this run has no tape: {problem}"),
    }
}

/// The first paragraphs of a failing test.
pub(super) fn headline(scenario: &AnyScenario, seed: u64, failure: &Failed) -> String {
    let order = if scenario.engine() == Engine::Time { "" } else { " under PCT" };
    let (name, subject, failure) = (scenario.name, scenario.subject().name, failure.paragraph());
    let mut text = format!("\nscenario {name} of {subject} fails with seed {seed:#x}{order}\n\n{failure}\n\n");
    if scenario.engine() != Engine::Time {
        text += "PCT reorders events, so a timer can fire at any time. If your protocol relies on clocks,\n\
                 as leases do, return true from `trusts_clocks`. Its seeds are then run in the order of time only.\n\n";
    }
    text
}

/// The text of a failing test: the failure, the shortest run that fails in the same way, and what to do next.
/// `is_gravest` is called between the tries of the shrinker. Once it is false, the result is `None`.
pub(super) fn failure_text(
    scenario: &AnyScenario,
    seed: u64,
    failure: &Failed,
    environment: &Environment,
    is_gravest: &dyn Fn() -> bool,
) -> Option<String> {
    let (mut text, replay) = (headline(scenario, seed, failure), replay_command(seed));
    let (folder, mut warning) = folder_of(scenario, seed, failure, environment);
    let mut more = format!("\n{}", save_original(scenario, seed, failure, &folder));
    let shrunk = shrunk(scenario, seed, failure, &format!("replay: {replay}{more}"), is_gravest);
    if !is_gravest() {
        return None;
    }
    if let Some(mut shrunk) = shrunk {
        // A test whose budget was enough prints the same text, whatever earlier runs have left.
        if shrunk.is_cut {
            warning += &cargo_test::warning_line(keep_shorter(&folder, &mut shrunk));
        }
        let whole = (scenario.record(seed).ok(), scenario.label(), seed);
        let (run, files) = shrunk_text(&shrunk, whole, &folder);
        (text, more) = (text + &run, files);
    } else if let Ok((world, _)) = scenario.record(seed) {
        text += &timeline_of(&world, failure);
    }
    Some(text + &format!("\n{warning}replay: {replay}{more}"))
}

/// The same for the `whole` run of a seed that only `tape` repeats. `None` if the tape does not fail as it expects.
pub(crate) fn tape_text(tape: AnyTape, whole: (AnyWorld, Judged), environment: &Environment) -> Option<String> {
    let (seed, label) = (whole.1.seed, tape.scenario.clone());
    tape.run_once().ok()?.failure.filter(|failure| failure.signature == tape.expects)?;
    let place = Claim::of_tape(&tape).folder(&cargo_test::run_folder(environment, tape.subject().name, &label, seed));
    let saved = write_tape(&place.path, ORIGINAL_TAPE, tape.to_json());
    let warnings = cargo_test::warning_line(place.warning) + &cargo_test::warning_line(saved.err());
    let how = Effort::of(small_budget(tape.subject()));
    let shrunk = shrink_tape_to(tape, Sizes::default(), &how).ok()??;
    let (run, files) = shrunk_text(&shrunk, (Some(whole), label, seed), &place.path);
    Some(format!("{run}\n{warnings}replay: {}{files}", replay_command(seed)))
}

/// Writes the files of a run that was shrunk. Returns its description, and the lines that name the files.
fn shrunk_text(
    shrunk: &AnyShrunk,
    (whole, label, seed): (Option<(AnyWorld, Judged)>, String, u64),
    folder: &Path,
) -> (String, String) {
    let (mut text, replay) = (String::new(), replay_command(seed));
    if let Ok((world, _)) = shrunk.tape.record() {
        let detail = wrapped(shrunk.failure.detail.lines().next().unwrap_or_default(), 2);
        let mut summary = wrapped(&summary_of(shrunk), 2);
        if shrunk.is_cut {
            summary += "\n  Shrinking has used up its budget.";
        }
        text += &format!("A run that fails in the same way:\n\n  {detail}\n  {summary}\n\n");
        text += &warnings_of(&shrunk.tape, &shrunk.failure);
        text += &timeline_of(&world, &shrunk.failure);
        if let Some((whole, _)) = &whole {
            text += &lines_only_in(whole.records(), world.records());
        }
    }
    let page = whole.and_then(|run| original_page(run, &label, &replay));
    let written = write_run(folder, shrunk, &Original { seed, is_changed: false, replay: &replay, page }, None);
    let files = match written.and_then(|()| record_variations(folder, shrunk, Search::USUAL)) {
        Ok(evidence) => format!(
            "\nlook:   open {} in a browser\nfiles:  {}\n        \
                 with a report, every event, and a test to paste\n        {}",
            cargo_test::shown(&folder.join(PAGE)),
            cargo_test::shown(folder),
            counts_in_words(evidence.counts)
        ),
        Err(problem) => format!("\nwarning: there are no files of this run: {problem}"),
    };
    (text, files)
}
