//! A baton that one node has at a time: an invariant over what programs show, and searches for runs that break it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim::engine::{Bounds, Pct, Verdict, explore, search_plan};
use sim::program::{Node, Process};
use sim::{Campaign, Engine, Nemesis, NodeId, Replayed, Scenario};

use super::{Message, Record, Sample, Settings, Shown};

/// When a node passes the baton on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Habit {
    /// Once its disk says that it no longer has the baton.
    Sound,
    /// As soon as it has started to write that.
    Hasty,
}

/// The number of the baton, which grows with each pass, and whether the node has it.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Hand {
    number: u64,
    holds: bool,
}

pub(super) async fn run(node: Node<Sample>, habit: Habit) -> Result<(), String> {
    let first = Hand { number: 1, holds: node.id() == NodeId(0) };
    let mut hand = last_hand(node.disk()).unwrap_or(first);
    let next = NodeId((node.id().0 + 1) % node.nodes());
    node.show(move |shown| shown.hand = hand);
    loop {
        if hand.holds {
            node.sleep(Duration::from_millis(20)).await;
            hand.holds = false;
            node.show(move |shown| shown.hand = hand);
            let written = node.write(Record::Hand(hand));
            if habit == Habit::Sound {
                written.await;
            }
        }
        // Sent again until the baton is back, since messages are lost.
        if hand.number > 1 || node.id() == NodeId(0) {
            node.send(next, Message::Number(hand.number + 1));
        }
        if let Ok(number) = node.timeout(Duration::from_millis(50), later_baton(&node, hand.number)).await {
            hand = Hand { number, holds: true };
            node.write(Record::Hand(hand)).await;
            node.show(move |shown| shown.hand = hand);
        }
    }
}

fn last_hand(disk: &[Record]) -> Option<Hand> {
    if let Some(Record::Hand(hand)) = disk.last() { Some(*hand) } else { None }
}

/// The disk of a node that is down says whether it will have the baton.
pub(super) fn has_one_holder(nodes: &[Option<&Shown>], disks: &[Vec<Record>]) -> Result<(), String> {
    let holds = |(node, disk): (&Option<&Shown>, &Vec<Record>)| {
        node.map(|shown| shown.hand).or_else(|| last_hand(disk)).is_some_and(|hand| hand.holds)
    };
    match nodes.iter().zip(disks).filter(|node| holds(*node)).count() {
        0 | 1 => Ok(()),
        holders => Err(format!("{holders} nodes have the baton")),
    }
}

/// Waits for a baton with a higher number than `known`. Late copies of messages have lower ones.
async fn later_baton(node: &Node<Sample>, known: u64) -> u64 {
    loop {
        match node.recv().await.message {
            Message::Number(number) if number > known => return number,
            _ => {}
        }
    }
}

fn scenario(habit: Habit) -> Scenario<Process<Sample>> {
    Scenario::from_nemesis("crashes", Nemesis::crashes(), Settings::Baton(habit), (50_000_000, 100_000_000))
}

#[test]
fn a_node_that_waits_for_its_disk_is_never_one_of_two() {
    let report = sim::check(&scenario(Habit::Sound), 100);
    assert!(report.totals.deliveries > 10_000, "{}", report.totals.deliveries);
}

#[test]
fn random_priorities_find_two_holders() {
    let scenario = scenario(Habit::Hasty).under(Engine::Pct(Pct::USUAL));
    let report = Campaign { seeds: 0..500, jobs: 1, fail_fast: true }.run(&scenario, |_| true).expect("plans");
    let (_, failure) = report.failures.first().expect("a failure");
    assert_eq!(failure.checker, "invariant");
}

#[test]
fn an_exhaustive_search_finds_a_shortest_run_with_two_holders() {
    let search = |habit| {
        let bounds = Bounds { crashes: 1, ..Bounds::to_depth(5) };
        explore::<Replayed<Process<Sample>>>(&search_plan(2, Settings::Baton(habit), true), &bounds)
            .expect("a plan")
            .verdict
    };
    assert_eq!(search(Habit::Sound), Verdict::Clean { is_whole: false });
    let Verdict::Violated(failure, steps) = search(Habit::Hasty) else { panic!("it is found") };
    assert_eq!(failure.checker, "invariant");
    let words: Vec<String> = steps.iter().map(|record| record.what.to_string()).collect();
    let crash = "FAULT n1 crashes and loses its last 1 writes";
    assert_eq!(words, ["timer fires", crash, "FAULT ENDS n1 starts again", "n1 ──▶ n2  Number(2)", "write is durable"]);
}
