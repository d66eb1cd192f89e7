//! A voter that hears no leader campaigns after an election timeout, no sooner and no later.

use super::{N1, N2, assert_rejected};
use crate::model::findings::Finding;
use crate::simulator::checkers::election_timeout::{ElectionTimeouts, Since};
use crate::simulator::subject::Role;

const NAME: &str = "election_timeout";
const MS: u64 = 1_000_000;

/// n1 and n2 have started at 1,000 ms, and wait for 150 to 300.
fn started() -> ElectionTimeouts {
    let mut timeouts = ElectionTimeouts::default();
    for node in [N1, N2] {
        timeouts.record_start(node, Some((150 * MS, 300 * MS)), 1_000 * MS);
    }
    timeouts
}

/// n1 has campaigned in term 5 at 1,200 ms.
fn campaigning() -> ElectionTimeouts {
    let mut timeouts = started();
    timeouts.check_role_change(N1, (Role::Candidate, 5), false, 1_200 * MS).expect("200 ms after it started");
    timeouts
}

/// The finding if n1 campaigns in `term` only `waited_ms` after the event `since`.
fn too_soon(term: u64, waited_ms: u64, since: Finding) -> Finding {
    Finding::CampaignsTooSoon { node: N1, term, waited_ns: waited_ms * MS, since: since.boxed(), shortest_ns: 150 * MS }
}

/// The finding if n1 sets its timer to `sleeps_ms` after it has already waited `waited_ms`.
fn sleeps_too_long(sleeps_ms: u64, waited_ms: u64) -> Finding {
    Finding::SleepsTooLong { node: N1, sleeps_ns: sleeps_ms * MS, waited_ns: waited_ms * MS, longest_ns: 300 * MS }
}

#[test]
fn a_campaign_right_after_the_start_is_rejected() {
    for role in [Role::PreCandidate, Role::Candidate, Role::Leader] {
        let expected = too_soon(5, 149, Finding::SinceStart {});
        assert_rejected(started().check_role_change(N1, (role, 5), false, 1_149 * MS), NAME, &expected);
        started().check_role_change(N1, (role, 5), false, 1_150 * MS).expect("it has waited for the shortest timeout");
    }
}

#[test]
fn a_campaign_against_a_leader_that_speaks_is_rejected() {
    let mut timeouts = started();
    timeouts.must_wait(N1, Since::Heard, 1_140 * MS);
    let expected = too_soon(5, 110, Finding::SinceHeard {});
    assert_rejected(timeouts.check_role_change(N1, (Role::Candidate, 5), false, 1_250 * MS), NAME, &expected);
    let mut timeouts = started();
    timeouts.must_wait(N2, Since::Heard, 1_140 * MS);
    timeouts.check_role_change(N1, (Role::Candidate, 5), false, 1_250 * MS).expect("n1 has not heard it");
}

#[test]
fn a_campaign_right_after_a_vote_for_another_is_rejected() {
    let mut timeouts = started();
    timeouts.must_wait(N1, Since::Voted, 1_140 * MS);
    let expected = too_soon(5, 110, Finding::SinceVote {});
    assert_rejected(timeouts.check_role_change(N1, (Role::PreCandidate, 5), false, 1_250 * MS), NAME, &expected);
    // Figure 2 does not say whether a repeated vote puts the timeout off again.
    let mut timeouts = started();
    timeouts.may_wait(N1, 1_140 * MS);
    timeouts.check_role_change(N1, (Role::PreCandidate, 5), false, 1_250 * MS).expect("it need not wait again");
}

#[test]
fn a_campaign_follows_the_last_by_an_election_timeout() {
    let expected = too_soon(6, 149, Finding::SinceCampaign {});
    assert_rejected(campaigning().check_role_change(N1, (Role::Candidate, 6), false, 1_349 * MS), NAME, &expected);
    campaigning().check_role_change(N1, (Role::Candidate, 6), false, 1_350 * MS).expect("it has waited");
    campaigning().check_role_change(N1, (Role::Leader, 5), false, 1_201 * MS).expect("it is elected");
}

