//! A relayed read is judged where the state was read.

use sim::NodeId;
use sim::linearizability::{Access, Verb};
use sim::subject::{LeadershipMessage, Membership};

use crate::checkers::freedoms::checker;
use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{IsAsked, Says, Shows, Tells};
use crate::checkers::puppets::{Act, play_access, play_with_duties, shows, with_access};
use crate::checkers::whole_runs::{one_commit, then};

const GET: Access = Access { key: 0, verb: Verb::Get };

/// n1 gets a read, and answers it after these acts. It has not applied the committed entry.
fn answers_after(acts: &[(NodeId, Act)]) -> Vec<(NodeId, Act)> {
    then(then(then(one_commit(), [(N1, IsAsked)]), acts.to_vec()), [(N1, Tells(None, None))])
}

fn verdict(acts: &[(NodeId, Act)]) -> String {
    checker(with_access(GET, || play_with_duties(Membership::of_all(3), answers_after(acts))))
}

fn follows(node: NodeId, applied: u64) -> (NodeId, Act) {
    (node, Shows(shows(2).log(&[1]).committed(1).applied(applied)))
}

fn sends(from: NodeId, to: NodeId) -> (NodeId, Act) {
    (from, Says(LeadershipMessage::Leads(1), to))
}

#[test]
fn a_follower_may_pass_on_the_answer_of_a_server_that_has_applied_enough() {
    assert_eq!(verdict(&[follows(N1, 0), follows(N2, 1), sends(N2, N1)]), "nobody");
    assert_eq!(verdict(&[follows(N1, 0), follows(N2, 0), sends(N2, N1)]), "linearizable_reads");
    assert_eq!(verdict(&[follows(N1, 0), sends(N2, N1), follows(N2, 1)]), "linearizable_reads");
}

#[test]
fn the_answer_may_take_several_hops() {
    assert_eq!(verdict(&[follows(N1, 0), follows(N2, 1), sends(N2, N3), sends(N3, N1)]), "nobody");
    assert_eq!(verdict(&[follows(N1, 0), follows(N2, 1), sends(N3, N1), sends(N2, N3)]), "linearizable_reads");
}

#[test]
fn a_leader_is_judged_by_its_own_state() {
    assert_eq!(verdict(&[follows(N2, 1), sends(N2, N1)]), "linearizable_reads");
}

#[test]
fn a_subject_must_declare_that_it_relays_reads() {
    let acts = answers_after(&[follows(N1, 0), follows(N2, 1), sends(N2, N1)]);
    assert_eq!(checker(play_access(GET, acts)), "linearizable_reads");
}

#[test]
fn a_read_is_checked_however_many_later_ones_wait() {
    let forty_reads = vec![follows(N2, 0); 40 * (one_commit().len() + 1)];
    assert_eq!(verdict(&then(forty_reads, [follows(N1, 0)])), "linearizable_reads");
}
