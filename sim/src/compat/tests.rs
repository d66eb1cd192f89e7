//! Takes plans through the schedule and back.

use super::*;
use crate::base::{Choice, Choices, HostSet, NodeId, NodeSet};
use crate::plan::{Nemesis, add_compound_crashes, add_fault_points, add_held_tasks, services};
use crate::schedule::{Action, Calls, Effect, FaultClass, Injection, Schedule, Step};

const TIMEOUTS_NS: (u64, u64) = (100_000_000, 200_000_000);

/// A plan with faults of all classes, and with all that plans list among their faults.
fn any_plan(seed: u64, nodes: u8) -> Plan<()> {
    let choice = &mut Choices::new(seed).plan();
    let nemesis = Nemesis { heal_ppm: 500_000, outside: vec![Outside::Mute], ..Nemesis::plain(FaultClass::ALL) };
    let mut plan = nemesis.draw(choice, nodes, (), TIMEOUTS_NS);
    add_fault_points(&mut plan, choice);
    add_compound_crashes(&mut plan, choice);
    add_held_tasks(&mut plan, TIMEOUTS_NS.0, choice);
    services::add_file_errors(&mut plan, FaultClass::ALL, choice);
    services::add_file_delays(&mut plan, TIMEOUTS_NS.0, choice);
    services::add_terminations(&mut plan, 2, choice);
    for _ in 0..choice.below(8) {
        let place = choice.below(plan.faults.len() as u64 + 1) as usize;
        let at_ns = plan.faults.get(place).map_or(0, |next| next.at_ns);
        plan.faults.insert(place, TimedFault::at(at_ns, any_other_fault(choice)));
    }
    if choice.chance_ppm(500_000) {
        plan.check_liveness(Some(TIMEOUTS_NS), None);
    }
    plan
}

fn any_other_fault(choice: &mut Choice) -> Fault {
    let (nodes, for_ns) = (NodeSet::all(2), choice.below(1_000_000));
    *choice.pick(&[
        Fault::Burst { think_ns: 5, for_ns },
        Fault::AtCall { calls: Calls::Syncs, nth: 2, for_ns },
        Fault::AtCall { calls: Calls::Rare(3), nth: 1, for_ns },
        Fault::HoldThreads { nodes, one_in: 2, longest_ns: 7, for_ns },
        Fault::ReorderingPause { nodes, for_ns, apart_ns: 9 },
        Fault::Redraw { salt: 11 },
        Fault::MeasureGrowth {},
        Fault::HoldCaller { nodes, for_ns },
        Fault::Lull { for_ns },
    ])
}

fn through_json(plan: &Plan<()>) -> Plan<()> {
    serde_json::from_str(&serde_json::to_string(plan).expect("plain data")).expect("what was written")
}

fn assert_survives(schedule: &Schedule<()>, roles: usize, seed: u64) {
    let plan = through_json(&Plan::raise(schedule.clone(), roles));
    assert_eq!(plan.validate(), Ok(()), "seed {seed}");
    assert_eq!(plan.lower(roles), *schedule, "seed {seed}");
}

fn plan_with(faults: &[(u64, Fault)]) -> Plan<()> {
    Plan { faults: faults.iter().map(|(at_ns, fault)| TimedFault::at(*at_ns, *fault)).collect(), ..any_plan(0, 3) }
}

#[test]
fn a_plan_of_up_to_seven_nodes_comes_back_as_it_was() {
    for seed in 0..300 {
        let plan = any_plan(seed, 2 + seed as u8 % 6);
        assert_eq!(Plan::raise(plan.clone().lower(0), 0), plan, "seed {seed}");
    }
}

#[test]
fn a_plan_with_groups_or_roles_comes_back_with_the_same_schedule() {
    for seed in 0..200 {
        let (nodes, roles) = ([3, 7, 8, 30][seed as usize % 4], seed as usize % 3);
        assert_survives(&any_plan(seed, nodes).lower(roles), roles, seed);
    }
}

