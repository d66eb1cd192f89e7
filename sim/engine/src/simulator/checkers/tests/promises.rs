//! A server promises only what is on its disk.

use super::disks::{PaperDisk, disk};
use super::entries::{entry, forged, log};
use super::{N1, N2, N3, assert_rejected};
use crate::base::NodeId;
use crate::model::findings::{Checked, Finding};
use crate::simulator::checkers::promises::check_promise;
use crate::simulator::subject::{AnyDisk, LogEntry, Promise};

const NAME: &str = "promises";

fn vote(term: u64, candidate: NodeId) -> Promise {
    Promise::Vote { term, candidate }
}

fn matches(term: u64, index: u64) -> Promise {
    Promise::Log { term, index }
}

/// n2, which has the log of these terms in memory, makes the promise.
fn acknowledged(promise: Promise, memory: &[u64], disk: &PaperDisk) -> Checked {
    let Promise::Log { term, index } = promise else { panic!("{promise:?} acknowledges nothing") };
    let place = index.checked_sub(1).map(|place| place as usize);
    made(N2, promise, place.and_then(|place| log(memory).get(place).copied()), term, disk)
}

/// `node` sends `promise` while its memory has `entry` and `term_now`. No leader of any term is known.
fn made(node: NodeId, promise: Promise, entry: Option<LogEntry>, term_now: u64, disk: &PaperDisk) -> Checked {
    check_promise(node, promise, entry, (term_now, 0), (disk.state(), |index| disk.entry(index)))
}

/// The finding if n2 acknowledges `index` in `term`. `disk` says what its disk has instead.
fn not_durable(term: u64, index: u64, disk: Finding) -> Finding {
    Finding::AcknowledgedNotDurable { node: N2, index, term, disk: disk.boxed() }
}

#[test]
fn a_vote_that_the_disk_does_not_know_is_rejected() {
    let expected = Finding::VoteNotDurable { node: N2, candidate: N1, term: 5 };
    assert_rejected(made(N2, vote(5, N1), None, 5, &disk(5)), NAME, &expected);
}

#[test]
fn a_vote_in_a_term_that_the_disk_does_not_know_is_rejected() {
    let old = disk(4).voted_for(N1);
    let expected = Finding::VoteNotDurable { node: N2, candidate: N1, term: 5 };
    assert_rejected(made(N2, vote(5, N1), None, 5, &old), NAME, &expected);
}

#[test]
fn a_vote_for_another_than_the_disk_says_is_rejected() {
    let other = disk(5).voted_for(N3);
    let expected = Finding::VoteNotDurable { node: N2, candidate: N1, term: 5 };
    assert_rejected(made(N2, vote(5, N1), None, 5, &other), NAME, &expected);
}

#[test]
fn a_candidate_that_asks_before_its_own_vote_is_durable_is_rejected() {
    let expected = Finding::VoteNotDurable { node: N1, candidate: N1, term: 5 };
    assert_rejected(made(N1, vote(5, N1), None, 5, &disk(4)), NAME, &expected);
}

#[test]
fn an_acknowledgement_beyond_the_end_of_the_disk_is_rejected() {
    let short = disk(3).log(&[1, 3]);
    let expected = not_durable(3, 3, Finding::DiskIsBehind { durable: 3, last: 2 });
    assert_rejected(acknowledged(matches(3, 3), &[1, 3, 3], &short), NAME, &expected);
}

#[test]
fn an_acknowledgement_in_a_term_that_the_disk_does_not_know_is_rejected() {
    let old = disk(2).log(&[1, 2]);
    let expected = not_durable(3, 2, Finding::DiskIsBehind { durable: 2, last: 2 });
    assert_rejected(acknowledged(matches(3, 2), &[1, 2], &old), NAME, &expected);
}

#[test]
fn an_acknowledgement_of_nothing_promises_its_term() {
    let expected = not_durable(3, 0, Finding::DiskIsBehind { durable: 2, last: 0 });
    assert_rejected(acknowledged(matches(3, 0), &[], &disk(2)), NAME, &expected);
}

#[test]
fn an_acknowledgement_on_the_strength_of_a_stale_tail_is_rejected() {
    // The disk ends with an entry 2 of term 1. The leader of term 2 has another there, which is in memory alone: the
    // disk is long enough to hide that a crash takes back what is acknowledged.
    let stale = disk(2).log(&[1, 1]);
    let expected = not_durable(2, 2, Finding::DiskHasOtherEntry { durable: 2, last: 2, index: 2, held: 1 });
    assert_rejected(acknowledged(matches(2, 2), &[1, 2], &stale), NAME, &expected);
}

#[test]
fn an_acknowledgement_far_below_the_end_of_a_stale_tail_is_rejected() {
    let stale = disk(3).log(&[1, 1, 1, 1]);
    let expected = not_durable(3, 2, Finding::DiskHasOtherEntry { durable: 3, last: 4, index: 2, held: 1 });
    assert_rejected(acknowledged(matches(3, 2), &[1, 3], &stale), NAME, &expected);
}

#[test]
fn an_acknowledgement_of_another_command_than_the_disk_holds_is_rejected() {
    let other = made(N2, matches(3, 2), Some(forged(2, 3)), 3, &disk(3).log(&[1, 3]));
    let expected = not_durable(3, 2, Finding::DiskHasOtherEntry { durable: 3, last: 2, index: 2, held: 3 });
    assert_rejected(other, NAME, &expected);
}

