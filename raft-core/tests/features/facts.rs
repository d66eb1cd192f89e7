//! The log lines for raft-sim.

use crate::by_hand::effects::Effects;
use crate::by_hand::lone_node::{LoneNode, node};
use crate::by_hand::messages::{accepted, add_voter, append, at, install_snapshot, request_vote, snapshot, vote};

/// The facts of one step, without their markers.
fn facts(node: &mut LoneNode, step: impl FnOnce(&mut LoneNode) -> Effects) -> Vec<String> {
    let texts: Vec<String> = step(node).0.iter().filter_map(|effect| node.raft.facts_of(effect)).collect();
    let bare = |line: &str| Some(line.strip_prefix("raft-fact: ")?.strip_suffix(" :end")?.to_owned());
    texts.iter().flat_map(|text| text.lines()).map(|line| bare(line).expect(line)).collect()
}

fn without_digests(facts: &[String]) -> Vec<&str> {
    facts.iter().filter_map(|fact| fact.split(" digest=").next()).collect()
}

#[test]
fn a_vote_is_stated_only_once_it_is_durable() {
    let mut voter = node().follower();
    assert_eq!(facts(&mut voter, |it| it.receive(2, request_vote(4, at(0, 0)))), ["follower term=4"]);
    assert_eq!(facts(&mut voter, LoneNode::persist), ["voted term=4 for=2 last_index=0 last_term=0"]);
    assert!(facts(&mut voter, |it| it.receive(3, request_vote(4, at(0, 0)))).is_empty());
}

#[test]
fn a_leader_states_the_log_with_which_it_has_won() {
    let mut candidate = node().term(5).log([1, 3]).candidate();
    let term = candidate.term();
    let stated = facts(&mut candidate, |it| it.receive(2, vote(term)));
    assert_eq!(stated[0], format!("leader term={term} last_index=2 last_term=3"));
}

#[test]
fn entries_that_replace_others_are_stated_and_then_applied() {
    let mut follower = node().term(4).log([1, 2, 2]).follower();
    let stated = facts(&mut follower, |it| it.receive(2, append(4, at(1, 1), [3, 4], 0)));
    let expected =
        ["follower term=4", "appended index=2 term=3 previous_term=1", "appended index=3 term=4 previous_term=3"];
    assert_eq!(without_digests(&stated), expected);
    assert_eq!(facts(&mut follower, LoneNode::persist), ["acknowledged index=3 in_term=4"]);
    let stated = facts(&mut follower, |it| it.receive(2, append(4, at(3, 4), [], 2)));
    let expected = ["committed index=2 term=3 in_term=4", "applied index=1 term=1", "applied index=2 term=3"];
    assert_eq!(without_digests(&stated)[..3], expected);
}

#[test]
fn a_leader_whose_disk_lags_states_the_commit_of_its_own_entry() {
    let mut leader = node().of(5).term(5).log([1, 3]).candidate();
    let term = leader.term();
    for message in [vote(term), accepted(term, 3)] {
        leader.receive(2, message.clone());
        leader.receive(3, message);
    }
    let stated = facts(&mut leader, |it| it.receive(4, accepted(term, 3)));
    let committed = format!("committed index=3 term={term} in_term={term}");
    assert_eq!(without_digests(&stated), [&committed, "applied index=1 term=1", "applied index=2 term=3"]);
}

#[test]
fn a_change_of_members_follows_the_commit_that_allows_it() {
    let mut leader = node().candidate();
    let term = leader.term();
    leader.receive(2, vote(term));
    leader.receive(2, accepted(term, 1));
    assert!(facts(&mut leader, |it| it.receive(3, accepted(term, 1))).is_empty(), "its own disk lags");
    let stated = facts(&mut leader, |it| it.change_membership(1, &[add_voter(4)]));
    let committed = format!("committed index=1 term={term} in_term={term}");
    assert_eq!(stated[..2], [&committed, "members voters=[1, 2, 3, 4] outgoing=[] index=2"]);
}

#[test]
fn a_digest_tells_commands_apart() {
    let [one, same, other] = [7, 7, 8].map(|command| facts(&mut node().leader(), |it| it.propose(command)));
    assert!(one == same && one != other, "{one:?}");
}

#[test]
fn a_snapshot_is_stated_when_it_is_installed_and_at_a_start() {
    let (mut follower, snapshot) = (node().term(3).follower_of(2), snapshot(at(9, 2), 1..=3, 1));
    assert!(facts(&mut follower, |it| it.receive(2, install_snapshot(3, &snapshot, 0, &[0]))).is_empty());
    assert_eq!(facts(&mut follower, LoneNode::persist), ["snapshot index=9 term=2", "acknowledged index=9 in_term=3"]);
    let text = node().term(3).snapshot(snapshot).follower().raft.facts_at_start();
    let expected = [
        "started server=1 term=3 vote=none last_index=9 last_term=2",
        "members voters=[1, 2, 3] outgoing=[] index=9",
        "follower term=3",
        "snapshot index=9 term=2",
    ];
    assert_eq!(text, expected.map(|fact| format!("raft-fact: {fact} :end")).join("\n"));
}
