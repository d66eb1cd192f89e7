//! `heartbeats`, `leader_duties` and `stranded_requests`, in whole runs of scripted servers.

use sim::run::Failure;
use sim::subject::{Membership, Promise};
use sim::{NodeId, NodeSet};

use crate::checkers::configurations::voters;
use crate::checkers::nodes::{N1, N2, N3};
use crate::checkers::puppets::Act::{Answers, HandsOver, IsAsked, Promises, Shows, Stores, Votes, WouldVote};
use crate::checkers::puppets::{ACT_NS, Act, Manners, Shown, play_from, play_with, play_with_duties, shows};

type Acts = Vec<(NodeId, Act)>;

/// The checker and its words, or an empty text for a lawful run.
fn verdict(failure: Option<Failure>) -> String {
    failure.map_or(String::new(), |failure| format!("{}: {}", failure.checker, failure.detail))
}

/// n1 as the leader of term 1, with so many entries.
fn leader(entries: usize) -> Shown {
    shows(1).voted_for(N1).leads().log(&[1; 4][..entries])
}

/// n1 is elected in `first`, and commits an entry. n2 has acknowledged it.
fn led(first: Membership) -> Acts {
    let mut acts = vec![(N1, Votes(1, Some(N1))), (N2, Votes(1, Some(N1))), (N3, Votes(1, Some(N1)))];
    acts.push((N1, Shows(leader(1).goes_by(first))));
    acts.extend([(N1, Stores(1, &[1])), (N2, Stores(1, &[1])), (N3, Stores(1, &[1]))]);
    acts.extend(acknowledges(N2, 1, first));
    acts.push((N1, Shows(leader(1).committed(1).goes_by(first))));
    acts
}

fn acknowledges(node: NodeId, index: u64, membership: Membership) -> Acts {
    let shown = shows(1).voted_for(N1).log(&[1]).goes_by(membership);
    vec![(node, Shows(shown)), (node, Promises(Promise::Log { term: 1, index }))]
}

#[test]
fn a_leader_must_send_every_member_something_in_each_interval() {
    let speaks_to = |members: [NodeId; 4], interval: u64| {
        let mut acts = vec![(N1, Votes(1, Some(N1))), (N2, Votes(1, Some(N1))), (N1, Shows(leader(0)))];
        acts.extend(members.map(|member| (N1, WouldVote(1, member))));
        acts.push((N1, Shows(shows(1).voted_for(N1))));
        verdict(play_with(Manners { heartbeat_ns: Some(interval * ACT_NS), ..Manners::default() }, acts))
    };
    assert_eq!(speaks_to([N2, N3, N2, N3], 2), "");
    assert_eq!(speaks_to([N2, N2, N2, N3], 4), "");
    let late = speaks_to([N2, N2, N2, N3], 3);
    assert!(
        late.starts_with("heartbeats: the leader n1 sets its timer so that n3 gets no message for 4000000 ns"),
        "{late}"
    );
}

#[test]
fn a_leader_promotes_only_a_learner_that_has_an_entry_of_its_term() {
    let first = Membership { learners: NodeSet::default().with(N3), ..voters(&[N1, N2]) };
    let promoted_after = |acknowledged: u64| {
        let promotes = (N1, Shows(leader(2).committed(1).holds(2, Membership::of_all(3))));
        [led(first), acknowledges(N3, acknowledged, first), vec![promotes]].concat()
    };
    assert_eq!(verdict(play_with_duties(first, promoted_after(1))), "");
    let early = verdict(play_with_duties(first, promoted_after(0)));
    assert!(
        early.starts_with(
            "leader_duties: n1 promotes the learner n3 to a voter, but n3 has acknowledged only up to index 0"
        ),
        "{early}"
    );
    assert_eq!(verdict(play_from(Some(first), promoted_after(0))), "", "the subject has not asked for the checker");
}

#[test]
fn a_leader_leaves_a_joint_configuration_in_the_step_that_commits_it() {
    let (first, next) = (Membership::of_all(3), voters(&[N1]));
    let both = Membership { outgoing: first.voters, ..next };
    let commits = |shown: Shown| {
        let mut acts = led(first);
        acts.extend([
            (N1, Shows(leader(2).committed(1).holds(2, both))),
            (N1, Stores(2, &[1, 1])),
            (N2, Stores(2, &[1, 1])),
        ]);
        acts.push((N1, Shows(shown.committed(2))));
        verdict(play_with_duties(first, acts))
    };
    assert_eq!(commits(leader(3).holds(2, both).holds(3, next)), "");
    assert!(commits(leader(2).holds(2, both)).starts_with("leader_duties: the leader n1 has committed a joint"));
}

#[test]
fn a_leader_holds_no_lease_after_a_handover() {
    let first = Membership::of_all(3);
    let leases_after = |more: Acts| {
        let leases = (N1, Shows(leader(1).committed(1).goes_by(first).leases(N3)));
        verdict(play_with_duties(first, [led(first), more, vec![leases]].concat()))
    };
    assert_eq!(leases_after(Vec::new()), "");
    assert!(leases_after(vec![(N1, HandsOver(1, N2))]).starts_with("leader_duties: n1 still holds a lease in term 1"));
}

#[test]
fn a_removed_server_keeps_a_timer_until_it_has_answered() {
    let (first, others) = (Membership::of_all(3), voters(&[N2, N3]));
    let steps_down = |removal: Option<Membership>, more: Acts| {
        let with = |shown: Shown| removal.map_or(shown.clone().goes_by(first), |next| shown.holds(2, next));
        let mut acts = led(first);
        acts.extend([(N1, IsAsked), (N1, Shows(with(leader(2).committed(1))))]);
        acts.push((N1, Shows(with(shows(1).voted_for(N1).log(&[1, 1]).committed(1)))));
        verdict(play_with_duties(first, [acts, more].concat()))
    };
    assert_eq!(steps_down(None, Vec::new()), "", "the next leader will send it the log");
    assert_eq!(steps_down(Some(others), vec![(N1, Answers(Some(1)))]), "");
    assert!(steps_down(Some(others), Vec::new()).starts_with("stranded_requests: n1 is not a member and still waits"));
}
