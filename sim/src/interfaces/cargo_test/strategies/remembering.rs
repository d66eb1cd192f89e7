//! Remembers the failures of property tests: as tapes, and as the seeds from which proptest has drawn their cases.
//!
//! Only its cases show which plans a property test can have. So its tapes are tried again and again, each time with the
//! faults and settings of all cases so far.

use std::any::Any;
use std::cell::RefCell;
use std::fmt::Debug;
use std::path::PathBuf;

use proptest::test_runner::{FailurePersistence, FileFailurePersistence, PersistedSeed};

use super::shrinking::HAS_PASSED;
use crate::analysis::report::nearby::Search;
use crate::analysis::shrink::{Effort, Sizes, shrink_tape_to};
use crate::interfaces::cargo_test::budget;
use crate::interfaces::cargo_test::remembered::fit::PLANS;
use crate::interfaces::cargo_test::remembered::{Check, Memory, Remembered, files};
use crate::stored::tape::AnyTape;
use sim_engine::base::{Environment, static_name};
use sim_engine::model::findings::Failure;
use sim_engine::simulator::subject::AnyPlan;

/// Variations are costly, and begin anew each time. So they are tried only after so many cases.
const VARIED_AFTER: [u64; 3] = [4, 32, 256];

/// The cases of one subject that a test has run.
#[derive(Default)]
struct Cases {
    /// The type of the subject, and the place of the call.
    of: (&'static str, String),
    /// The first ones.
    plans: Vec<AnyPlan>,
    count: u64,
    work: u64,
    /// The line that names the file, once one has failed. Proptest then tries simpler cases.
    stored: Option<String>,
}

thread_local! {
    static ALL: RefCell<Vec<Cases>> = RefCell::default();
}

/// Called after the run of each case, with its `work` and any `failure` that is not `known`. Returns the line that says
/// where that is stored, after a line break. An error is the text for a remembered failure that is still there.
pub(super) fn after_case(
    (tape, place): (&AnyTape, &str),
    work: u64,
    failure: Option<&Failure>,
    known: &[String],
) -> Result<String, String> {
    if files::folder().is_none() {
        return Ok(String::new());
    }
    ALL.with_borrow_mut(|all| {
        let of = ((tape.subject().type_name)(), place.to_owned());
        let index = all.iter().position(|cases| cases.of == of).unwrap_or(all.len());
        if index == all.len() {
            all.push(Cases { of, ..Cases::default() });
        }
        let cases = &mut all[index];
        if let Some(line) = &cases.stored {
            return Ok(line.clone());
        }
        (cases.count, cases.work) = (cases.count + 1, cases.work + work);
        if cases.plans.len() < PLANS || failure.is_some() {
            cases.plans.push(tape.plan.clone());
        }
        let check = Check::Cases(&cases.plans, known);
        if let Some(failure) = failure {
            return Ok(cases.stored.insert(store(check, tape, failure, cases.work)).clone());
        }
        if cases.count.is_power_of_two()
            && let Err(text) = try_again(check, cases)
        {
            cases.stored = Some(String::new());
            HAS_PASSED.set(true);
            return Err(text + "\nThe case of proptest has passed, so ignore the input that it prints below");
        }
        Ok(String::new())
    })
}

/// An error is the text for a remembered failure that is still there.
fn try_again(check: Check<'_>, cases: &Cases) -> Result<(), String> {
    let all = Remembered::read(check)?;
    let varied = || VARIED_AFTER.contains(&cases.count).then(|| all.vary(cases.work))?;
    let Some(again) = all.play().or_else(|| all.play_originals()).or_else(varied) else { return Ok(()) };
    Err(again.text(&Environment::read()?).trim_start().to_owned())
}

/// Shrinks the run of a failing case as that of a seed, since proptest shrinks only its plan. Then stores both.
fn store(check: Check<'_>, tape: &AnyTape, failure: &Failure, green: u64) -> String {
    let memory = Memory::of(check, tape.seed, tape, failure);
    let budget = budget::for_shrinking(tape.subject(), green).filter(|_| memory.is_open());
    let shrunk = budget.and_then(|budget| shrink_tape_to(tape.clone(), Sizes::default(), &Effort::of(budget)).ok()?);
    let search = Search { may_go_on: &budget::lasts(budget), ..Search::USUAL };
    let evidence = shrunk.as_ref().map(|shrunk| search.count(&shrunk.tape, shrunk.original.as_ref()));
    let evidence = evidence.filter(|evidence| evidence.counts.tried > 0);
    memory.complete(shrunk.as_ref().map(|shrunk| (&shrunk.tape, evidence.as_ref())), &[])
}

/// Writes proptest's seeds into the folder of a test. Reads those of all tests, since it may have had their name.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct SeedsOfCrate(pub(super) PathBuf);

impl SeedsOfCrate {
    fn file(path: &std::path::Path) -> FileFailurePersistence {
        FileFailurePersistence::Direct(static_name(&path.to_string_lossy()))
    }
}

impl FailurePersistence for SeedsOfCrate {
    fn load_persisted_failures2(&self, source: Option<&'static str>) -> Vec<PersistedSeed> {
        let files = files::of_crate(&self.0, "txt");
        files.iter().flat_map(|file| Self::file(file).load_persisted_failures2(source)).collect()
    }

    fn save_persisted_failure2(&mut self, source: Option<&'static str>, seed: PersistedSeed, value: &dyn Debug) {
        // A tape that still fails is reported in a case that has passed.
        if !ALL.with_borrow(|all| all.iter().any(|cases| cases.stored.as_deref() == Some(""))) {
            Self::file(&self.0.join("proptest.txt")).save_persisted_failure2(source, seed, value);
        }
    }

    fn box_clone(&self) -> Box<dyn FailurePersistence> {
        Box::new(self.clone())
    }

    fn eq(&self, other: &dyn FailurePersistence) -> bool {
        other.as_any().downcast_ref() == Some(self)
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}
