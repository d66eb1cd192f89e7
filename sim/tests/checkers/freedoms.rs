//! What Raft leaves open. Each test has a run that `raft-core` would never make and that is right, and a wrong run that
//! comes close to it.

use sim::run::Failure;
use sim::subject::LeadershipMessage::{Campaigns, Leads, WouldCampaign};
use sim::subject::{Candidacy, Membership, Promise};
use sim::{NodeId, NodeSet};

use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{
    Both, Crashes, Follows, HandsOver, IsAsked, IsToLead, Promises, Says, Shows, ShowsWhenWritten, Stores, Tells,
    Votes, WouldVote,
};
use crate::checkers::puppets::{
    ACT_NS, Act, CONFIRMED_GET, Manners, play, play_from, play_with, play_with_duties, shows, with_access,
};
use crate::checkers::whole_runs::{elected, one_commit, then, two_commits};

pub(crate) fn checker(failure: Option<Failure>) -> String {
    failure.map_or_else(|| "nobody".to_owned(), |failure| failure.checker)
}

pub(crate) fn both(first: Act, second: Act) -> Act {
    Both(Box::new([first, second]))
}

fn only_n1() -> Membership {
    Membership { voters: NodeSet::default().with(N1), ..Membership::default() }
}

#[test]
fn a_leader_with_a_snapshot_may_say_that_its_log_has_changed_from_the_start() {
    let leads = |terms| shows(1).voted_for(N1).leads().log(terms).committed(2).applied(2).compacted(1);
    let goes_on_with =
        |terms| play(then(two_commits(), [(N1, Shows(leads(&[1, 1, 1]))), (N1, Shows(leads(terms).vaguely()))]));
    assert_eq!(goes_on_with(&[1, 1, 1, 1]), None);
    assert_eq!(checker(goes_on_with(&[1, 1])), "leader_append_only");
}

#[test]
fn a_lone_voter_may_compact_an_entry_in_the_step_after_its_write() {
    let leads = || shows(1).voted_for(N1).leads().goes_by(only_n1());
    let compacts = |index| {
        let appends = both(Shows(leads().log(&[1])), Stores(1, &[1]));
        let later = leads().log(&[1, 1][..index as usize]).committed(index).applied(index).compacted(index);
        let acts = vec![(N1, Votes(1, Some(N1))), (N1, Shows(leads())), (N1, both(appends, ShowsWhenWritten(later)))];
        play_from(Some(only_n1()), acts)
    };
    assert_eq!(compacts(1), None);
    assert_eq!(checker(compacts(2)), "snapshots", "it has never had a second entry");
}

#[test]
fn a_lone_voter_may_lead_before_its_vote_is_durable() {
    let leads = || vec![(N1, Votes(0, None)), (N1, Shows(shows(1).voted_for(N1).leads().goes_by(only_n1())))];
    assert_eq!(play_from(Some(only_n1()), leads()), None);
    assert_eq!(checker(play_with_duties(only_n1(), leads())), "election_safety", "it has promised to wait");
}

#[test]
fn a_node_may_learn_of_a_commit_and_win_an_election_between_two_observations() {
    let wins = |before| {
        let votes = [(N2, Votes(2, Some(N2))), (N3, Votes(2, Some(N2)))];
        play(then(then(before, votes), [(N2, Shows(shows(2).voted_for(N2).leads().log(&[1]).committed(1)))]))
    };
    assert_eq!(wins(one_commit()), None);
    let uncommitted = then(elected(N1, 1, N2, &[1]), [N1, N2, N3].map(|node| (node, Stores(1, &[1]))));
    assert_eq!(checker(wins(uncommitted)), "commit_rule");
}

#[test]
fn a_late_rejection_may_lower_a_next_index_to_the_match_index() {
    let acts = || then(elected(N1, 1, N2, &[1]), [(N1, Follows(N2, 1, 1))]);
    assert_eq!(play(acts()), None);
    assert_eq!(checker(play_with_duties(Membership::of_all(3), acts())), "progress_order");
}

