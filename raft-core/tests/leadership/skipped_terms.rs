//! A server whose campaigns keep coming too late skips terms, until it is ahead of the voter that refuses it.

use raft_core::{Input, NodeId, RoleName, Term};

use crate::by_hand::cluster::Cluster;
use crate::by_hand::lone_node::{Builder, LoneNode, node};
use crate::by_hand::messages::{
    add_voter, at, heartbeat, pre_vote, pre_vote_granted, pre_vote_refused, refusal, remove, request_vote, stale,
    timeout_now, vote,
};

/// Lets `server` campaign. Returns by how much its term has risen.
fn campaign(server: &mut LoneNode) -> u64 {
    let before = server.term();
    server.deadline();
    server.persist();
    server.term() - before
}

/// A server of which so many campaigns were refused by a voter in a later term.
fn outpaced(builder: Builder, times: usize) -> LoneNode {
    let mut server = builder.follower();
    for _campaign in 0..times {
        campaign(&mut server);
        let refuse = if server.role() == RoleName::PreCandidate { pre_vote_refused } else { refusal };
        server.receive(2, refuse(server.term() + 1));
        server.persist();
    }
    server
}

#[test]
fn the_step_between_terms_triples_from_the_second_refusal_on_up_to_1024() {
    let steps: Vec<_> = (0..10).map(|times| campaign(&mut outpaced(node(), times))).collect();
    assert_eq!(steps, [1, 1, 3, 9, 27, 81, 243, 729, 1024, 1024]);
}

#[test]
fn each_campaign_that_is_not_outpaced_halves_the_step() {
    let mut server = outpaced(node(), 3);
    let steps: Vec<_> = (0..6).map(|_| campaign(&mut server)).collect();
    assert_eq!(steps, [9, 5, 3, 2, 1, 1]);
}

#[test]
fn two_refusals_of_one_campaign_count_once() {
    let mut server = outpaced(node(), 1);
    server.receive(3, refusal(server.term() + 1));
    assert_eq!(campaign(&mut server), 1);
}

#[test]
fn refusals_in_the_same_term_and_rivals_in_later_ones_skip_no_term() {
    let mut server = node().follower();
    for _campaign in 0..5 {
        assert_eq!(campaign(&mut server), 1);
        server.receive(2, refusal(server.term()));
        server.receive(3, request_vote(server.term() + 1, at(0, 0)));
    }
}

#[test]
fn a_pre_vote_is_about_the_term_in_which_the_server_will_campaign() {
    let mut server = outpaced(node().with_defaults(), 3);
    let term = server.term();
    assert_eq!(server.deadline().sends_to(2), [pre_vote(term + 9, at(0, 0))]);
    server.receive(2, pre_vote_granted(term + 1));
    assert_eq!(server.role(), RoleName::PreCandidate);
    server.receive(2, pre_vote_granted(term + 9));
    assert_eq!((server.role(), server.term()), (RoleName::Candidate, term + 9));
}

#[test]
fn no_term_beyond_the_limit_is_skipped_to() {
    // Three campaigns and their refusals use up eight terms. The next step is nine.
    for (left, step) in [(10, 9), (9, 9), (8, 8), (0, 0)] {
        let mut server = outpaced(node().term(Term::LIMIT.0 - 8 - left), 3);
        assert_eq!(campaign(&mut server), step, "{left} terms are left");
    }
}

#[test]
fn the_step_is_forgotten_ten_longest_timeouts_after_the_server_was_outpaced() {
    for (quiet_ms, step) in [(2_500, 9), (3_000, 1)] {
        let mut server = outpaced(node(), 3);
        server.wait_ms(quiet_ms);
        server.receive(2, heartbeat(server.term(), at(0, 0), 0));
        assert_eq!(campaign(&mut server), step, "after {quiet_ms} ms");
    }
}

#[test]
fn a_leader_that_a_reply_deposes_is_outpaced_too() {
    let mut server = node().follower();
    let mut reign = || {
        let step = campaign(&mut server);
        server.receive(2, vote(server.term()));
        assert_eq!(server.role(), RoleName::Leader);
        server.receive(3, stale(server.term() + 1));
        step
    };
    assert_eq!([reign(), reign(), reign(), reign()], [1, 1, 3, 9]);
}

// Voters do not ignore this campaign. In a later term, it could depose another leader during its lease.
#[test]
fn a_transfer_skips_no_term() {
    let mut server = outpaced(node(), 3);
    let term = server.term();
    server.receive(2, timeout_now(term));
    assert_eq!((server.role(), server.term()), (RoleName::Candidate, term + 1));
}

// Server 3 cannot win, and begins term after term. It does not know of 4, which needs its vote.
#[test]
fn a_new_voter_with_longer_timeouts_is_elected_by_a_voter_that_has_missed_the_change() {
    // `Config` promises progress up to a factor of 100.
    let factors = [2, 10, 100].into_iter().flat_map(|factor| [(factor, false, 0), (factor, true, 0)]);
    for (factor, pre_vote, refusals) in factors.chain([(4, false, 11)]) {
        let mut cluster = Cluster::of(3).configured(|config| config.check_quorum = true);
        cluster.elect(1);
        cluster.join(4);
        cluster.configure(4, |config| {
            config.pre_vote = pre_vote;
            config.election_timeout = factor * config.election_timeout.start..factor * config.election_timeout.end;
        });
        cluster.partition(&[&[1, 2, 4], &[3]]);
        for (id, change) in [(7, add_voter(4)), (8, remove(2))] {
            cluster.change_membership(1, id, &[change]);
            cluster.run_for_ms(200);
        }
        cluster.crash(1);
        cluster.crash(2);
        // Server 3 may have been outpaced itself, and skip as many terms as it can.
        for _refusal in 0..refusals {
            cluster.deadline(3);
            cluster.settle();
            cluster.step(3, Input::Receive { from: NodeId(2), message: refusal(cluster.term(3) + 1) });
        }
        cluster.heal();
        cluster.run_for_ms(u64::from(factor) * 3_000);
        assert_eq!(cluster.leaders(), [4], "timeouts {factor} times as long, pre-votes {pre_vote}");
    }
}
