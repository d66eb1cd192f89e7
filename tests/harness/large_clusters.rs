//! A run may have 64 nodes, but the checkers of Raft take only seven.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::RaftCore;
use sim::{Nemesis, Scenario, run_plan};

use crate::harness::MS;

#[test]
fn a_raft_of_nine_nodes_is_refused_and_the_limit_is_named() {
    let settings = catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it").plan(0).settings;
    let nemesis = Nemesis { nodes: vec![(9, 1)], ..Nemesis::network() };
    let scenario = Scenario::<RaftCore>::from_nemesis("nine", nemesis, settings, (150 * MS, 300 * MS));
    let refusal = match run_plan::<RaftCore>(&scenario.plan(0), 0) {
        Ok(report) => report.failure.expect("it must not pass unchecked").detail,
        Err(error) => error.to_string(),
    };
    assert!(refusal.contains("at most 7"), "{refusal}");
}
