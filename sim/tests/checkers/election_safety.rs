//! Election Safety in whole runs.

use sim::raft::Meaning;

use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::scripted_raft::Deed::{Sends, Votes, Writes};
use crate::checkers::scripted_raft::{elected, verdict};

const NAME: &str = "election_safety";

#[test]
fn a_follower_may_pass_on_the_messages_of_a_leader_but_not_invent_them() {
    let sends_in = |term| {
        let enters = [N2, N3].map(|node| (node, vec![Votes(term, Some(N1)), Writes]));
        verdict(&[&elected(1), &enters, &[(N2, vec![Sends(N3, Meaning::Appends(0))])]])
    };
    assert_eq!([sends_in(1), sends_in(2)], ["nobody", NAME]);
}
