//! A leader asks a server to campaign at once only if that server has a vote, and has acknowledged the leader's whole
//! log.

use super::configurations::{joint, voters, with_learners};
use super::{N1, N2, assert_rejected};
use crate::base::Membership;
use crate::model::findings::Finding;
use crate::simulator::checkers::handovers::{check_asked, check_to_voter};

#[test]
fn a_server_that_lacks_the_last_entry_may_not_be_asked() {
    let expected = Finding::EarlyHandover { leader: N1, last: 7, to: N2, acknowledged: 6 };
    assert_rejected(check_asked(N1, N2, 7, 6), "handovers", &expected);
}

#[test]
fn a_server_that_has_acknowledged_nothing_in_this_term_may_not_be_asked() {
    let expected = Finding::EarlyHandover { leader: N2, last: 1, to: N1, acknowledged: 0 };
    assert_rejected(check_asked(N2, N1, 1, 0), "handovers", &expected);
}

#[test]
fn a_server_with_the_whole_log_may_be_asked_even_if_it_has_acknowledged_more_since() {
    assert!(check_asked(N1, N2, 7, 7).is_ok());
    assert!(check_asked(N1, N2, 7, 8).is_ok());
}

#[test]
fn a_server_without_a_vote_may_not_be_asked() {
    let of_one = voters(&[N1]);
    let expected = Finding::HandoverToNonVoter { leader: N1, to: N2, membership: of_one };
    assert_rejected(check_to_voter(N1, N2, of_one), "handovers", &expected);
    let expected = Finding::HandoverToNonVoter { leader: N1, to: N2, membership: with_learners(of_one, &[N2]) };
    assert_rejected(check_to_voter(N1, N2, with_learners(of_one, &[N2])), "handovers", &expected);
    check_to_voter(N1, N2, Membership::of_all(2)).expect("it votes");
    check_to_voter(N1, N2, joint(&[N1, N2], &[N1])).expect("it still votes");
}