#[test]
fn what_shrinking_makes_of_a_schedule_survives_as_a_plan() {
    for seed in 0..200 {
        let (choice, roles) = (&mut Choices::new(seed).other_plans(), seed as usize % 3);
        let mut schedule = any_plan(seed, [5, 12][seed as usize % 2]).lower(roles);
        schedule.retain_entries(&mut || choice.chance_ppm(700_000));
        schedule.remove_node(NodeId(choice.below(5) as u8));
        // Many things then happen at the same instant, also at the start.
        schedule.retime(&|at_ns| at_ns >> 30 << 30, true);
        schedule.small_knobs &= choice.below(u64::MAX);
        schedule.order_bursts();
        assert_survives(&schedule, roles, seed);
    }
}

#[test]
fn in_an_old_plan_the_nanoseconds_of_a_kill_choose_its_role() {
    let role_of = |down_ns, roles| {
        let plan = plan_with(&[(0, Fault::ProcessCrash { nodes: NodeSet::all(1), down_ns })]);
        plan.lower(roles).steps[0].faults()[0].role
    };
    assert_eq!([10_000, 10_001, 10_002, 10_003].map(|ns| role_of(ns, 2)), [None, Some(0), Some(1), None]);
    assert_eq!(role_of(10_001, 0), None);
}

#[test]
fn a_fault_keeps_its_role_if_its_length_changes() {
    for role in [None, Some(1)] {
        let kill = Fault::ProcessCrash { nodes: NodeSet::all(1), down_ns: 10_001 }.on_role(role);
        let mut schedule = plan_with(&[(0, kill)]).lower(2);
        schedule.retime(&|at_ns| at_ns / 7, false);
        let fault = Plan::raise(schedule, 2).lower(2).steps[0].faults()[0];
        assert_eq!((fault.role, fault.for_ns), (role, 1_428));
    }
}

#[test]
fn a_wait_for_a_call_takes_the_faults_that_follow_it_at_the_same_time() {
    let wait = Fault::AtCall { calls: Calls::All, nth: 1, for_ns: 5 };
    let (pause, burst) = (Fault::Pause { nodes: NodeSet::all(1), for_ns: 5 }, Fault::Burst { think_ns: 1, for_ns: 5 });
    let waiting = |faults: &[(u64, Fault)]| plan_with(faults).lower(0).steps[0].faults().len();
    assert_eq!(waiting(&[(9, wait), (9, pause), (9, pause), (10, pause)]), 2);
    assert_eq!(waiting(&[(9, wait), (9, burst), (9, pause)]), 0);

    let mut schedule = plan_with(&[(9, wait)]).lower(0);
    schedule.steps.push(Step::at(9, Injection::new(HostSet::all(1), Effect::Pause, 5)));
    let steps = Plan::raise(schedule, 0).lower(0).steps;
    assert!(matches!(&steps[..], [wait, Step { action: Action::Now(_), .. }] if wait.faults().is_empty()), "{steps:?}");
}

#[test]
fn only_fault_points_at_the_start_make_knobs_small() {
    let points = |groups| Fault::Buggify { groups, calls: 1 };
    assert_eq!(plan_with(&[(0, points(0b011)), (0, points(0b100)), (1, points(0b1000))]).lower(0).small_knobs, 0b111);
}

#[test]
fn a_fault_of_format_2_has_named_fields() {
    let kill = Fault::ProcessCrash { nodes: NodeSet::all(1), down_ns: 5 }.on_groups(&[&[NodeId(8), NodeId(39)]]);
    let json = serde_json::to_string(&kill.on_role(Some(1))).expect("plain data");
    assert_eq!(json, r#"{"step":{"hosts":[8,39],"role":1,"effect":"kill","for_ns":5}}"#);
}

#[test]
fn a_step_that_lacks_its_hosts_is_refused() {
    let problem = |json| {
        let fault = serde_json::from_str(json).expect("a fault");
        plan_with(&[(7, fault)]).validate().err().map(|error| error.problem)
    };
    assert_eq!(problem(r#"{"step":{"hosts":[0],"effect":"crash"}}"#), None);
    assert_eq!(problem(r#"{"step":{"effect":"crash"}}"#).as_deref(), Some("the step at 7 ns has no \"hosts\""));
}
