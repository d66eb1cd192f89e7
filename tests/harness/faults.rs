//! Each class of faults does what it says, and is counted where it does.

use scenarios::catalogue;
use scenarios::subjects::kvstore_subject::KvstoreServer;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::faults::{Aim, Effect, Fault, Moment, Shape, StartOrder, Step, Trigger, WriteError};
use sim::plan::{LatencyShape, LinkLatency};
use sim::run::World;
use sim::subject::HostSet;
use sim::{Clients, DiskPlan, FaultClass, Network, NodeId, NodeSet, Plan, Subject, run_plan};

const MS: u64 = 1_000_000;
const ALL: NodeSet = NodeSet(0b11111);
const ONE: NodeSet = NodeSet(0b00001);

/// Five servers, three seconds, one client, and this goes wrong after one.
pub(crate) fn plan(fault: Fault) -> Plan<Settings> {
    Plan {
        members: ALL,
        duration_ns: 3_000 * MS,
        network: Network { latency_ns: (MS, 5 * MS), ..Network::default() },
        disk: DiskPlan { write_ns: (MS, 2 * MS), loses: true, tears: true, ..DiskPlan::default() },
        clients: Clients::Closed { count: 3, think_ns: (5 * MS, 10 * MS), timeout_ns: 300 * MS },
        steps: vec![Step::at(1_000 * MS, fault)],
        ..Plan::new(5, Settings { lease_clock_drift_ppm: None, ..Settings::default() })
    }
}

pub(crate) fn run(plan: &Plan<Settings>) -> World<RaftCore> {
    let mut world = World::recording(plan.clone(), 1).expect("a plan that makes sense");
    world.run();
    assert_eq!(world.failure(), None);
    world
}

fn count(plan: &Plan<Settings>, class: FaultClass) -> u64 {
    run(plan).totals().faults[class]
}

/// The world as it is `after_ms`.
fn at(plan: &Plan<Settings>, after_ms: u64) -> World<RaftCore> {
    let mut world = World::new(plan.clone(), 1).expect("a plan that makes sense");
    while world.now_ns() < after_ms * MS && world.step() {}
    assert_eq!(world.failure(), None);
    world
}

fn down(world: &World<RaftCore>) -> NodeSet {
    NodeId::all(5).filter(|node| world.node(*node).is_none()).fold(NodeSet::default(), NodeSet::with)
}

#[test]
fn a_ring_or_a_bridge_is_counted_as_such_and_not_as_a_split() {
    for (shape, class) in [
        (Shape::Isolated, FaultClass::Isolation),
        (Shape::Bridge, FaultClass::Bridge),
        (Shape::Ring, FaultClass::Ring),
        (Shape::Link, FaultClass::LinkCut),
        (Shape::Scattered, FaultClass::ScatteredCuts),
    ] {
        let deaf = std::array::from_fn(|sender| NodeSet(if sender < 5 { 0b00010 } else { 0 }));
        let world = run(&plan(Fault::cut(shape, &deaf, MS)));
        let counts = world.totals().faults;
        assert_eq!((counts[class], counts[FaultClass::Partition]), (1, 0), "{shape:?}");
    }
}

#[test]
fn a_clog_that_is_over_lets_go_of_no_more_than_it_has_room_for() {
    let clog = |room| Fault::new(ALL, Effect::Clog { to: ALL.into(), room, is_swizzled: false }, 200 * MS);
    let (little, much) = (count(&plan(clog(1)), FaultClass::Clog), count(&plan(clog(60)), FaultClass::Clog));
    assert!((5..=20).contains(&little), "{little} held on twenty links with room for one");
    assert!(much > 2 * little, "{much}");
}

#[test]
fn clients_that_are_cut_off_are_answered_nothing_while_servers_go_on() {
    let cut_off = Fault::new(ALL, Effect::ClientPartition, u64::MAX);
    let (cut, free) = (run(&plan(cut_off)), run(&plan(Fault::new(ALL, Effect::ClientPartition, 0))));
    assert!(2 * cut.totals().commits < free.totals().commits);
    assert_eq!(cut.totals().elections, 1);
}

