//! A server on whose answer a leader's lease rests votes for no candidate while the lease holds.

use super::{N1, N2, N3, N4, assert_rejected};
use crate::base::NodeSet;
use crate::model::findings::Finding;
use crate::simulator::checkers::leases::{check_outlasts, check_voted};

const NAME: &str = "leases";

#[test]
fn a_vote_by_a_server_that_a_lease_rests_on_is_rejected() {
    let vouchers = NodeSet::default().with(N2).with(N3);
    let expected = Finding::VotesDuringLease { voter: N3, candidate: N4, term: 7, leader: N1 };
    assert_rejected(check_voted(N3, N4, 7, N1, vouchers), NAME, &expected);
}

#[test]
fn a_vote_for_itself_by_a_server_that_a_lease_rests_on_is_rejected() {
    let expected = Finding::VotesDuringLease { voter: N2, candidate: N2, term: 2, leader: N1 };
    assert_rejected(check_voted(N2, N2, 2, N1, NodeSet::default().with(N2)), NAME, &expected);
}

#[test]
fn a_vote_by_a_server_that_no_lease_rests_on_is_accepted() {
    let vouchers = NodeSet::default().with(N2).with(N3);
    check_voted(N4, N4, 7, N1, vouchers).expect("nobody relies on n4");
    check_voted(N2, N4, 7, N1, NodeSet::default()).expect("there is no lease");
}

#[test]
fn a_lease_that_outlasts_the_silence_that_it_rests_on_is_rejected() {
    let vouchers = NodeSet::default().with(N2).with(N3);
    assert_rejected(check_outlasts(N1, N3, vouchers), NAME, &Finding::LeaseTooLong { leader: N1, voter: N3 });
    check_outlasts(N1, N4, vouchers).expect("it does not rest on n4");
    check_outlasts(N1, N3, NodeSet::default()).expect("it is over by then");
}
