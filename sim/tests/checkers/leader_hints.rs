//! Who a server may name as the leader.

use sim::subject::Role;
use sim::checkers::leader_hints::named;

use crate::checkers::verdicts::{N1, N2, assert_rejected};

#[test]
fn a_server_that_does_not_lead_may_not_name_itself() {
    for role in [Role::Follower, Role::PreCandidate, Role::Candidate] {
        assert_rejected(named(N1, role, N1), "leader_hints", &["n1 redirects a client to itself"]);
    }
}

#[test]
fn a_leader_may_name_itself_and_any_server_another() {
    assert!(named(N1, Role::Leader, N1).is_ok());
    assert!(named(N1, Role::Follower, N2).is_ok());
    assert!(named(N1, Role::Leader, N2).is_ok());
}