#[test]
fn links_have_latencies_of_their_own_and_messages_come_back() {
    let mut plan = plan(Fault::new(NodeSet::default(), Effect::Pause, 0));
    let link = LinkLatency { shape: LatencyShape::HeavyTail, latency_ns: (MS, 5 * MS), tail_ns: 50 * MS };
    plan.links = vec![link; 25];
    (plan.network.stale_ppm, plan.network.stale_ns) = (100_000, 800 * MS);
    let counts = run(&plan).totals().faults;
    assert!(counts[FaultClass::UnevenLatency] > 50 && counts[FaultClass::StaleReplay] > 50, "{counts:?}");
    plan.links.pop();
    assert_eq!(run_plan::<RaftCore>(&plan, 1).expect_err("a link is missing").field, "links");
    plan.links.push(LinkLatency { latency_ns: (5 * MS, MS), ..link });
    assert_eq!(run_plan::<RaftCore>(&plan, 1).expect_err("the range is reversed").field, "links");
}

#[test]
fn those_that_crash_together_start_one_by_one_in_the_order_of_the_plan() {
    let order = [4, 3, 2, 1, 0, 0, 0];
    let plan =
        plan(Fault::new(ALL, Effect::CrashTogether { apart_ns: 100 * MS, order: StartOrder::new(&order) }, 100 * MS));
    let seen: Vec<u8> = [1_050, 1_150, 1_250, 1_350, 1_450, 1_550].map(|ms| down(&at(&plan, ms)).0).to_vec();
    assert_eq!(seen, [0b11111, 0b01111, 0b00111, 0b00011, 0b00001, 0]);
    assert_eq!(count(&plan, FaultClass::ShuffledRestart), 1);
}

#[test]
fn a_disk_that_stalls_completes_nothing_until_it_is_over() {
    let plan = plan(Fault::new(ALL, Effect::StallDisk, 500 * MS));
    let (before, within) = (at(&plan, 1_010).totals().commits, at(&plan, 1_490).totals().commits);
    assert_eq!(before, within);
    assert!(run(&plan).totals().commits > within);
    assert!(count(&plan, FaultClass::DiskStall) > 0);
}

#[test]
fn a_server_whose_writes_fail_stops_and_is_back_when_the_disk_is_well() {
    for (error, class) in [(WriteError::Io, FaultClass::IoError), (WriteError::Full, FaultClass::DiskFull)] {
        let plan = plan(Fault::new(ONE, Effect::FailWrites { error, down_ns: 100 * MS }, 300 * MS));
        assert_eq!(down(&at(&plan, 1_350)), ONE);
        assert_eq!(down(&at(&plan, 1_450)), NodeSet::default());
        assert_eq!(count(&plan, class), 1);
    }
}

#[test]
fn a_disk_that_lied_costs_its_server_and_no_other_may_go_that_way_where_they_are_needed() {
    let lie = |node| Fault::new(NodeId(node), Effect::LyingSync, 50 * MS);
    let mut plan = plan(Fault::new(NodeId(0), Effect::LyingSync, 300 * MS));
    // While there is much to be lost.
    plan.steps = (0..5)
        .flat_map(|node| (0..8).map(move |k| (node, k)))
        .map(|(node, k)| Step::at((1_000 + 60 * (5 * k + u64::from(node))) * MS, lie(node)))
        .collect();
    let world = run(&plan);
    let lost = world.totals().faults[FaultClass::LyingSync];
    assert!((1..=2).contains(&lost) && down(&world).len() as u64 == lost, "{lost} lost, {:?} down", down(&world));
}

