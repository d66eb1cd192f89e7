//! Stores a failure in the folder of its test. No file is ever replaced by another run.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Check, Remembered, Stored, files};
use crate::analysis::run::AnyScenario;
use crate::interfaces::cargo_test;
use crate::stored::tape::{AnyTape, Evidence, Origin, RememberedTape, Seed};
use crate::support::outputs::{Obstacle, Reason, choose, head_of, replace};
use sim_engine::base::caller::{Caller, ExitAction};
use sim_engine::base::{Environment, file_name, short_hash};
use sim_engine::model::findings::{Failure, checker_in};
use sim_engine::model::plan::Engine;

/// What a tape expects if its run hangs or ends the process. Such a run has no failure.
const ENDS_THE_PROCESS: &str = "crash/ends_the_process";

/// A failure that a test has found. It is stored at once, since shrinking takes a while and the user may stop it.
pub(crate) struct Memory<'a> {
    check: Check<'a>,
    whole: AnyTape,
    origin: Origin,
    /// The file that has only the whole run so far. `None` if there is nothing more to store.
    file: Option<PathBuf>,
    is_new: bool,
    /// For the report, after a line break.
    line: String,
}

impl<'a> Memory<'a> {
    /// Stores the `whole` run of `seed`, unless a stored run has the same `failure`: that is taken for the same bug.
    pub(crate) fn of(check: Check<'a>, seed: u64, whole: &AnyTape, failure: &Failure) -> Self {
        files::note_failure();
        let (whole, origin) = (as_stored(check.name(), whole, &failure.signature), origin_of(seed, whole));
        let mut memory = Self { check, whole, origin, file: None, is_new: false, line: String::new() };
        let Some(folder) = files::folder() else { return memory };
        let is_same = |stored: &&Stored| {
            // The first cases of a property test may lack the faults that the short run needs.
            let original = stored.original.iter().filter(|_| matches!(check, Check::Cases(..)));
            let runs = stored.run.iter().chain(original).filter(|run| failure.has_signature(&run.expects));
            runs.filter_map(|run| stored.again(check, run)).any(|again| again.failure.signature == failure.signature)
        };
        let stored = Remembered::read(check).map(|remembered| remembered.all).unwrap_or_default();
        if let Some(stored) = stored.iter().find(is_same) {
            // An earlier test was stopped before it had shrunk this very run, and nobody has edited the file.
            let json = memory.whole.to_json_from(&stored.content.origin, None, None);
            memory.file = (head_of(&stored.file) == Some(json)).then(|| stored.file.clone());
            (memory.origin, memory.line) = (stored.content.origin.clone(), stored.line());
            return memory;
        }
        (memory.file, memory.line) = store(&folder, &memory.whole, &memory.origin);
        Self { is_new: true, ..memory }
    }

    /// Adds the `short` run if the test would try it, and the seeds of `other` failures. Returns a line for the report,
    /// after a line break, or nothing.
    pub(crate) fn complete(mut self, short: Option<(&AnyTape, Option<&Evidence>)>, others: &[u64]) -> String {
        let Some(file) = self.file else { return self.line };
        let known = self.origin.other_seeds.clone();
        self.origin.other_seeds.extend(others.iter().copied().map(Seed).filter(|seed| !known.contains(seed)));
        let json = short.map(|(short, evidence)| {
            as_stored(self.check.name(), short, &short.expects).to_json_from(&self.origin, Some(&self.whole), evidence)
        });
        let still_fails = |json: &String| {
            let stored = RememberedTape::read(json).and_then(|content| Stored::new(self.check, file.clone(), content));
            stored.is_ok_and(|(it, _)| it.run.as_ref().is_some_and(|run| it.again(self.check, run).is_some()))
        };
        let json = json.filter(still_fails).unwrap_or_else(|| self.whole.to_json_from(&self.origin, None, None));
        // If this fails, the file still has the whole run.
        let _ = replace(&file, &json);
        self.line
    }

    /// True if [`complete`](Self::complete) would store something.
    #[cfg(feature = "proptest")]
    pub(crate) fn is_open(&self) -> bool {
        self.file.is_some()
    }

    /// Called if the test reports a graver failure instead. The file of that one gets this seed.
    pub(crate) fn withdraw(self) {
        let _ = self.file.filter(|_| self.is_new).map(fs::remove_file);
    }
}

fn as_stored(scenario: &str, tape: &AnyTape, expects: &str) -> AnyTape {
    AnyTape { scenario: scenario.to_owned(), expects: expects.to_owned(), ..tape.clone() }
}

fn origin_of(seed: u64, whole: &AnyTape) -> Origin {
    let message_kinds = whole.subject().message_kinds.iter().map(|kind| (*kind).to_owned()).collect();
    Origin { seed: Seed(seed), under_pct: whole.plan.engine != Engine::Time, message_kinds, ..Origin::default() }
}

/// Writes `whole` to a new file, unless one has the same text. Returns that file, and a line for the report.
fn store(folder: &Path, whole: &AnyTape, origin: &Origin) -> (Option<PathBuf>, String) {
    let json = whole.to_json_from(origin, None, None);
    // Branches of a repository then seldom give one name to different runs.
    let usual = folder.join(file_name(&format!("{}-{:08x}", checker_in(&whole.expects), short_hash(&json))) + ".json");
    let is_taken = |file: &Path| file.symlink_metadata().is_ok() && head_of(file).as_ref() != Some(&json);
    let obstacle = |file: &Path| is_taken(file).then(|| Obstacle(file.to_owned(), Reason::OtherContent));
    let file = choose(&usual, &usual, true, &obstacle).path;
    let shown = cargo_test::shown(&file);
    match replace(&file, &json) {
        Ok(()) => (Some(file), format!("\nstored: {shown} (commit it)")),
        Err(error) => (None, format!("\nwarning: this failure is not remembered: {shown}: {error}")),
    }
}

/// Stores a run that hangs or ends the process. Its report does that, maybe on another thread.
#[derive(Default)]
pub(crate) struct OnExit(Option<Arc<Path>>);

impl OnExit {
    pub(crate) fn new(environment: &Environment) -> Self {
        Self(files::folder().filter(|_| environment.only_replayed().is_none()).map(Arc::from))
    }

    /// For the runs of `seed`, until the result is dropped.
    pub(crate) fn of_seed(&self, scenario: &AnyScenario, seed: u64) -> Option<ExitAction> {
        let scenario = self.0.is_some().then(|| scenario.clone())?;
        self.of_run(scenario.name, seed, Box::new(move || scenario.tape(seed, scenario.plan(seed))))
    }

    pub(crate) fn of_run(
        &self,
        scenario: &'static str,
        seed: u64,
        tape: Box<dyn Fn() -> AnyTape + Send>,
    ) -> Option<ExitAction> {
        let folder = self.0.clone()?;
        Some(Caller::current().before_exit(Box::new(move || {
            let whole = as_stored(scenario, &tape(), ENDS_THE_PROCESS);
            store(&folder, &whole, &origin_of(seed, &whole)).1
        })))
    }
}
