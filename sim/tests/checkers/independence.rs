//! A checker that is switched off makes no other one wrong.

use sim::NodeId;
use sim::subject::Promise;

use crate::checkers::advice::{check_three_seeds, output_of};
use crate::checkers::freedoms::checker;
use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{Answers, IsAsked, Promises, Rewrites, Shows, Votes};
use crate::checkers::puppets::{Act, Manners, play_with, shows};
use crate::checkers::scripted_raft::{self, Deed, scenario_of};
use crate::checkers::whole_runs::{elected, then};

fn verdict(without: &'static [&'static str], acts: Vec<(NodeId, Act)>) -> String {
    checker(play_with(Manners { without, ..Manners::default() }, acts))
}

/// n1 commits and answers a command. `hides` keeps its entry from the checkers.
fn commits_unseen(hides: Act) -> Vec<(NodeId, Act)> {
    then(elected(N1, 1, N2, &[]), [(N1, IsAsked), (N1, hides), (N1, Answers(Some(1)))])
}

#[test]
fn a_snapshot_of_unknown_entries_fails_only_its_own_checker() {
    let acts = || commits_unseen(Shows(shows(1).voted_for(N1).leads().log(&[1]).committed(1).applied(1).compacted(1)));
    assert_eq!(verdict(&[], acts()), "snapshots");
    assert_eq!(verdict(&["snapshots"], acts()), "nobody");
    assert_eq!(verdict(&["snapshots"], then(acts(), [(N3, Shows(shows(1).leads()))])), "election_safety");
}

#[test]
fn a_hole_in_a_log_fails_only_its_own_checker() {
    let commits = || Shows(shows(1).voted_for(N1).leads().log(&[1]).committed(1));
    let acts = || commits_unseen(Act::Both(Box::new([commits(), Rewrites(&[])])));
    assert_eq!(verdict(&["snapshots"], acts()), "log_matching");
    assert_eq!(verdict(&["log_matching"], acts()), "nobody");
    assert_eq!(verdict(&["snapshots", "log_matching"], commits_unseen(commits())), "durability", "it has no hole");
}

#[test]
fn a_second_vote_counts_as_sent() {
    let votes = |candidate| vec![(N2, Votes(1, Some(candidate))), (N2, Promises(Promise::Vote { term: 1, candidate }))];
    let wins = |before| then(before, elected(N1, 1, N2, &[]));
    assert_eq!(verdict(&["one_vote"], wins(then(votes(N3), votes(N1)))), "nobody");
    assert_eq!(verdict(&["one_vote"], wins(votes(N3))), "election_quorum");
}

#[test]
#[ignore = "the next test starts it"]
fn passes_with_and_without_unseen_entries() {
    for deeds in [vec![Deed::Commits(1), Deed::Compacts(1, 1)], vec![]] {
        check_three_seeds(&scenario_of(&[&scripted_raft::elected(1), &[(N1, deeds)]]), &["snapshots"]);
    }
}

#[test]
fn a_test_names_the_checkers_that_have_skipped_a_part_of_a_run() {
    let text = output_of("checkers::independence::passes_with_and_without_unseen_entries");
    for words in ["checked only in part", "in part: 3.", "snapshots and log_matching on promises,"] {
        assert_eq!(text.matches(words).count(), 1, "{words}: {text}");
    }
}
