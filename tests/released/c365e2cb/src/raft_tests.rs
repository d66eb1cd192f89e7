//! Seeds and a shrunk tape of the Raft, and the new names for Rafts that it does not need.

use std::panic::catch_unwind;

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use sim::raft::{ChangeOutcome, Connected, Entry, Meaning, Membership, Node, Rules};
use sim::subject::Synchronous;
use sim::tape::{Tape, Variations};
use sim::{Nemesis, Options};

use crate::raft::{HEARTBEAT, LONGEST, SHORTEST, Server};
use crate::{assert_fails_as_before, stored};

#[test]
fn the_raft_survives_faults() {
    assert!(sim::raft::check::<Node<Server>>(2).failures.is_empty());
}

#[test]
fn the_raft_survives_a_plan_of_proptest() {
    let plans = sim::raft::any_plan::<Node<Server>>(Nemesis::crashes(), false);
    let plan = plans.new_tree(&mut TestRunner::deterministic()).expect("a plan").current();
    assert!(sim::strategies::check_plan::<Node<Server>>(&plan, 1).is_ok());
}

#[test]
fn the_shrunk_tape_fails_as_before() {
    assert_fails_as_before::<Node<Server>>("old-vote", "election_safety");
    assert!(catch_unwind(|| sim::check_tape::<Node<Server>>(&stored("old-vote"))).is_err());
}

#[test]
fn the_shrunk_tape_keeps_its_variations() {
    let Variations { tried, failed, .. } = Variations::read(&stored("old-vote")).expect("a tape").expect("counts");
    assert_eq!((tried, failed), (57, 10));
}

#[test]
fn the_shrunk_tape_passes_without_the_bug() {
    let mut tape = Tape::read::<Node<Server>>(&stored("old-vote")).expect("a tape");
    tape.plan.settings = false;
    assert_eq!(sim::run::run_tape::<Node<Server>>(&tape).expect("a valid plan").failure, None);
}

/// The report names a folder. Its `tape.json` is `stored/old-vote.json`.
#[test]
#[ignore = "it shows how the stored tape was made"]
#[should_panic = "election_safety"]
fn the_tape_can_be_written() {
    sim::check(&sim::raft::scenario::<Node<Server>>(Nemesis::raft(), true).without_buggify(), 200);
}

#[test]
fn each_declared_feature_changes_the_rules() {
    const PLAIN: Rules = Rules::new(SHORTEST, LONGEST);
    const DECLARED: [Rules; 13] = [
        PLAIN.pre_vote(),
        PLAIN.sticky_leaders(),
        PLAIN.check_quorum(LONGEST),
        PLAIN.read_index(),
        PLAIN.snapshots(),
        PLAIN.changes_members(),
        PLAIN.changes_one_member(),
        PLAIN.learners(),
        PLAIN.transfers_leadership(),
        PLAIN.fast_backtracking(),
        PLAIN.heartbeats(HEARTBEAT),
        PLAIN.exact_timer(),
        PLAIN.counts_ticks(),
    ];
    assert!(!DECLARED.contains(&PLAIN));
    assert_eq!(<Synchronous<Node<Server>> as Connected>::RULES, PLAIN);
}

#[test]
fn the_values_for_further_features_can_be_built() {
    use Meaning::*;
    let meanings =
        [AsksPreVote(1, 2), GrantsPreVote, AsksVoteAsSuccessor(1, 2), Refuses, Leads, SendsSnapshot, HandsOver];
    assert!(!meanings.contains(&Other));
    assert_ne!(Entry::members(1, Membership::default()), Entry::other(1));
    assert_ne!(ChangeOutcome::Done, ChangeOutcome::Unknown);
    let options = Options::new();
    let changed = [options.catches_up_when_idle(), options.keeps_next_above_match(), options.outpaces_stale_voters()];
    assert!(!changed.contains(&options));
}
