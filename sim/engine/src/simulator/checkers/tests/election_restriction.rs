//! No server votes for a candidate whose log is older than its own.

use super::{N1, N2, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::election_restriction::{check_votes, check_would_vote};
use crate::simulator::subject::Candidacy;

const NAME: &str = "election_restriction";

/// A candidate of term 6 whose log ends at `index`, an entry of `term`.
fn candidate(term: u64, index: u64) -> Candidacy {
    Candidacy { term: 6, last: (term, index) }
}

/// The finding for n1's `answer` to the candidate n2. Each log ends with an entry of this term and index.
fn older_log((last_term, last): (u64, u64), (own_term, own): (u64, u64), answer: Finding) -> Finding {
    Finding::OlderLog { candidate: N2, term: 6, last, last_term, voter: N1, own, own_term, answer: answer.boxed() }
}

#[test]
fn a_vote_for_a_shorter_log_of_the_same_last_term_is_rejected() {
    assert_rejected(
        check_votes(N1, N2, candidate(3, 7), (3, 8)),
        NAME,
        &older_log((3, 7), (3, 8), Finding::GivesVote {}),
    );
}

#[test]
fn a_vote_for_a_longer_log_of_an_earlier_last_term_is_rejected() {
    assert_rejected(
        check_votes(N1, N2, candidate(3, 90), (4, 8)),
        NAME,
        &older_log((3, 90), (4, 8), Finding::GivesVote {}),
    );
}

#[test]
fn a_pre_vote_for_an_older_log_is_rejected() {
    let expected = older_log((0, 0), (1, 1), Finding::SaysItWouldVote {});
    assert_rejected(check_would_vote(N1, N2, candidate(0, 0), (1, 1)), NAME, &expected);
}

#[test]
fn an_equal_log_and_a_later_one_may_be_voted_for() {
    for last in [(3, 8), (3, 9), (4, 1)] {
        check_votes(N1, N2, candidate(last.0, last.1), (3, 8)).expect("no older than its own");
        check_would_vote(N1, N2, candidate(last.0, last.1), (3, 8)).expect("no older than its own");
    }
}
