//! What works for the runs of any subject works for those of a program.

use std::process::Command;

use sim::explain::explain_tape;
use sim::program::Process;
use sim::run::record_tape;
use sim::shrink::{Shrinking, shrink_seed, write_folder};
use sim::tape::{Otherwise, Tape};
use sim::{Campaign, Nemesis, Plan, Scenario, spell_out};

use super::Sample;
use super::register::{Habit, scenario};

/// The runs of so many seeds, with few events each.
fn hash(jobs: u16) -> String {
    let scenario = scenario(Habit::Sound, Nemesis { duration: (2, 4), ..Nemesis::crashes() });
    let report = Campaign { seeds: 0..500, jobs: jobs.into(), fail_fast: false }.run(&scenario, |_| true);
    let report = report.expect("plans");
    assert_eq!(report.failures, []);
    format!("{} events, hash {:#x}", report.totals.events, report.trace_hash)
}

#[test]
#[ignore = "for the test below, which calls it in another process"]
fn the_hash_of_another_process() {
    println!("{}", hash(1));
}

#[test]
fn five_hundred_seeds_have_one_hash_with_one_thread_with_two_and_in_another_process() {
    let expected = hash(1);
    assert_eq!(hash(2), expected);
    let mut other = Command::new(std::env::current_exe().expect("this test"));
    other.args(["harness::program::whole_runs::the_hash_of_another_process", "--exact", "--ignored", "--nocapture"]);
    let output = other.output().expect("this test runs again");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains(&expected), "{expected}, but the other process says {text}");
}

/// Shrinking starts from such a tape, in which most steps are some nanoseconds later than in the run.
#[test]
fn a_tape_that_spells_out_a_run_keeps_the_order_of_its_tasks() {
    let scenario = scenario(Habit::Sound, Nemesis::crashes());
    let sent = |tape: &Tape<_>| -> Vec<_> {
        let (world, _) = record_tape::<Process<Sample>>(tape).expect("a plan");
        world.records().iter().flat_map(|record| &record.sent).map(|sent| (sent.to, sent.says.clone())).collect()
    };
    for seed in 0..10 {
        let plan = Plan { recovery: None, ..scenario.plan(seed) };
        let tape = Tape { scenario: String::new(), seed, expects: String::new(), plan, decisions: Default::default() };
        assert!(sent(&tape) == sent(&spell_out::<Process<Sample>>(&tape).expect("a plan")), "seed {seed}");
    }
}

/// One node, which answers before its write is durable.
fn hasty() -> Scenario<Process<Sample>> {
    scenario(Habit::Hasty, Nemesis { nodes: vec![(1, 1)], ..Nemesis::crashes() })
}

#[test]
#[expect(unused_qualifications, reason = "the generated test names everything by its whole path")]
fn a_program_that_answers_before_its_write_is_durable_fails_in_a_handful_of_steps() {
    let campaign = Campaign { seeds: 0..100, jobs: 1, fail_fast: true };
    let failures = campaign.run(&hasty(), |_| true).expect("plans").failures;
    let (seed, failure) = failures.first().expect("a failure");
    assert_eq!(failure.checker, "linearizability");
    let shrunk = shrink_seed(&hasty(), *seed, &Shrinking::usual()).expect("a plan").expect("a failure");
    // The request to write, the crash, the restart, and the request to read.
    assert!(shrunk.steps.1 <= 4 && shrunk.tape.decisions.otherwise == Otherwise::Nothing, "{:?}", shrunk.steps);

    let tape = shrunk.tape.write::<Process<Sample>>();
    assert_eq!(Tape::read::<Process<Sample>>(&tape).as_ref(), Ok(&shrunk.tape));
    // This is how the generated test names the program.
    let replay = sim::replay_tape::<sim::program::Process<main::harness::program::Sample>>;
    assert_eq!(replay(&tape).expect("a tape").failure, Some(shrunk.failure.clone()));

    let explained = explain_tape::<Process<Sample>>(&shrunk.tape, &shrunk.failure).expect("a plan");
    let needed: Vec<&str> = explained.necessary.iter().map(|part| part.words.as_str()).collect();
    // A node also goes down if its write fails.
    assert!(needed.iter().any(|part| part.contains("crash") || part.contains("a node that stops")), "{needed:?}");

    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("program");
    write_folder::<Process<Sample>>(&folder, &shrunk, "again").expect("the test's folder can be written to");
    let test = std::fs::read_to_string(folder.join("test.rs")).expect("it was written");
    assert!(
        test.contains("A test in `main` itself")
            && test.contains("sim::check_tape::<sim::program::Process<main::harness::program::Sample>>("),
        "{test}"
    );
}
