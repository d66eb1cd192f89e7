//! `raft-sim score`: puts known bugs into the code, one at a time, and measures how soon fuzzing finds each.

mod args;
mod bugs;
mod builds;
mod files;
mod progress;
mod report;
mod trial;

use std::ffi::OsString;
use std::fs;
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::mpsc;
use std::thread::Builder;
use std::time::{Duration, Instant};

use args::Args;
use bugs::Bug;
use builds::{BrokenPatch, Builds};
use files::Files;
use progress::Progress;
use report::{Document, Regression};
use trial::{Outcome, Trial};

use sim::command_line::numbers::{counted, grouped};
use sim::command_line::{print, print_json};

use super::full::parsed;

/// The exit code if a bug was not found, has become harder to find, or did not build, or if the code without bugs
/// failed.
const MISSED: u8 = 1;

/// A bug, and what came of trying to find it.
#[derive(Debug)]
struct Scored {
    bug: Bug,
    attempt: Attempt,
    took: Duration,
}

#[derive(Debug)]
enum Attempt {
    /// The program with the bug was fuzzed.
    Tried(Outcome),
    /// The program with the bug did not start, did not end in time, or printed something unexpected.
    NoAnswer(String),
    /// There is no program with the bug.
    BrokenPatch(BrokenPatch),
}

impl Scored {
    /// The line that is shown once the bug has been tried.
    fn in_a_line(&self) -> String {
        let name = &self.bug.name;
        match &self.attempt {
            Attempt::Tried(outcome) if outcome.is_detected() => {
                let (found, runs) = (grouped(outcome.detections.len() as u64), counted(outcome.runs, "run"));
                let median = outcome.events_to_detection(50).map_or_else(|| "?".to_owned(), grouped);
                format!("{name}: found in {found} of {runs}; half of all searches take at most {median} events")
            }
            Attempt::Tried(outcome) => {
                format!("{name}: NOT FOUND in {}, {}", counted(outcome.runs, "run"), counted(outcome.events, "event"))
            }
            Attempt::NoAnswer(why) => format!("{name}: {why}"),
            Attempt::BrokenPatch(why) => format!("{name}: BROKEN PATCH: {}", why.in_a_line()),
        }
    }
}

pub(super) fn run(arguments: Vec<OsString>) -> Result<ExitCode, String> {
    parsed::<Args>(arguments)?.map_or(Ok(ExitCode::SUCCESS), |args| score(&args))
}

fn score(args: &Args) -> Result<ExitCode, String> {
    let source = match &args.source {
        Some(folder) => folder.clone(),
        None => builds::find_source()?,
    };
    let earlier = args.against.as_deref().map(report::read).transpose()?;
    let (to_try, to_build) = select_bugs(args, &source, earlier.as_ref())?;
    args.engine.engine()?;
    let files = Files::choose(args)?;
    let trial = Trial {
        seeds: args.seeds.clone(),
        budget_events: args.budget_events,
        enough: args.enough,
        subject: args.subject.name().to_owned(),
        scenario: args.scenario.clone(),
        options: args.engine.options().split_whitespace().map(str::to_owned).collect(),
    };
    let jobs = args.jobs.map_or_else(processors, usize::from);
    show_progress("building the code without any bug, which takes minutes; estimates follow after the first bug");
    let builds = Builds::new(&source, &args.profile)?;
    let document = try_all(&builds, to_try, &trial, jobs, files.so_far.as_deref())?;
    if let Some((out, so_far)) = files.out.as_ref().zip(files.so_far.as_ref()) {
        progress::write_whole(out, so_far, &document)?;
    }
    let regressions = earlier.map_or_else(Vec::new, |earlier| report::regressions(&earlier, &document));
    if let Some(file) = &files.markdown {
        let problem = |error| format!("--markdown: cannot write {}: {error}", file.display());
        sim::__private::seal::Seal::Markup.write(file, &report::markdown(&document)).map_err(problem)?;
    }
    if args.json {
        print_json(&document)?;
    } else {
        print(&report::text(&document))?;
    }
    for Regression { bug, how } in &regressions {
        show_progress(&format!("harder to find than before: {bug} {how}"));
    }
    // All are built, even if one fails: the user should see every broken patch.
    let broken = to_build.iter().filter(|bug| !does_build(&builds, bug, &trial)).count();
    let is_success = document.is_all_found() && regressions.is_empty() && broken == 0;
    Ok(ExitCode::from(if is_success { 0 } else { MISSED }))
}

/// The bugs to try, and those that are only built.
///
/// All are tried, unless `--some` asks for a few. Then these are taken from the bugs that a few hundred seeds show,
/// since the others could be missed by chance. One of the others is built, so that a patch that no longer applies is
/// noticed.
fn select_bugs(args: &Args, source: &Path, earlier: Option<&Document>) -> Result<(Vec<Bug>, Vec<Bug>), String> {
    let folder = args.bugs_dir.clone().unwrap_or_else(|| source.join("tests/bugs"));
    let bugs = bugs::read(&folder, &args.bugs)?;
    let (Some(some), Some(earlier)) = (args.some, earlier) else { return Ok((bugs, Vec::new())) };
    let (frequent, rare) = bugs.into_iter().partition(|bug| earlier.finds_often(bug));
    let to_try = bugs::select_by_turn(frequent, some, args.turn);
    if to_try.is_empty() {
        return Err("--some: in the score of --against, no seed in twenty showed any of these bugs; try them without \
                    --some"
            .to_owned());
    }
    Ok((to_try, bugs::select_by_turn(rare, 1, args.turn)))
}

