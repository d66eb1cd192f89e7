//! The same Raft, if it waits for its writes. It gets the same verdicts.

use sim::Nemesis;
use sim::raft::{Connected, scenario};
use sim::run::run_seed;
use sim::story::{Story, Verdict};
use sim::subject::Synchronous;

use super::Server;
use super::adapter::WAITS;
use super::bug::Bug;

type Waiting = Synchronous<Server>;

/// The checker of each seed that fails.
fn checkers(bug: Bug, seeds: u64) -> impl Iterator<Item = String> {
    let scenario = scenario::<Waiting>(Nemesis::raft(), WAITS + bug as usize);
    (0..seeds).filter_map(move |seed| Some(run_seed(&scenario, seed).expect("a plan").failure?.checker))
}

#[test]
fn the_correct_raft_passes() {
    assert_eq!(checkers(Bug::None, 30).next(), None);
    Story::new::<Waiting>(WAITS, Waiting::RULES).check_classics();
}

#[test]
fn each_checker_that_depends_on_when_a_message_is_handled_finds_its_mistake() {
    for (bug, expected) in [
        (Bug::AnyPongConfirms, "read_confirmation"),
        (Bug::VotesForAnyLog, "election_restriction"),
        (Bug::NeverSticks, "silence"),
        (Bug::LeadsAlone, "check_quorum"),
        (Bug::ForgetsAnswers, "steady_leader"),
        (Bug::SlowHeartbeats, "heartbeats"),
    ] {
        assert!(checkers(bug, 100).any(|checker| checker == expected), "{bug:?}");
    }
}

#[test]
fn a_classic_finds_the_read_that_an_old_reply_confirms() {
    let verdicts = Story::new::<Waiting>(WAITS + Bug::AnyPongConfirms as usize, Waiting::RULES).classics();
    let is_it =
        |name: &str, verdict: &Verdict| name == "late_reply_and_a_read" && matches!(verdict, Verdict::Failed(_));
    assert!(verdicts.iter().any(|(name, verdict)| is_it(name, verdict)), "{verdicts:?}");
}
