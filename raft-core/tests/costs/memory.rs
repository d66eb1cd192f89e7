//! A server holds memory for what is open and for its log, and gives it back after a burst.

use std::alloc::System;

use raft_core::ReadMode;
use sim_system::{CountingAllocator, count_freed};

use super::bursts::BURSTS;
use crate::by_hand::lone_node::{LoneNode, node};
use crate::by_hand::messages::{append, at, install_snapshot, snapshot};

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator::new(System);

/// The bytes that the core of `server` holds.
fn bytes_held(server: LoneNode) -> u64 {
    let mut raft = Some(server.raft);
    count_freed(&mut || drop(raft.take())).bytes
}

// Each buffer keeps room for 256 items. The smallest item has 16 bytes, so any buffer that kept the burst would show.
#[test]
fn memory_is_given_back_after_a_burst() {
    let held = BURSTS.map(|(name, burst)| (name, bytes_held(burst(4_000))));
    let too_much: Vec<_> = held.iter().filter(|(_, bytes)| *bytes > 50_000).collect();
    assert!(too_much.is_empty(), "{too_much:?}");
}

// The first part is lost, or only the last. The next leader still has the entries, so the snapshot is never completed.
#[test]
fn memory_is_given_back_when_the_log_overtakes_a_snapshot_on_its_way() {
    let held = [1, 0].map(|first_part| {
        let mut follower = node().term(1).follower_of(2);
        let snapshot = snapshot(at(2, 1), 1..=3, 1_000_000);
        for part in first_part..4_000 {
            follower.receive(2, install_snapshot(1, &snapshot, 100 * part, &[7; 100]));
        }
        follower.receive(3, append(2, at(0, 0), [1, 1, 2], 3));
        assert_eq!(follower.persist().applies(), [(1, 3)]);
        bytes_held(follower)
    });
    assert!(held.iter().all(|bytes| *bytes < 50_000), "{held:?}");
}

/// Asserts that ten times the items hold about ten times the memory. A buffer may have room for twice its items.
fn assert_is_linear(server: &LoneNode, open: fn(&mut LoneNode, u64)) {
    let [few, many] = [300, 3_000].map(|count| {
        let mut server = server.clone();
        (0..count).for_each(|item| open(&mut server, item));
        bytes_held(server)
    });
    assert!(3 * few < many && many < 20 * few, "{few} and {many} bytes");
}

#[test]
fn memory_is_linear_in_open_reads() {
    for server in [node().steady_leader(), node().term(1).follower_of(2)] {
        assert_is_linear(&server, |server, id| drop(server.read(id, ReadMode::ReadIndex)));
    }
}

#[test]
fn memory_is_linear_in_open_proposals() {
    assert_is_linear(&node().steady_leader(), |leader, command| drop(leader.propose(command)));
}

#[test]
fn memory_is_linear_in_entries() {
    let follower = node().log([1]).follower_of(2);
    assert_is_linear(&follower, |follower, item| drop(follower.receive(2, append(1, at(item + 1, 1), [1], 0))));
}
