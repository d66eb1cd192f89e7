//! Remembers the failures of a test as tapes in the user's crate, and tries them in its later runs.
//!
//! In the run of a tape, any failure of the expected checker counts, since an edit may have changed its text. In a
//! variation, only the expected signature does. Other failures are left to the seeds.

mod files;
mod fit;

use std::path::PathBuf;

pub use self::files::do_not_remember;
pub(super) use self::files::folder;
use super::screen::{Screen, files_of};
use crate::analysis::report::nearby::{Nearby, Search};
use crate::analysis::run::AnyScenario;
use crate::analysis::shrink::{AnyShrunk, as_it_is};
use crate::interfaces::cargo_test;
use crate::stored::tape::{AnyTape, Evidence, MAX_BYTES, Origin, label};
use crate::support::outputs::replace;
use crate::support::text_file;
use sim_engine::base::{Environment, one_line, sort_by_key};
use sim_engine::model::findings::{Class, Failure, checker_in, for_any_checkout};
use sim_engine::model::plan::{Decisions, Engine, Otherwise, Pct};

/// The variations of all tapes together may cost the work of the test's seeds divided by this number.
const SHARE: u64 = 3;

/// The remembered failures that fit a check of a test.
#[derive(Default)]
pub(crate) struct Remembered(Vec<Stored>);

/// A remembered failure.
pub(crate) struct Stored {
    file: PathBuf,
    tape: AnyTape,
    evidence: Option<Evidence>,
    /// The seed that has failed, and its scenario with the order of events that it had.
    pub(super) seed: u64,
    pub(super) scenario: AnyScenario,
}

/// A remembered failure that is still there.
pub(crate) struct Again<'a> {
    pub(super) stored: &'a Stored,
    failure: Failure,
    /// `None` if the run of the tape itself fails.
    nearby: Option<Nearby>,
}

impl Remembered {
    /// Reads the tapes of the current test. A test that replays one seed has none.
    pub(crate) fn read(scenario: &AnyScenario, environment: &Environment) -> Self {
        let Some(folder) = folder().filter(|_| environment.seed.is_none()) else { return Self::default() };
        let mut all = Vec::new();
        for file in files::tapes_in(&folder) {
            let json = text_file::read_at_most(&file, MAX_BYTES).map_err(|error| unreadable(&error));
            let stored = json.and_then(|json| Stored::read(scenario, file.clone(), &json));
            files::note_use(&file, stored.map(|stored| all.push(stored)));
        }
        Self(all)
    }

    /// Plays each tape, and returns the gravest failure that is still there.
    pub(crate) fn play(&self) -> Option<Again<'_>> {
        let again = |stored| Some(Again { stored, failure: Stored::failure(stored)?, nearby: None });
        let mut all: Vec<Again<'_>> = self.0.iter().filter_map(again).collect();
        sort_by_key(&mut all, |again| (again.failure.class(), !again.failure.code.shows_harm()));
        all.into_iter().next()
    }

    /// Tries variations of the tapes, since an edit may only have moved a bug. `work` is what the seeds have cost.
    pub(crate) fn vary(&self, work: u64) -> Option<Again<'_>> {
        let mut left = work / SHARE;
        (0..).zip(&self.0).find_map(|(done, stored)| {
            let budget = left / (self.0.len() as u64 - done);
            let (spent, nearby) = Search::find_within(&stored.tape, stored.evidence.as_ref(), budget);
            left = left.saturating_sub(spent);
            let nearby = nearby.filter(|nearby| !stored.is_known(&nearby.failure))?;
            Some(Again { stored, failure: nearby.failure.clone(), nearby: Some(nearby) })
        })
    }
}

fn unreadable(problem: &dyn ToString) -> String {
    format!("it cannot be read ({})", one_line(&problem.to_string()))
}

impl Stored {
    /// An error says why `scenario` cannot try the tape in `json`.
    fn read(scenario: &AnyScenario, file: PathBuf, json: &str) -> Result<Self, String> {
        let subject = label(json).map_err(|error| unreadable(&error))?.subject;
        if subject != scenario.subject().name {
            return Err(format!("the test no longer checks {}", one_line(&subject)));
        }
        let (Origin { seed, under_pct, settings: drawn_then }, own) =
            Origin::read(json).map_err(|error| unreadable(&error))?;
        let scenario = match under_pct && scenario.engine() == Engine::Time {
            true => scenario.clone().under(Engine::Pct(Pct::USUAL)),
            false => scenario.clone(),
        };
        let drawn = fit::drawn_settings(&scenario, seed, drawn_then.as_ref().unwrap_or(&own));
        let drawn = drawn.ok_or("the test no longer has its settings")?;
        let mut tape = AnyTape::for_test(json, drawn, drawn_then.is_some()).map_err(|error| unreadable(&error))?;
        if tape.scenario != scenario.name {
            return Err(format!("the test no longer has the scenario {}", one_line(&tape.scenario)));
        }
        if let Some(part) = fit::lacking(&scenario, seed, &tape.plan, &tape.decisions) {
            return Err(format!("the test no longer has {part}"));
        }
        // The test says which checkers are off.
        tape.plan.without = scenario.source.own_opt_outs();
        let fits = |evidence: &Evidence| {
            let plan = evidence.test.as_ref().and_then(|test| test.plan.as_ref());
            let plan = plan.map(|plan| plan.with_settings(tape.plan.settings.clone()));
            plan.is_none_or(|plan| fit::lacking(&scenario, seed, &plan, &Decisions::default()).is_none())
        };
        let evidence = Evidence::read(json).map_err(|error| unreadable(&error))?.filter(fits);
        Ok(Self { file, tape, evidence, seed, scenario })
    }

