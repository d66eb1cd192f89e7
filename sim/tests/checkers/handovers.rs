//! A leader asks a server to campaign at once only if that server has a vote, and has acknowledged the leader's whole
//! log.

use sim::subject::Membership;
use sim::checkers::handovers::{asked, to_voter};

use crate::checkers::configurations::{joint, voters, with_learners};
use crate::checkers::verdicts::{N1, N2, assert_rejected};

#[test]
fn a_server_that_lacks_the_last_entry_may_not_be_asked() {
    assert_rejected(
        asked(N1, N2, 7, 6),
        "handovers",
        &["n1 sends TimeoutNow to n2", "only up to index 6", "ends at index 7"],
    );
}

#[test]
fn a_server_that_has_acknowledged_nothing_in_this_term_may_not_be_asked() {
    assert_rejected(asked(N2, N1, 1, 0), "handovers", &["n2", "n1"]);
}

#[test]
fn a_server_with_the_whole_log_may_be_asked_even_if_it_has_acknowledged_more_since() {
    assert!(asked(N1, N2, 7, 7).is_ok());
    assert!(asked(N1, N2, 7, 8).is_ok());
}

#[test]
fn a_server_without_a_vote_may_not_be_asked() {
    let of_one = voters(&[N1]);
    assert_rejected(to_voter(N1, N2, of_one), "handovers", &["n1 sends TimeoutNow to n2", "not a voter of {n1}"]);
    assert_rejected(
        to_voter(N1, N2, with_learners(of_one, &[N2])),
        "handovers",
        &["not a voter of {n1}, learners {n2}"],
    );
    to_voter(N1, N2, Membership::of_all(2)).expect("it votes");
    to_voter(N1, N2, joint(&[N1, N2], &[N1])).expect("it still votes");
}
