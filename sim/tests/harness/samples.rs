//! The runs that `fuzz` makes besides those of its campaign, to find the checkers that apply.

use std::ffi::OsString;
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use sim::choices::Choices;
use sim::command_line::{Program, Protocol};
use sim::{Choice, Scenario, Subject};

use super::plan;
use super::toy::{Habit, Toy};

pub(super) fn fuzz<S: Subject + 'static>(scenario: Scenario<S>, options: &str) -> ExitCode {
    let program = Program::new("test", "1").with(Protocol::new("", [scenario].into_iter().collect()));
    program.run(format!("test fuzz --jobs 1 --no-shrink {options}").split(' ').map(OsString::from))
}

#[test]
fn a_campaign_that_ends_at_its_first_seed_samples_no_other() {
    static RUNS_OF_SEED_2: AtomicU64 = AtomicU64::new(0);
    let number = |choice: &mut Choice| choice.below(u64::MAX);
    let [first, second] = [1, 2].map(|seed| number(&mut Choices::new(seed).plan()));
    let runs_of_seed_2 = |options| {
        let scenario = Scenario::<Toy>::new("toy", "", &[], move |choice| {
            let drawn = number(choice);
            RUNS_OF_SEED_2.fetch_add(u64::from(drawn == second), Relaxed);
            plan(if drawn == first { Habit::Usurps } else { Habit::Chats })
        });
        assert_eq!(fuzz(scenario, options), ExitCode::from(1));
        RUNS_OF_SEED_2.swap(0, Relaxed)
    };
    assert!(runs_of_seed_2("--seeds 1..5") > 1);
    // The thread of the campaign may be ahead of the results.
    assert!(runs_of_seed_2("--seeds 1..5 --fail-fast") <= 1);
}
