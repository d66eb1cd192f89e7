//! The proposals of a deposed leader. Only another leader can say how they end, and there may never be one that does.

use raft_core::{LogIndex, ProposalOutcome, RoleName, Term};

use crate::by_hand::cluster::Cluster;
use crate::by_hand::lone_node::{Builder, LoneNode, node};
use crate::by_hand::messages::{accepted, add_learner, append, at, heartbeat, refusal, remove, vote};

/// Ten longest election timeouts.
const LIMIT_MS: u64 = 3_000;

/// A server that led in term 1, has proposal 7 open as entry 2, and has just learned of term 2.
fn deposed(builder: Builder) -> LoneNode {
    let mut server = builder.steady_leader();
    server.propose(7);
    server.run_for_ms(100);
    server.receive(2, refusal(2));
    server.persist();
    server
}

/// Asserts that proposal 7 ends as unknown exactly at the limit, counted from now, and only once.
fn assert_gives_up_at_the_limit(mut server: LoneNode) {
    assert_eq!(server.run_for_ms(LIMIT_MS - 1).outcomes(), []);
    assert_eq!(server.run_for_ms(1).outcomes(), [(7, ProposalOutcome::Unknown)]);
    assert_eq!(server.run_for_ms(2 * LIMIT_MS).outcomes(), []);
}

/// Lets `server` campaign, and win with the vote of 2.
fn elect(server: &mut LoneNode) {
    server.deadline();
    server.persist();
    server.receive(2, vote(server.term()));
    server.persist();
    assert_eq!(server.role(), RoleName::Leader);
}

#[test]
fn a_deposed_leader_gives_up_its_proposals_after_ten_longest_timeouts() {
    assert_gives_up_at_the_limit(deposed(node()));
    assert_gives_up_at_the_limit(deposed(node().with_defaults()));
}

// The leader may never hear this server's replies, and so never send it entries.
#[test]
fn heartbeats_of_a_leader_do_not_put_the_limit_off() {
    let mut server = deposed(node().with_defaults());
    assert_eq!(server.run_for_ms(LIMIT_MS - 1).outcomes(), []);
    server.receive(2, heartbeat(2, at(1, 1), 1));
    assert_eq!(server.run_for_ms(1).outcomes(), [(7, ProposalOutcome::Unknown)]);
}

// A learner has no election timeout that would wake it.
#[test]
fn a_leader_that_became_a_learner_gives_up_its_proposals_too() {
    let mut server = node().steady_leader();
    server.change_membership(6, &[add_learner(1)]);
    server.propose(7);
    server.persist();
    server.receive(2, accepted(1, 2));
    server.receive(3, accepted(1, 2));
    assert_gives_up_at_the_limit(server);
}

#[test]
fn a_server_that_leads_again_keeps_its_proposals() {
    let mut server = deposed(node());
    elect(&mut server);
    assert_eq!(server.run_for_ms(2 * LIMIT_MS).outcomes(), []);
    let committed = ProposalOutcome::Committed { index: LogIndex(2), term: Term(1) };
    assert_eq!(server.receive(2, accepted(3, 3)).outcomes(), [(7, committed)]);
}

#[test]
fn proposals_up_to_the_commit_index_wait_for_the_disk_without_a_limit() {
    let mut server = node().with_defaults().steady_leader();
    server.propose(6);
    server.propose(7);
    server.receive(2, heartbeat(2, at(2, 1), 2));
    assert_gives_up_at_the_limit(server.clone());
    server.run_for_ms(LIMIT_MS);
    assert_eq!(server.persist().outcomes(), [(6, ProposalOutcome::Committed { index: LogIndex(2), term: Term(1) })]);
}

#[test]
fn a_truncated_proposal_does_not_delay_a_later_one_with_a_lower_index() {
    let mut server = node().steady_leader();
    (2..=5).for_each(|command| drop(server.propose(command)));
    server.receive(2, append(2, at(1, 1), [2], 1));
    server.persist();
    elect(&mut server);
    server.propose(7);
    server.persist();
    let mut expected: Vec<_> = (2..=5).map(|id| (id, ProposalOutcome::Superseded)).collect();
    expected.push((7, ProposalOutcome::Committed { index: LogIndex(4), term: Term(3) }));
    assert_eq!(server.receive(2, accepted(3, 4)).outcomes(), expected);
}

#[test]
fn a_proposal_ends_at_a_leader_that_was_removed_while_it_was_cut_off() {
    let mut cluster = Cluster::of(3).with_defaults();
    cluster.elect(1);
    cluster.partition(&[&[1], &[2, 3]]);
    cluster.propose(1, 7);
    cluster.run_for_ms(1_000);
    cluster.change_membership(cluster.leaders()[0], 8, &[remove(1)]);
    cluster.run_for_ms(1_500);
    cluster.heal();
    cluster.run_for_ms(LIMIT_MS);
    assert_eq!(cluster.outcomes(1), [(7, ProposalOutcome::Unknown)]);
}
