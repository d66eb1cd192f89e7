//! Bursts of work. Each opens `count` items at one server, ends them all in many small steps, and returns the server.

use raft_core::{Input, ProposalId, ReadMode, RoleName};

use crate::by_hand::lone_node::{Builder, LoneNode, node};
use crate::by_hand::messages::{
    accepted, accepted_in, append, append_in, at, conflict, heartbeat, read_index, refusal, vote,
};

/// A burst of so many items.
type Burst = fn(u64) -> LoneNode;

/// All bursts, with their names.
pub(super) const BURSTS: [(&str, Burst); 14] = [
    ("follower_reads_answered_in_order", follower_reads_answered_in_order),
    ("follower_reads_answered_in_reverse", follower_reads_answered_in_reverse),
    ("follower_reads_that_wait_for_the_state_machine", follower_reads_that_wait_for_the_state_machine),
    ("follower_reads_that_time_out", follower_reads_that_time_out),
    ("leader_reads_during_commits", leader_reads_during_commits),
    ("leader_reads_that_wait_for_the_state_machine", leader_reads_that_wait_for_the_state_machine),
    ("leader_reads_that_time_out", leader_reads_that_time_out),
    ("single_proposals", single_proposals),
    ("proposals_in_one_batch", proposals_in_one_batch),
    ("proposals_beside_those_of_an_earlier_term", proposals_beside_those_of_an_earlier_term),
    ("proposals_that_are_given_up", proposals_that_are_given_up),
    ("long_log_at_a_leader", long_log_at_a_leader),
    ("long_log_at_a_follower", long_log_at_a_follower),
    ("long_log_that_is_truncated", long_log_that_is_truncated),
];

/// A server whose limits hold nothing back, and whose snapshots empty its log.
fn server() -> Builder {
    node().max_appends_in_flight(usize::MAX).configured(|config| config.trailing_entries = 0)
}

/// Completes all writes, and compacts the whole log.
fn compacted(mut server: LoneNode) -> LoneNode {
    server.persist();
    server.snapshot_taken(server.last(), 8);
    server.persist();
    server
}

/// A follower of 2 that has applied its one entry and forwarded `count` reads, and the numbers of its questions.
fn follower_with_reads(count: u64) -> (LoneNode, Vec<u64>) {
    let mut follower = server().log([1]).follower();
    follower.receive(2, heartbeat(1, at(1, 1), 1));
    let numbers = (0..count).flat_map(|id| follower.read(id, ReadMode::ReadIndex).questions()).collect();
    (follower, numbers)
}

fn answered(mut follower: LoneNode, numbers: impl Iterator<Item = u64>) -> LoneNode {
    for number in numbers {
        assert_eq!(follower.receive(2, read_index(1, number, 1)).read_outcomes().len(), 1);
    }
    follower
}

fn follower_reads_answered_in_order(count: u64) -> LoneNode {
    let (follower, numbers) = follower_with_reads(count);
    answered(follower, numbers.into_iter())
}

fn follower_reads_answered_in_reverse(count: u64) -> LoneNode {
    let (follower, numbers) = follower_with_reads(count);
    answered(follower, numbers.into_iter().rev())
}

/// Each read waits for another entry, the first read for the last one.
fn follower_reads_that_wait_for_the_state_machine(count: u64) -> LoneNode {
    let (mut follower, numbers) = follower_with_reads(count);
    for (index, number) in (2..).zip(numbers.into_iter().rev()) {
        follower.receive(2, read_index(1, number, index));
    }
    for prev in 1..=count {
        follower.receive(2, append(1, at(prev, 1), [1], prev + 1));
        assert_eq!(follower.persist().read_outcomes().len(), 1);
    }
    compacted(follower)
}

/// As many deadlines are reported early as there are reads.
fn follower_reads_that_time_out(count: u64) -> LoneNode {
    let (mut follower, _) = follower_with_reads(count);
    (0..count).for_each(|_| drop(follower.step(Input::DeadlineReached)));
    assert_eq!(follower.run_for_ms(300).read_outcomes().len() as u64, count);
    follower
}

fn leader_with_reads(count: u64) -> LoneNode {
    let mut leader = server().steady_leader();
    (0..count).for_each(|id| drop(leader.read(id, ReadMode::ReadIndex)));
    leader
}

/// The acknowledgements of as many entries as there are reads are older than the reads' rounds.
fn leader_reads_during_commits(count: u64) -> LoneNode {
    let mut leader = leader_with_reads(count);
    for command in 0..count {
        leader.propose(command);
        leader.persist();
        assert_eq!(leader.receive(2, accepted(1, leader.last())).outcomes().len(), 1);
    }
    let ended = [1, 2].map(|round| leader.receive(3, accepted_in(round, 1, leader.last())).read_outcomes().len());
    assert_eq!(ended, [1, count as usize - 1]);
    compacted(leader)
}

