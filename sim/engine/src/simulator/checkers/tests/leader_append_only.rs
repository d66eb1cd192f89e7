//! Leader Append-Only: a leader changes nothing that stands in its log.

use super::{N1, N2, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::leader_append_only::check_log_changed;

const NAME: &str = "leader_append_only";

#[test]
fn a_leader_that_overwrites_its_last_entry_is_rejected() {
    assert_rejected(
        check_log_changed(N1, 3, 5, 5),
        NAME,
        &Finding::LeaderChangesLog { node: N1, term: 3, from: 5, last: 5 },
    );
}

#[test]
fn a_leader_that_overwrites_its_first_entry_is_rejected() {
    assert_rejected(
        check_log_changed(N2, 4, 9, 1),
        NAME,
        &Finding::LeaderChangesLog { node: N2, term: 4, from: 1, last: 9 },
    );
}

#[test]
fn a_leader_may_append_right_after_its_last_entry() {
    assert!(check_log_changed(N1, 3, 5, 6).is_ok());
}

#[test]
fn a_leader_may_append_to_an_empty_log() {
    assert!(check_log_changed(N1, 1, 0, 1).is_ok());
}
