//! A leader that hears from no quorum steps down.

use super::{N1, N2, N3, N4, assert_rejected, hosts};
use crate::base::{Membership, NodeSet};
use crate::model::findings::Finding;
use crate::simulator::checkers::check_quorum::Contacts;

const NAME: &str = "check_quorum";
const PATIENCE_NS: u64 = 100;

fn of_three() -> Membership {
    Membership::of_all(3)
}

/// n1 was first seen to lead term 5, of three, at 1,000.
fn leading() -> Contacts {
    let mut contacts = Contacts::default();
    contacts.check_still_leads(N1, 5, (1, of_three()), 1_000 - PATIENCE_NS, 1_000).expect("it has only begun");
    contacts
}

#[test]
fn a_leader_that_goes_on_and_hears_from_no_server_is_rejected() {
    let expected = Finding::LeadsAlone { node: N1, term: 5, membership: of_three() };
    assert_rejected(leading().check_still_leads(N1, 5, (1, of_three()), 1_001, 1_101), NAME, &expected);
}

#[test]
fn a_new_leader_has_a_whole_timeout_to_hear_from_a_quorum() {
    leading().check_still_leads(N1, 5, (1, of_three()), 1_000, 1_100).expect("it has not waited for longer");
}

#[test]
fn messages_that_make_a_quorum_with_the_leader_are_enough() {
    let mut contacts = leading();
    contacts.record_message(N1, N3, 1_050);
    contacts.check_still_leads(N1, 5, (1, of_three()), 1_050, 1_150).expect("n1 and n3 are two of three");
    let expected = Finding::LeadsAlone { node: N1, term: 5, membership: of_three() };
    assert_rejected(contacts.check_still_leads(N1, 5, (1, of_three()), 1_051, 1_151), NAME, &expected);
}

#[test]
fn messages_to_other_servers_do_not_count() {
    let mut contacts = leading();
    contacts.record_message(N2, N3, 1_090);
    contacts.record_message(N2, N1, 1_090);
    let expected = Finding::LeadsAlone { node: N1, term: 5, membership: of_three() };
    assert_rejected(contacts.check_still_leads(N1, 5, (1, of_three()), 1_051, 1_151), NAME, &expected);
}

#[test]
fn too_few_and_those_without_a_vote_are_no_quorum() {
    let with_learner = Membership { learners: NodeSet::default().with(N4), ..of_three() };
    let mut contacts = Contacts::default();
    contacts.check_still_leads(N1, 5, (1, with_learner), 900, 1_000).expect("it has only begun");
    contacts.record_message(N1, N4, 1_090);
    let expected = Finding::LeadsWithoutQuorum { node: N1, term: 5, heard: hosts(&[N4]), membership: with_learner };
    assert_rejected(contacts.check_still_leads(N1, 5, (1, with_learner), 1_051, 1_151), NAME, &expected);
    let of_four = Membership::of_all(4);
    let mut contacts = Contacts::default();
    contacts.check_still_leads(N1, 5, (1, of_four), 900, 1_000).expect("it has only begun");
    contacts.record_message(N1, N4, 1_090);
    let expected = Finding::LeadsWithoutQuorum { node: N1, term: 5, heard: hosts(&[N4]), membership: of_four };
    assert_rejected(contacts.check_still_leads(N1, 5, (1, of_four), 1_051, 1_151), NAME, &expected);
}

#[test]
fn in_the_middle_of_a_change_both_halves_must_be_heard_from() {
    let [new, old] = [[N1, N2], [N1, N3]].map(|nodes| nodes.into_iter().fold(NodeSet::default(), NodeSet::with));
    let joint = Membership { voters: new, outgoing: old, learners: NodeSet::default() };
    let mut contacts = Contacts::default();
    contacts.check_still_leads(N1, 5, (1, joint), 900, 1_000).expect("it has only begun");
    contacts.record_message(N1, N2, 1_090);
    let expected = Finding::LeadsWithoutQuorum { node: N1, term: 5, heard: hosts(&[N2]), membership: joint };
    assert_rejected(contacts.check_still_leads(N1, 5, (1, joint), 1_051, 1_151), NAME, &expected);
    contacts.record_message(N1, N3, 1_090);
    contacts.check_still_leads(N1, 5, (1, joint), 1_051, 1_151).expect("both halves were heard from");
}

#[test]
fn a_new_term_and_a_new_configuration_begin_anew() {
    leading().check_still_leads(N1, 6, (1, of_three()), 1_051, 1_151).expect("it leads term 6 only now");
    let mut contacts = leading();
    contacts.check_still_leads(N1, 5, (2, Membership::of_all(4)), 1_051, 1_151).expect("n4 has only joined");
    let expected = Finding::LeadsAlone { node: N1, term: 5, membership: Membership::of_all(4) };
    assert_rejected(contacts.check_still_leads(N1, 5, (2, Membership::of_all(4)), 1_152, 1_252), NAME, &expected);
}

#[test]
fn a_configuration_that_comes_back_begins_anew() {
    // In between the leader was the only voter, and had no reason to check its quorum.
    leading().check_still_leads(N1, 5, (3, of_three()), 1_901, 2_001).expect("n2 and n3 have only come back");
}

#[test]
fn the_only_voter_needs_nobody() {
    let mut contacts = Contacts::default();
    for now_ns in [1_000, 2_000] {
        contacts
            .check_still_leads(N1, 5, (1, Membership::of_all(1)), now_ns - 100, now_ns)
            .expect("it is a quorum by itself");
    }
}
