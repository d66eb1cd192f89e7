//! The tests of `sim-raft-core` itself: it finds mistakes, and raises no false alarm. A copy can delete this folder.

mod app;
mod model;

use std::cell::Cell;
use std::time::Duration;

use app::{App, Mistake};
use raft_core::{Config, ReadMode};
use sim::Nemesis;
use sim_raft_core::{nemesis, scenario};

/// One variant of the application.
#[derive(Clone, Copy)]
struct Case {
    mistake: Option<Mistake>,
    configure: fn(&mut Config),
    read_mode: ReadMode,
    snapshot_every: u64,
    /// A snapshot has 8 bytes for each.
    keys: usize,
    queries_ppm: u32,
    is_map: bool,
    has_model: bool,
    /// A server restarts from its newest file, even if its core has not heard of that.
    is_durable: bool,
}

const USUAL: Case = Case {
    mistake: None,
    configure: |_| {},
    read_mode: ReadMode::ReadIndex,
    snapshot_every: 10,
    keys: 3,
    queries_ppm: 500_000,
    is_map: true,
    has_model: false,
    is_durable: false,
};

thread_local! {
    /// With a type for each case, the adapter would be compiled again for each.
    static CASE: Cell<Case> = const { Cell::new(USUAL) };
}

/// The seeds that fail, each with its checker and its text.
fn failures(case: Case, seeds: u64) -> impl Iterator<Item = String> {
    CASE.set(case);
    let scenario = scenario::<App>(nemesis());
    (0..seeds).filter_map(move |seed| {
        let failure = sim::run::run_seed(&scenario, seed).unwrap().failure?;
        Some(format!("seed {seed}: {}: {}", failure.checker, failure.detail))
    })
}

fn assert_passes(case: Case) {
    #[allow(clippy::disallowed_methods, reason = "it only says how many runs there are")]
    let seeds = std::env::var("RAFT_SIM_SEEDS").map_or(10, |text| text.parse().unwrap());
    let failures: Vec<String> = failures(case, seeds).take(5).collect();
    assert!(failures.is_empty(), "{failures:#?}");
}

fn assert_passes_with(configure: fn(&mut Config)) {
    assert_passes(Case { configure, read_mode: ReadMode::Lease, ..USUAL });
}

fn assert_found(mistake: Mistake, expected: &str) {
    assert_found_in(USUAL, mistake, expected);
}

fn assert_found_in(case: Case, mistake: Mistake, expected: &str) {
    let failure = failures(Case { mistake: Some(mistake), ..case }, 5000).next().expect("a seed that fails");
    println!("{mistake:?}: {failure}");
    assert!(failure.contains(expected), "{mistake:?}: {failure}");
}

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

#[test]
fn mistakes_with_storage_are_found() {
    assert_found(Mistake::ReportsWritesEarly, "promises");
    assert_found(Mistake::StoresNoVote, "promises");
    assert_found(Mistake::IgnoresReceivedSnapshots, "same_state");
    assert_found(Mistake::RefusesChunks, "the storage fails: no chunks");
}

#[test]
fn mistakes_with_replies_are_found() {
    assert_found(Mistake::CallsUnknownNoEffect, "acknowledged");
    assert_found(Mistake::DropsChanges, "has not reported the outcome of an operator's request");
    assert_found(Mistake::ReportsChangesEarly, "changes_end");
    assert_found(Mistake::ClaimsSessions, "linearizability");
}

#[test]
fn lost_writes_and_stale_reads_are_found_without_a_map() {
    let case = Case { is_map: false, ..USUAL };
    assert_found_in(case, Mistake::ReadsLocally, "read");
    let mut failures = failures(Case { mistake: Some(Mistake::CallsUnknownDone), ..case }, 1000);
    assert!(failures.any(|failure| failure.contains("acknowledged")));
}

#[test]
fn a_model_finds_a_command_that_is_applied_twice() {
    let case = Case { is_map: false, has_model: true, ..USUAL };
    assert_passes(case);
    assert_found_in(case, Mistake::ClaimsSessions, "not linearizable in the subject's model");
}

#[test]
fn a_durable_state_machine_passes_if_it_shows_its_index() {
    let case = Case { is_durable: true, snapshot_every: 1, ..USUAL };
    assert_passes(case);
    assert!(failures(Case { mistake: Some(Mistake::HidesApplied), ..case }, 10).any(|it| it.contains("same_state")));
}

#[test]
fn a_constant_seed_is_found() {
    assert_found(Mistake::HasConstantSeed, "linearizable_reads");
}

