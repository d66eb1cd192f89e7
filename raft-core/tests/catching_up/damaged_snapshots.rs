//! A follower checks a snapshot before it gives up its log, and a leader replaces one that it cannot read.

use std::sync::Arc;

use raft_core::{Input, InputError, LogIndex, NodeId, Restored, Snapshot, SnapshotWrite};

use crate::by_hand::effects::Effects;
use crate::by_hand::lone_node::{HEARTBEAT_MS, LoneNode, node};
use crate::by_hand::messages::{
    accepted, append, at, conflict, heartbeat, install_snapshot, snapshot, snapshot_received,
};

/// A snapshot of eight bytes up to entry 3, of term 1.
fn three() -> Arc<Snapshot> {
    snapshot(at(3, 1), 1..=3, 8)
}

/// A follower of 2 with one entry, which checks snapshots, and has staged all of one. Also returns its writes.
fn with_all_parts() -> (LoneNode, Effects) {
    let mut follower = node().log([1]).follower_of(2);
    follower.raft.check_received_snapshots();
    let mut effects = follower.receive(2, install_snapshot(1, &three(), 0, &[7; 5]));
    effects.0.extend(follower.receive(2, install_snapshot(1, &three(), 5, &[7; 3])).0);
    (follower, effects)
}

fn waiting() -> LoneNode {
    let (mut follower, _) = with_all_parts();
    follower.persist();
    follower
}

#[test]
fn a_snapshot_is_offered_for_its_check_once_it_is_durable_and_the_log_stays() {
    let (mut follower, _) = with_all_parts();
    follower.persist_oldest();
    assert_eq!(follower.raft.snapshot_to_check(), None);
    assert_eq!(follower.persist().sends(), [(2, snapshot_received(1, three().id(), 8))]);
    assert_eq!((follower.raft.snapshot_to_check(), follower.log(), follower.commit()), (Some(&three()), vec![1], 0));
}

#[test]
fn an_accepted_snapshot_is_installed_by_one_more_write() {
    let (mut follower, mut effects) = with_all_parts();
    follower.persist();
    effects.0.extend(follower.accept_snapshot(three().id()).0);
    let (mut disk, mut staged, mut complete) = (Restored::default(), Vec::new(), Vec::new());
    for write in effects.writes() {
        disk.apply(write).unwrap();
        complete.push(write.snapshot.as_ref().unwrap().stage(&mut staged));
    }
    assert_eq!((disk.snapshot, complete), (Some(three()), vec![None, None, Some(vec![7; 8])]));
    let durable = follower.persist();
    assert_eq!((durable.restored_snapshots(), durable.sends()), (vec![3], vec![(2, accepted(1, 3))]));
    assert_eq!(follower.raft.snapshot_to_check(), None);
}

#[test]
fn a_refused_snapshot_leaves_the_log_and_is_staged_again_from_its_start() {
    let mut follower = waiting();
    follower.raft.refuse_snapshot(three().id());
    assert_eq!((follower.raft.snapshot_to_check(), follower.log()), (None, vec![1]));
    let probe = follower.receive(2, install_snapshot(1, &three(), 7, &[7]));
    assert_eq!(probe.sends(), [(2, snapshot_received(1, three().id(), 0))]);
    follower.receive(2, install_snapshot(1, &three(), 0, &[7; 8]));
    follower.persist();
    assert_eq!(follower.raft.snapshot_to_check(), Some(&three()));
}

#[test]
fn a_verdict_on_another_snapshot_changes_nothing() {
    let (mut follower, other) = (waiting(), snapshot(at(3, 1), 1..=3, 9).id());
    let before = follower.portrait();
    follower.raft.refuse_snapshot(other);
    assert_eq!((follower.accept_snapshot(other).0, follower.portrait()), (vec![], before));
}

// The follower has acknowledged entry 4, which the snapshot would take away.
#[test]
fn a_snapshot_that_the_log_has_overtaken_during_its_check_is_not_installed() {
    let mut follower = waiting();
    follower.receive(2, append(1, at(1, 1), [1, 1, 1], 0));
    assert_eq!((follower.accept_snapshot(three().id()).0, follower.last()), (vec![], 4));
}

#[test]
fn a_snapshot_of_an_earlier_leader_waits_until_the_new_one_sends_it_too() {
    let mut follower = waiting();
    follower.receive(3, heartbeat(2, at(0, 0), 0));
    assert_eq!(follower.accept_snapshot(three().id()).0, []);
    follower.receive(3, install_snapshot(2, &three(), 0, &[7]));
    assert_eq!(follower.raft.snapshot_to_check(), Some(&three()));
}

