//! A leader and the follower that it needs, with default settings, on a link on which one part outlasts a timeout.

use std::collections::VecDeque;

use raft_core::{LogIndex, Message, NodeId, ReadMode, RoleName};

use crate::by_hand::effects::Effects;
use crate::by_hand::lone_node::{HEARTBEAT_MS, LoneNode, node};
use crate::by_hand::messages::{at, pre_vote, pre_vote_granted, snapshot};

const SIZE: u64 = 3 << 20;
/// 4 Mbit/s.
const BYTES_PER_MS: u64 = 500;

fn note_data(node: &mut LoneNode, from: u64) -> Effects {
    let mut effects = Effects::default();
    node.raft.note_incoming_data(node.now, NodeId(from), &mut effects.0);
    effects
}

/// Returns the number of elections until the follower has the snapshot, and the bytes sent in percent of its size.
fn transfer(notes_data: bool) -> (u64, u64) {
    let mut leader = node().with_defaults().snapshot(snapshot(at(10, 1), 1..=3, SIZE)).leader();
    let mut follower = node().with_defaults().id(2).term(2).follower();
    let (mut link, mut free_ms, mut sent) = (VecDeque::new(), 0, 0);
    for now in (0..30_000).step_by(10) {
        let (mut effects, mut replies) = (leader.run_for_ms(10), follower.run_for_ms(10));
        while let Some((_, message)) = link.pop_front_if(|(due, _)| *due <= now) {
            replies.0.extend(follower.receive(1, message).0);
        }
        if notes_data && !link.is_empty() && now % HEARTBEAT_MS == 0 {
            replies.0.extend(note_data(&mut follower, 1).0);
        }
        replies.0.extend(follower.persist().0);
        effects.0.extend(replies.sends_to(1).into_iter().flat_map(|reply| leader.receive(2, reply).0));
        effects.0.extend(leader.persist().0);
        for message in [effects.sends_to(2), leader.load(&effects).sends_to(2)].concat() {
            let bytes = if let Message::InstallSnapshot(part) = &message { part.data.len() as u64 } else { 0 };
            (free_ms, sent) = (free_ms.max(now) + bytes / BYTES_PER_MS, sent + bytes);
            link.push_back((free_ms, message));
        }
        if follower.raft.last_applied() == LogIndex(10) {
            return (leader.term() - 2, 100 * sent / SIZE);
        }
    }
    panic!("no snapshot is installed by term {}", leader.term());
}

#[test]
fn a_leader_that_is_elected_again_resumes_its_snapshot() {
    assert_eq!(transfer(false), (2, 100));
}

#[test]
fn a_slow_link_costs_no_election_if_the_driver_notes_incoming_data() {
    assert_eq!(transfer(true), (0, 100));
}

#[test]
fn incoming_data_keeps_a_leader_in_office_and_confirms_no_read() {
    let mut leader = node().with_defaults().steady_leader();
    leader.read(1, ReadMode::ReadIndex);
    for _ in 0..20 {
        assert_eq!(note_data(&mut leader, 2).0, []);
        leader.run_for_ms(HEARTBEAT_MS);
    }
    assert_eq!(leader.role(), RoleName::Leader);
}

#[test]
fn only_the_data_of_its_leader_keeps_a_follower_from_campaigning() {
    for (from, role) in [(2, RoleName::Follower), (3, RoleName::PreCandidate)] {
        let mut follower = node().with_defaults().term(1).follower_of(2);
        for _ in 0..20 {
            note_data(&mut follower, from);
            follower.run_for_ms(HEARTBEAT_MS);
        }
        assert_eq!(follower.role(), role);
    }
}

#[test]
fn the_backlog_of_a_failed_leader_keeps_no_follower_from_voting() {
    let mut follower = node().with_defaults().term(1).follower_of(2);
    for _ in 0..3 {
        follower.run_for_ms(HEARTBEAT_MS);
        note_data(&mut follower, 2);
    }
    assert_eq!(follower.receive(3, pre_vote(2, at(0, 0))).sends_to(3), [pre_vote_granted(2)]);
}
