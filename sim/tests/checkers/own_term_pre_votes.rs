//! Pre-votes that carry the term of the voter, and so name no election.

use sim::raft::{Entry, Meaning, Node, Role};

use crate::checkers::nodes::{N1, N2};
use crate::checkers::scripted_raft::Deed::{Appends, Becomes, Sends, Votes};
use crate::checkers::scripted_raft::{Actor, verdict, verdict_on};

#[test]
fn such_a_pre_vote_counts_for_the_next_election_of_its_receiver_and_no_other() {
    // n1 shows that it has PreVote, by a request to itself.
    let asks = vec![Votes(4, None), Sends(N1, Meaning::AsksPreVote(0, 0))];
    let granted = |meaning| [(N1, asks.clone()), (N2, vec![Sends(N1, meaning)])];
    let campaigns = |term| [(N1, vec![Votes(term, Some(N1)), Becomes(Role::Candidate)])];
    assert_eq!(verdict(&[&granted(Meaning::GrantsPreVoteInOwnTerm), &campaigns(5)]), "nobody");
    assert_eq!(verdict(&[&granted(Meaning::GrantsPreVoteInOwnTerm), &campaigns(5), &campaigns(6)]), "pre_vote");
    assert_eq!(verdict(&[&granted(Meaning::GrantsPreVote), &campaigns(5)]), "pre_vote");
}

#[test]
fn its_voter_must_compare_the_logs() {
    let asks = |index| {
        let request = (N1, vec![Votes(4, None), Sends(N2, Meaning::AsksPreVote(1, index))]);
        verdict_on::<Node<Actor>>(&[&[(N2, vec![Appends(Entry::other(1)); 2]), request]])
    };
    assert_eq!([asks(2), asks(1)], ["nobody", "election_restriction"]);
}

#[test]
fn only_the_refusal_of_a_pre_vote_may_have_its_term_ignored() {
    let ignored = |meaning| verdict(&[&[(N2, vec![Votes(3, None), Sends(N1, meaning)])]]);
    assert_eq!([Meaning::RefusesPreVote, Meaning::Refuses].map(ignored), ["nobody", "later_terms"]);
}
