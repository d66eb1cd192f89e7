//! The report of a Raft that is stuck shows the cause.

use sim::Nemesis;
use sim::raft::scenario;
use sim::run::{record_seed, run_seed};
use sim::trace::{Length, Slice, timeline};

use super::Server;
use super::bug::Bug;

const OPEN: &str = "Requests and their outcomes:";
const STOPPED: &str = "The last message of each kind that does not repeat:";
const CYCLE: &str = "These messages repeat until the end:";

/// The timeline of the first failing run from this seed on.
fn report(bug: Bug, from: u64) -> String {
    report_under(Nemesis::raft(), bug, from)
}

fn report_under(nemesis: Nemesis, bug: Bug, from: u64) -> String {
    let scenario = scenario::<Server>(nemesis, bug as usize);
    let seed = (from..from + 200).find(|seed| run_seed(&scenario, *seed).expect("a plan").failure.is_some());
    let (world, report) = record_seed(&scenario, seed.expect("a failing seed")).expect("a plan");
    let slice = Slice::of(world.records(), &report.failure.expect("the same failure"));
    timeline(world.plan().nodes, world.records(), &slice, Length::Page)
}

/// The rows of the list with this title, each in one line.
fn rows(report: &str, title: &str) -> Vec<String> {
    let list = report.split("\n\n").find_map(|paragraph| paragraph.strip_prefix(title)).unwrap_or_default();
    list.replace(&format!("\n{:21}", ""), " ").lines().map(str::to_owned).collect()
}

fn count(report: &str, title: &str, words: &[&str]) -> usize {
    rows(report, title).iter().filter(|row| words.iter().all(|word| row.contains(word))).count()
}

#[test]
fn a_lost_snapshot_or_reply_is_shown_apart_from_the_heartbeats() {
    // The seeds choose what is lost: the snapshot, or its reply.
    for lost in [[1, 0], [0, 1]] {
        let has_loss = |report: &String| ["Install", "Ack"].map(|kind| count(report, STOPPED, &["──✗", kind])) == lost;
        let report = (0..20).map(|tenth| report(Bug::SnapshotNeverResent, 10 * tenth)).find(has_loss).expect("a loss");
        assert_eq!(count(&report, STOPPED, &["Install"]), 1, "{report}");
        assert_eq!((count(&report, STOPPED, &["Ping"]), count(&report, CYCLE, &["Ping"])), (0, 1), "{report}");
    }
}

#[test]
fn an_endless_exchange_is_shown_once() {
    // This mistake is rare, so the search begins at a seed that shows it.
    let report = report(Bug::RejectsBelowSnapshot, 6_638);
    for kind in ["Append", "Nack", "Ping", "Pong"] {
        assert_eq!(count(&report, CYCLE, &["──▶", kind, "times)"]), 1, "{kind}: {report}");
    }
}

#[test]
fn a_dropped_read_is_shown_with_its_step() {
    let report = report(Bug::EarlyReadDropped, 0);
    assert_eq!(count(&report, OPEN, &["Get(", "no entry and no message"]), 1, "{report}");
}

#[test]
fn a_forgotten_write_is_shown_with_the_end_of_its_leader() {
    let report = report(Bug::DeposedForgetsWriters, 0);
    assert_eq!(count(&report, OPEN, &["Put(", "log to"]), 1, "{report}");
    assert_eq!(count(&report, OPEN, &["follower in t"]), 1, "{report}");
}

#[test]
fn an_endless_change_is_shown_with_its_operation() {
    let report = report(Bug::AdditionNeverEnds, 0);
    assert!(rows(&report, OPEN).get(1).is_some_and(|first| first.contains("OPERATION")), "{report}");
}

#[test]
fn endless_elections_of_a_large_cluster_are_shown_whole() {
    let nemesis = Nemesis { nodes: vec![(7, 1)], ..Nemesis::raft() };
    let report = report_under(nemesis, Bug::CandidateForgetsSnapshotTerm, 0);
    assert_eq!(count(&report, "The configuration of each node:", &["{"]), 7, "{report}");
    assert!(count(&report, CYCLE, &["PreVote", "Also {"]) > 0 && count(&report, CYCLE, &["more"]) == 0, "{report}");
}

#[test]
fn a_failure_of_safety_has_no_such_lists() {
    let report = report(Bug::NeverChanges, 0);
    assert!([OPEN, STOPPED, CYCLE].iter().all(|title| !report.contains(title)), "{report}");
}

#[test]
fn a_knob_that_nodes_read_at_their_start_is_named_there() {
    let scenario = scenario::<Server>(Nemesis::raft(), Bug::None as usize);
    let event = (0..50).find_map(|seed| {
        let (world, _) = record_seed(&scenario, seed).expect("a plan");
        Some(world.records().iter().find(|record| record.changes_in_words().contains("the knob"))?.event)
    });
    assert_eq!(event, Some(0));
}
