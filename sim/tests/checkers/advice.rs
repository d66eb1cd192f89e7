//! Under `sim::raft`, a deviation that can cost only time is counted, and the run goes on.

use std::process::Command;

use sim::raft::{Meaning, Node, NodeId, Role};
use sim::subject::Synchronous;
use sim::tape::{Decisions, Tape};
use sim::{Scenario, replay_tape, run_tape};

use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::scripted_raft::Deed::{Becomes, Sends, Votes, Writes};
use crate::checkers::scripted_raft::{Actor, Step, elected, scenario_of, verdict, verdict_on};

type Lenient = Synchronous<Node<Actor<false>>>;

/// In term 1, n3 votes for n2, and then for `second`.
fn votes_again(second: NodeId) -> [Step; 2] {
    [N2, second].map(|to| (N3, vec![Votes(1, Some(to)), Writes, Sends(to, Meaning::GrantsVote)]))
}

#[test]
fn a_second_vote_is_advice_only_if_its_candidate_leads_already() {
    assert_eq!(verdict_on::<Lenient>(&[&elected(1), &votes_again(N1)]), "nobody");
    assert_eq!(verdict_on::<Lenient>(&[&elected(1)[..2], &votes_again(N1)]), "one_vote");
    assert_eq!(verdict_on::<Lenient>(&[&elected(1), &votes_again(N3)]), "one_vote");
    assert_eq!(verdict(&[&elected(1), &votes_again(N1)]), "one_vote", "with strict rules");
}

#[test]
fn advice_hides_no_later_failure() {
    let steps = [&elected(1)[..], &votes_again(N1), &[(N3, vec![Votes(2, Some(N3)), Writes, Becomes(Role::Leader)])]];
    assert_eq!([verdict(&steps), verdict_on::<Lenient>(&steps)], ["one_vote", "election_safety"]);
}

#[test]
fn a_tape_that_expects_advice_fails() {
    let plan = scenario_of::<Lenient>(&[&elected(1), &votes_again(N1)]).plan(1);
    let expects = "one_vote/vote_for_leader/moved_vote".to_owned();
    let mut tape = Tape { scenario: "script".to_owned(), seed: 1, expects, plan, decisions: Decisions::default() };
    for report in [run_tape::<Lenient>(&tape).unwrap(), replay_tape::<Lenient>(&tape.write::<Lenient>()).unwrap()] {
        assert_eq!(report.failure.expect("a failure").signature, tape.expects);
    }
    tape.expects = "one_vote/vote_for_leader/forgotten_vote".to_owned();
    assert_eq!(run_tape::<Lenient>(&tape).unwrap().failure, None);
}

#[test]
#[ignore = "the next test starts it"]
fn passes_with_advice() {
    check_three_seeds(&scenario_of::<Lenient>(&[&elected(1), &votes_again(N1)]), &[]);
}

pub(crate) fn check_three_seeds(scenario: &Scenario<Lenient>, without: &[&str]) {
    let mut plan = scenario.plan(0);
    // The script needs the order of time.
    plan.network.keeps_order = true;
    sim::check(&Scenario::<Lenient>::new("script", "", &[], move |_| plan.clone()).without(without), 3);
}

/// All that the ignored test of this name prints, in one line. It must pass.
pub(crate) fn output_of(name: &str) -> String {
    let mut test = Command::new(std::env::current_exe().expect("this program"));
    test.args(["--exact", "--ignored", "--show-output", name]);
    let output = test.env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS").output().expect("it starts");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_test_shows_advice_once_with_its_count_and_a_seed() {
    let text = output_of("checkers::advice::passes_with_advice");
    assert_eq!(text.matches("advice of").count(), 1, "{text}");
    assert!(text.contains("advice of one_vote, in seed 0x0 and 2 more: n3 moves"), "{text}");
}
