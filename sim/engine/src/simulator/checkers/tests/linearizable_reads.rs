//! A server that answers a read without a log entry knows all that was committed when the read came.

use super::{N2, assert_rejected};
use crate::base::RequestId;
use crate::model::findings::Finding;
use crate::simulator::checkers::linearizable_reads::LinearizableReads;

const NAME: &str = "linearizable_reads";

fn read(number: u32) -> RequestId {
    RequestId { client: 4, number }
}

/// A read that came when three entries were committed, and term 4 had had a leader.
fn arrived() -> LinearizableReads {
    let mut checker = LinearizableReads::default();
    checker.record_arrival(read(0), 3, 4);
    checker
}

#[test]
fn an_answer_from_before_what_was_committed_when_the_read_came_is_rejected() {
    let expected = Finding::ReadBeforeApplied { node: N2, applied: 2, committed: 3 };
    assert_rejected(arrived().check_served(N2, read(0), 2, None), NAME, &expected);
}

#[test]
fn an_answer_of_a_leader_that_had_a_successor_when_the_read_came_is_rejected() {
    let expected = Finding::ReadByDeposedLeader { node: N2, term: 3, led: 4 };
    assert_rejected(arrived().check_served(N2, read(0), 3, Some(3)), NAME, &expected);
}

#[test]
fn answers_of_servers_that_know_enough_are_accepted() {
    for (applied, leads) in [(3, None), (9, None), (3, Some(4)), (5, Some(6))] {
        arrived().check_served(N2, read(0), applied, leads).expect("fit to answer");
    }
    arrived().check_served(N2, read(1), 0, Some(1)).expect("nobody asked for it");
}

#[test]
fn a_read_that_has_its_answer_is_not_judged_any_more() {
    let mut checker = arrived();
    checker.forget(read(0));
    checker.check_served(N2, read(0), 0, Some(1)).expect("nobody waits for it");
}
