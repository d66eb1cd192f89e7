//! The suite in `clusters/`, and a tape of it.

use std::fs;

use sim::faults::{Fault, TimedFault};
use sim::subject::NodeSet;
use sim::{NodeId, Scenario};
use sim_exec::Server;

use crate::steps::quiet_tape;
use crate::{MS, assert_fails_as_before, store};

fn suite() -> Scenario<Server> {
    sim_exec::scenario("clusters/suite.toml").expect("a suite")
}

/// The first seed whose settings, as a tape stores them, have this workload and so many operations.
fn seed_with(suite: &Scenario<Server>, workload: &str, operations: usize) -> Option<u64> {
    (0..100).find(|seed| {
        let settings = serde_json::to_value(suite.plan(*seed).settings).expect("plain data");
        settings["workload"]["name"] == workload && settings["operation"].as_array().map_or(0, Vec::len) == operations
    })
}

#[test]
fn seeds_choose_a_workload_and_its_optional_operation() {
    let suite = suite();
    let choices = [("set", 0), ("set", 1), ("registers", 0), ("registers", 1)];
    let found = choices.map(|(workload, operations)| seed_with(&suite, workload, operations).is_some());
    assert_eq!(found, [true, true, true, false]);
}

#[test]
fn a_seed_of_the_suite_passes() {
    let suite = suite();
    let report = sim::run::run_seed(&suite, seed_with(&suite, "set", 1).expect("a seed")).expect("a valid plan");
    assert_eq!(report.failure, None);
    assert!(report.totals.operations > 0);
}

#[test]
fn a_restart_of_one_role_breaks_equal_values_as_before() {
    assert_fails_as_before::<Server>("suite", "assertions");
}

/// Run it with `PATH=/usr/bin`, since a tape records that.
#[test]
#[ignore = "it shows how the stored tape was made"]
fn the_tape_can_be_written() {
    // A tape records the folder of its cluster file, so that must be one which every machine has.
    let file = format!("/tmp/suite-{}.toml", std::process::id());
    fs::copy("clusters/suite.toml", &file).expect("a copy");
    let scenario = sim_exec::scenario(&file);
    fs::remove_file(file).expect("the copy");
    let kill = Fault::ProcessCrash { nodes: NodeSet::default().with(NodeId(0)), down_ns: 20 * MS }.on_role(Some(1));
    let mut tape = quiet_tape("cluster", scenario.expect("a suite").plan(1), vec![TimedFault::at(300 * MS, kill)]);
    tape.expects = sim::run::run_tape::<Server>(&tape).expect("a valid plan").failure.expect("a failure").signature;
    store("suite", &tape.write::<Server>());
}
