//! A server that has just heard from a leader votes for no other candidate.

use super::{N1, N2, N3, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::silence::Listens::{AdoptsTerm, Votes, WouldVote};
use crate::simulator::checkers::silence::listens_too_soon;
use crate::simulator::world::view::LeaderContacts;

const NAME: &str = "silence";
const SILENT_NS: u64 = 100;

/// n2 has heard from the leader of term 5 at 1,000 on its own clock.
fn in_touch() -> LeaderContacts {
    let mut silences = LeaderContacts::default();
    silences.heard(N2, 5, 1_000);
    silences
}

/// The finding if n2 gives this `answer` just after it has heard from the leader of term `led`.
fn too_soon(answer: Finding, led: u64) -> Finding {
    Finding::ListensTooSoon { voter: N2, answer: answer.boxed(), led }
}

#[test]
fn a_vote_by_a_server_that_has_just_heard_from_a_leader_is_rejected() {
    let expected = too_soon(Finding::VotesInSilence { candidate: N3, term: 6 }, 5);
    assert_rejected(in_touch().check_listens(N2, N3, 6, Votes, 1_000, SILENT_NS), NAME, &expected);
    let expected = too_soon(Finding::VotesInSilence { candidate: N3, term: 9 }, 5);
    assert_rejected(in_touch().check_listens(N2, N3, 9, Votes, 1_099, SILENT_NS), NAME, &expected);
}

#[test]
fn a_vote_after_the_silence_or_of_another_is_accepted() {
    in_touch().check_listens(N2, N3, 6, Votes, 1_100, SILENT_NS).expect("it has been silent for as long as it must");
    in_touch().check_listens(N1, N3, 6, Votes, 1_000, SILENT_NS).expect("n1 has heard nobody");
}

#[test]
fn a_vote_is_no_breach_where_its_own_candidate_has_won_meanwhile() {
    let mut silences = in_touch();
    silences.heard(N2, 6, 1_150);
    silences.check_listens(N2, N3, 6, Votes, 1_160, SILENT_NS).expect("the same vote, said again");
    let expected = too_soon(Finding::VotesInSilence { candidate: N3, term: 7 }, 6);
    assert_rejected(silences.check_listens(N2, N3, 7, Votes, 1_160, SILENT_NS), NAME, &expected);
}

#[test]
fn a_leader_that_hands_over_releases_voters_in_that_term_alone() {
    let mut silences = in_touch();
    silences.asked_on_behalf(N2, 6);
    silences.check_listens(N2, N3, 6, Votes, 1_010, SILENT_NS).expect("the leader wants it so");
    let expected = too_soon(Finding::VotesInSilence { candidate: N3, term: 7 }, 5);
    assert_rejected(silences.check_listens(N2, N3, 7, Votes, 1_010, SILENT_NS), NAME, &expected);
}

#[test]
fn a_leader_that_handed_over_releases_voters_though_the_next_has_done_so_too() {
    let mut silences = in_touch();
    silences.asked_on_behalf(N2, 7);
    silences.asked_on_behalf(N2, 6);
    for term in [6, 7] {
        silences.check_listens(N2, N3, term, Votes, 1_010, SILENT_NS).expect("its leader wants it so");
    }
}

#[test]
fn a_handover_releases_the_voter_that_was_told_of_it_and_no_other() {
    let mut silences = in_touch();
    silences.asked_on_behalf(N2, 6);
    silences.heard(N1, 7, 1_000);
    silences.asked_on_behalf(N1, 8);
    silences.check_listens(N2, N3, 6, Votes, 1_010, SILENT_NS).expect("n2 does not know the later leader");
    let expected = too_soon(Finding::VotesInSilence { candidate: N3, term: 8 }, 5);
    assert_rejected(silences.check_listens(N2, N3, 8, Votes, 1_010, SILENT_NS), NAME, &expected);
}

#[test]
fn a_server_that_campaigns_itself_breaks_no_silence() {
    in_touch()
        .check_listens(N2, N2, 6, Votes, 1_010, SILENT_NS)
        .expect("told to campaign, or its own timeout is for it to judge");
}

#[test]
fn a_restart_ends_the_silence_unless_leases_rest_on_it() {
    let mut silences = in_touch();
    silences.restarted(N2, Some(5));
    let expected = too_soon(Finding::VotesInSilence { candidate: N3, term: 6 }, 5);
    assert_rejected(silences.check_listens(N2, N3, 6, Votes, 1_010, SILENT_NS), NAME, &expected);
    silences.restarted(N2, None);
    silences.check_listens(N2, N3, 6, Votes, 1_010, SILENT_NS).expect("nobody relies on it");
}

#[test]
fn a_leader_whose_term_was_never_durable_has_no_word_to_rely_on() {
    let mut silences = in_touch();
    silences.restarted(N2, Some(4));
    silences.check_listens(N2, N3, 6, Votes, 1_010, SILENT_NS).expect("no round of term 5 was answered");
}

#[test]
fn a_granted_pre_vote_breaks_the_silence_as_a_vote_does() {
    let expected = too_soon(Finding::WouldVoteInSilence { candidate: N3, term: 6 }, 5);
    assert_rejected(in_touch().check_listens(N2, N3, 6, WouldVote, 1_099, SILENT_NS), NAME, &expected);
    in_touch()
        .check_listens(N2, N3, 6, WouldVote, 1_100, SILENT_NS)
        .expect("it has been silent for as long as it must");
    in_touch().check_listens(N1, N3, 6, WouldVote, 1_000, SILENT_NS).expect("n1 has heard nobody");
}

#[test]
fn a_server_that_takes_up_the_term_of_a_candidate_it_must_ignore_is_rejected() {
    assert_eq!(in_touch().broken_by(N2, 6, 1_099, SILENT_NS), Some(5));
    assert_eq!(in_touch().broken_by(N2, 6, 1_100, SILENT_NS), None);
    assert_eq!(in_touch().broken_by(N2, 5, 1_000, SILENT_NS), None);
    let expected = too_soon(Finding::TakesTermInSilence { candidate: N3, term: 6 }, 5);
    assert_rejected(Err::<(), _>(listens_too_soon(N2, N3, 6, AdoptsTerm, 5)), NAME, &expected);
}

#[test]
fn silence_lasts_from_the_last_message_of_a_leader() {
    assert_eq!(in_touch().lasts_until(N2, SILENT_NS), Some(1_100));
    assert_eq!(in_touch().lasts_until(N1, SILENT_NS), None);
}