#[test]
fn a_server_that_finds_a_rotten_record_does_not_start_and_a_minority_may_rot() {
    let mut plan = plan(Fault::new(NodeId(0), Effect::BitRot, MS));
    // As often as it takes for nothing to be under way.
    plan.steps = (0..400)
        .map(|k| Step::at((1_000 + 4 * k) * MS, Fault::new(NodeId((k % 5) as u8), Effect::BitRot, MS)))
        .collect();
    let world = run(&plan);
    let lost = world.totals().faults[FaultClass::BitRot];
    assert!((1..=2).contains(&lost) && down(&world).len() as u64 == lost, "{lost} lost, {:?} down", down(&world));
}

#[test]
fn a_server_whose_disk_is_destroyed_is_replaced_under_another_id() {
    let mut plan = plan(Fault::new(NodeId(0), Effect::Wipe { ask_every_ns: 50 * MS }, 0));
    plan.members = NodeSet(0b01111);
    plan.steps = (0..100)
        .map(|k| Step::at((1_000 + 10 * k) * MS, Fault::new(NodeId(0), Effect::Wipe { ask_every_ns: 50 * MS }, 0)))
        .collect();
    let mut world = run(&plan);
    assert_eq!((world.totals().faults[FaultClass::Wipe], down(&world)), (1, ONE));
    for node in NodeId::all(5).filter_map(|node| world.node(node)) {
        let seen = node.clone().observe().and_then(|seen| seen.membership).expect("a configuration");
        assert_eq!(seen.voters, NodeSet(0b11110));
    }
    plan.members = ALL;
    world = run(&plan);
    assert_eq!(world.totals().faults[FaultClass::Wipe], 0, "nobody is there to take its place");
}

#[test]
fn clocks_are_set_and_stopped_only_where_nobody_trusts_them() {
    for (fault, class) in [
        (Fault::new(ONE, Effect::StepClock { by_ns: 500 * MS as i64 }, 0), FaultClass::ClockForward),
        (Fault::new(ONE, Effect::StepClock { by_ns: -500 * MS as i64 }, 0), FaultClass::ClockBackward),
        (Fault::new(ONE, Effect::FreezeClock, 500 * MS), FaultClass::ClockFreeze),
    ] {
        let mut plan = plan(fault);
        assert_eq!(count(&plan, class), 1);
        plan.settings.lease_clock_drift_ppm = Some(0);
        assert_eq!(run_plan::<RaftCore>(&plan, 1).expect_err("leases").field, "steps");
    }
}

#[test]
fn frozen_clocks_hold_back_every_timeout_until_they_go_on() {
    let mut plan = plan(Fault::new(ALL, Effect::FreezeClock, 1_000 * MS));
    plan.steps[0].at_ns = 0;
    assert_eq!(at(&plan, 990).totals().elections, 0);
    assert!(run(&plan).totals().elections > 0);
}

#[test]
fn a_server_that_starts_again_may_have_other_settings() {
    let plan = plan(Fault::new(ONE, Effect::Upgrade, 10 * MS));
    assert_eq!(count(&plan, FaultClass::RollingUpgrade), 1);
    assert_eq!(down(&at(&plan, 1_005)), ONE);
}

#[test]
fn a_fault_that_waits_strikes_who_does_what_it_waits_for() {
    let kind = RaftCore::MESSAGE_KINDS.iter().position(|name| *name == "RequestVoteReply").expect("there are") as u8;
    for moment in [Moment::LeaderElected, Moment::LeaderCommits, Moment::WriteStarts, Moment::Sent { kind }] {
        let mut plan = plan(Fault::new(NodeSet::default(), Effect::Crash, 100 * MS));
        let trigger = Trigger::new(moment, Aim::There);
        plan.steps[0] = Step::new(0, Some(trigger), plan.steps[0].faults()[0]);
        let counts = run(&plan).totals().faults;
        assert_eq!((counts[FaultClass::Ambush], counts[FaultClass::Crash]), (1, 1), "{moment:?}");
        // What is started is not over: a crash while it writes is that.
        let in_write = u64::from(matches!(moment, Moment::WriteStarts));
        assert!(counts[FaultClass::CrashInWrite] >= in_write, "{moment:?}");
    }
}

