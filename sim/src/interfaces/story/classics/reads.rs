//! Built-in stories about when a leader may answer a read.

use super::common::*;
use crate::interfaces::story::{Answer, Script};
use sim_engine::model::findings::Finding;

/// A leader that is cut off does not know that it is deposed. It must hear from a majority before it answers a read
/// (paper §8; etcd#741, found by Jepsen).
pub(super) fn stale_leader_reads(s: &mut Script<'_>) {
    leader_of_all(s);
    s.partition("n1", "n2 n3");
    s.elect("n2", "n3");
    let new = s.propose("n2");
    s.commit(new, "n3");
    let read = s.read("n1");
    s.heal();
    s.settle();
    assert_not_stale(s, read, new);
}

/// A reply confirms only the reads that had arrived when its request was sent. Since then, its sender may have elected
/// another leader (dissertation §6.4).
pub(super) fn late_reply_and_a_read(s: &mut Script<'_>) {
    leader_of_all(s);
    s.read("n1");
    s.time_out("n1");
    // Some servers send only at a later timer, and have no reply that could be late.
    if s.messages("n1", "n2").count() > 0 {
        s.messages("n1", "n2").deliver();
    }
    let has_replied = s.messages("n2", "n1").count() > 0;
    if has_replied {
        s.messages("n2", "n1").hold();
    }
    s.elect("n2", "n3");
    let new = s.propose("n2");
    s.commit(new, "n3");
    let read = s.read("n1");
    if has_replied {
        s.held("n2", "n1").deliver();
    }
    s.settle();
    assert_not_stale(s, read, new);
}

/// A new leader has all committed entries, but does not know which they are. It must commit an entry of its own term
/// before it answers a read (paper §8).
pub(super) fn new_leader_reads(s: &mut Script<'_>) {
    leader_of_all(s);
    let last = s.propose("n1");
    s.commit(last, "n2");
    s.crash("n1");
    s.elect("n2", "n3");
    let read = s.read("n2");
    s.settle();
    let mut again = s.read("n2");
    s.run_until("the second read is answered", |s| s.answer(again).is_some());
    // It may refuse reads until it has applied that entry too.
    if s.answer(again) == Some(Answer::Refused) {
        s.run(s.timeouts(2));
        again = s.read("n2");
        s.run_until("the third read is answered", |s| s.answer(again).is_some());
    }
    assert_not_stale(s, read, last);
    assert_eq!(s.answer(again), Some(Answer::Found(Some(last))));
}

/// The same for a read that a follower relays. The new leader's disk is slow, so its first entry stays uncommitted
/// while its heartbeats are answered (paper §8; tikv#1634).
pub(super) fn new_leader_gets_a_relayed_read(s: &mut Script<'_>) {
    leader_of_all(s);
    let last = s.propose("n1");
    s.commit(last, "n2");
    s.crash("n1");
    s.sleep(s.timeouts(1));
    s.time_out("n3");
    s.campaign("n2", "n3");
    s.stall_disk("n2");
    s.exchange("n2", "n3");
    let read = s.read("n3");
    s.run(s.timeouts(1));
    s.repair_disk("n2");
    s.settle();
    assert_not_stale(s, read, last);
}

/// A copy of a relayed read arrives much later, and then the replies that have confirmed the original. They say nothing
/// about a read that has arrived since (dissertation §6.4; etcd#20418).
pub(super) fn duplicated_relayed_read(s: &mut Script<'_>) {
    leader_of_all(s);
    relayed_read(s, "n3", "n1");
    s.messages("n3", "n1").duplicate().hold();
    s.messages("n3", "n1").deliver();
    s.time_out("n1");
    let has_replied = s.manages(|s| {
        s.messages("n1", "n2").deliver();
        s.messages("n2", "n1").duplicate().hold();
    });
    s.exchange("n1", "n2 n3");
    s.elect("n2", "n3");
    let new = s.propose("n2");
    s.commit(new, "n3");
    let read = s.read("n1");
    s.held("n3", "n1").deliver();
    if has_replied {
        s.held("n2", "n1").deliver();
    }
    s.settle();
    assert_not_stale(s, read, new);
}

/// One round of heartbeats confirms several relayed reads. Each needs its own reply (dissertation §6.4; raft-rs#169).
/// A busy server may refuse a read. But no message is lost here, so it has no reason to wait a timeout for that.
pub(super) fn reads_at_a_follower(s: &mut Script<'_>) {
    let [leader, follower, other] = any_leader_of_all(s);
    let (_, last) = commits_again(s);
    let reads = [relayed_read(s, follower, leader), s.read(follower), s.read(follower)];
    s.messages(follower, leader).deliver();
    // The newest heartbeat overtakes the others.
    if s.messages(leader, other).count() > 0 {
        s.messages(leader, other).last().deliver();
        s.manages(|s| s.messages(other, leader).deliver());
    }
    s.run(s.timeouts(1) / 2);
    let open = reads.map(|read| s.answer(read).is_none());
    s.run(s.timeouts(10));
    for (read, was_open) in reads.into_iter().zip(open) {
        assert!(!was_open || matches!(s.answer(read), Some(Answer::Found(_))), "{read:?} was dropped");
        assert_not_stale(s, read, last);
    }
}

/// A relayed read arrives just after its leader has handed over. The former leader may pass it on or refuse it. If it
/// drops it, the client waits for a timeout, which gets a warning (raft-rs#329).
pub(super) fn read_at_a_former_leader(s: &mut Script<'_>) {
    let [leader, successor, follower] = any_leader_of_all(s);
    let (_, last) = commits_again(s);
    let read = relayed_read(s, follower, leader);
    s.messages(follower, leader).hold();
    s.transfer(leader, successor);
    s.run(s.timeouts(1) / 8);
    let is_in_time = s.leader() == Some(successor) && s.answer(read).is_none();
    s.held(follower, leader).deliver();
    s.run(s.timeouts(1) / 4);
    let is_slow = is_in_time && s.answer(read).is_none();
    s.run(s.timeouts(10));
    if is_slow && !matches!(s.answer(read), Some(Answer::Found(_))) {
        let warning = Finding::DropsRelayedRead { node: s.node(follower), leader: s.node(leader) };
        s.world.fail(warning);
    }
    assert_not_stale(s, read, last);
}