/// Tries the code without any bug, and the code with each of `bugs`. `out` is the file for the result.
fn try_all(
    builds: &Builds,
    bugs: Vec<Bug>,
    trial: &Trial,
    jobs: usize,
    so_far: Option<&Path>,
) -> Result<Document, String> {
    let controls = distinct_trials(trial, &bugs);
    let program = builds.without_bugs(&controls)?;
    let names: Vec<String> = bugs.iter().map(|bug| bug.name.clone()).collect();
    let mut progress = Progress::begin(so_far, &program, &controls)?;
    let mut bugs = progress.still_to_try(bugs);
    // A build is fastest after one with the same subjects. The control has all of them, so `raft-core` alone comes last.
    bugs.sort_by_key(|bug| bug.header.subject.is_none());
    std::thread::scope(|threads| {
        let control = Builder::new().spawn_scoped(threads, || {
            if progress.has_control() {
                return Ok(());
            }
            let mut all = Outcome::default();
            controls.iter().try_for_each(|trial| trial.run(&program).map(|outcome| all.add(outcome)))?;
            progress.note_control(&all);
            Ok::<_, String>(())
        });
        let control = control.map_err(|error| format!("cannot start a thread: {error}"))?;
        let tried = try_bugs(builds, bugs, trial, jobs, &progress);
        control.join().map_err(|_| "the trial of the code without bugs panicked".to_owned())??;
        tried
    })?;
    Ok(progress.finish(trial, &names))
}

/// Whether the code with `bug` builds. If not, shows why.
fn does_build(builds: &Builds, bug: &Bug, trial: &Trial) -> bool {
    show_progress(&format!("building, without a trial: {}", bug.name));
    let built = builds.with(bug, trial);
    if let Err(why) = &built {
        show_progress(&format!("{}: BROKEN PATCH: {}", bug.name, why.in_a_line()));
    }
    built.is_ok_and(|program| fs::remove_file(program).is_ok())
}

/// The different trials that the bugs get. The code without bugs must pass each of them: whatever it fails would
/// otherwise count as a bug that was found.
fn distinct_trials(trial: &Trial, bugs: &[Bug]) -> Vec<Trial> {
    let mut distinct = Vec::new();
    for trial in bugs.iter().map(|bug| trial.for_bug(&bug.header)) {
        if !distinct.contains(&trial) {
            distinct.push(trial);
        }
    }
    distinct
}

/// Builds the code with one bug after the other. Meanwhile, `jobs` threads try the programs that are ready.
fn try_bugs(builds: &Builds, bugs: Vec<Bug>, trial: &Trial, jobs: usize, progress: &Progress) -> Result<(), String> {
    let count = bugs.len();
    let (to_try, ready) = mpsc::channel::<(Bug, PathBuf, Duration)>();
    let ready = Mutex::new(ready);
    std::thread::scope(|threads| {
        for job in 0..sim::__private::possible_jobs(jobs) {
            let ready = &ready;
            let worker = Builder::new().spawn_scoped(threads, move || {
                loop {
                    let next = ready.lock().map_or(None, |ready| ready.recv().ok());
                    let Some((bug, program, building)) = next else { return };
                    let started = Instant::now();
                    let outcome = trial.for_bug(&bug.header).run(&program);
                    let attempt = outcome.map_or_else(Attempt::NoAnswer, Attempt::Tried);
                    progress.note(&Scored { bug, attempt, took: building + started.elapsed() });
                    // Only the folder of the shrunk run is kept. If the program stays, it takes space and does no harm.
                    let _ = fs::remove_file(&program);
                }
            });
            if let (0, Err(error)) = (job, worker) {
                return Err(format!("cannot start a thread: {error}"));
            }
        }
        for (number, bug) in (1..).zip(bugs) {
            show_progress(&format!("building {number} of {count}: {}", bug.name));
            let started = Instant::now();
            match builds.with(&bug, trial) {
                Ok(program) => to_try.send((bug, program, started.elapsed())).map_err(|error| error.to_string())?,
                Err(why) => {
                    progress.note(&Scored { bug, attempt: Attempt::BrokenPatch(why), took: started.elapsed() });
                }
            }
        }
        // The threads end when there is nothing more to try.
        drop(to_try);
        Ok(())
    })
}

/// The default number of threads: one per processor.
fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Writes a line about progress to standard error.
fn show_progress(what: &str) {
    let mut stderr = io::stderr();
    // The score goes on even if its progress cannot be shown.
    let _ = if stderr.is_terminal() { writeln!(stderr, "raft-sim: {what}") } else { writeln!(stderr, "{what}") };
}
