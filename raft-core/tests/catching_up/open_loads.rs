//! The driver may take any time to load a part of a snapshot. The leader waits for it, and does not ask again.

use std::collections::VecDeque;

use raft_core::{Input, LogIndex, Message, NodeId};

use crate::by_hand::effects::Effects;
use crate::by_hand::lone_node::{HEARTBEAT_MS, LoneNode, node};
use crate::by_hand::messages::{accepted, at, conflict, snapshot, snapshot_received};

/// A leader of term 2 that has learned that 2 needs its snapshot of `size` bytes, and the loads that it has asked for.
/// A part has 4 bytes, and the window 8.
fn sender(size: u64) -> (LoneNode, Effects) {
    let mut leader = node()
        .snapshot(snapshot(at(10, 1), 1..=3, size))
        .configured(|config| (config.snapshot_chunk_bytes, config.snapshot_bytes_in_flight) = (4, 8))
        .leader();
    let loads = leader.receive(2, conflict(2, 10, at(0, 0)));
    (leader, loads)
}

fn acknowledge(leader: &mut LoneNode, received: u64) -> Effects {
    let id = leader.raft.snapshot().expect("it has one").id();
    leader.receive(2, snapshot_received(2, id, received))
}

/// The offsets and lengths of the loads.
fn parts(effects: &Effects) -> Vec<(u64, u64)> {
    effects.loads().into_iter().map(|(_, _, offset, length)| (offset, length)).collect()
}

#[test]
fn an_open_load_is_never_asked_for_again() {
    for size in [0, 1, 20] {
        let (mut leader, loads) = sender(size);
        assert_ne!(parts(&loads), []);
        assert_eq!(parts(&leader.run_for_ms(10_000)), [], "{size} bytes");
    }
}

#[test]
fn the_silence_of_a_follower_counts_from_the_last_load() {
    let (mut leader, mut first) = sender(20);
    let second = Effects(first.0.split_off(1));
    leader.load(&second);
    assert_eq!(parts(&leader.run_for_ms(1_000)), []);
    leader.load(&first);
    assert_eq!(parts(&leader.run_for_ms(HEARTBEAT_MS)), []);
    assert_eq!(parts(&leader.run_for_ms(HEARTBEAT_MS)), [(0, 1)]);
}

// The second part has overtaken the first, which is still being loaded.
#[test]
fn a_repeated_acknowledgement_does_not_repeat_an_open_load() {
    let (mut leader, mut first) = sender(20);
    leader.load(&Effects(first.0.split_off(1)));
    assert_eq!(parts(&acknowledge(&mut leader, 0)), []);
    leader.load(&first);
    assert_eq!(parts(&acknowledge(&mut leader, 8)), [(8, 4), (12, 4)]);
}

#[test]
fn a_lower_acknowledgement_does_not_repeat_an_open_probe() {
    let (mut leader, loads) = sender(8);
    leader.load(&loads);
    acknowledge(&mut leader, 4);
    assert_eq!(parts(&leader.run_for_ms(2 * HEARTBEAT_MS)), [(4, 1)]);
    assert_eq!(parts(&acknowledge(&mut leader, 0)), []);
}

#[test]
fn a_snapshot_that_is_slow_to_load_is_loaded_once_in_any_order() {
    for take in [VecDeque::pop_front, VecDeque::pop_back] {
        let (mut leader, loads) = sender(40);
        let mut follower = node().id(2).follower();
        let (mut open, mut loaded) = (VecDeque::from(loads.0), Vec::new());
        while let Some(load) = take(&mut open) {
            let load = Effects(vec![load]);
            if parts(&load).is_empty() {
                continue;
            }
            loaded.extend(parts(&load));
            assert!(loaded.len() <= 10, "{loaded:?}");
            open.extend(leader.run_for_ms(1_000).0);
            for part in leader.load(&load).sends_to(2) {
                let mut replies = follower.receive(1, part).sends_to(1);
                replies.extend(follower.persist().sends_to(1));
                open.extend(replies.into_iter().flat_map(|reply| leader.receive(2, reply).0));
            }
        }
        assert_eq!(follower.raft.last_applied(), LogIndex(10));
    }
}

#[test]
fn a_load_that_the_transfer_has_not_asked_for_is_not_sent() {
    let (mut leader, loads) = sender(40);
    assert_eq!(leader.load(&loads).sends_to(2).len(), 2);
    assert_eq!(leader.load(&loads).sends_to(2), []);
}

#[test]
fn no_more_bytes_are_sent_than_the_transfer_has_asked_for() {
    let (mut leader, loads) = sender(40);
    let (_, snapshot, offset, _) = loads.loads()[0];
    let loaded = Input::SnapshotChunkLoaded { to: NodeId(2), snapshot, offset, data: Some([0; 9].into()) };
    let sent = leader.step(loaded).sends_to(2);
    assert!(matches!(&sent[..], [Message::InstallSnapshot(part)] if part.data.len() == 4), "{sent:?}");
}

#[test]
fn open_loads_count_against_the_rate_of_each_interval_in_which_they_may_be_sent() {
    let mut leader = node()
        .snapshot(snapshot(at(10, 1), 1..=3, 400))
        .configured(|config| (config.snapshot_chunk_bytes, config.snapshot_bytes_per_heartbeat) = (4, 8))
        .leader();
    let loads = leader.receive(2, conflict(2, 10, at(0, 0)));
    assert_eq!(parts(&leader.run_for_ms(10 * HEARTBEAT_MS)), []);
    leader.load(&loads);
    assert_eq!(parts(&leader.run_for_ms(HEARTBEAT_MS)), [(8, 4), (12, 4)]);
}

// The leader has its quorum, and no disk hangs.
#[test]
fn a_proposal_waits_while_its_quorum_needs_a_snapshot_that_cannot_be_read() {
    let builder = node().snapshot(snapshot(at(10, 1), 1..=3, 20));
    let mut leader = builder.configured(|config| config.check_quorum = true).leader();
    leader.propose(7);
    leader.persist();
    let mut effects = leader.receive(2, conflict(2, 10, at(0, 0)));
    for _ in 0..1_000 {
        for (to, snapshot, offset, _) in effects.loads() {
            leader.step(Input::SnapshotChunkLoaded { to: NodeId(to), snapshot, offset, data: None });
        }
        leader.receive(2, accepted(2, 0));
        effects = leader.run_for_ms(HEARTBEAT_MS);
        assert_eq!(effects.outcomes(), []);
    }
    assert_eq!(leader.receive(3, accepted(2, 12)).outcomes().len(), 1);
}
