//! What a test does with a failing seed: it saves the run, shrinks it, remembers it, and describes it.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use super::budget;
use super::remembered::{Again, Check, Memory};
use super::screen::Screen;
use crate::analysis::report::nearby::{Search, counts_in_words};
use crate::analysis::run::MAY_NOT_REPLAY;
use crate::analysis::run::{AnyScenario, AnyWorld, RunReport};
use crate::analysis::shrink::claim::{Claim, keep_shorter};
use crate::analysis::shrink::folder::{
    ORIGINAL_TAPE, Original, PAGE, original_page, record_variations, summary_of, warnings_of, write_counts,
    write_original_text, write_run, write_tape,
};
use crate::analysis::shrink::{AnyShrunk, Effort, SHORT, Sizes, shrink_any_seed, shrink_tape_to};
use crate::interfaces::cargo_test;
use crate::stored::tape::{AnyTape, Evidence};
use crate::support::outputs::Place;
use sim_engine::base::Environment;
use sim_engine::base::environment::SHRINK;
use sim_engine::model::findings::Failure;
use sim_engine::model::plan::Engine;
use sim_engine::simulator::subject::SubjectInfo;
use sim_engine::simulator::trace::lines_only_in;

/// Shrinking takes a while, and the user may stop it. So this first prints the finding, and the line on the `saved` tape.
fn announce(scenario: &AnyScenario, seed: u64, failure: &Failure, saved: &str) {
    // Unlike `eprintln`, this is shown while the test still runs.
    let _ = writeln!(
        io::stderr(),
        "\n{} fails with seed {seed:#x} ({}).\n\n{}\n\nLooking for a short run that fails in the same way.\n\
         replay: {}\n{saved}",
        scenario.subject().name,
        failure.checker_in_words(),
        failure.paragraph(),
        replay_command(seed),
    );
}

pub(crate) fn replay_command(seed: u64) -> String {
    cargo_test::command("RAFT_SIM_SEED", &format!("{seed:#x}"), cargo_test::name().as_deref())
}

/// A line with the command that shrinks the run of `seed` as far as possible, after a line break.
pub(crate) fn shrink_line(seed: u64) -> String {
    format!("\nshrink: {SHRINK}=1 {}", replay_command(seed))
}

/// The folder for the files of a failing seed, and a line with a warning if it is not the usual one.
pub(super) fn folder_of(
    scenario: &AnyScenario,
    seed: u64,
    failure: &Failure,
    environment: &Environment,
) -> (PathBuf, String) {
    let usual = cargo_test::run_folder(environment, scenario.subject().name, &scenario.folder_label(), seed);
    let place = Claim::of_failure(scenario, failure).folder(&usual);
    (place.path, cargo_test::warning_line(place.warning))
}

/// Writes the tape of a whole run into `folder`. Returns a line that says where it is.
pub(super) fn save_original(tape: &AnyTape, failure: &Failure, folder: &Path) -> String {
    if failure.is_preempted {
        return format!("no tape: {MAY_NOT_REPLAY}");
    }
    match write_tape(folder, ORIGINAL_TAPE, tape.to_json()) {
        Ok(file) => format!("tape:   {}", cargo_test::shown(&file)),
        Err(problem) => format!("warning: this run has no tape: {problem}"),
    }
}

/// The first line of a failing test.
pub(super) fn headline(scenario: &AnyScenario, seed: u64) -> String {
    let order = if scenario.engine() == Engine::Time { "" } else { " under PCT" };
    format!("scenario {} of {} fails with seed {seed:#x}{order}", scenario.name, scenario.subject().name)
}

/// A paragraph on the order of events, if it is not that of time.
pub(super) fn hint_on_order(scenario: &AnyScenario) -> &'static str {
    match scenario.engine() {
        Engine::Time => "",
        Engine::Pct(_) => {
            "PCT reorders events, so a timer can fire at any time. If your protocol relies on clocks,\n\
             as leases do, return true from `trusts_clocks`. Its seeds are then run in the order of time only.\n\n"
        }
    }
}

/// What a test knows of a failure once it has shrunk the run and written its files.
pub(crate) struct Found {
    failure: Failure,
    /// The failure of the shrunk run, and how far it was shrunk.
    shrunk: Option<(Failure, String)>,
    hints: String,
    /// The shrunk run, or else the whole one.
    world: Option<AnyWorld>,
    log_lines: String,
    /// The commands and files.
    foot: String,
}

