//! A restart needs the snapshot that the disk names, so that one is in use until its replacement is durable.

use crate::by_hand::lone_node::{LoneNode, node};
use crate::by_hand::messages::{at, heartbeat, install_snapshot, snapshot};

/// A follower of 2 with a snapshot up to entry 10, which has applied two more entries.
fn follower() -> LoneNode {
    let mut follower = node().snapshot(snapshot(at(10, 1), 1..=3, 8)).log([1, 1]).follower();
    follower.receive(2, heartbeat(1, at(12, 1), 12));
    follower
}

/// The last indexes of the snapshots in use.
fn in_use(server: &LoneNode) -> Vec<u64> {
    server.raft.snapshots_in_use().map(|snapshot| snapshot.last.index.0).collect()
}

#[test]
fn a_snapshot_is_in_use_until_a_taken_one_is_durable() {
    let mut follower = follower();
    assert!(in_use(&follower).is_empty());
    follower.snapshot_taken(11, 8);
    assert_eq!(in_use(&follower), [10]);
    follower.persist();
    assert!(in_use(&follower).is_empty());
}

#[test]
fn a_snapshot_is_in_use_until_the_last_part_of_a_received_one_is_durable() {
    let mut follower = follower();
    let received = snapshot(at(20, 1), 1..=3, 2);
    follower.receive(2, install_snapshot(1, &received, 0, &[0]));
    follower.receive(2, install_snapshot(1, &received, 1, &[0]));
    follower.persist_oldest();
    assert_eq!(in_use(&follower), [10]);
    follower.persist_oldest();
    assert!(in_use(&follower).is_empty());
}

#[test]
fn each_replaced_snapshot_waits_for_the_write_that_replaces_it() {
    let mut follower = follower();
    follower.snapshot_taken(11, 8);
    follower.snapshot_taken(12, 8);
    assert_eq!(in_use(&follower), [10, 11]);
    follower.persist_oldest();
    assert_eq!(in_use(&follower), [11]);
    follower.persist_oldest();
    assert!(in_use(&follower).is_empty());
}