#[test]
fn an_empty_snapshot_needs_no_check() {
    let mut follower = node().term(1).follower_of(2);
    follower.raft.check_received_snapshots();
    follower.receive(2, install_snapshot(1, &snapshot(at(3, 1), 1..=3, 0), 0, &[]));
    assert_eq!(follower.persist().restored_snapshots(), [3]);
}

#[test]
fn a_replacement_at_the_same_entry_takes_the_place_of_the_staged_snapshot() {
    let (mut follower, replacement) = (waiting(), snapshot(at(3, 1), 1..=3, 2));
    follower.receive(2, install_snapshot(1, &replacement, 0, &[7; 2]));
    follower.persist();
    assert_eq!(follower.raft.snapshot_to_check(), Some(&replacement));
}

/// A leader of term 2, which has asked for its snapshot to send it to 2.
fn sender() -> (LoneNode, Effects) {
    let mut leader = node().snapshot(three()).leader();
    let loads = leader.receive(2, conflict(2, 3, at(0, 0)));
    (leader, loads)
}

#[test]
fn a_leader_begins_again_with_its_latest_snapshot_for_a_follower_that_has_refused_one() {
    for takes_another in [false, true] {
        let (mut leader, loads) = sender();
        leader.load(&loads);
        leader.receive(2, snapshot_received(2, three().id(), 8));
        if takes_another {
            leader.receive(3, accepted(2, 4));
            leader.snapshot_taken(4, 8);
        }
        let probe = leader.run_for_ms(2 * HEARTBEAT_MS);
        leader.load(&probe);
        let again = leader.receive(2, snapshot_received(2, three().id(), 0)).loads();
        assert_eq!(again, [(2, leader.raft.snapshot().unwrap().id(), 0, 8)]);
    }
}

#[test]
fn pauses_after_refusals_double_up_to_ten_election_timeouts_also_with_new_snapshots() {
    for takes_others in [false, true] {
        let (mut leader, mut loads) = sender();
        let pauses = [(); 8].map(|()| {
            let id = loads.loads()[0].1;
            leader.load(&loads);
            leader.receive(2, snapshot_received(2, id, 8));
            if takes_others {
                leader.propose(0);
                leader.persist();
                leader.receive(3, accepted(2, leader.last()));
                leader.snapshot_taken(leader.last(), 8);
                leader.persist();
            }
            let probe = leader.run_for_ms(2 * HEARTBEAT_MS);
            leader.load(&probe);
            loads = leader.receive(2, snapshot_received(2, id, 0));
            let mut heartbeats = 0;
            while loads.loads().is_empty() && heartbeats < 100 {
                (loads, heartbeats) = (leader.run_for_ms(HEARTBEAT_MS), heartbeats + 1);
            }
            heartbeats
        });
        assert_eq!(pauses, [0, 2, 4, 8, 16, 32, 60, 60]);
    }
}

#[test]
fn only_a_snapshot_that_cannot_be_read_may_be_replaced_at_the_same_entry() {
    let (mut leader, _) = sender();
    let again = Input::SnapshotTaken { last_index: LogIndex(3), size: 5, checksum: 5 };
    let refusal = Err(InputError::SnapshotOutOfRange { last_index: LogIndex(3), applied: LogIndex(3) });
    let fail = |leader: &mut LoneNode| {
        leader.step(Input::SnapshotChunkLoaded { to: NodeId(2), snapshot: three().id(), offset: 0, data: None })
    };
    assert_eq!((leader.raft.is_snapshot_unreadable(), &leader.try_step(again.clone())), (false, &refusal));
    fail(&mut leader);
    assert!(leader.raft.is_snapshot_unreadable());
    let taken = leader.step(again.clone());
    assert!(matches!(taken.writes()[0].snapshot.as_deref(), Some(SnapshotWrite::Taken { .. })));
    assert_eq!((leader.raft.is_snapshot_unreadable(), &leader.try_step(again)), (false, &refusal));
    leader.run_for_ms(2 * HEARTBEAT_MS);
    assert_eq!(fail(&mut leader).loads(), [(2, leader.raft.snapshot().unwrap().id(), 0, 5)]);
    assert!(!leader.raft.is_snapshot_unreadable());
}