    /// The failure of the tape's run, if it is one of the expected checker.
    fn failure(&self) -> Option<Failure> {
        let failure = self.tape.run_once().ok()?.failure?;
        let is_expected =
            failure.has_signature(&self.tape.expects) || failure.checker == checker_in(&self.tape.expects);
        (is_expected && !self.is_known(&failure)).then_some(failure)
    }

    fn is_known(&self, failure: &Failure) -> bool {
        self.scenario.source.known.iter().any(|signature| failure.has_signature(signature))
    }
}

impl Again<'_> {
    /// The seed that has found the failure.
    pub(crate) fn seed(&self) -> u64 {
        self.stored.seed
    }

    /// True if the seed that has found the failure still finds it.
    pub(super) fn has_failing_seed(&self) -> bool {
        let Stored { scenario, seed, .. } = self.stored;
        scenario.run_once(*seed).is_ok_and(|run| run.failure.is_some_and(|it| it.signature == self.failure.signature))
    }

    /// The remembered run as the result of shrinking `failure`, so that a test need not shrink that again. `None` if it
    /// is another failure, or if the test was stopped before it could shrink it.
    pub(super) fn as_shrunk(&self, failure: &Failure) -> Option<(AnyShrunk, Evidence)> {
        let evidence = self.stored.evidence.clone().filter(|_| failure.signature == self.failure.signature)?;
        let tape = AnyTape { expects: failure.signature.clone(), ..self.stored.tape.clone() };
        Some((as_it_is(tape).ok()??, evidence))
    }

    /// The line of a report that names the file, after a line break.
    pub(super) fn stored_line(&self) -> String {
        files::note_failure();
        format!("\nstored: {} (delete it to forget this run)", cargo_test::shown(&self.stored.file))
    }

    /// The text of the failing test.
    pub(crate) fn text(&self, environment: &Environment) -> String {
        let Stored { tape, seed, scenario, .. } = self.stored;
        let (world, how) = match &self.nearby {
            Some(nearby) => (nearby.record(), "a variation of a remembered run: the bug has only moved"),
            None => (tape.record().ok().map(|(world, _)| world), "a remembered run"),
        };
        let head = format!("scenario {} of {} fails in {how}", scenario.name, scenario.subject().name);
        let folder = cargo_test::run_folder(environment, tape.subject().name, "remembered", *seed);
        let files = world.as_ref().map_or_else(String::new, |world| files_of(world, &self.failure, &head, &folder));
        let foot = format!("replay: {}{files}{}", cargo_test::plain_command(), self.stored_line());
        Screen { world: world.as_ref(), foot: &foot, ..Screen::new(scenario.subject(), &head, &self.failure) }.text()
    }
}

/// Stores the failure of `seed`: the first of `tapes` that fails, and that a later run of the test would try. Returns
/// a line for the report, after a line break, or nothing.
pub(super) fn store(scenario: &AnyScenario, seed: u64, tapes: &[(&AnyTape, Option<&Evidence>)]) -> String {
    files::note_failure();
    let Some(folder) = folder() else { return String::new() };
    let (under_pct, drawn) = (scenario.engine() != Engine::Time, fit::as_value(&scenario.plan(seed).settings));
    let origins = [None, drawn].map(|settings| Origin { seed, under_pct, settings });
    for ((tape, evidence), origin) in tapes.iter().flat_map(|tape| origins.iter().map(move |origin| (tape, origin))) {
        let tape = AnyTape { expects: for_any_checkout(&tape.expects), ..(*tape).clone() };
        let (file, json) = (files::file_of(&folder, &tape), tape.to_json_from(origin, *evidence));
        let failure = Stored::read(scenario, file.clone(), &json).ok().and_then(|stored| stored.failure());
        // A shrunk run withholds messages and timers for any time. The user's own checks may rely on less.
        let is_unfair = |failure: &Failure| {
            let is_spelled_out = tape.decisions.otherwise == Otherwise::Nothing;
            is_spelled_out && failure.code.has_users_text() && tape.plan.settings.trusts_clocks()
        };
        if failure.is_some_and(|failure| failure.class() < Class::Divergence && !is_unfair(&failure)) {
            let shown = cargo_test::shown(&file);
            return match replace(&file, &json) {
                Ok(()) => format!("\nstored: {shown} (commit it)"),
                Err(error) => format!("\nwarning: this failure is not remembered: {shown}: {error}"),
            };
        }
    }
    "\nwarning: this failure is not remembered, since no tape of the test's scenario repeats it".to_owned()
}