#[test]
fn mistakes_in_the_connection_say_what_to_change() {
    assert_found(Mistake::ChangesConfig, "Application::config");
    assert_found(Mistake::HasLargeSnapshots, "1032 bytes: raise Application::SNAPSHOT_BYTES");
}

#[test]
#[should_panic(expected = "nemesis.clients")]
fn an_invalid_nemesis_is_refused() {
    let _ = scenario::<App>(Nemesis { clients: (3, 2), ..nemesis() });
}

#[test]
fn the_correct_application_passes() {
    sim_raft_core::check::<App>(30);
}

#[test]
fn runs_without_operations_pass() {
    sim::check(&scenario::<App>(Nemesis { operations: Vec::new(), ..nemesis() }), 10);
}

/// The test above runs in a process of its own, to see what it prints.
#[test]
fn a_warning_names_only_what_no_run_has_tested() {
    let mut tests = std::process::Command::new(std::env::current_exe().unwrap());
    let output = tests.args(["--exact", "runs_without_operations_pass"]).output().unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(text.contains("never happened that a change of members") && !text.contains("snapshot"), "{text}");
}

#[test]
fn no_alarm_with_a_snapshot_after_each_entry() {
    assert_passes(Case { snapshot_every: 1, ..USUAL });
}

#[test]
fn no_alarm_with_the_largest_snapshots() {
    assert_passes(Case { keys: 128, ..USUAL });
}

#[test]
fn no_alarm_without_snapshots_and_queries() {
    assert_passes(Case { snapshot_every: u64::MAX, queries_ppm: 0, ..USUAL });
}

#[test]
fn no_alarm_if_the_state_machine_is_no_map() {
    assert_passes(Case { is_map: false, ..USUAL });
}

#[test]
fn no_alarm_with_leases_that_allow_little_drift() {
    assert_passes_with(|config| config.lease_clock_drift_ppm = Some(100 * (config.id.0 as u32 - 1)));
}

#[test]
fn no_alarm_without_pre_vote_and_check_quorum() {
    assert_passes_with(|config| (config.pre_vote, config.check_quorum) = (false, false));
}

#[test]
fn no_alarm_with_slow_heartbeats() {
    assert_passes_with(|config| config.heartbeat_interval = ms(149));
}

#[test]
fn no_alarm_with_a_narrow_range_of_long_timeouts() {
    assert_passes_with(|config| (config.election_timeout, config.heartbeat_interval) = (ms(5000)..ms(5100), ms(2500)));
}

#[test]
fn no_alarm_with_a_wide_range_of_short_timeouts() {
    assert_passes_with(|config| (config.election_timeout, config.heartbeat_interval) = (ms(2)..ms(10), ms(1)));
}

#[test]
fn no_alarm_if_servers_differ() {
    assert_passes_with(|config| {
        let id = config.id.0;
        (config.pre_vote, config.check_quorum) = (config.pre_vote || id == 1, config.check_quorum || id == 2);
        (config.priority, config.max_entries_per_append) = (id as u32 % 3, id as usize);
        config.election_timeout = ms(100 + id % 3 * 100)..ms(200 + id % 3 * 150);
    });
}

#[test]
fn no_alarm_with_the_smallest_limits() {
    assert_passes_with(|config| {
        (config.max_bytes_per_append, config.max_appends_in_flight, config.max_bytes_in_flight) = (1, 1, 1);
        (config.snapshot_bytes_in_flight, config.snapshot_bytes_per_heartbeat) = (1, 1);
        config.max_uncommitted_bytes = 1;
    });
}

/// With instant writes, a lone voter appends, commits and compacts an entry at one instant.
#[test]
fn no_alarm_in_the_smallest_clusters() {
    CASE.set(Case { snapshot_every: 1, ..USUAL });
    let scenario = scenario::<App>(Nemesis { nodes: vec![(1, 1), (2, 1)], ..nemesis() });
    for seed in 0..50 {
        assert_eq!(sim::run::run_seed(&scenario, seed).unwrap().failure, None, "seed {seed}");
    }
}

#[test]
fn no_alarm_in_a_long_run() {
    let scenario = scenario::<App>(nemesis()).with_long_runs(2);
    assert_eq!(sim::run::run_seed(&scenario, 1).unwrap().failure, None);
}

#[test]
fn a_generated_test_names_the_node_by_its_public_path() {
    assert_eq!(sim::__private::name_in_tests::<sim_raft_core::Node<App>>(), "sim_raft_core::Node<adapter::app::App>");
}
