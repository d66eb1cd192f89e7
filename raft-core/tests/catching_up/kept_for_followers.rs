//! What a leader keeps for a follower that catches up by a snapshot, and for how long.

use raft_core::{Entry, LogIndex, SnapshotId};

use crate::by_hand::lone_node::{HEARTBEAT_MS, LoneNode, node};
use crate::by_hand::messages::{accepted, at, conflict, entry, heard, snapshot, snapshot_received};

/// Ten longest election timeouts.
const LONG_WAIT_MS: u64 = 3_000;
const SIZE: u64 = 1_000;

fn ten() -> SnapshotId {
    snapshot(at(10, 1), 1..=3, SIZE).id()
}

/// A leader without trailing entries, which is sending its snapshot of entry 10 to 2.
fn sender() -> LoneNode {
    let builder = node().snapshot(snapshot(at(10, 1), 1..=3, SIZE));
    let mut leader = builder.configured(|config| config.trailing_entries = 0).leader();
    let loads = leader.receive(2, conflict(2, 10, at(0, 0)));
    leader.load(&loads);
    leader
}

/// Commits one more entry with 3, and takes a snapshot of `size` bytes. Returns the base of the log.
fn compact(leader: &mut LoneNode, size: u64) -> u64 {
    leader.propose(0);
    leader.persist();
    leader.receive(3, accepted(2, leader.last()));
    leader.snapshot_taken(leader.last(), size);
    leader.persist();
    leader.raft.log().base().index.0
}

/// Lets heartbeats pass for `ms`. After each, 2 sends the leader what `reply` gives for their number.
fn pass(leader: &mut LoneNode, ms: u64, reply: impl Fn(&mut LoneNode, u64)) {
    for beat in 1..=ms / HEARTBEAT_MS {
        let loads = leader.run_for_ms(HEARTBEAT_MS);
        leader.load(&loads);
        reply(leader, beat);
    }
}

fn keeps_ten(leader: &LoneNode) -> bool {
    leader.raft.snapshots_in_use().any(|id| id == ten())
}

#[test]
fn the_log_after_a_snapshot_stays_until_its_follower_has_caught_up() {
    let mut leader = sender();
    assert_eq!([compact(&mut leader, SIZE), compact(&mut leader, SIZE)], [10, 10]);
    let installed = leader.receive(2, accepted(2, 10));
    assert_eq!((installed.loads(), installed.appends_to(2)[0].prev), (vec![], at(10, 1)));
    leader.receive(2, accepted(2, 12));
    assert_eq!(compact(&mut leader, SIZE), 12);
    leader.propose(0);
    leader.persist();
    leader.receive(2, accepted(2, 15));
    leader.snapshot_taken(15, SIZE);
    assert_eq!(compact(&mut leader, SIZE), 16, "it is an ordinary follower again");
}

#[test]
fn the_log_that_stays_has_no_more_bytes_than_the_new_snapshot() {
    let mut sized = sender();
    compact(&mut sized, SIZE);
    let bytes: u64 = sized.raft.log().slice(LogIndex(11)..=LogIndex(12)).iter().map(Entry::size_bytes).sum();
    assert_eq!([compact(&mut sender(), bytes), compact(&mut sender(), bytes - 1)], [10, 12]);
}

#[test]
fn the_limit_on_trailing_bytes_holds_for_such_a_log_too() {
    let mut leader = sender();
    leader.raft.limit_trailing_bytes(entry(2).size_bytes());
    assert_eq!(compact(&mut leader, SIZE), 11);
}

#[test]
fn a_transfer_that_advances_keeps_its_snapshot_and_the_log_however_long_it_takes() {
    let mut leader = sender();
    pass(&mut leader, 3 * LONG_WAIT_MS, |leader, beat| _ = leader.receive(2, snapshot_received(2, ten(), beat / 10)));
    assert_eq!((compact(&mut leader, SIZE), keeps_ten(&leader)), (10, true));
}

#[test]
fn a_transfer_that_has_begun_resumes_after_any_outage_or_check() {
    let silence: fn(&mut LoneNode, u64) = |_, _| {};
    for reply in [silence, |leader, _| _ = leader.receive(2, heard(2))] {
        let mut leader = sender();
        leader.receive(2, snapshot_received(2, ten(), 100));
        for _ in 0..6 {
            pass(&mut leader, LONG_WAIT_MS, reply);
            assert_eq!((compact(&mut leader, SIZE), keeps_ten(&leader)), (10, true));
        }
        assert_eq!(leader.receive(2, snapshot_received(2, ten(), 101)).loads(), [(2, ten(), 101, SIZE - 101)]);
    }
}

#[test]
fn a_dead_follower_keeps_nothing_if_it_has_nothing_or_the_log_outgrows_the_snapshot() {
    for (received, size) in [(0, SIZE), (100, 1)] {
        let mut leader = sender();
        leader.receive(2, snapshot_received(2, ten(), received));
        pass(&mut leader, LONG_WAIT_MS / 10, |_, _| {});
        assert_eq!((compact(&mut leader, size), keeps_ten(&leader)), (12, false));
    }
}

#[test]
fn a_follower_with_a_hung_disk_keeps_a_snapshot_before_the_log_until_the_fourth_later_one() {
    let mut leader = sender();
    pass(&mut leader, LONG_WAIT_MS, |leader, _| _ = leader.receive(2, heard(2)));
    let kept = [(); 4].map(|()| (compact(&mut leader, 1), keeps_ten(&leader)));
    assert_eq!(kept, [(12, true), (13, true), (14, true), (15, false)]);
}

#[test]
fn a_storage_that_deletes_only_its_oldest_snapshots_keeps_four_for_a_dead_follower() {
    let mut leader = sender();
    leader.receive(2, snapshot_received(2, ten(), 100));
    pass(&mut leader, LONG_WAIT_MS, |_, _| {});
    let oldest = [(); 4].map(|()| (compact(&mut leader, SIZE), leader.raft.oldest_needed_snapshot().0));
    assert_eq!(oldest, [(10, 10), (10, 10), (10, 10), (10, 15)]);
}

// On a slow link, the probe arrives behind the parts, and is a duplicate.
#[test]
fn the_reply_to_a_probe_behind_slow_parts_repeats_none_of_them() {
    let mut leader = sender();
    pass(&mut leader, 2 * HEARTBEAT_MS, |_, _| {});
    for _reply in 0..2 {
        assert_eq!(leader.receive(2, snapshot_received(2, ten(), SIZE / 2)).loads(), []);
    }
}
