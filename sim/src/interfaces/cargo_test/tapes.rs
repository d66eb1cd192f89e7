//! Plays tapes in `cargo test`.

use std::io::{self, Write};

use super::screen::{Screen, files_of};
use super::updating::update;
use crate::analysis::report::conclusion::Cause;
use crate::analysis::report::nearby::{Doubts, Search};
use crate::analysis::run::AnyWorld;
use crate::analysis::shrink::folder::warnings_of;
use crate::interfaces::cargo_test;
use crate::stored::tape::{self, AnyTape, Evidence};
use sim_engine::base::{Environment, wrapped};
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::{Subject, SubjectInfo};

const WITHOUT_COUNTS: &str = " Shrink the run again on the code with the bug, or call `regress --record` there. To \
    demand only that the tape's own run passes, set its \"expects\" to \"clean\".";

/// Plays a tape in a test, and fails the test if the run fails. `json` is the content of the tape's file.
///
/// A test of seeds [remembers](crate::check) its failures by itself. This is for other tapes, such as those of the
/// command line.
///
/// A small change of the protocol can make a tape miss its bug. So if the run passes although the tape
/// [expects](crate::tape::Tape::expects) a failure, the test also tries variations of it: with other times, more
/// messages, writes and deadlines, other preempted tasks, another order, and other random numbers. The variations are
/// the same each time, and only the expected failure counts in them.
///
/// The tape [records](tape::Variations) how often variations failed while the bug existed. The rarer that was, the more
/// are tried. If the runs show neither the bug nor a fix, the test is inconclusive, and fails with the reason. If the
/// code with the bug is gone, set the tape's `expects` to `clean`. Only its own run must then pass.
///
/// A tape of real servers is played with today's cluster file.
///
/// If the run leaves some decisions of the tape unused, the test prints a warning, even if it passes.
///
/// # Panics
/// If the run fails, a variation has the expected failure, the runs do not show a fix, or `json` is not a tape of the
/// subject `S`.
#[track_caller]
pub fn check_tape<S: Subject>(json: &str) {
    check_any_tape(SubjectInfo::of::<S>(), json);
}

#[track_caller]
fn check_any_tape(subject: &SubjectInfo, json: &str) {
    let _called = cargo_test::plays_tape();
    if let Err(problem) = play(subject, json) {
        panic!("{problem}");
    }
}

fn play(subject: &SubjectInfo, json: &str) -> Result<(), String> {
    let mut tape = AnyTape::from_json(subject, json).map_err(|problem| problem.to_string())?;
    tape::warnings(subject, json).iter().for_each(|warning| warn(warning));
    let mut recorded = Evidence::read(json).map_err(|problem| problem.to_string())?;
    let changes = update(&mut tape, &mut recorded).map_err(|problem| format!("tape: {problem}"))?;
    let doubts = Doubts::of(&tape, recorded.as_ref(), Search::USUAL).map_err(|problem| problem.to_string())?;
    let conclusion = changes.judge(doubts.conclusion(&tape));
    conclusion.warnings.iter().for_each(|warning| warn(warning));
    if let Some(failure) = &doubts.own_failure {
        let world = tape.record().ok().map(|(world, _)| world);
        return Err(failure_text(&tape, failure, world.as_ref(), &warnings_of(&tape, failure)));
    }
    if let Some(nearby) = &doubts.results.nearby {
        return Err(failure_text(&tape, &nearby.failure, nearby.record().as_ref(), &(nearby.differences() + "\n\n")));
    }
    if let Some(gap) = conclusion.gaps.first() {
        let advice = if gap.cause == Cause::FewVariations { WITHOUT_COUNTS } else { "" };
        let head = format!("the tape of {} in the scenario {} is inconclusive", subject.name, tape.label());
        return Err(format!("{head}\n\n{}", wrapped(&format!("{}.{advice}", gap.text), 0)));
    }
    if tape.expects_failure() {
        println!("{}.", doubts.evidence());
    }
    Ok(())
}

/// The text for the `failure` of `world`, which is the run of `tape` or one near it.
fn failure_text(tape: &AnyTape, failure: &Failure, world: Option<&AnyWorld>, hints: &str) -> String {
    let (subject, environment) = (tape.subject(), Environment::read().unwrap_or_default());
    let head = format!("the tape of {} in the scenario {} fails", subject.name, tape.label());
    let folder = cargo_test::run_folder(&environment, subject.name, "tape", tape.seed);
    let files = world.map_or_else(String::new, |world| files_of(world, failure, &head, &folder));
    Screen { hints, world, foot: files.trim_start(), ..Screen::new(subject, &head, failure) }.text()
}

/// Unlike `eprintln`, this is shown for a test that passes.
pub(crate) fn warn(warning: &str) {
    let test = cargo_test::name().map_or_else(String::new, |name| name + ": ");
    let _ = writeln!(io::stderr(), "\n{}", wrapped(&format!("Warning: {test}{warning}."), 0));
}