#[test]
fn a_candidate_after_pre_votes_or_a_handover_need_not_wait() {
    let mut timeouts = started();
    timeouts.check_role_change(N1, (Role::PreCandidate, 4), false, 1_200 * MS).expect("it has waited");
    timeouts.check_role_change(N1, (Role::Candidate, 5), false, 1_201 * MS).expect("a quorum would vote for it");
    started().check_role_change(N1, (Role::Candidate, 5), true, 1_001 * MS).expect("the leader wants it to");
}

#[test]
fn a_voter_that_waits_longer_than_the_longest_timeout_is_rejected() {
    started().check_sleeps(N1, Some(1_300 * MS), 1_000 * MS).expect("the longest there is");
    let expected = Finding::SleepsTooLong { node: N1, sleeps_ns: 300 * MS + 1_000, waited_ns: 0, longest_ns: 300 * MS };
    assert_rejected(started().check_sleeps(N1, Some(1_300 * MS + 1_000), 1_000 * MS), NAME, &expected);
    let expected = Finding::SleepsForEver { node: N1, waited_ns: 100 * MS, longest_ns: 300 * MS };
    assert_rejected(started().check_sleeps(N1, None, 1_100 * MS), NAME, &expected);
}

#[test]
fn a_leader_a_vote_and_a_campaign_put_the_timeout_off() {
    for since in [Since::Heard, Since::Voted] {
        let mut timeouts = started();
        timeouts.must_wait(N1, since, 1_100 * MS);
        timeouts.check_sleeps(N1, Some(1_400 * MS), 1_100 * MS).expect("it waits again");
    }
    let mut timeouts = started();
    timeouts.may_wait(N1, 1_100 * MS);
    timeouts.check_sleeps(N1, Some(1_400 * MS), 1_100 * MS).expect("it may wait again");
    campaigning().check_sleeps(N1, Some(1_500 * MS), 1_200 * MS).expect("it has only begun");
    assert_rejected(campaigning().check_sleeps(N1, Some(1_501 * MS), 1_200 * MS), NAME, &sleeps_too_long(301, 0));
}

#[test]
fn a_later_term_alone_does_not_put_the_timeout_off() {
    let mut timeouts = started();
    timeouts.check_role_change(N1, (Role::Follower, 9), false, 1_100 * MS).expect("no campaign");
    assert_rejected(timeouts.check_sleeps(N1, Some(1_400 * MS), 1_100 * MS), NAME, &sleeps_too_long(300, 100));
    // It is open whether a candidate that gives up begins to wait anew.
    let mut timeouts = campaigning();
    timeouts.check_role_change(N1, (Role::Follower, 9), false, 1_300 * MS).expect("no campaign");
    timeouts.check_sleeps(N1, Some(1_600 * MS), 1_300 * MS).expect("it follows only now");
    assert_rejected(timeouts.check_sleeps(N1, Some(1_601 * MS), 1_300 * MS), NAME, &sleeps_too_long(301, 0));
}

#[test]
fn a_server_that_gets_no_pre_votes_asks_again_and_looks_the_same() {
    let mut timeouts = started();
    timeouts.check_role_change(N1, (Role::PreCandidate, 4), false, 1_200 * MS).expect("it has waited");
    timeouts.deadline_noticed(N1, false, 1_349 * MS);
    assert_rejected(timeouts.check_sleeps(N1, Some(1_501 * MS), 1_349 * MS), NAME, &sleeps_too_long(152, 149));
    // It only hears that it would not get a vote.
    assert_rejected(timeouts.check_sleeps(N1, Some(1_650 * MS), 1_350 * MS), NAME, &sleeps_too_long(300, 150));
    timeouts.deadline_noticed(N1, false, 1_350 * MS);
    timeouts.check_sleeps(N1, Some(1_650 * MS), 1_350 * MS).expect("it may have asked again");
}

#[test]
fn a_leader_sleeps_as_long_as_it_likes_and_waits_once_it_leads_no_more() {
    let mut timeouts = campaigning();
    timeouts.check_role_change(N1, (Role::Leader, 5), false, 1_210 * MS).expect("it is elected");
    timeouts.check_sleeps(N1, None, 9_000 * MS).expect("it is alone");
    timeouts.check_role_change(N1, (Role::Follower, 5), false, 9_000 * MS).expect("it gives up");
    timeouts.check_sleeps(N1, Some(9_300 * MS), 9_000 * MS).expect("it follows only now");
    let expected = Finding::SleepsForEver { node: N1, waited_ns: 0, longest_ns: 300 * MS };
    assert_rejected(timeouts.check_sleeps(N1, None, 9_000 * MS), NAME, &expected);
}

