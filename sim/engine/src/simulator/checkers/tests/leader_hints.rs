//! Who a server may name as the leader.

use super::{N1, N2, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::leader_hints::check_named;
use crate::simulator::subject::Role;

#[test]
fn a_server_that_does_not_lead_may_not_name_itself() {
    for role in [Role::Follower, Role::PreCandidate, Role::Candidate] {
        assert_rejected(check_named(N1, role, N1), "leader_hints", &Finding::FalseHint { node: N1 });
    }
}

#[test]
fn a_leader_may_name_itself_and_any_server_another() {
    assert!(check_named(N1, Role::Leader, N1).is_ok());
    assert!(check_named(N1, Role::Follower, N2).is_ok());
    assert!(check_named(N1, Role::Leader, N2).is_ok());
}