#[test]
fn an_acknowledgement_of_what_memory_does_not_hold_is_rejected() {
    let expected = not_durable(3, 2, Finding::DiskIsBehind { durable: 3, last: 2 });
    assert_rejected(acknowledged(matches(3, 2), &[1], &disk(3).log(&[1, 3])), NAME, &expected);
}

#[test]
fn an_acknowledgement_of_what_never_came_to_the_disk_is_rejected_whatever_memory_has_there_since() {
    let expected = not_durable(2, 2, Finding::DiskIsBehind { durable: 2, last: 1 });
    assert_rejected(acknowledged(matches(2, 2), &[1, 3], &disk(2).log(&[1])), NAME, &expected);
}

#[test]
fn an_acknowledgement_may_leave_while_memory_has_gone_on_to_a_later_leaders_entry() {
    // The write of the acknowledged entry is complete. That of the next is under way, or complete too.
    assert!(acknowledged(matches(2, 2), &[1, 3], &disk(3).log(&[1, 2])).is_ok());
    assert!(acknowledged(matches(2, 2), &[1, 3], &disk(3).log(&[1, 3])).is_ok());
}

#[test]
fn an_acknowledgement_may_leave_with_a_stale_tail_behind_it() {
    // What follows the entry acknowledged promises nothing.
    assert!(acknowledged(matches(3, 2), &[1, 3, 3], &disk(3).log(&[1, 3, 2])).is_ok());
}

#[test]
fn an_acknowledgement_may_leave_while_what_follows_is_being_written() {
    assert!(acknowledged(matches(3, 2), &[1, 3, 3], &disk(3).log(&[1, 3])).is_ok());
}

#[test]
fn an_acknowledgement_of_nothing_may_leave_with_a_stale_log() {
    assert!(acknowledged(matches(3, 0), &[3], &disk(3).log(&[1])).is_ok());
}

#[test]
fn a_vote_that_the_disk_knows_may_leave() {
    assert!(made(N2, vote(5, N1), None, 5, &disk(5).voted_for(N1)).is_ok());
}

#[test]
fn a_vote_may_leave_late_when_the_disk_is_in_a_later_term() {
    // Nothing can make the server vote again in a term that it has durably left.
    assert!(made(N2, vote(5, N1), None, 5, &disk(6).voted_for(N3)).is_ok());
}

#[test]
fn an_acknowledgement_may_leave_once_the_disk_has_the_entry() {
    assert!(acknowledged(matches(3, 2), &[1, 3], &disk(3).log(&[1, 3])).is_ok());
}

#[test]
fn an_acknowledgement_may_claim_less_than_the_disk_has() {
    assert!(acknowledged(matches(3, 1), &[1, 3, 3], &disk(3).log(&[1, 3, 3])).is_ok());
}

#[test]
fn an_old_acknowledgement_may_leave_when_the_disk_is_in_a_later_term() {
    assert!(acknowledged(matches(3, 2), &[1, 3], &disk(7).log(&[1, 3])).is_ok());
}

#[test]
fn a_heartbeat_may_be_answered_with_an_empty_log() {
    assert!(acknowledged(matches(3, 0), &[], &disk(3)).is_ok());
}

#[test]
fn a_disk_that_shows_no_term_is_not_judged() {
    assert!(acknowledged(matches(3, 2), &[1, 3], &PaperDisk::default()).is_ok());
}

#[test]
fn an_acknowledgement_beyond_a_snapshot_is_rejected() {
    let compacted = disk(3).log(&[1, 1]).snapshot(2);
    let expected = not_durable(3, 3, Finding::DiskIsBehind { durable: 3, last: 2 });
    assert_rejected(acknowledged(matches(3, 3), &[1, 1, 3], &compacted), NAME, &expected);
}

#[test]
fn an_acknowledgement_may_claim_what_the_snapshot_has() {
    // Memory does not have the entry any more.
    let compacted = disk(3).log(&[1, 1, 3]).snapshot(2);
    assert!(made(N2, matches(3, 2), None, 3, &compacted).is_ok());
    assert!(made(N2, matches(3, 1), None, 3, &compacted).is_ok());
}

#[test]
fn an_acknowledgement_may_claim_what_follows_a_snapshot() {
    assert!(acknowledged(matches(3, 3), &[1, 1, 3], &disk(3).log(&[1, 1, 3]).snapshot(2)).is_ok());
}

/// The disk has followed the leader of term 2, that cut entry 2 off: the acknowledgement of it is only late.
#[test]
fn an_acknowledgement_may_leave_after_a_later_leader_cut_its_entry_off_the_disk() {
    assert!(made(N2, matches(1, 2), None, 2, &disk(2).log(&[1])).is_ok());
    assert!(made(N2, matches(1, 2), Some(entry(2, 2)), 2, &disk(2).log(&[1])).is_ok());
}

#[test]
fn a_later_term_on_the_disk_does_not_excuse_what_memory_still_has() {
    let expected = not_durable(1, 2, Finding::DiskIsBehind { durable: 2, last: 1 });
    assert_rejected(made(N2, matches(1, 2), Some(entry(2, 1)), 2, &disk(2).log(&[1])), NAME, &expected);
}
