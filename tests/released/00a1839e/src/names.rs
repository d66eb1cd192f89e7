//! New rules, options and helpers for property tests.

use proptest::test_runner::TestRunner;
use sim::raft::{Connected, Meaning, Rules};
use sim::{Nemesis, Options};

use crate::Raft;

#[test]
fn each_new_switch_changes_its_value() {
    const PLAIN: Rules = Raft::RULES;
    const RULES: [Rules; 4] =
        [PLAIN.members_when_applied(), PLAIN.leader_hints(), PLAIN.lasting_faults(), PLAIN.strict()];
    assert!(!RULES.contains(&PLAIN));
    let plain = Options::new();
    let defined = plain.defining(&[("compaction", "a server compacts its log")]);
    assert!(![plain.with_lasting_faults(), plain.relays_reads(), plain.with_raft_facts(), defined].contains(&plain));
    let meanings = [Meaning::EndsAt(1, 2), Meaning::RefusesPreVote, Meaning::GrantsPreVoteInOwnTerm];
    assert!(!meanings.contains(&Meaning::Other));
}

#[test]
fn a_property_test_takes_the_switches_of_a_scenario() {
    let scenario = sim::raft::scenario::<Raft>(Nemesis::crashes(), false)
        .with_known_failures(&["election_safety: two leaders in term #: n# and n#"]);
    let plans = sim::raft::any_plan::<Raft>(Nemesis::crashes(), false);
    let check = |plan| sim::strategies::check_plan_in(&scenario, &plan, 1);
    assert!(TestRunner::new(sim::strategies::config(1)).run(&plans, check).is_ok());
}