impl Found {
    /// The text of the failing test. `hints` come before those of the run, and the text ends with `end`.
    pub(crate) fn text(&self, subject: &SubjectInfo, head: &str, hints: &str, end: &str) -> String {
        let shrunk = self.shrunk.as_ref().map(|(failure, summary)| (failure, summary.as_str()));
        let (hints, foot) = (&[hints, &self.hints].concat(), &[&self.foot, end].concat());
        let (world, more) = (self.world.as_ref(), &self.log_lines);
        Screen { shrunk, hints, world, more, foot, ..Screen::new(subject, head, &self.failure) }.text()
    }
}

/// A seed of a test that has failed.
pub(super) struct FailingSeed<'a> {
    pub(super) scenario: &'a AnyScenario,
    pub(super) seed: u64,
    pub(super) failure: &'a Failure,
    /// The work of the test if it passes.
    pub(super) green: u64,
    /// Runs the further seeds that are due. Returns the first seed of each failure so far, the gravest first.
    pub(super) failing_seeds: &'a dyn Fn() -> Vec<u64>,
}

impl FailingSeed<'_> {
    /// Shrinks its run, writes its files, and remembers it. `None` if a graver failure is found meanwhile. `again` is a
    /// remembered failure that is still there.
    pub(super) fn found(&self, again: Option<&Again<'_>>, environment: &Environment) -> Option<Found> {
        let Self { scenario, seed, failure, green, failing_seeds } = *self;
        let is_gravest = &|| failing_seeds().first() == Some(&seed);
        let (folder, mut warnings) = folder_of(scenario, seed, failure, environment);
        let original = scenario.failing_tape(seed, &failure.signature);
        let saved = save_original(&original, failure, &folder);
        let budget = budget::for_shrinking(scenario.subject(), green);
        let known = again.filter(|_| Environment::shrinks().is_none());
        let (mut shrunk, stored) = match known.and_then(|again| Some((again, again.as_shrunk(failure)?))) {
            Some((again, (shrunk, evidence))) => {
                (Some(shrunk), Stored::Before(evidence.map(Box::new), again.stored_line()))
            }
            None => {
                let memory = Memory::of(Check::Seeds(scenario), seed, &original, failure);
                // If two runs of its seed differ, the run cannot be shrunk.
                let shrunk = budget.filter(|_| failure.repeats()).and_then(|budget| {
                    announce(scenario, seed, failure, &saved);
                    shrink_any_seed(scenario, seed, &Effort { may_go_on: is_gravest, ..Effort::of(budget) }).ok()?
                });
                (shrunk, Stored::Now(Box::new(memory)))
            }
        };
        let seeds = failing_seeds();
        let Some(others) = seeds.strip_prefix(&[seed]) else {
            if let Stored::Now(memory) = stored {
                memory.withdraw();
            }
            return None;
        };
        // A test whose budget was enough prints the same text, whatever earlier runs have left.
        if let Some(shrunk) = shrunk.as_mut().filter(|shrunk| shrunk.is_cut) {
            warnings += &cargo_test::warning_line(keep_shorter(&folder, shrunk));
        }
        let saved = Saved { scenario, seed, folder, saved, warnings, budget, stored, others };
        Some(saved.finish(failure, scenario.record(seed).ok(), shrunk))
    }
}

/// The same for the `whole` run of a seed that only `tape` repeats. `green` is the work of the test if it passes.
pub(crate) fn of_tape(
    scenario: &AnyScenario,
    tape: AnyTape,
    whole: (AnyWorld, RunReport),
    (failure, green): (&Failure, u64),
    environment: &Environment,
) -> Found {
    let seed = whole.1.seed;
    let usual = cargo_test::run_folder(environment, tape.subject().name, &tape.label(), seed);
    let Place { path: folder, warning } = Claim::of_tape(&tape).folder(&usual);
    let (saved, warnings) = (save_original(&tape, failure, &folder), cargo_test::warning_line(warning));
    let stored = Stored::Now(Box::new(Memory::of(Check::Seeds(scenario), seed, &tape, failure)));
    let budget = budget::for_shrinking(tape.subject(), green);
    let shrunk = budget.and_then(|budget| {
        announce(scenario, seed, failure, &saved);
        shrink_tape_to(tape, Sizes::default(), &Effort::of(budget)).ok()?
    });
    Saved { scenario, seed, folder, saved, warnings, budget, stored, others: &[] }.finish(failure, Some(whole), shrunk)
}