#[test]
fn faults_that_take_turns_wait_for_the_one_before_them_and_no_longer_than_they_may() {
    let step = |moment: &str, longest_wait_ns: u64| {
        let trigger = serde_json::json!({"moment": moment, "aim": "there", "longest_wait_ns": longest_wait_ns});
        let fault = serde_json::json!({"effect": "crash", "for_ns": 9_000 * MS});
        let timed = serde_json::json!({"at_ns": 1_000 * MS, "trigger": trigger, "fault": fault});
        serde_json::from_value::<Step>(timed).expect("a fault")
    };
    let down_at = |steps: &[(&str, u64)], ms: u64| {
        let faults = steps.iter().map(|(moment, longest_wait_ns)| step(moment, *longest_wait_ns)).collect();
        down(&at(&Plan { steps: faults, ..plan(Fault::new(HostSet::NONE, Effect::Lull, 0)) }, ms)).len()
    };
    // The commit that triggers the first fault is not that of the second, which hits the next leader.
    let commits = [("leader_commits", 2_000 * MS); 2];
    assert_eq!([down_at(&commits, 1_050), down_at(&commits, 2_900)], [1, 2]);
    let restart = [("restarted", 500 * MS)];
    assert_eq!([down_at(&restart, 1_450), down_at(&restart, 1_550)], [0, 1]);
}

/// A killed process leaves writes in the page cache. Where the disk has none, it is a crash like any other.
#[test]
fn a_process_that_is_killed_while_it_writes_leaves_the_write_in_the_page_cache() {
    let kill = |at_ms| {
        let trigger = Trigger::new(Moment::WriteStarts, Aim::There);
        let fault = Fault::new(NodeSet::default(), Effect::Kill, 20 * MS);
        Step::new(at_ms * MS, Some(trigger), fault)
    };
    let mut plan = plan(Fault::new(NodeSet::default(), Effect::Pause, 0));
    plan.steps = (1..20).map(|place| kill(100 * place)).collect();
    (plan.disk.loses, plan.disk.tears) = (false, false);
    let counts = run(&plan).totals().faults;
    assert!(counts[FaultClass::Crash] > 10 && counts[FaultClass::ProcessCrash] == 0, "{counts:?}");
    let report = run_plan::<KvstoreServer>(&plan.with_settings(plan.settings.clone().into()), 1)
        .expect("a plan that makes sense");
    let counts = report.totals.faults;
    assert!(report.failure.is_none() && counts[FaultClass::ProcessCrash] > 10, "{:?}", report.failure);
    assert_eq!(counts[FaultClass::ProcessCrash], counts[FaultClass::Crash], "each while it wrote");
    assert_eq!(counts[FaultClass::LostWrite], 0, "no power fails");
}

#[test]
fn a_power_failure_takes_what_a_killed_process_left_in_the_page_cache() {
    let mut plan = plan(Fault::new(NodeSet::default(), Effect::Pause, 0));
    (plan.disk.loses, plan.disk.tears) = (false, false);
    let trigger = |moment, after_ns| Some(Trigger { after_ns, ..Trigger::new(moment, Aim::There) });
    let nodes = NodeSet::default();
    plan.steps = vec![
        Step::new(1_000 * MS, trigger(Moment::WriteStarts, 0), Fault::new(nodes, Effect::Kill, 20 * MS)),
        // Before it has written anything again.
        Step::new(1_000 * MS, trigger(Moment::Restarted, 0), Fault::new(nodes, Effect::Crash, 20 * MS)),
    ];
    let report = run_plan::<KvstoreServer>(&plan.with_settings(plan.settings.clone().into()), 1)
        .expect("a plan that makes sense");
    let counts = report.totals.faults;
    assert_eq!((report.failure, counts[FaultClass::ProcessCrash], counts[FaultClass::LostWrite]), (None, 1, 1));
}

