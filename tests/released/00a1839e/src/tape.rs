//! A tape of format 3, which has a test for its variations.

use serde_json::Value;
use sim::Nemesis;

use crate::Raft;

const TAPE: &str = include_str!("../stored/old-vote.json");

#[test]
fn the_tape_fails_as_before() {
    let tape: Value = serde_json::from_str(TAPE).expect("JSON");
    assert!(tape["version"] == 3 && tape["test"].is_object());
    let failure = sim::replay_tape::<Raft>(TAPE).expect("a tape").failure.expect("a failure");
    assert_eq!(tape["expects"], failure.signature);
}

#[test]
fn the_tape_and_its_test_pass_without_the_bug() {
    sim::check_tape::<Raft>(&TAPE.replace(r#""settings": true"#, r#""settings": false"#));
}

/// Run it with `RAFT_SIM_SEED=0x37 RAFT_SIM_SHRINK=1`, since most seeds give a tape of format 2. The report names a
/// folder. Its `tape.json` is `stored/old-vote.json`.
#[test]
#[ignore = "it shows how the stored tape was made"]
#[should_panic = "election_safety"]
fn the_tape_can_be_written() {
    sim::check(&sim::raft::scenario::<Raft>(Nemesis::raft(), true).without_buggify(), 200);
}
