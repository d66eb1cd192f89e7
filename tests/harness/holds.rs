//! Holds: messages that would be lost arrive at the moment that the plan names.

use scenarios::catalogue;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::faults::{Effect, Fault, Moment, Step};
use sim::subject::HostSet;
use sim::trace::{Record, What};
use sim::{FaultClass, Nemesis, NodeId, NodeSet, Plan, Scenario, Subject, run_plan, run_seed};

use crate::harness::MS;
use crate::harness::faults::{plan, run};

const N1: NodeSet = NodeSet(1);

fn kind(name: &str) -> u8 {
    RaftCore::MESSAGE_KINDS.iter().position(|kind| *kind == name).expect("a type of raft-core") as u8
}

/// n1 is down from 1,000 ms to 1,500 ms. Meanwhile two appends are held for it, until 7 ms after `until`.
fn holding(until: Moment, for_ns: u64) -> Plan<Settings> {
    let mut plan = plan(Fault::new(N1, Effect::Crash, 500 * MS));
    let hold = Fault::new(
        HostSet::NONE,
        Effect::Hold { kind: kind("AppendEntries"), room: 2, until, after_ns: 7 * MS },
        for_ns,
    );
    plan.steps.push(Step::at(1_000 * MS, hold));
    plan
}

/// The messages that were held for n1, and when each arrived, in ms.
fn held(records: &[Record]) -> Vec<Option<u64>> {
    let arrival = |held: &Record, message| {
        let is_it =
            |record: &&Record| record.event > held.event && record.what == What::Delivery(Clone::clone(message));
        records.iter().find(is_it).map(|record| record.at_ns / MS)
    };
    let held = records.iter().filter_map(|record| match &record.what {
        What::Held(message) if message.to == NodeId(0) => Some(arrival(record, message)),
        _ => None,
    });
    held.collect()
}

#[test]
fn messages_for_a_node_that_is_down_arrive_after_its_restart() {
    let world = run(&holding(Moment::Restarted, 1_000 * MS));
    assert_eq!(held(world.records()), [Some(1_507), Some(1_507)]);
    assert_eq!(world.totals().faults[FaultClass::Reordering], 2);
}

#[test]
fn messages_stay_held_while_they_cannot_get_through() {
    // The leader commits all the time, also while n1 is down.
    let arrivals = held(run(&holding(Moment::LeaderCommits, 1_000 * MS)).records());
    assert!(arrivals.len() == 2 && arrivals.iter().all(|ms| ms.is_some_and(|ms| ms >= 1_507)), "{arrivals:?}");
}

#[test]
fn messages_are_lost_if_the_hold_ends_before_their_moment() {
    let world = run(&holding(Moment::Restarted, 400 * MS));
    assert_eq!(held(world.records()), [None, None]);
    assert_eq!(world.totals().faults[FaultClass::Reordering], 0);
}

#[test]
fn a_hold_is_refused_on_links_that_keep_their_order() {
    let mut plan = holding(Moment::Restarted, MS);
    plan.network.keeps_order = true;
    assert_eq!(run_plan::<RaftCore>(&plan, 1).unwrap_err().field, "network.keeps_order");
}

fn plain(faults: &[FaultClass]) -> Scenario<RaftCore> {
    Scenario::from_nemesis("plain", Nemesis::plain(faults), Settings::default(), (150 * MS, 300 * MS))
}

#[test]
fn late_messages_only_add_holds_to_plans_with_reordering() {
    let plain = plain(&[FaultClass::Crash, FaultClass::Reordering]);
    let late = plain.clone().with_late_messages(&[(kind("AppendEntries"), Moment::Restarted)]);
    let mut holds = 0;
    for seed in 0..100 {
        let (before, after) = (plain.plan(seed), late.plan(seed));
        let added = after.steps.strip_prefix(&*before.steps).unwrap();
        assert!(added.iter().all(|timed| timed.has(|effect| matches!(effect, Effect::Hold { .. }))), "{added:?}");
        assert!(added.is_empty() || before.network.reordering_ppm > 0);
        holds += added.len();
    }
    assert!(holds > 10, "{holds} holds");
}

#[test]
fn a_late_message_of_an_unknown_type_is_refused() {
    let scenario = plain(&[FaultClass::Reordering]).with_late_messages(&[(0, Moment::Sent { kind: 99 })]);
    assert!(run_seed(&scenario, 0).unwrap_err().problem.contains("no message type 99"));
}

#[test]
fn the_swarm_holds_messages_of_rare_types() {
    let swarm = catalogue::find::<RaftCore>("swarm", None).unwrap();
    let mut missing = vec!["InstallSnapshot", "ReadIndexReply", "RequestVoteReply", "TimeoutNow"];
    for seed in 0..1_000 {
        let mut plan = swarm.plan(seed);
        // Clogs hold messages too.
        plan.steps.retain(|timed| !timed.has(|effect| matches!(effect, Effect::Clog { .. })));
        let is_wanted = |name: &&str| {
            plan.faults().any(|fault| matches!(fault.effect, Effect::Hold { kind: held, .. } if held == kind(name)))
        };
        if missing.iter().any(is_wanted) {
            let mut world = sim::run::World::<RaftCore>::recording(plan, seed).unwrap();
            world.run();
            let is_held = |name| {
                world.records().iter().any(|record| matches!(&record.what, What::Held(held) if held.message == name))
            };
            missing.retain(|name| !is_held(*name));
        }
    }
    assert_eq!(missing, [""; 0]);
}
