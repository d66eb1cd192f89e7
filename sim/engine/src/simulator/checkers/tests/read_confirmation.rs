//! A leader answers a read only after a quorum has answered messages that it sent after the read came.

use super::configurations::joint;
use super::{N1, N2, N3, assert_rejected, hosts};
use crate::base::{Membership, NodeId, RequestId};
use crate::model::findings::Finding;
use crate::simulator::checkers::read_confirmation::Confirmations;

const NAME: &str = "read_confirmation";
const READ: RequestId = RequestId { client: 4, number: 1 };

fn three() -> Membership {
    Membership::of_all(3)
}

/// n1 leads term 5; a read comes to it at 10.
fn asked() -> Confirmations {
    let mut messages = Confirmations::default();
    messages.record_read(READ, N1, 5, 10, three());
    messages
}

/// n1 sends something to `to` at one moment, which arrives; at the next, n1 is sent an answer, which arrives.
fn round_trip(messages: &mut Confirmations, to: NodeId, sent: u64, answered: u64) {
    messages.record_sent(0, N1, to, sent);
    messages.record_delivery(0, N1, to);
    messages.record_sent(1, to, N1, answered);
    messages.record_delivery(1, to, N1);
}

#[test]
fn an_answer_at_once_is_rejected() {
    let expected = Finding::UnconfirmedRead { leader: N1, term: 5, membership: three(), confirmed: hosts(&[N1]) };
    assert_rejected(asked().check_answered(READ, N1, 5, three()), NAME, &expected);
}

#[test]
fn an_answer_to_what_was_sent_before_the_read_came_confirms_nothing() {
    let mut messages = asked();
    round_trip(&mut messages, N2, 9, 12);
    let expected = Finding::UnconfirmedRead { leader: N1, term: 5, membership: three(), confirmed: hosts(&[N1]) };
    assert_rejected(messages.check_answered(READ, N1, 5, three()), NAME, &expected);
}

#[test]
fn a_message_that_a_follower_sent_before_it_heard_the_leader_confirms_nothing() {
    let mut messages = asked();
    messages.record_sent(0, N1, N2, 11);
    messages.record_sent(1, N2, N1, 12);
    messages.record_delivery(0, N1, N2);
    messages.record_delivery(1, N2, N1);
    let expected = Finding::UnconfirmedRead { leader: N1, term: 5, membership: three(), confirmed: hosts(&[N1]) };
    assert_rejected(messages.check_answered(READ, N1, 5, three()), NAME, &expected);
}

#[test]
fn what_is_still_on_its_way_confirms_nothing() {
    let mut messages = asked();
    messages.record_sent(0, N1, N2, 11);
    messages.record_delivery(0, N1, N2);
    messages.record_sent(1, N2, N1, 12);
    let expected = Finding::UnconfirmedRead { leader: N1, term: 5, membership: three(), confirmed: hosts(&[N1]) };
    assert_rejected(messages.check_answered(READ, N1, 5, three()), NAME, &expected);
}

#[test]
fn an_answer_of_a_quorum_since_is_accepted_even_where_the_read_came_twice() {
    let mut messages = asked();
    round_trip(&mut messages, N3, 10, 12);
    messages.record_read(READ, N1, 5, 13, three());
    messages.check_answered(READ, N1, 5, three()).expect("n1 and n3");
}

#[test]
fn in_a_joint_configuration_both_halves_must_have_answered() {
    let both = joint(&[N1], &[N1, N2, N3]);
    let mut messages = Confirmations::default();
    messages.record_read(READ, N1, 5, 10, both);
    let expected = Finding::UnconfirmedRead { leader: N1, term: 5, membership: both, confirmed: hosts(&[N1]) };
    assert_rejected(messages.check_answered(READ, N1, 5, both), NAME, &expected);
    round_trip(&mut messages, N2, 11, 12);
    messages.check_answered(READ, N1, 5, both).expect("n1 alone, and n1 with n2");
}

#[test]
fn what_came_to_another_or_in_another_term_or_configuration_is_not_judged() {
    asked().check_answered(READ, N2, 5, three()).expect("n1 was asked");
    asked().check_answered(READ, N1, 6, three()).expect("who led term 5 may have made sure");
    asked().check_answered(READ, N1, 5, Membership::of_all(5)).expect("three were asked");
    let mut messages = asked();
    messages.forget(READ);
    messages.check_answered(READ, N1, 5, three()).expect("it has its answer");
}
