//! Plays tapes in `cargo test`.

use std::io::{self, Write};

use crate::base::wrapped;
use crate::cargo_test;
use crate::report::nearby::Doubts;
use crate::schedule::PlanError;
use crate::shrink::folder::{timeline_of, warnings_of};
use crate::subject::{Subject, SubjectInfo};
use crate::tape::{self, AnyTape};

/// Plays a tape in a test, and fails the test as the run of the tape fails. `json` is the content of its file.
///
/// The tests that are written for failing runs call this.
///
/// A small change of the protocol can make a tape miss its bug. So if the run is clean and the tape
/// [expects](crate::tape::Tape::expects) a failure, up to 1,000 nearby runs are tried: with other times, more messages,
/// writes and deadlines, another order, and other random numbers. They are the same each time. Only the failure that the
/// tape expects counts in them.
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
    let in_plan = |problem: PlanError| problem.to_string();
    let Some(doubts) = Doubts::of(&tape).map_err(in_plan)? else {
        return Err(head + &failure_text(&tape).map_err(in_plan)?);
    };
    if let Some(nearby) = &doubts.nearby {
        let timeline = nearby.record().map(|world| timeline_of(&world, &nearby.failure)).unwrap_or_default();
        return Err(format!("{head}{}\n\n{timeline}", nearby.describe()));
    }
    if let Some(misfit) = doubts.misfit(&tape) {
        warn(&misfit);
    }
    Ok(())
}

/// How the run of `tape` fails. It has failed once before.
fn failure_text(tape: &AnyTape) -> Result<String, PlanError> {
    let Some(failure) = tape.run()?.failure else {
        return Ok("  the run did not repeat itself: it failed, and then it did not".to_owned());
    };
    let mut text = format!(
        "  {}\n  after event {}, at {} ms of virtual time\n\n",
        failure.with_detail(2),
        failure.event,
        failure.virtual_ms
    );
    text += &warnings_of(tape, &failure);
    if let Ok((world, _)) = tape.record() {
        text += &timeline_of(&world, &failure);
    }
    Ok(text)
}

/// Unlike `eprintln`, this is shown for a test that passes.
fn warn(warning: &str) {
    let test = cargo_test::name().map_or_else(String::new, |name| name + ": ");
    let _ = writeln!(io::stderr(), "\n{}", wrapped(&format!("Warning: {test}{warning}."), 0));
}
