//! A server on whose answer a leader's lease rests votes for no candidate while the lease holds.

use sim::NodeSet;
use sim::checkers::leases::{outlasts, voted};

use crate::checkers::verdicts::{N1, N2, N3, N4, assert_rejected};

const NAME: &str = "leases";

#[test]
fn a_vote_by_a_server_that_a_lease_rests_on_is_rejected() {
    let vouchers = NodeSet::default().with(N2).with(N3);
    let words = &["n3 grants its vote to n4 in term 7", "n1 still holds a lease"];
    assert_rejected(voted(N3, N4, 7, N1, vouchers), NAME, words);
}

#[test]
fn a_vote_for_itself_by_a_server_that_a_lease_rests_on_is_rejected() {
    assert_rejected(voted(N2, N2, 2, N1, NodeSet::default().with(N2)), NAME, &["n2 grants its vote to n2 in term 2"]);
}

#[test]
fn a_vote_by_a_server_that_no_lease_rests_on_is_accepted() {
    let vouchers = NodeSet::default().with(N2).with(N3);
    voted(N4, N4, 7, N1, vouchers).expect("nobody relies on n4");
    voted(N2, N4, 7, N1, NodeSet::default()).expect("there is no lease");
}

#[test]
fn a_lease_that_outlasts_the_silence_that_it_rests_on_is_rejected() {
    let vouchers = NodeSet::default().with(N2).with(N3);
    let words = &["n1's lease", "lasts longer than n3 ignores candidates"];
    assert_rejected(outlasts(N1, N3, vouchers), NAME, words);
    outlasts(N1, N4, vouchers).expect("it does not rest on n4");
    outlasts(N1, N3, NodeSet::default()).expect("it is over by then");
}
