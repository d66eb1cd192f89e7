//! A vote is what a server sends or counts for itself, not any value in the field for its vote.

use sim::NodeId;
use sim::raft::{Entry, Meaning, Node};
use sim::subject::Promise;

use crate::checkers::freedoms::checker;
use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{Crashes, Promises, Shows, Votes, WakesWith};
use crate::checkers::puppets::{Act, play, shows};
use crate::checkers::scripted_raft::{Actor, Deed, elected, replicated, verdict_on};

fn sends(term: u64, candidate: NodeId) -> Act {
    Promises(Promise::Vote { term, candidate })
}

/// The checker that rejects these acts of n2.
fn verdict(first: &[Act], then: &[Act]) -> String {
    checker(play(first.iter().chain(then).map(|act| (N2, act.clone())).collect()))
}

/// It votes for `candidate` in term 1, and then writes only the next term.
fn writes_term(candidate: NodeId) -> [Act; 3] {
    [Votes(1, Some(candidate)), Shows(shows(1).voted_for(candidate)), Votes(2, Some(candidate))]
}

#[test]
fn the_term_may_be_written_before_the_vote() {
    for old in [N1, N2] {
        assert_eq!(verdict(&writes_term(old), &[Votes(2, None)]), "nobody");
        assert_eq!(verdict(&writes_term(old), &[Votes(2, Some(N3)), sends(2, N3)]), "nobody");
    }
}

#[test]
fn a_crash_between_the_two_writes_casts_no_vote() {
    for old in [N1, N2] {
        let votes = [Crashes, Shows(shows(2).voted_for(N3)), Votes(2, Some(N3)), sends(2, N3)];
        assert_eq!(verdict(&writes_term(old), &votes), "nobody");
        assert_eq!(verdict(&writes_term(old), &[WakesWith(2, None)]), "nobody");
    }
}

#[test]
fn the_same_vote_as_in_the_last_term_binds_once_it_is_sent() {
    for loses in [Votes(2, None), Votes(2, Some(N3)), WakesWith(2, None)] {
        assert_eq!(verdict(&writes_term(N1), &[sends(2, N1), loses]), "one_vote");
    }
}

#[test]
fn the_same_vote_as_in_the_last_term_binds_once_it_is_counted() {
    let counts = || Shows(shows(2).voted_for(N2).campaigns());
    assert_eq!(verdict(&writes_term(N2), &[counts(), Votes(2, None)]), "one_vote");
    assert_eq!(verdict(&writes_term(N2), &[Crashes, counts(), Votes(2, None)]), "one_vote");
    assert_eq!(verdict(&[Votes(1, Some(N2)), counts()], &[Votes(2, Some(N2)), Votes(2, None)]), "one_vote");
}

#[test]
fn a_sent_vote_may_not_be_cleared_before_the_next_term_is_written() {
    assert_eq!(verdict(&[Votes(1, Some(N1)), sends(1, N1)], &[Votes(1, None), Votes(2, None)]), "one_vote");
}

#[test]
fn a_vote_that_was_never_sent_may_move_if_the_subject_shows_what_it_sends() {
    let moves = |first| [Shows(shows(2).voted_for(first)), Shows(shows(2).voted_for(N3))];
    let earlier = [Votes(1, Some(N3)), sends(1, N3)];
    assert_eq!(verdict(&earlier, &moves(N1)), "nobody");
    assert_eq!(verdict(&earlier, &moves(N2)), "one_vote", "its own vote needs no message");
    assert_eq!(verdict(&writes_term(N1), &moves(N1)), "one_vote", "it may have been sent");
}

#[test]
fn a_vote_for_a_candidate_with_an_older_log_is_wrong_once_it_is_sent() {
    let answers = |last, meaning| {
        let mut election = elected(1);
        let grants = election[1].1.split_off(2);
        election.insert(2, (N2, grants));
        let campaigns = (N3, vec![Deed::Votes(2, Some(N3)), Deed::Writes]);
        let asks = (N3, vec![Deed::Sends(N2, Meaning::AsksVote(last, last))]);
        let steps = [campaigns, asks, (N2, vec![Deed::Writes]), (N2, vec![Deed::Sends(N3, meaning)])];
        verdict_on::<Node<Actor>>(&[&election, &replicated(Entry::other(1)), &steps])
    };
    assert_eq!([answers(0, Meaning::Refuses), answers(1, Meaning::GrantsVote)], ["nobody"; 2]);
    assert_eq!(answers(0, Meaning::GrantsVote), "election_restriction");
}
