//! A busy leader sends no heartbeats. A follower that waits for its disk must still show that it follows.

use std::sync::Arc;

use raft_core::{InstallSnapshot, Message, RoleName, Round, Term};

use crate::by_hand::cluster::Cluster;
use crate::by_hand::lone_node::{LoneNode, node};
use crate::by_hand::messages::{Command, accepted_in, append_in, at, heard_in, snapshot};

/// Leader 2 sends one more entry in `round`. Returns the replies.
fn append_one(follower: &mut LoneNode, round: u64) -> Vec<Message<Command>> {
    follower.receive(2, append_in(round, 1, at(follower.last(), 1), &[1], 0)).sends_to(2)
}

#[test]
fn a_follower_with_a_write_under_way_answers_appends_once_in_each_round() {
    let mut follower = node().log([1]).follower_of(2);
    let replies = [1, 1, 1, 2, 2, 1].map(|round| append_one(&mut follower, round));
    assert_eq!(replies, [vec![], vec![heard_in(1, 1)], vec![], vec![heard_in(2, 1)], vec![], vec![]]);
    assert_eq!(follower.persist().sends_to(2), [accepted_in(2, 1, 7)]);
}

#[test]
fn a_follower_whose_disk_keeps_up_sends_only_acknowledgements() {
    let mut follower = node().log([1]).follower_of(2);
    for round in 1..=3 {
        assert_eq!(append_one(&mut follower, round), []);
        assert_eq!(follower.persist().sends_to(2), [accepted_in(round, 1, round + 1)]);
    }
}

#[test]
fn a_follower_with_a_write_under_way_answers_parts_of_a_snapshot_once_in_each_round() {
    let mut follower = node().log([1]).follower_of(2);
    let snapshot = snapshot(at(10, 1), 1..=3, 8);
    let replies = [(0, 1), (1, 1), (2, 1), (3, 2), (4, 2)].map(|(offset, round)| {
        let (snapshot, data) = (snapshot.clone(), Arc::from([0]));
        let part = InstallSnapshot { term: Term(1), round: Round(round), snapshot, offset, data };
        follower.receive(2, Message::InstallSnapshot(part)).sends_to(2)
    });
    assert_eq!(replies, [vec![], vec![heard_in(1, 1)], vec![], vec![heard_in(2, 1)], vec![]]);
}

#[test]
fn a_busy_leader_outlasts_a_stalled_disk_of_the_follower_that_it_needs() {
    let mut cluster = Cluster::of(3).with_defaults();
    cluster.elect(1);
    cluster.crash(3);
    cluster.stall_disk(2);
    for command in 0..25 {
        cluster.propose(1, command);
        cluster.settle();
        cluster.run_for_ms(40);
    }
    cluster.resume_disk(2);
    cluster.settle();
    assert_eq!((cluster.role(1), cluster.term(1), cluster.applied(1).len()), (RoleName::Leader, 1, 25));
}
