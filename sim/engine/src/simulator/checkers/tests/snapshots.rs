//! A snapshot replaces only committed and applied entries, and removes nothing else.

use super::entries::log;
use super::{N1, N2, N3, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::snapshots::{
    check_applied, check_installed, check_keeps_tail, check_on_disk, check_replaced, check_restarted,
};

const NAME: &str = "snapshots";

#[test]
fn a_snapshot_that_falls_is_rejected() {
    assert_rejected(check_replaced(N2, 9, 8), NAME, &Finding::SnapshotFalls { node: N2, before: 9, now: 8 });
}

#[test]
fn a_snapshot_of_what_was_never_committed_is_rejected() {
    let expected = Finding::SnapshotBeyondCommit { node: N2, index: 3, committed: 2 };
    assert_rejected(check_installed(N2, 3, None, &log(&[1, 1])), NAME, &expected);
}

#[test]
fn a_snapshot_whose_last_entry_is_taken_for_one_of_another_term_is_rejected() {
    let expected = Finding::SnapshotOfOtherTerm { node: N2, index: 2, term: 3, right: 1 };
    assert_rejected(check_installed(N2, 2, Some(3), &log(&[1, 1, 3])), NAME, &expected);
}

#[test]
fn a_snapshot_that_takes_what_followed_it_is_rejected() {
    assert_rejected(check_keeps_tail(N2, 5, 8, 5), NAME, &Finding::SnapshotDropsLog { node: N2, last: 8, index: 5 });
}

#[test]
fn a_log_that_is_compacted_beyond_what_was_applied_is_rejected() {
    assert_rejected(check_applied(N3, 6, 5), NAME, &Finding::CompactsUnapplied { node: N3, index: 6, applied: 5 });
}

#[test]
fn a_snapshot_that_falls_on_the_disk_is_rejected() {
    assert_rejected(
        check_on_disk(N1, 6, 4, 9, 0),
        NAME,
        &Finding::DurableSnapshotFalls { node: N1, before: 6, now: 4 },
    );
}

#[test]
fn a_snapshot_that_takes_what_was_acknowledged_is_rejected() {
    let expected = Finding::SnapshotLosesAcknowledged { node: N1, index: 4, last: 4, acknowledged: 5 };
    assert_rejected(check_on_disk(N1, 0, 4, 4, 5), NAME, &expected);
}

#[test]
fn a_restart_without_the_snapshot_of_the_disk_is_rejected() {
    assert_rejected(
        check_restarted(N1, 4, 0),
        NAME,
        &Finding::RestartsFromOlderSnapshot { node: N1, found: 0, durable: 4 },
    );
}

#[test]
fn a_snapshot_may_have_all_that_is_committed() {
    assert!(check_installed(N2, 2, Some(1), &log(&[1, 1])).is_ok());
    assert!(check_installed(N2, 2, None, &log(&[1, 1, 3])).is_ok());
}

#[test]
fn what_follows_a_snapshot_may_stay_and_grow() {
    assert!(check_keeps_tail(N2, 5, 8, 8).is_ok());
    assert!(check_keeps_tail(N2, 5, 8, 9).is_ok());
}

#[test]
fn what_follows_a_snapshot_may_give_way_to_other_entries() {
    // A conflict behind what the same append commits, which is compacted at once.
    assert!(check_keeps_tail(N2, 5, 8, 6).is_ok());
}

#[test]
fn a_snapshot_of_a_whole_log_leaves_nothing_to_follow() {
    assert!(check_keeps_tail(N2, 5, 5, 5).is_ok());
}

#[test]
fn all_that_was_applied_may_be_compacted() {
    assert!(check_applied(N3, 6, 6).is_ok());
}

#[test]
fn a_snapshot_on_the_disk_may_hold_what_was_acknowledged() {
    assert!(check_on_disk(N1, 0, 5, 5, 5).is_ok());
    assert!(check_on_disk(N1, 3, 4, 5, 5).is_ok());
}

#[test]
fn a_restart_may_find_the_snapshot_of_its_disk() {
    assert!(check_restarted(N1, 4, 4).is_ok());
}
