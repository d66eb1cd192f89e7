//! State machines that were given the same entries are in the same state.

use sim::checkers::same_state::SameState;

use crate::checkers::verdicts::{N1, N2, N3, assert_rejected};

const NAME: &str = "same_state";

#[test]
fn another_state_after_the_same_entries_is_rejected() {
    let mut checker = SameState::default();
    checker.shown(N1, 7, 10).unwrap();
    assert_rejected(checker.shown(N2, 7, 11), NAME, &["n2 and n1 have both applied up to entry 7"]);
}

#[test]
fn another_state_than_in_an_earlier_life_is_rejected() {
    // The state restored from the snapshot is not the one that was written to it.
    let mut checker = SameState::default();
    checker.shown(N1, 7, 10).unwrap();
    assert_rejected(checker.shown(N1, 7, 11), NAME, &["n1 has applied up to entry 7 again"]);
}

#[test]
fn another_empty_state_is_rejected() {
    let mut checker = SameState::default();
    checker.shown(N1, 0, 10).unwrap();
    assert_rejected(checker.shown(N2, 0, 0), NAME, &["up to entry 0"]);
}

#[test]
fn a_server_that_lags_is_compared_with_states_shown_long_ago() {
    let mut checker = SameState::default();
    for index in 1..=100 {
        checker.shown(N1, index, index * 3).unwrap();
    }
    checker.shown(N2, 4, 12).unwrap();
    assert_rejected(checker.shown(N3, 5, 12), NAME, &["n3 and n1 have both applied up to entry 5"]);
}

#[test]
fn the_same_state_everywhere_is_fine_and_it_may_come_back_to_an_earlier_one() {
    let mut checker = SameState::default();
    for node in [N1, N2, N3, N1] {
        for (index, digest) in [(3, 10), (4, 11), (6, 10)] {
            checker.shown(node, index, digest).unwrap();
        }
    }
}
