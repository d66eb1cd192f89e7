//! Terms and commit indexes only grow.

use super::{N1, N2, N3, assert_rejected};
use crate::model::findings::Finding;
use crate::model::findings::rules::{check_term, check_term_after_restart};
use crate::simulator::checkers::monotonic::{check_applied, check_commit, check_term_on_disk};

#[test]
fn a_term_that_falls_is_rejected() {
    assert_rejected(check_term(N2, 5, 4), "monotonic_term", &Finding::TermFalls { node: N2, before: 5, now: 4 });
}

#[test]
fn a_term_that_falls_to_zero_is_rejected() {
    assert_rejected(check_term(N1, 1, 0), "monotonic_term", &Finding::TermFalls { node: N1, before: 1, now: 0 });
}

#[test]
fn a_term_that_falls_on_the_disk_is_rejected() {
    let expected = Finding::DurableTermFalls { node: N1, before: 5, now: 3 };
    assert_rejected(check_term_on_disk(N1, 5, 3), "monotonic_term", &expected);
}

#[test]
fn a_term_that_is_wiped_from_the_disk_is_rejected() {
    let expected = Finding::DurableTermFalls { node: N3, before: 1, now: 0 };
    assert_rejected(check_term_on_disk(N3, 1, 0), "monotonic_term", &expected);
}

#[test]
fn a_restart_in_an_earlier_term_than_the_disk_knows_is_rejected() {
    let expected = Finding::RestartsInEarlierTerm { node: N3, found: 6, durable: 7 };
    assert_rejected(check_term_after_restart(N3, 7, 6), "monotonic_term", &expected);
}

#[test]
fn a_restart_that_begins_anew_is_rejected() {
    let expected = Finding::RestartsInEarlierTerm { node: N3, found: 0, durable: 7 };
    assert_rejected(check_term_after_restart(N3, 7, 0), "monotonic_term", &expected);
}

#[test]
fn a_commit_index_that_falls_is_rejected() {
    assert_rejected(check_commit(N1, 9, 8), "monotonic_commit", &Finding::CommitFalls { node: N1, before: 9, now: 8 });
}

#[test]
fn a_commit_index_that_falls_to_zero_is_rejected() {
    assert_rejected(check_commit(N2, 1, 0), "monotonic_commit", &Finding::CommitFalls { node: N2, before: 1, now: 0 });
}

#[test]
fn a_term_may_stay() {
    assert!(check_term(N1, 5, 5).is_ok());
}

#[test]
fn a_term_may_skip_others() {
    assert!(check_term(N1, 5, 50).is_ok());
}

#[test]
fn a_term_may_be_written_to_the_disk_again() {
    // With the vote that was still free.
    assert!(check_term_on_disk(N1, 5, 5).is_ok());
}

#[test]
fn a_disk_may_skip_terms() {
    // Those that came and went while a write was under way.
    assert!(check_term_on_disk(N1, 0, 7).is_ok());
}

#[test]
fn a_restart_may_find_the_term_of_its_disk() {
    assert!(check_term_after_restart(N1, 7, 7).is_ok());
}

#[test]
fn a_restart_may_open_a_new_term_at_once() {
    assert!(check_term_after_restart(N1, 7, 8).is_ok());
}

#[test]
fn a_commit_index_may_stay() {
    assert!(check_commit(N1, 9, 9).is_ok());
}

#[test]
fn a_commit_index_may_jump() {
    assert!(check_commit(N1, 0, 900).is_ok());
}

#[test]
fn what_is_applied_and_taken_back_is_rejected() {
    assert_rejected(
        check_applied(N3, 9, 4),
        "monotonic_applied",
        &Finding::AppliedFalls { node: N3, before: 9, now: 4 },
    );
}

#[test]
fn what_is_applied_may_jump_and_may_stay() {
    assert!(check_applied(N3, 0, 900).is_ok());
    assert!(check_applied(N3, 900, 900).is_ok());
}