#[test]
fn a_fault_aimed_at_the_leader_takes_it_down_whoever_it_is() {
    for seed in 0..10 {
        let mut plan = plan(Fault::new(NodeSet::default(), Effect::Crash, u64::MAX));
        let trigger = Trigger::new(Moment::LeaderElected, Aim::Leader);
        plan.steps[0] = Step::new(0, Some(trigger), plan.steps[0].faults()[0]);
        let report = run_plan::<RaftCore>(&plan, seed).expect("a plan");
        assert_eq!((report.failure, report.totals.faults[FaultClass::Crash]), (None, 1));
        assert!(report.totals.elections > 1, "another had to be elected");
    }
}

#[test]
fn a_fault_that_makes_no_sense_is_refused() {
    let refused = |fault, trigger| {
        let mut plan = plan(fault);
        plan.steps[0] = Step::new(plan.steps[0].at_ns, trigger, fault);
        run_plan::<RaftCore>(&plan, 1).expect_err("must be refused").field
    };
    let nobody = NodeId(5);
    let trigger = Trigger::new(Moment::WriteStarts, Aim::There);
    for fault in [
        Fault::new(nobody, Effect::Wipe { ask_every_ns: 1 }, 0),
        Fault::new(NodeId(0), Effect::Wipe { ask_every_ns: 0 }, 0),
        Fault::new(nobody, Effect::LyingSync, 1),
        Fault::new(nobody, Effect::BitRot, 1),
        Fault::new(ONE, Effect::Clog { to: ALL.into(), room: 0, is_swizzled: false }, 1),
        Fault::new(HostSet::NONE, Effect::Hold { kind: 0, room: 0, until: Moment::Restarted, after_ns: 0 }, 1),
        Fault::new(HostSet::NONE, Effect::Hold { kind: 0, room: 1, until: Moment::Restarted, after_ns: u64::MAX }, 1),
        Fault::new(ONE, Effect::StepClock { by_ns: i64::MIN }, 0),
    ] {
        assert_eq!(refused(fault, None), "steps", "{fault:?}");
    }
    let pause = Fault::new(ONE, Effect::Pause, 1);
    assert_eq!(refused(pause, Some(Trigger { nth: 0, ..trigger })), "steps");
    assert_eq!(refused(pause, Some(Trigger { after_ns: u64::MAX, ..trigger })), "steps");
    assert_eq!(refused(pause, Some(Trigger { moment: Moment::Sent { kind: 24 }, ..trigger })), "steps");
}

#[test]
fn no_plan_that_is_drawn_sets_clocks_where_leases_trust_them() {
    let swarm = catalogue::find::<RaftCore>("swarm", None).expect("the catalogue has it");
    let (mut leases, mut steps) = (0, 0);
    for seed in 0..500 {
        let plan = swarm.plan(seed);
        let breaks = plan
            .steps
            .iter()
            .any(|timed| timed.has(|effect| matches!(effect, Effect::StepClock { .. } | Effect::FreezeClock)));
        assert!(!(breaks && RaftCore::trusts_clocks(&plan.settings)), "seed {seed}");
        leases += u32::from(RaftCore::trusts_clocks(&plan.settings));
        steps += u32::from(breaks);
    }
    assert!(leases > 100 && steps > 50, "{leases} with leases, {steps} with clocks set");
}

#[test]
fn clients_begin_no_request_in_a_lull_and_go_on_after_it() {
    let plan = plan(Fault::new(HostSet::NONE, Effect::Lull, 1_000 * MS));
    let commits = |after_ms| at(&plan, after_ms).totals().commits;
    assert!(commits(1_200) > 10);
    assert_eq!(commits(1_200), commits(1_990));
    assert!(commits(2_500) > commits(1_990) + 10);
}

#[test]
fn each_salt_of_a_redraw_gives_another_run() {
    let hash = |salt| {
        let mut plan = catalogue::find::<RaftCore>("swarm", None).unwrap().plan(1);
        plan.steps.push(Step::at(plan.duration_ns / 2, Fault::new(HostSet::NONE, Effect::Reseed { salt }, 0)));
        run_plan::<RaftCore>(&plan, 1).unwrap().trace_hash
    };
    assert_eq!(hash(1), hash(1));
    assert_ne!(hash(1), hash(2));
}
