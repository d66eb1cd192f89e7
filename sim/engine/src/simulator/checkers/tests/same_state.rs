//! State machines that were given the same entries are in the same state.

use super::{N1, N2, N3, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::same_state::SameState;

const NAME: &str = "same_state";

#[test]
fn another_state_after_the_same_entries_is_rejected() {
    let mut checker = SameState::default();
    checker.check_shown(N1, 7, 10).unwrap();
    assert_rejected(checker.check_shown(N2, 7, 11), NAME, &Finding::StatesDiffer { index: 7, node: N2, other: N1 });
}

#[test]
fn another_state_than_in_an_earlier_life_is_rejected() {
    // The state restored from the snapshot is not the one that was written to it.
    let mut checker = SameState::default();
    checker.check_shown(N1, 7, 10).unwrap();
    assert_rejected(checker.check_shown(N1, 7, 11), NAME, &Finding::StateChanged { index: 7, node: N1 });
}

#[test]
fn another_empty_state_is_rejected() {
    let mut checker = SameState::default();
    checker.check_shown(N1, 0, 10).unwrap();
    assert_rejected(checker.check_shown(N2, 0, 0), NAME, &Finding::StatesDiffer { index: 0, node: N2, other: N1 });
}

#[test]
fn a_server_that_lags_is_compared_with_states_shown_long_ago() {
    let mut checker = SameState::default();
    for index in 1..=100 {
        checker.check_shown(N1, index, index * 3).unwrap();
    }
    checker.check_shown(N2, 4, 12).unwrap();
    assert_rejected(checker.check_shown(N3, 5, 12), NAME, &Finding::StatesDiffer { index: 5, node: N3, other: N1 });
}

#[test]
fn the_same_state_everywhere_is_fine_and_it_may_come_back_to_an_earlier_one() {
    let mut checker = SameState::default();
    for node in [N1, N2, N3, N1] {
        for (index, digest) in [(3, 10), (4, 11), (6, 10)] {
            checker.check_shown(node, index, digest).unwrap();
        }
    }
}