/// Where a failure is remembered.
enum Stored<'a> {
    /// Its shrunk run is a remembered one. With the counts of its variations if they are for this failure, and the
    /// line that names its file.
    Before(Option<Box<Evidence>>, String),
    Now(Box<Memory<'a>>),
}

/// A failing run whose tape is in its folder.
struct Saved<'a> {
    scenario: &'a AnyScenario,
    seed: u64,
    folder: PathBuf,
    /// The line that names the tape.
    saved: String,
    warnings: String,
    /// For counting variations.
    budget: Option<u64>,
    stored: Stored<'a>,
    /// The seeds of the test's other failures.
    others: &'a [u64],
}

impl Saved<'_> {
    /// Writes the other files, and remembers the failure.
    fn finish(self, failure: &Failure, whole: Option<(AnyWorld, RunReport)>, shrunk: Option<AnyShrunk>) -> Found {
        let Self { scenario, seed, ref folder, saved, warnings, budget, stored, others } = self;
        let known = if let Stored::Before(evidence, _) = &stored { evidence.as_deref().cloned() } else { None };
        let store = |short| match stored {
            Stored::Before(_, line) => line,
            Stored::Now(memory) if failure.is_preempted => {
                memory.withdraw();
                String::new()
            }
            Stored::Now(memory) => memory.complete(short, others),
        };
        let (replay, failure) = (replay_command(seed), failure.clone());
        let is_cut = shrunk.as_ref().map_or(budget.is_none(), |shrunk| shrunk.is_cut || shrunk.steps.1 > SHORT);
        let further = if is_cut && Environment::shrinks() != Some(true) { shrink_line(seed) } else { String::new() };
        let foot = format!("{warnings}replay: {replay}{further}");
        let text = whole.as_ref().and_then(|(world, _)| write_original_text(folder, world, &failure).ok());
        let Some(shrunk) = shrunk else {
            let more = text.map_or_else(String::new, |file| format!("\nmore:   {}", cargo_test::shown(&file)));
            let (world, foot) = (whole.map(|(world, _)| world), format!("{foot}\n{saved}{more}{}", store(None)));
            return Found { failure, shrunk: None, hints: String::new(), world, log_lines: String::new(), foot };
        };
        let world = shrunk.tape.record().ok().map(|(world, _)| world);
        let both = whole.as_ref().zip(world.as_ref());
        let log_lines =
            both.map_or_else(String::new, |((whole, _), short)| lines_only_in(whole.records(), short.records()));
        let page = whole.and_then(|run| original_page(run, &scenario.label(), &replay));
        let written = write_run(folder, &shrunk, &Original { seed, is_changed: false, replay: &replay, page }, None);
        // The failure is remembered even if its other files cannot be written.
        let evidence = written.and_then(|()| match known {
            Some(known) => write_counts(folder, &shrunk, known),
            None => record_variations(folder, &shrunk, Search { may_go_on: &budget::lasts(budget), ..Search::USUAL }),
        });
        let files = match &evidence {
            Ok(_) => format!(
                "\nlook:   open {} in a browser\nfiles:  {}",
                cargo_test::shown(&folder.join(PAGE)),
                cargo_test::shown(folder),
            ),
            Err(problem) => format!("\nwarning: there are no files of this run: {problem}"),
        };
        let evidence = evidence.ok().filter(|evidence| evidence.counts.tried > 0);
        let counts =
            evidence.as_ref().map_or_else(String::new, |it| format!("\n        {}", counts_in_words(it.counts)));
        let stored = store(Some((&shrunk.tape, evidence.as_ref())));
        let summary =
            summary_of(&shrunk, seed) + if shrunk.is_cut { ". Shrinking has used up its budget." } else { "" };
        let (hints, foot) = (warnings_of(&shrunk.tape, &shrunk.failure), [foot, files, counts, stored].concat());
        Found { failure, shrunk: Some((shrunk.failure, summary)), hints, world, log_lines, foot }
    }
}
