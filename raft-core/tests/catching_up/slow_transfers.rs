//! Whole transfers of a snapshot in which loads, messages or the follower's writes take longer than a few heartbeats.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Config, LogIndex};

use crate::by_hand::effects::Effects;
use crate::by_hand::lone_node::node;
use crate::by_hand::messages::{at, conflict, snapshot};

const SIZE: u64 = 400;

/// The times are in milliseconds.
#[derive(Clone, Copy, Debug, Default)]
struct Conditions {
    load: u64,
    latency: u64,
    write: u64,
    /// The bytes that may be in flight. A part has four.
    window: u64,
    /// When the follower restarts without what it has staged.
    restart: Option<u64>,
}

/// The bytes that the leader loads until the follower has the snapshot. `None` if that takes more than a minute.
fn bytes_loaded(conditions: Conditions) -> Option<u64> {
    let settings = |config: &mut Config| {
        (config.snapshot_chunk_bytes, config.snapshot_bytes_in_flight) = (4, conditions.window);
        config.election_timeout = Duration::from_secs(1)..Duration::from_secs(2);
    };
    let mut leader = node().snapshot(snapshot(at(10, 1), 1..=3, SIZE)).configured(settings).leader();
    let start_follower = || node().id(2).term(2).configured(settings).follower();
    let (mut follower, mut effects) = (start_follower(), leader.receive(2, conflict(2, 10, at(0, 0))));
    let (mut loads, mut requests, mut replies) = (VecDeque::new(), VecDeque::new(), VecDeque::new());
    let (mut bytes, mut written_at) = (0, None);
    for now in 0..60_000 {
        bytes += effects.loads().iter().map(|(_, _, _, length)| length).sum::<u64>();
        requests.extend(effects.sends_to(2).into_iter().map(|message| (now + conditions.latency, message)));
        loads.push_back((now + conditions.load, std::mem::replace(&mut effects, leader.run_for_ms(1))));
        while let Some((_, asked)) = loads.pop_front_if(|(due, _)| *due <= now) {
            effects.0.extend(leader.load(&asked).0);
        }
        if conditions.restart == Some(now) {
            (follower, written_at) = (start_follower(), None);
        }
        let mut answers = Effects::default();
        while let Some((_, message)) = requests.pop_front_if(|(due, _)| *due <= now) {
            answers.0.extend(follower.receive(1, message).0);
        }
        if follower.writes_under_way() > 0 && *written_at.get_or_insert(now + conditions.write) <= now {
            written_at = None;
            answers.0.extend(follower.persist_oldest().0);
        }
        replies.extend(answers.sends_to(1).into_iter().map(|message| (now + conditions.latency, message)));
        while let Some((_, message)) = replies.pop_front_if(|(due, _)| *due <= now) {
            effects.0.extend(leader.receive(2, message).0);
        }
        if follower.raft.last_applied() == LogIndex(10) {
            return Some(bytes);
        }
    }
    None
}

// The answer to one probe can arrive while the next is loaded.
#[test]
fn a_follower_that_has_lost_its_staged_bytes_gets_them_again_however_long_loads_and_messages_take() {
    for (load, latency) in [(0, 60), (30, 60), (60, 60), (200, 10), (200, 60)] {
        let conditions = Conditions { load, latency, window: 16, restart: Some(600), ..Conditions::default() };
        assert!(bytes_loaded(conditions).is_some_and(|bytes| bytes < 3 * SIZE), "{conditions:?}");
    }
}

#[test]
fn a_follower_with_a_slow_disk_is_not_sent_its_window_again_and_again() {
    for (write, window) in [(150, 16), (150, 256), (400, 16)] {
        let conditions = Conditions { write, window, latency: 1, ..Conditions::default() };
        let bytes = bytes_loaded(conditions);
        assert!(bytes.is_some_and(|bytes| bytes < 4 * SIZE), "{conditions:?}: {bytes:?}");
    }
}