#[test]
fn a_removed_leader_may_lead_until_it_applies_its_removal() {
    let others = Membership { voters: NodeSet::all(3).without(N1), ..Membership::default() };
    let leads = || shows(1).voted_for(N1).leads();
    let applies = |index| {
        let mut acts = elected(N1, 1, N2, &[1]);
        acts.extend([N1, N2, N3].map(|node| (node, Votes(1, Some(N1)))));
        acts.extend([N1, N2, N3].map(|node| (node, Stores(1, &[1, 1]))));
        acts.push((N1, Shows(leads().log(&[1]).committed(1).applied(1).goes_by(Membership::of_all(3)))));
        acts.push((N1, Shows(leads().log(&[1, 1]).holds(2, others).committed(2).applied(1))));
        acts.push((N1, Shows(leads().log(&[1, 1]).holds(2, others).committed(2).applied(index))));
        play_from(Some(Membership::of_all(3)), acts)
    };
    assert_eq!(applies(1), None);
    assert_eq!(checker(applies(2)), "membership");
}

#[test]
fn a_handover_may_leave_after_the_leader_has_appended_more() {
    let acknowledges =
        [(N2, Shows(shows(1).voted_for(N1).log(&[1]))), (N2, Promises(Promise::Log { term: 1, index: 1 }))];
    let appends = (N1, Shows(shows(1).voted_for(N1).leads().log(&[1, 1]).committed(1)));
    let hands_over = |acts| play(then(then(then(one_commit(), acknowledges.clone()), acts), [(N1, HandsOver(1, N2))]));
    assert_eq!(hands_over([(N2, IsToLead), appends.clone()]), None);
    assert_eq!(checker(hands_over([appends, (N2, IsToLead)])), "handovers");
}

#[test]
fn a_leader_may_hand_over_in_the_step_in_which_it_loses_its_vote() {
    let hands_over = |leaving| {
        let others = Membership { voters: NodeSet::all(3).without(leaving), ..Membership::default() };
        let leaves = Shows(shows(1).voted_for(N1).log(&[1]).committed(1).goes_by(others));
        play(then(one_commit(), [(N1, both(leaves, HandsOver(1, N2)))]))
    };
    assert_eq!(hands_over(N1), None);
    assert_eq!(checker(hands_over(N3)), "handovers");
}

#[test]
fn each_handover_of_a_step_is_checked() {
    let members = |voters| Membership { voters: NodeSet(voters), ..Membership::default() };
    let adds_n2 = |handovers| {
        let leads = |voters| Shows(shows(1).voted_for(N1).leads().goes_by(members(voters)));
        checker(play(then(elected(N1, 1, N2, &[]), [(N1, leads(0b01)), (N1, both(leads(0b11), handovers))])))
    };
    assert_eq!(adds_n2(HandsOver(1, N2)), "nobody");
    assert_eq!(adds_n2(both(HandsOver(1, N3), HandsOver(1, N2))), "handovers");
}

#[test]
fn an_acknowledgement_may_leave_in_the_step_that_follows_a_later_leader() {
    let acknowledges = |term| {
        let late = both(Shows(shows(term)), Promises(Promise::Log { term: 1, index: 1 }));
        play(vec![(N2, Shows(shows(1).log(&[1]))), (N2, Votes(term, None)), (N2, late)])
    };
    assert_eq!(acknowledges(2), None);
    assert_eq!(checker(acknowledges(1)), "promises");
}

#[test]
fn an_acknowledgement_may_leave_after_a_later_leader_has_put_an_older_entry_in_its_place() {
    let acknowledges = |election: Vec<(NodeId, Act)>, term| {
        let stored = vec![(N2, Votes(2, None)), (N2, Shows(shows(2).log(&[2]))), (N2, Stores(1, &[2]))];
        let late = both(Shows(shows(term).log(&[1]).vaguely()), Promises(Promise::Log { term: 2, index: 1 }));
        checker(play(then(then(stored, election), [(N2, Votes(term, None)), (N2, late)])))
    };
    assert_eq!(acknowledges(elected(N3, 3, N1, &[1]), 3), "nobody");
    assert_eq!(acknowledges(elected(N3, 3, N1, &[1]), 2), "promises", "n2 has not heard of that leader");
    assert_eq!(acknowledges(Vec::new(), 3), "promises");
}

