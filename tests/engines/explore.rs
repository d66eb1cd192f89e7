//! Exhaustive search of small clusters.

use scenarios::explored;
use scenarios::subjects::kvstore_go::KvstoreGo;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::Replayed;
use sim::engine::{Bounds, Exploration, Verdict, explore};

fn raft(bounds: Bounds) -> Exploration {
    explore::<RaftCore>(&explored::plan::<RaftCore>(3, false, false), &bounds).expect("a plan")
}

/// `raft-sim explore --depth 10` makes the same search, to a greater depth.
#[test]
fn three_nodes_are_searched_to_where_two_terms_have_leaders() {
    let found = raft(Bounds::to_depth(6));
    assert_eq!(found.verdict, Verdict::Clean { is_whole: false });
    // A timer, a vote and its reply for each term: any node leads first, and any other after it.
    assert_eq!(found.by_elections.get(2), Some(&6));
    let shorter = raft(Bounds::to_depth(5));
    assert_eq!(shorter.by_elections.len(), 2);
    let all = raft(Bounds { reduction: false, ..Bounds::to_depth(6) });
    assert_eq!((all.states, &all.by_elections), (found.states, &found.by_elections));
    assert_eq!(found, raft(Bounds::to_depth(6)));
}

#[test]
fn with_crashes_duplicates_and_commands_a_small_cluster_is_clean() {
    let bounds = Bounds { crashes: 1, duplications: 1, commands: 1, ..Bounds::to_depth(5) };
    let found = raft(bounds);
    assert_eq!(found.verdict, Verdict::Clean { is_whole: false });
    let all = raft(Bounds { reduction: false, ..bounds });
    assert_eq!((all.states, all.verdict), (found.states, found.verdict));
}

/// A lone node commits by itself: a write for each of its term, its first entry and its command, each before or after a crash.
#[test]
fn writes_that_take_time_are_events_and_a_crash_may_lose_them() {
    let plan = explored::plan::<RaftCore>(1, true, false);
    let bounds = Bounds { crashes: 2, commands: 1, terms: Some(2), ..Bounds::to_depth(12) };
    let found = explore::<RaftCore>(&plan, &bounds).expect("a plan");
    assert!(!matches!(found.verdict, Verdict::Violated(..)), "{:?}", found.verdict);
    assert!(found.by_elections.get(2).is_some_and(|states| *states > 0), "{found:?}");
    let at_once = explore::<RaftCore>(&explored::plan::<RaftCore>(1, false, false), &bounds).expect("a plan");
    assert!(found.states > 2 * at_once.states, "{} and {}", found.states, at_once.states);
}

/// A deadline, a vote and its reply; a crash and a start; then the same three again, since the vote is forgotten.
#[test]
fn a_server_whose_votes_no_disk_remembers_has_two_leaders_of_a_term_in_eight_events() {
    let search =
        |bounds: Bounds| explore::<KvstoreGo>(&explored::plan::<KvstoreGo>(3, false, false), &bounds).expect("a plan");
    let found = search(Bounds { crashes: 1, ..Bounds::to_depth(8) });
    let Verdict::Violated(failure, steps) = &found.verdict else { panic!("it is found") };
    assert_eq!(steps.len(), 8);
    assert_eq!(failure.checker, "election_safety", "{}", failure.detail);
    let (some, all) = (search(Bounds::to_depth(5)), search(Bounds { reduction: false, ..Bounds::to_depth(5) }));
    assert_eq!((some.states, &some.verdict), (all.states, &all.verdict));
    assert_eq!(some.verdict, Verdict::Clean { is_whole: false });
}

/// A subject that is copied by repeating its whole past is searched to the same verdict, in no fewer states.
#[test]
fn a_raft_that_is_replayed_has_the_same_verdict() {
    let bounds = Bounds { commands: 1, ..Bounds::to_depth(5) };
    let plan = explored::plan::<RaftCore>(3, false, false);
    let (itself, replayed) = (explore::<RaftCore>(&plan, &bounds), explore::<Replayed<RaftCore>>(&plan, &bounds));
    let (itself, replayed) = (itself.expect("a plan"), replayed.expect("a plan"));
    assert_eq!((&replayed.verdict, replayed.depth), (&itself.verdict, itself.depth));
    assert!(replayed.states >= itself.states && replayed.by_elections.len() == itself.by_elections.len());
}
