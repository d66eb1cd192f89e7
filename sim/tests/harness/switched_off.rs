//! Checkers that are switched off.

use sim::shrink::{Shrinking, shrink_seed};
use sim::tape::Tape;
use sim::{Scenario, replay_tape, run_seed};

use crate::harness::toy::{Habit, Toy};
use crate::harness::{plan, scenario};

fn usurpers() -> Scenario<Toy> {
    scenario(Habit::Usurps)
}

fn failing_checker(scenario: &Scenario<Toy>) -> Option<String> {
    run_seed(scenario, 1).expect("a plan").failure.map(|failure| failure.checker)
}

#[test]
fn a_run_goes_on_where_a_checker_that_is_off_would_have_ended_it() {
    assert_eq!(failing_checker(&usurpers()).as_deref(), Some("election_safety"));
    assert_eq!(failing_checker(&usurpers().without(&["one_vote"])).as_deref(), Some("election_safety"));
    assert_eq!(failing_checker(&usurpers().without(&["one_vote", "election_safety"])), None);
    assert_eq!(failing_checker(&usurpers().without(&["one_vote"]).without(&["election_safety"])), None);
}

#[test]
fn a_run_that_no_checker_objects_to_is_the_same_without_any_of_them() {
    let run = |scenario: &Scenario<Toy>| run_seed(scenario, 3).expect("a plan");
    let whole = run(&scenario(Habit::Chats));
    for checker in sim::checkers::ALL.iter().filter(|checker| checker.name != "runaway") {
        assert_eq!(run(&scenario(Habit::Chats).without(&[checker.name])), whole, "{}", checker.name);
    }
}

#[test]
fn names_that_cannot_be_switched_off_are_refused() {
    for (name, words) in
        [("two_votes", "there is no checker or fault class 'two_votes'"), ("runaway", "cannot be switched off")]
    {
        let problem = run_seed(&usurpers().without(&["one_vote", name]), 1).expect_err("it is refused");
        assert!(problem.to_string().contains(words), "{problem}");
    }
}

#[test]
fn a_tape_carries_what_was_off() {
    let scenario = scenario(Habit::Refuses).without(&["election_safety", "silence"]);
    let shrunk = shrink_seed(&scenario, 1, &Shrinking::usual()).expect("a plan").expect("it fails");
    let json = shrunk.tape.write::<Toy>();
    assert!(json.contains("\"scenario\": \"toy\",\n  \"without\"") || json.contains("\"without\": [\n"), "{json}");
    assert_eq!(Tape::read::<Toy>(&json).expect("a tape"), shrunk.tape);

    let usurped = shrink_seed(&usurpers(), 1, &Shrinking::usual()).expect("a plan").expect("it fails").tape;
    let failure = |tape: &Tape<u8>| replay_tape::<Toy>(&tape.write::<Toy>()).expect("a tape").failure;
    assert!(failure(&usurped).is_some());
    assert_eq!(failure(&usurped.without(&["election_safety"])), None);
}

#[test]
fn a_tape_that_names_an_unknown_checker_is_refused() {
    let tape = Tape {
        scenario: "toy".to_owned(),
        seed: 1,
        expects: "clean".to_owned(),
        plan: plan(Habit::Chats),
        decisions: sim::tape::Decisions::default(),
    };
    let problem = replay_tape::<Toy>(&tape.without(&["two_votes"]).write::<Toy>()).expect_err("it is refused");
    assert!(problem.to_string().contains("there is no checker or fault class 'two_votes'"), "{problem}");
}
