//! The checkers of votes, leaders and their timeouts.

use sim::checkers::check_quorum::Contacts;
use sim::checkers::election_safety::ElectionSafety;
use sim::checkers::election_timeout::{ElectionTimeouts, Since};
use sim::checkers::one_vote::OneVote;
use sim::checkers::pre_vote::PreVotes;
use sim::checkers::silence::{Listens, Silences, breach};
use sim::checkers::{election_quorum, election_restriction, handovers, leases, monotonic};
use sim::{Candidacy, Role, TermAndVote};

use super::{N1, N2, N3, of_three, refuses, set};

#[test]
fn a_term_has_one_leader_with_durable_votes() {
    let mut checker = ElectionSafety::default();
    checker.vote_durable(N1, 1, N1);
    refuses("election_safety", checker.clone().leader(N1, 1, of_three()));
    checker.vote_durable(N2, 1, N1);
    checker.leader(N1, 1, of_three()).expect("two of three");
    refuses("election_safety", checker.clone().sole_leader(N2, 1));
    checker.lone_leader(N2, 2).expect("the first of term 2");
    refuses("election_safety", checker.entry_received(N3, 2));
    refuses("election_safety", checker.entry_committed(2));
    assert_eq!((checker.elections(), checker.started(N2), checker.elections()), (2, vec![2], 1));
}

#[test]
fn a_leader_was_sent_the_votes_of_a_quorum_with_older_logs() {
    election_quorum::elected(N1, 1, of_three(), set(&[N1, N3])).expect("two of three");
    refuses("election_quorum", election_quorum::elected(N1, 1, of_three(), set(&[N1])));
    let asked = Candidacy { term: 5, last: (3, 7) };
    election_restriction::votes(N2, N1, asked, (3, 6)).expect("a longer log");
    election_restriction::would_vote(N2, N1, asked, (2, 9)).expect("a later log");
    refuses("election_restriction", election_restriction::votes(N2, N1, asked, (3, 8)));
    refuses("election_restriction", election_restriction::would_vote(N2, N1, asked, (4, 1)));
}

#[test]
fn a_server_votes_once_in_a_term() {
    let mut checker = OneVote::default();
    checker.given(N1, 1, N2).expect("its first vote");
    refuses("one_vote", checker.given(N1, 1, N3));
    let voted = TermAndVote { term: 1, voted_for: Some(N2) };
    let forgot = TermAndVote { term: 1, voted_for: None };
    refuses("one_vote", checker.remembered(N1, voted, forgot));
    refuses("one_vote", checker.restarted(N1, forgot, voted));
    checker.restarted(N1, voted, voted).expect("what its disk says");
}

#[test]
fn a_candidate_that_asks_first_waits_for_the_answers() {
    let mut checker = PreVotes::default();
    checker.started(N1, true);
    refuses("pre_vote", checker.campaigns(N1, 2, of_three()));
    checker.would_vote(N2, N1, 2);
    checker.campaigns(N1, 2, of_three()).expect("two of three would vote for it");
    checker.handed_over(N1, 2);
    assert!(checker.is_asked_to(N1, 3) && !checker.is_asked_to(N1, 4));
}

#[test]
fn election_timeouts_are_waited_for() {
    let mut checker = ElectionTimeouts::default();
    checker.started(N1, Some((100, 200)), 0);
    refuses("election_timeout", checker.clone().turns(N1, (Role::Candidate, 1), false, 99));
    checker.must_wait(N1, Since::Heard, 50);
    checker.may_wait(N1, 60);
    checker.sleeps(N1, Some(260), 60).expect("the longest timeout from 60 on");
    refuses("election_timeout", checker.sleeps(N1, None, 60));
    checker.turns(N1, (Role::PreCandidate, 0), false, 150).expect("the shortest timeout from 50 on");
    checker.may_ask_again(N1, 250);
    let since = [Since::Started, Since::Heard, Since::Voted, Since::Campaigned];
    let by_itself = since.iter().filter(|since| match since {
        Since::Started | Since::Campaigned => true,
        Since::Heard | Since::Voted => false,
    });
    assert_eq!(by_itself.count(), 2);
}

#[test]
fn a_server_that_has_heard_a_leader_ignores_candidates() {
    let mut checker = Silences::default();
    checker.heard(N2, 4, 1_000);
    assert_eq!((checker.heard_ns(N2), checker.lasts_until(N2, 100)), (Some(1_000), Some(1_100)));
    for how in [Listens::Votes, Listens::WouldVote, Listens::TakesUpTerm] {
        refuses("silence", checker.listens(N2, N3, 5, how, 1_050, 100));
        let said = match how {
            Listens::Votes => "vote",
            Listens::WouldVote => "would vote",
            Listens::TakesUpTerm => "term",
        };
        assert!(breach(N2, N3, 5, how, 4).detail.contains(said));
    }
    assert_eq!(checker.broken_by(N2, 5, 1_100, 100), None);
    checker.asked_on_behalf(N2, 5);
    checker.listens(N2, N3, 5, Listens::Votes, 1_050, 100).expect("the leader wants it");
    checker.restarted(N2, None);
    assert_eq!(checker.heard_ns(N2), None);
}

#[test]
fn leaders_give_up_and_hand_over_by_the_rules() {
    let mut contacts = Contacts::default();
    contacts.goes_on(N1, 5, (1, of_three()), 900, 1_000).expect("it has only begun");
    refuses("check_quorum", contacts.clone().goes_on(N1, 5, (1, of_three()), 1_001, 1_101));
    contacts.heard(N1, N2, 1_050);
    contacts.goes_on(N1, 5, (1, of_three()), 1_001, 1_101).expect("it has heard from one of two");

    handovers::to_voter(N1, N2, of_three()).expect("a voter");
    refuses("handovers", handovers::to_voter(N1, sim::NodeId(4), of_three()));
    handovers::asked(N1, N2, 7, 7).expect("it has everything");
    refuses("handovers", handovers::asked(N1, N2, 7, 6));

    let vouchers = set(&[N2]);
    leases::voted(N3, N3, 6, N1, vouchers).expect("it has promised nothing");
    refuses("leases", leases::voted(N2, N3, 6, N1, vouchers));
    leases::outlasts(N1, N3, vouchers).expect("the lease does not rest on it");
    refuses("leases", leases::outlasts(N1, N2, vouchers));
}

#[test]
fn some_numbers_only_grow() {
    monotonic::term(N1, 1, 2).expect("it grows");
    refuses("monotonic_term", monotonic::term(N1, 2, 1));
    refuses("monotonic_term", monotonic::term_on_disk(N1, 2, 1));
    refuses("monotonic_term", monotonic::term_after_restart(N1, 2, 1));
    refuses("monotonic_commit", monotonic::commit(N1, 2, 1));
    refuses("monotonic_applied", monotonic::applied(N1, 2, 1));
}
