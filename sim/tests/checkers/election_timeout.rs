//! A voter that hears no leader campaigns after an election timeout, no sooner and no later.

use sim::subject::Role;
use sim::checkers::election_timeout::{ElectionTimeouts, Since};

use crate::checkers::verdicts::{N1, N2, assert_rejected};

const NAME: &str = "election_timeout";
const MS: u64 = 1_000_000;

/// n1 and n2 have started at 1,000 ms, and wait for 150 to 300.
fn started() -> ElectionTimeouts {
    let mut timeouts = ElectionTimeouts::default();
    for node in [N1, N2] {
        timeouts.started(node, Some((150 * MS, 300 * MS)), 1_000 * MS);
    }
    timeouts
}

/// n1 has campaigned in term 5 at 1,200 ms.
fn campaigning() -> ElectionTimeouts {
    let mut timeouts = started();
    timeouts.turns(N1, (Role::Candidate, 5), false, 1_200 * MS).expect("200 ms after it started");
    timeouts
}

#[test]
fn a_campaign_right_after_the_start_is_rejected() {
    for role in [Role::PreCandidate, Role::Candidate, Role::Leader] {
        let words = &["n1 campaigns in term 5", "149.000 ms after it started", "150.000 ms"];
        assert_rejected(started().turns(N1, (role, 5), false, 1_149 * MS), NAME, words);
        started().turns(N1, (role, 5), false, 1_150 * MS).expect("it has waited for the shortest timeout");
    }
}

#[test]
fn a_campaign_against_a_leader_that_speaks_is_rejected() {
    let mut timeouts = started();
    timeouts.must_wait(N1, Since::Heard, 1_140 * MS);
    assert_rejected(timeouts.turns(N1, (Role::Candidate, 5), false, 1_250 * MS), NAME, &["heard from a leader"]);
    let mut timeouts = started();
    timeouts.must_wait(N2, Since::Heard, 1_140 * MS);
    timeouts.turns(N1, (Role::Candidate, 5), false, 1_250 * MS).expect("n1 has not heard it");
}

#[test]
fn a_campaign_right_after_a_vote_for_another_is_rejected() {
    let mut timeouts = started();
    timeouts.must_wait(N1, Since::Voted, 1_140 * MS);
    assert_rejected(timeouts.turns(N1, (Role::PreCandidate, 5), false, 1_250 * MS), NAME, &["granted its vote"]);
    // Figure 2 does not say whether a repeated vote puts the timeout off again.
    let mut timeouts = started();
    timeouts.may_wait(N1, 1_140 * MS);
    timeouts.turns(N1, (Role::PreCandidate, 5), false, 1_250 * MS).expect("it need not wait again");
}

#[test]
fn a_campaign_follows_the_last_by_an_election_timeout() {
    assert_rejected(campaigning().turns(N1, (Role::Candidate, 6), false, 1_349 * MS), NAME, &["its last campaign"]);
    campaigning().turns(N1, (Role::Candidate, 6), false, 1_350 * MS).expect("it has waited");
    campaigning().turns(N1, (Role::Leader, 5), false, 1_201 * MS).expect("it is elected");
}

#[test]
fn a_candidate_after_pre_votes_or_a_handover_need_not_wait() {
    let mut timeouts = started();
    timeouts.turns(N1, (Role::PreCandidate, 4), false, 1_200 * MS).expect("it has waited");
    timeouts.turns(N1, (Role::Candidate, 5), false, 1_201 * MS).expect("a quorum would vote for it");
    started().turns(N1, (Role::Candidate, 5), true, 1_001 * MS).expect("the leader wants it to");
}

#[test]
fn a_voter_that_waits_longer_than_the_longest_timeout_is_rejected() {
    started().sleeps(N1, Some(1_300 * MS), 1_000 * MS).expect("the longest there is");
    let words = &["sets its timer to 300.001 ms", "has waited 0.000 ms"];
    assert_rejected(started().sleeps(N1, Some(1_300 * MS + 1_000), 1_000 * MS), NAME, words);
    assert_rejected(started().sleeps(N1, None, 1_100 * MS), NAME, &["sets no timer", "has waited 100.000 ms"]);
}

#[test]
fn a_leader_a_vote_and_a_campaign_put_the_timeout_off() {
    for since in [Since::Heard, Since::Voted] {
        let mut timeouts = started();
        timeouts.must_wait(N1, since, 1_100 * MS);
        timeouts.sleeps(N1, Some(1_400 * MS), 1_100 * MS).expect("it waits again");
    }
    let mut timeouts = started();
    timeouts.may_wait(N1, 1_100 * MS);
    timeouts.sleeps(N1, Some(1_400 * MS), 1_100 * MS).expect("it may wait again");
    campaigning().sleeps(N1, Some(1_500 * MS), 1_200 * MS).expect("it has only begun");
    assert_rejected(campaigning().sleeps(N1, Some(1_501 * MS), 1_200 * MS), NAME, &["n1 has waited", "sets its timer"]);
}