#[test]
fn a_read_may_be_confirmed_in_a_configuration_that_is_gone_again() {
    let answers_after = |configurations: &[Membership]| {
        let leads = |members| (N1, Shows(shows(1).voted_for(N1).leads().goes_by(members)));
        let mut acts = then(elected(N1, 1, N2, &[]), [leads(Membership::of_all(3)), (N1, IsAsked)]);
        acts.extend(configurations.iter().copied().map(leads).chain([(N1, Tells(None, None))]));
        let manners = Manners { without: &["membership"], ..Manners::default() };
        checker(with_access(CONFIRMED_GET, || play_with(manners, acts)))
    };
    assert_eq!(answers_after(&[only_n1(), Membership::of_all(3)]), "nobody");
    assert_eq!(answers_after(&[]), "read_confirmation");
}

// ---- Leader stickiness ----

const STICKY: Manners = Manners {
    without: &[],
    silence_ns: Some(100 * ACT_NS),
    has_leases: false,
    asks_first: false,
    patience_ns: None,
    election_timeout_ns: None,
    heartbeat_ns: None,
};
const HEARTBEAT: (NodeId, Act) = (N1, Says(Leads(1), N2));
const REQUEST: (NodeId, Act) = (N3, Says(WouldCampaign(Candidacy { term: 2, last: (0, 0) }), N2));
const GRANT: (NodeId, Act) = (N2, WouldVote(2, N3));

#[test]
fn a_pre_vote_that_was_granted_before_a_leader_was_heard_may_leave_after_that() {
    assert_eq!(play_with(STICKY, vec![REQUEST, HEARTBEAT, GRANT]), None);
    assert_eq!(play_with(STICKY, vec![REQUEST, REQUEST, HEARTBEAT, REQUEST, GRANT, GRANT]), None);
    assert_eq!(checker(play_with(STICKY, vec![HEARTBEAT, REQUEST, GRANT])), "silence");
    assert_eq!(checker(play_with(STICKY, vec![REQUEST, GRANT, HEARTBEAT, REQUEST, GRANT])), "silence");
}

#[test]
fn a_restarted_server_may_repeat_its_vote_while_it_ignores_candidates() {
    let votes_after_a_restart_with = |stored: Act| {
        let asks = (N3, Says(Campaigns(Candidacy { term: 3, last: (0, 0) }), N2));
        let votes = [
            (N2, Votes(3, Some(N3))),
            (N2, Shows(shows(3).voted_for(N3))),
            (N2, Promises(Promise::Vote { term: 3, candidate: N3 })),
        ];
        let acts = then(vec![HEARTBEAT, (N2, stored), (N2, Crashes), asks], votes);
        play_with(Manners { has_leases: true, ..STICKY }, acts)
    };
    assert_eq!(votes_after_a_restart_with(Votes(3, Some(N3))), None);
    assert_eq!(checker(votes_after_a_restart_with(Votes(3, None))), "silence");
    assert_eq!(checker(votes_after_a_restart_with(Votes(2, Some(N3)))), "silence");
}

#[test]
fn a_later_term_ends_stickiness_unless_leases_rely_on_it() {
    let acts = |hears_of_term_2: bool| {
        let asks = (N3, Says(Campaigns(Candidacy { term: 3, last: (0, 0) }), N2));
        let votes = [
            (N2, Votes(3, Some(N3))),
            (N2, Shows(shows(3).voted_for(N3))),
            (N2, Promises(Promise::Vote { term: 3, candidate: N3 })),
        ];
        then(vec![HEARTBEAT, (N2, Shows(shows(1 + u64::from(hears_of_term_2)))), asks], votes)
    };
    assert_eq!(play_with(STICKY, acts(true)), None);
    assert_eq!(checker(play_with(STICKY, acts(false))), "silence");
    assert_eq!(checker(play_with(Manners { has_leases: true, ..STICKY }, acts(true))), "silence");
}
