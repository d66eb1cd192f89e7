//! Replies that only say where the log of a follower ends.

use sim::raft::{Entry, Meaning};

use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::scripted_raft::Deed::{Appends, Matches, Sends, Votes, Writes};
use crate::checkers::scripted_raft::{elected, replicated, verdict};

#[test]
fn a_position_acknowledges_an_entry_only_if_the_leader_has_it() {
    let counts = |term| {
        let replies = (N2, vec![Appends(Entry::other(term)), Writes, Sends(N1, Meaning::EndsAt(term, 1))]);
        verdict(&[&[(N1, vec![Appends(Entry::other(1))])], &elected(3), &[replies, (N1, vec![Matches(1)])]])
    };
    assert_eq!([counts(1), counts(2)], ["nobody", "progress_order"]);
}

#[test]
fn a_position_must_be_durable_only_if_the_leader_can_count_it() {
    let hurries = |term| {
        let replies = (N2, vec![Appends(Entry::other(term)), Sends(N1, Meaning::EndsAt(term, 1)), Writes]);
        verdict(&[&elected(3), &[(N1, vec![Appends(Entry::other(3))]), replies]])
    };
    assert_eq!([hurries(2), hurries(3)], ["nobody", "promises"]);
}

#[test]
fn a_leader_may_count_a_position_that_was_sent_to_it_before_it_won() {
    let counts = |to| {
        let mut election = elected(2);
        election[1].1.push(Sends(to, Meaning::EndsAt(1, 1)));
        election.insert(0, (N3, vec![Votes(2, None)]));
        verdict(&[&replicated(Entry::other(1)), &election, &[(N1, vec![Matches(1)])]])
    };
    assert_eq!([counts(N1), counts(N3)], ["nobody", "progress_order"]);
}
