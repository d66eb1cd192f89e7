//! The rule of §5.4.2: replicas are counted for entries of the leader's own term only.

use super::{N1, N5, assert_rejected};
use crate::model::findings::Finding;
use crate::model::findings::rules::check_leader_committed;

const NAME: &str = "commit_rule";

#[test]
fn an_entry_of_an_earlier_term_committed_by_counting_is_rejected() {
    // Figure 8 (c): S1 leads term 4, and its entry of term 2 is on a majority.
    let expected = Finding::CommitsEarlierTerm { node: N1, term: 4, index: 2, entry_term: 2 };
    assert_rejected(check_leader_committed(N1, 4, 2, 2), NAME, &expected);
}

#[test]
fn an_entry_of_the_term_just_before_is_rejected() {
    let expected = Finding::CommitsEarlierTerm { node: N5, term: 3, index: 7, entry_term: 2 };
    assert_rejected(check_leader_committed(N5, 3, 7, 2), NAME, &expected);
}

#[test]
fn an_entry_of_a_later_term_is_rejected() {
    let expected = Finding::CommitsEarlierTerm { node: N1, term: 3, index: 7, entry_term: 4 };
    assert_rejected(check_leader_committed(N1, 3, 7, 4), NAME, &expected);
}

#[test]
fn earlier_entries_may_commit_with_the_first_of_the_leaders_own_term() {
    // Figure 8 (e): the commit index goes from 1 to 3 at once, past the entry of term 2.
    assert!(check_leader_committed(N1, 4, 3, 4).is_ok());
}
