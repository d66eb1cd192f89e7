//! A node whose driver does not let it lead.

use raft_core::RoleName;

use crate::by_hand::lone_node::node;
use crate::by_hand::messages::{at, request_vote, timeout_now, vote};

#[test]
fn a_node_that_abstains_campaigns_only_once_that_has_ended() {
    let mut follower = node().term(1).follower_of(2);
    follower.abstain(true);
    assert_eq!(follower.receive(2, timeout_now(1)).sends(), []);
    assert_eq!(follower.run_for_ms(5_000).sends(), []);
    assert_eq!((follower.role(), follower.term(), follower.leader()), (RoleName::Follower, 1, None));
    follower.abstain(false);
    follower.deadline();
    assert_eq!(follower.role(), RoleName::Candidate);
}

#[test]
fn a_leader_or_candidate_that_abstains_is_a_follower_at_once() {
    for mut server in [node().steady_leader(), node().candidate()] {
        let term = server.term();
        server.abstain(true);
        assert_eq!((server.role(), server.term()), (RoleName::Follower, term));
    }
}

#[test]
fn a_node_that_abstains_still_votes() {
    let mut follower = node().follower();
    follower.abstain(true);
    follower.receive(2, request_vote(1, at(0, 0)));
    assert_eq!(follower.persist().sends(), [(2, vote(1))]);
}
