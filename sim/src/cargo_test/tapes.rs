//! Plays tapes in `cargo test`.

use std::io::{self, Write};

use crate::base::wrapped;
use crate::cargo_test;
use crate::findings::Failed;
use crate::report::conclusion::Cause;
use crate::report::nearby::{Doubts, Search};
use crate::shrink::folder::{timeline_of, warnings_of};
use crate::subject::{Subject, SubjectInfo};
use crate::tape::{self, AnyTape, Evidence};

/// Plays a tape in a test, and fails the test as the run of the tape fails. `json` is the content of its file.
///
/// The tests that are written for failing runs call this.
///
/// A small change of the protocol can make a tape miss its bug. So if the run is clean and the tape
/// [expects](crate::tape::Tape::expects) a failure, variations of it are tried: with other times, more messages, writes
/// and deadlines, other held tasks, another order, and other random numbers. They are the same each time. Only the
/// failure that the tape expects counts in them. The tape [records](tape::Variations) how many failed with the bug, and
/// that sets how many are tried. If they are too few to show a fix, the test passes with a warning.
///
/// If the run does not come to all decisions of the tape, the test prints a warning, even if it passes.
///
/// # Panics
/// If the run fails, a nearby run fails as the tape expects, or `json` is not a tape of the subject `S`.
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
    let tape = AnyTape::from_json(subject, json).map_err(|problem| problem.to_string())?;
    tape::warnings(subject, json).iter().for_each(|warning| warn(warning));
    let head = format!("\nthe tape of {} in the scenario {} fails\n\n", subject.name, tape.scenario);
    let recorded = Evidence::read(json).map_err(|problem| problem.to_string())?;
    let doubts = Doubts::of(&tape, recorded.as_ref(), Search::USUAL).map_err(|problem| problem.to_string())?;
    let conclusion = doubts.conclusion(&tape);
    conclusion.warnings.iter().for_each(|warning| warn(warning));
    if let Some(failure) = &doubts.own_failure {
        return Err(head + &failure_text(&tape, failure));
    }
    if let Some(nearby) = &doubts.results.nearby {
        let timeline = nearby.record().map(|world| timeline_of(&world, &nearby.failure)).unwrap_or_default();
        return Err(format!("{head}{}\n\n{timeline}", nearby.describe()));
    }
    match conclusion.gaps.first() {
        // A tape from `Tape::write` has no counts, and a warning in each run of its test would not give it any.
        Some(gap) if gap.cause == Cause::FewVariations && recorded.is_none() => println!("{}.", gap.text),
        Some(gap) => warn(&gap.text),
        None if tape.expects_failure() => println!("{}.", doubts.evidence()),
        None => {}
    }
    Ok(())
}

/// Describes the `failure` of the run of `tape`.
fn failure_text(tape: &AnyTape, failure: &Failed) -> String {
    let mut text = failure.paragraph() + "\n\n";
    text += &warnings_of(tape, failure);
    if let Ok((world, _)) = tape.record() {
        text += &timeline_of(&world, failure);
    }
    text
}

/// Unlike `eprintln`, this is shown for a test that passes.
pub(crate) fn warn(warning: &str) {
    let test = cargo_test::name().map_or_else(String::new, |name| name + ": ");
    let _ = writeln!(io::stderr(), "\n{}", wrapped(&format!("Warning: {test}{warning}."), 0));
}