#[test]
fn a_later_term_alone_does_not_put_the_timeout_off() {
    let mut timeouts = started();
    timeouts.turns(N1, (Role::Follower, 9), false, 1_100 * MS).expect("no campaign");
    assert_rejected(timeouts.sleeps(N1, Some(1_400 * MS), 1_100 * MS), NAME, &["has waited 100.000 ms"]);
    // It is open whether a candidate that gives up begins to wait anew.
    let mut timeouts = campaigning();
    timeouts.turns(N1, (Role::Follower, 9), false, 1_300 * MS).expect("no campaign");
    timeouts.sleeps(N1, Some(1_600 * MS), 1_300 * MS).expect("it follows only now");
    assert_rejected(timeouts.sleeps(N1, Some(1_601 * MS), 1_300 * MS), NAME, &["n1 has waited", "sets its timer"]);
}

#[test]
fn a_server_that_gets_no_pre_votes_asks_again_and_looks_the_same() {
    let mut timeouts = started();
    timeouts.turns(N1, (Role::PreCandidate, 4), false, 1_200 * MS).expect("it has waited");
    timeouts.may_ask_again(N1, 1_349 * MS);
    assert_rejected(timeouts.sleeps(N1, Some(1_501 * MS), 1_349 * MS), NAME, &["n1 has waited", "sets its timer"]);
    // It only hears that it would not get a vote.
    assert_rejected(timeouts.sleeps(N1, Some(1_650 * MS), 1_350 * MS), NAME, &["n1 has waited", "sets its timer"]);
    timeouts.may_ask_again(N1, 1_350 * MS);
    timeouts.sleeps(N1, Some(1_650 * MS), 1_350 * MS).expect("it may have asked again");
}

#[test]
fn a_leader_sleeps_as_long_as_it_likes_and_waits_once_it_leads_no_more() {
    let mut timeouts = campaigning();
    timeouts.turns(N1, (Role::Leader, 5), false, 1_210 * MS).expect("it is elected");
    timeouts.sleeps(N1, None, 9_000 * MS).expect("it is alone");
    timeouts.turns(N1, (Role::Follower, 5), false, 9_000 * MS).expect("it gives up");
    timeouts.sleeps(N1, Some(9_300 * MS), 9_000 * MS).expect("it follows only now");
    assert_rejected(timeouts.sleeps(N1, None, 9_000 * MS), NAME, &["sets no timer"]);
}

#[test]
fn a_restart_begins_anew() {
    let mut timeouts = campaigning();
    timeouts.started(N1, Some((50 * MS, 60 * MS)), 1_210 * MS);
    assert_rejected(timeouts.clone().sleeps(N1, Some(1_271 * MS), 1_210 * MS), NAME, &["60.000 ms"]);
    timeouts.turns(N1, (Role::Candidate, 6), false, 1_260 * MS).expect("by its settings of now");
}

#[test]
fn servers_whose_timeouts_are_unknown_are_not_judged() {
    let mut timeouts = ElectionTimeouts::default();
    timeouts.turns(N1, (Role::Candidate, 1), false, 0).expect("nobody knows how long it waits");
    timeouts.sleeps(N1, None, 0).expect("nobody knows how long it waits");
}

/// n1 follows in term 4, and becomes a candidate in the same term at `at_ms`.
fn asking_as_candidate(at_ms: u64) -> ElectionTimeouts {
    let mut timeouts = started();
    timeouts.turns(N1, (Role::Follower, 4), false, 1_000 * MS).expect("no campaign");
    timeouts.turns(N1, (Role::Candidate, 4), false, at_ms * MS).expect("it has begun no term");
    timeouts
}

#[test]
fn a_candidate_may_ask_for_pre_votes_again_and_begin_its_term_at_once() {
    let mut timeouts = asking_as_candidate(1_200);
    timeouts.may_ask_again(N1, 1_400 * MS);
    timeouts.sleeps(N1, Some(1_700 * MS), 1_400 * MS).expect("it may have asked again");
    assert_rejected(timeouts.sleeps(N1, Some(1_701 * MS), 1_400 * MS), NAME, &["n1 has waited", "sets its timer"]);
    timeouts.must_wait(N1, Since::Voted, 1_401 * MS);
    timeouts.turns(N1, (Role::Candidate, 5), false, 1_402 * MS).expect("a quorum would vote for it");
    timeouts.may_ask_again(N1, 1_403 * MS);
    assert_rejected(timeouts.turns(N1, (Role::Candidate, 6), false, 1_404 * MS), NAME, &["its last campaign"]);
}

#[test]
fn a_candidate_that_asked_too_early_or_has_heard_a_leader_since_is_rejected() {
    assert_rejected(asking_as_candidate(1_100).turns(N1, (Role::Candidate, 5), false, 1_110 * MS), NAME, &["started"]);
    let mut timeouts = asking_as_candidate(1_200);
    timeouts.must_wait(N1, Since::Heard, 1_205 * MS);
    assert_rejected(timeouts.turns(N1, (Role::Candidate, 5), false, 1_210 * MS), NAME, &["heard from a leader"]);
}

#[test]
fn other_candidates_must_begin_a_term_when_their_timeout_expires() {
    let mut with_pre_vote = started();
    with_pre_vote.turns(N1, (Role::PreCandidate, 4), false, 1_190 * MS).expect("it has waited");
    with_pre_vote.turns(N1, (Role::Candidate, 5), false, 1_200 * MS).expect("a quorum would vote for it");
    for mut timeouts in [campaigning(), with_pre_vote] {
        timeouts.may_ask_again(N1, 1_400 * MS);
        assert_rejected(timeouts.sleeps(N1, Some(1_600 * MS), 1_400 * MS), NAME, &["n1 has waited", "sets its timer"]);
    }
}