/// Each read waits for another write of the leader.
fn leader_reads_that_wait_for_the_state_machine(count: u64) -> LoneNode {
    let mut leader = server().steady_leader();
    for id in 0..count {
        leader.propose(id);
        leader.receive(2, accepted(1, leader.last()));
        leader.receive(3, accepted(1, leader.last()));
        leader.read(id, ReadMode::ReadIndex);
        leader.receive(2, accepted_in(id + 1, 1, leader.last()));
    }
    (0..count).for_each(|_| assert_eq!(leader.persist_oldest().read_outcomes().len(), 1));
    compacted(leader)
}

fn leader_reads_that_time_out(count: u64) -> LoneNode {
    let mut leader = leader_with_reads(count);
    (0..count).for_each(|_| drop(leader.step(Input::DeadlineReached)));
    assert_eq!(leader.run_for_ms(300).read_outcomes().len() as u64, count);
    leader
}

/// Proposes `count` commands, each with a write and an append of its own.
fn propose(leader: &mut LoneNode, count: u64) {
    (0..count).for_each(|command| drop(leader.propose(command)));
}

/// Completes the leader's writes, and has the followers acknowledge its entries, one by one. Returns how many proposals
/// have ended.
fn commit_one_by_one(leader: &mut LoneNode) -> u64 {
    while leader.writes_under_way() > 0 {
        leader.persist_oldest();
    }
    let mut ended = 0;
    for index in leader.commit() + 1..=leader.last() {
        for follower in [2, 3] {
            ended += leader.receive(follower, accepted(leader.term(), index)).outcomes().len() as u64;
        }
    }
    ended
}

fn single_proposals(count: u64) -> LoneNode {
    let mut leader = server().steady_leader();
    propose(&mut leader, count);
    assert_eq!(commit_one_by_one(&mut leader), count);
    compacted(leader)
}

fn proposals_in_one_batch(count: u64) -> LoneNode {
    let mut leader = server().steady_leader();
    leader.step(Input::ProposeAll { proposals: (0..count).map(|id| (ProposalId(id), id)).collect() });
    assert_eq!(commit_one_by_one(&mut leader), count);
    compacted(leader)
}

/// A server with `count` open proposals, whose entries the leader of term 2 has replaced by one.
fn truncated_leader(count: u64) -> LoneNode {
    let mut server = server().steady_leader();
    propose(&mut server, count);
    server.receive(2, append(2, at(1, 1), [2], 1));
    server.persist();
    server
}

/// The new proposals have the indexes of the older ones.
fn proposals_beside_those_of_an_earlier_term(count: u64) -> LoneNode {
    let mut leader = truncated_leader(count);
    leader.deadline();
    leader.persist();
    leader.receive(2, vote(3));
    assert_eq!(leader.role(), RoleName::Leader);
    propose(&mut leader, count);
    assert_eq!(commit_one_by_one(&mut leader), 2 * count);
    compacted(leader)
}

fn proposals_that_are_given_up(count: u64) -> LoneNode {
    let mut server = truncated_leader(count);
    (0..count).for_each(|_| drop(server.receive(3, refusal(server.term() + 1))));
    assert_eq!(server.run_for_ms(3_000).outcomes().len() as u64, count);
    server.persist();
    server
}

/// A follower needs the whole log, entry by entry. Then the log is compacted entry by entry.
fn long_log_at_a_leader(count: u64) -> LoneNode {
    let mut leader = server().log(vec![1; count as usize]).max_entries_per_append(1).leader();
    leader.receive(2, conflict(2, count, at(0, 0)));
    commit_one_by_one(&mut leader);
    for index in 1..=count {
        leader.snapshot_taken(index, 8);
        leader.persist();
    }
    compacted(leader)
}

/// Each entry arrives twice, and has a write of its own.
fn long_log_at_a_follower(count: u64) -> LoneNode {
    let mut follower = server().log([1]).follower_of(2);
    for prev in (1..=count).chain(1..=count) {
        follower.receive(2, append_in(prev, 1, at(prev, 1), &[1], prev + 1));
    }
    (0..count).for_each(|_| assert_eq!(follower.persist_oldest().applies().len(), 1));
    compacted(follower)
}

/// The follower refuses a probe for each of its entries, and then replaces them all by one.
fn long_log_that_is_truncated(count: u64) -> LoneNode {
    let mut follower = server().log(vec![2; count as usize]).term(3).follower();
    (1..=count).rev().for_each(|prev| drop(follower.receive(2, heartbeat(3, at(prev, 1), 0))));
    follower.receive(2, append(3, at(0, 0), [1], 0));
    follower.persist();
    assert_eq!(follower.last(), 1);
    follower
}
