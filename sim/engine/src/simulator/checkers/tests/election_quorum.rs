//! A leader was sent the votes of a quorum of its configuration.

use super::configurations::{joint, voters, with_learners};
use super::{N1, N2, N3, N4, N5, assert_rejected, hosts};
use crate::model::findings::Finding;
use crate::simulator::checkers::election_quorum::check_elected;

const NAME: &str = "election_quorum";

#[test]
fn votes_of_learners_elect_nobody() {
    let membership = with_learners(voters(&[N1, N2, N3]), &[N4, N5]);
    let expected = Finding::TooFewVotes { node: N1, term: 7, voters: hosts(&[N1, N4, N5]), membership };
    assert_rejected(check_elected(N1, 7, membership, voters(&[N1, N4, N5]).voters), NAME, &expected);
}

#[test]
fn a_majority_of_the_new_voters_alone_elects_nobody() {
    let membership = joint(&[N1, N2, N3], &[N3, N4, N5]);
    let expected = Finding::TooFewVotes { node: N3, term: 7, voters: hosts(&[N3, N4, N5]), membership };
    assert_rejected(check_elected(N3, 7, membership, voters(&[N3, N4, N5]).voters), NAME, &expected);
}

#[test]
fn a_majority_of_the_old_voters_alone_elects_nobody() {
    let membership = joint(&[N1, N2, N3], &[N3, N4, N5]);
    let expected = Finding::TooFewVotes { node: N1, term: 7, voters: hosts(&[N1, N2, N3]), membership };
    assert_rejected(check_elected(N1, 7, membership, voters(&[N1, N2, N3]).voters), NAME, &expected);
}

#[test]
fn the_vote_of_a_node_that_is_no_voter_of_its_own_configuration_does_not_count() {
    let expected =
        Finding::TooFewVotes { node: N5, term: 7, voters: hosts(&[N1, N5]), membership: voters(&[N1, N2, N3]) };
    assert_rejected(check_elected(N5, 7, voters(&[N1, N2, N3]), voters(&[N1, N5]).voters), NAME, &expected);
}

#[test]
fn both_majorities_elect_a_leader() {
    let membership = joint(&[N1, N2, N3], &[N3, N4, N5]);
    assert!(check_elected(N1, 7, membership, voters(&[N1, N3, N5]).voters).is_ok());
}

#[test]
fn votes_of_learners_may_come_beside_those_that_count() {
    let membership = with_learners(voters(&[N1, N2, N3]), &[N4, N5]);
    assert!(check_elected(N1, 7, membership, voters(&[N1, N2, N4]).voters).is_ok());
}

#[test]
fn a_majority_of_others_may_elect_one_that_is_on_its_way_out() {
    assert!(check_elected(N5, 7, voters(&[N1, N2, N3]), voters(&[N1, N2, N5]).voters).is_ok());
}
