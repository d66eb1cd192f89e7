//! State Machine Safety: all servers commit the same log.

use super::entries::{entry, forged, log};
use super::{N1, N2, N3, assert_rejected};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::checkers::state_machine_safety::{check_indexes, check_kept};
use crate::simulator::subject::LogEntry;
use crate::simulator::world::view::CommittedLog;

const NAME: &str = "state_machine_safety";

/// `node` commits the log of these terms.
fn committed(node: NodeId, terms: &[u64]) -> CommittedLog {
    let mut checker = CommittedLog::default();
    for (index, entry) in (1..).zip(log(terms)) {
        checker.committed(node, index, entry).expect("the first to commit");
    }
    checker
}

/// The finding if `node` commits an entry of `term` at `index`, where another one of term `known` is committed.
fn commits_other_entry(node: NodeId, index: u64, term: u64, known: u64) -> Finding {
    Finding::CommitsOtherEntry { node, index, term, known, earlier: Finding::CommittedBefore { known }.boxed() }
}

#[test]
fn an_entry_of_another_term_at_a_committed_index_is_rejected() {
    let other = committed(N1, &[1, 2]).committed(N2, 2, entry(2, 3));
    assert_rejected(other, NAME, &commits_other_entry(N2, 2, 3, 2));
}

#[test]
fn another_command_of_the_same_term_is_rejected() {
    let other = committed(N1, &[1, 2]).committed(N3, 1, forged(1, 1));
    assert_rejected(other, NAME, &commits_other_entry(N3, 1, 1, 1));
}

#[test]
fn a_server_that_changes_its_own_mind_is_rejected() {
    let other = committed(N1, &[1, 2]).committed(N1, 2, entry(2, 4));
    assert_rejected(other, NAME, &commits_other_entry(N1, 2, 4, 2));
}

#[test]
fn a_difference_deep_below_the_end_is_rejected() {
    let other = committed(N1, &[1, 2, 2, 2, 5]).committed(N2, 1, entry(1, 2));
    assert_rejected(other, NAME, &commits_other_entry(N2, 1, 2, 1));
}

#[test]
fn a_command_where_none_was_committed_is_rejected() {
    let mut checker = CommittedLog::default();
    let no_command = LogEntry { term: 1, digest: LogEntry::NO_COMMAND };
    checker.committed(N1, 1, no_command).expect("the first to commit");
    assert_rejected(checker.committed(N2, 1, entry(1, 1)), NAME, &commits_other_entry(N2, 1, 1, 1));
}

#[test]
fn a_rejected_entry_does_not_replace_the_committed_one() {
    let mut checker = committed(N1, &[1, 2]);
    assert!(checker.committed(N2, 2, entry(2, 3)).is_err());
    assert_eq!(checker.log(), log(&[1, 2]));
}

#[test]
fn what_is_applied_before_it_is_committed_is_rejected() {
    let expected = Finding::IndexesOutOfOrder { node: N1, applied: 4, committed: 3, last: 9 };
    assert_rejected(check_indexes(N1, 4, 3, 9), NAME, &expected);
}

#[test]
fn what_is_committed_beyond_the_log_is_rejected() {
    let expected = Finding::IndexesOutOfOrder { node: N2, applied: 1, committed: 7, last: 6 };
    assert_rejected(check_indexes(N2, 1, 7, 6), NAME, &expected);
}

#[test]
fn what_is_applied_beyond_the_log_is_rejected() {
    let expected = Finding::IndexesOutOfOrder { node: N3, applied: 8, committed: 7, last: 7 };
    assert_rejected(check_indexes(N3, 8, 7, 7), NAME, &expected);
}

#[test]
fn the_first_to_commit_an_entry_brings_news() {
    assert_eq!(committed(N1, &[1]).committed(N1, 2, entry(2, 2)), Ok(true));
}

#[test]
fn a_second_server_may_commit_the_same_entry_and_brings_no_news() {
    assert_eq!(committed(N1, &[1, 2]).committed(N2, 2, entry(2, 2)), Ok(false));
}

#[test]
fn a_server_may_commit_its_log_again_after_a_restart() {
    let mut checker = committed(N1, &[1, 2]);
    assert_eq!(checker.committed(N1, 1, entry(1, 1)), Ok(false));
    assert_eq!(checker.committed(N1, 2, entry(2, 2)), Ok(false));
}

#[test]
fn a_server_that_lags_may_be_overtaken() {
    let mut checker = committed(N1, &[1, 1, 2]);
    assert_eq!(checker.committed(N2, 1, entry(1, 1)), Ok(false));
    assert_eq!(checker.committed(N3, 4, entry(4, 2)), Ok(true));
}

#[test]
fn all_indexes_may_be_one() {
    assert!(check_indexes(N1, 5, 5, 5).is_ok());
}

#[test]
fn a_server_may_know_of_no_commit() {
    assert!(check_indexes(N1, 0, 0, 5).is_ok());
}

#[test]
fn a_server_may_apply_later_than_it_commits() {
    assert!(check_indexes(N1, 2, 4, 5).is_ok());
}

#[test]
fn entries_without_a_command_are_not_counted_as_commands() {
    let mut checker = committed(N1, &[1, 2]);
    checker.committed(N1, 3, LogEntry { term: 3, digest: LogEntry::NO_COMMAND }).expect("the first to commit");
    assert_eq!((checker.log().len(), checker.commands()), (3, 2));
}

#[test]
fn a_committed_entry_that_is_dropped_is_rejected() {
    assert_rejected(check_kept(N2, 5, 3), NAME, &Finding::DropsCommitted { node: N2, from: 4 });
    check_kept(N2, 5, 5).expect("a log that holds all of it");
}