#[test]
fn a_restart_begins_anew() {
    let mut timeouts = campaigning();
    timeouts.record_start(N1, Some((50 * MS, 60 * MS)), 1_210 * MS);
    let expected = Finding::SleepsTooLong { node: N1, sleeps_ns: 61 * MS, waited_ns: 0, longest_ns: 60 * MS };
    assert_rejected(timeouts.clone().check_sleeps(N1, Some(1_271 * MS), 1_210 * MS), NAME, &expected);
    timeouts.check_role_change(N1, (Role::Candidate, 6), false, 1_260 * MS).expect("by its settings of now");
}

#[test]
fn servers_whose_timeouts_are_unknown_are_not_judged() {
    let mut timeouts = ElectionTimeouts::default();
    timeouts.check_role_change(N1, (Role::Candidate, 1), false, 0).expect("nobody knows how long it waits");
    timeouts.check_sleeps(N1, None, 0).expect("nobody knows how long it waits");
}

/// n1 follows in term 4, and becomes a candidate in the same term at `at_ms`.
fn asking_as_candidate(at_ms: u64) -> ElectionTimeouts {
    let mut timeouts = started();
    timeouts.check_role_change(N1, (Role::Follower, 4), false, 1_000 * MS).expect("no campaign");
    timeouts.check_role_change(N1, (Role::Candidate, 4), false, at_ms * MS).expect("it has begun no term");
    timeouts
}

#[test]
fn a_candidate_may_ask_for_pre_votes_again_and_begin_its_term_at_once() {
    let mut timeouts = asking_as_candidate(1_200);
    timeouts.deadline_noticed(N1, false, 1_400 * MS);
    timeouts.check_sleeps(N1, Some(1_700 * MS), 1_400 * MS).expect("it may have asked again");
    assert_rejected(timeouts.check_sleeps(N1, Some(1_701 * MS), 1_400 * MS), NAME, &sleeps_too_long(301, 0));
    timeouts.must_wait(N1, Since::Voted, 1_401 * MS);
    timeouts.check_role_change(N1, (Role::Candidate, 5), false, 1_402 * MS).expect("a quorum would vote for it");
    timeouts.deadline_noticed(N1, false, 1_403 * MS);
    let expected = too_soon(6, 2, Finding::SinceCampaign {});
    assert_rejected(timeouts.check_role_change(N1, (Role::Candidate, 6), false, 1_404 * MS), NAME, &expected);
}

#[test]
fn a_candidate_that_asked_too_early_or_has_heard_a_leader_since_is_rejected() {
    let expected = too_soon(5, 110, Finding::SinceStart {});
    assert_rejected(
        asking_as_candidate(1_100).check_role_change(N1, (Role::Candidate, 5), false, 1_110 * MS),
        NAME,
        &expected,
    );
    let mut timeouts = asking_as_candidate(1_200);
    timeouts.must_wait(N1, Since::Heard, 1_205 * MS);
    let expected = too_soon(5, 5, Finding::SinceHeard {});
    assert_rejected(timeouts.check_role_change(N1, (Role::Candidate, 5), false, 1_210 * MS), NAME, &expected);
}

#[test]
fn other_candidates_must_begin_a_term_when_their_timeout_expires() {
    let mut with_pre_vote = started();
    with_pre_vote.check_role_change(N1, (Role::PreCandidate, 4), false, 1_190 * MS).expect("it has waited");
    with_pre_vote.check_role_change(N1, (Role::Candidate, 5), false, 1_200 * MS).expect("a quorum would vote for it");
    for mut timeouts in [campaigning(), with_pre_vote] {
        timeouts.deadline_noticed(N1, false, 1_400 * MS);
        assert_rejected(timeouts.check_sleeps(N1, Some(1_600 * MS), 1_400 * MS), NAME, &sleeps_too_long(200, 200));
    }
}
