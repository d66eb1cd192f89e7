//! The same Raft, if it waits for its writes. It gets the same verdicts.

use sim::faults::{Effect, Fault, Step};
use sim::plan::{Operation, Outside, Plan, TimedOperation};
use sim::raft::{Connected, scenario};
use sim::run::run_seed;
use sim::story::{Story, Verdict};
use sim::subject::Synchronous;
use sim::{Clients, Nemesis, NodeSet, run_plan};

use super::Server;
use super::adapter::WAITS;
use super::bug::Bug;
use super::raft::ELECTION;
use crate::harness::healed::{FAULTS_END_NS, MS, plan};

type Waiting = Synchronous<Server>;

/// The checker of each seed that fails.
fn checkers(bug: Bug, seeds: u64) -> impl Iterator<Item = String> {
    let scenario = scenario::<Waiting>(Nemesis::raft(), WAITS + bug as usize);
    (0..seeds).filter_map(move |seed| Some(run_seed(&scenario, seed).expect("a plan").failure?.checker))
}

#[test]
fn the_correct_raft_passes() {
    sim::check(&scenario::<Waiting>(Nemesis::raft(), WAITS), 30);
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
    let story = Story::new::<Waiting>(WAITS + Bug::AnyPongConfirms as usize, Waiting::RULES);
    let verdict = story.classic("late_reply_and_a_read");
    assert!(matches!(verdict, Verdict::Failed(_)), "{verdict:?}");
}

#[test]
fn a_configuration_that_is_still_being_written_when_the_faults_end_causes_no_false_alarm() {
    let mut plan = Plan { members: NodeSet::all(3), ..plan(4, WAITS, &[Outside::Down]) };
    plan.recovery.iter_mut().for_each(|heal| heal.election_timeout_ns = ELECTION);
    plan.clients = Clients::Closed { count: 0, think_ns: (MS, MS), timeout_ns: MS };
    let stall = Fault::new(NodeSet::all(4), Effect::StallDisk, 30 * MS);
    // The leader has written the second change by then, and its followers have not.
    plan.steps.push(Step::at(FAULTS_END_NS - 8 * MS, stall));
    // n4 becomes a learner, and then a voter.
    for (at_ns, voters) in [(FAULTS_END_NS / 2, NodeSet::all(3)), (FAULTS_END_NS - 10 * MS, NodeSet::all(4))] {
        let operation = Operation::ChangeMembership { voters, learners: NodeSet::all(4).difference(voters) };
        plan.operations.push(TimedOperation { at_ns, operation });
    }
    for seed in 0..20 {
        assert_eq!(run_plan::<Waiting>(&plan, seed).expect("a plan").failure, None, "seed {seed}");
    }
}
