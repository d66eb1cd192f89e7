//! Plans: built field by field, summarised by a user's own report, and read from a file.

use sim::{
    Aim, Clients, DiskPlan, Engine, Fault, FaultClass, Heal, LatencyShape, LinkLatency, MAX_NODES, Moment, Network,
    NodeId, NodeSet, Operation, OperationClass, Outside, Pct, Plan, PlanError, Shape, TimedFault, TimedOperation,
    Trigger, WriteError,
};

use crate::raft::{Server, Settings};

const MS: u64 = 1_000_000;

/// Every fault that commit 5e7105b had, 100 ms apart.
fn faults() -> Vec<TimedFault> {
    let (n1, n2, some) = (NodeId(0), NodeId(1), NodeSet(0b0_0110));
    let (for_ns, down_ns) = (50 * MS, 50 * MS);
    let mut deaf = [NodeSet(0); MAX_NODES];
    deaf[0] = some;
    let faults = [
        Fault::Partition { side: some, for_ns },
        Fault::OneWayPartition { from: some, to: NodeSet(0b0_0001), for_ns },
        Fault::Cut { shape: Shape::Scattered, deaf, for_ns },
        Fault::ClientPartition { nodes: some, for_ns },
        Fault::Clog { from: some, to: NodeSet(0b0_0001), room: 8, is_swizzled: false, for_ns },
        Fault::Crash { nodes: some, down_ns },
        Fault::CrashTogether { nodes: some, down_ns, apart_ns: 5 * MS, order: [0, 1, 0, 0, 0, 0, 0] },
        Fault::Upgrade { nodes: some, down_ns },
        Fault::Wipe { node: n2, ask_every_ns: 20 * MS },
        Fault::StepClock { nodes: some, by_ns: -2_000_000 },
        Fault::FreezeClock { nodes: some, for_ns },
        Fault::StallDisk { nodes: some, for_ns },
        Fault::FailWrites { nodes: some, error: WriteError::Full, for_ns, down_ns },
        Fault::LyingSync { node: n1, for_ns },
        Fault::BitRot { node: n1, down_ns },
        Fault::Pause { nodes: some, for_ns },
        Fault::LoseLog { node: n1, down_ns },
        Fault::SlowDisk { nodes: some, extra_ns: MS, for_ns },
    ];
    (1..).zip(faults).map(|(number, fault)| TimedFault::at(number * 100 * MS, fault)).collect()
}

pub(crate) fn plan() -> Plan<Settings> {
    let link = |shape| LinkLatency { shape, latency_ns: (MS, 2 * MS), tail_ns: 5 * MS };
    let mut links = vec![link(LatencyShape::Uniform); 25];
    (links[1], links[2]) = (link(LatencyShape::Exponential), link(LatencyShape::HeavyTail));
    let mut faults = faults();
    let trigger = Trigger { moment: Moment::Sent { kind: 4 }, nth: 3, after_ns: 1_000, aim: Aim::Peer };
    faults.push(TimedFault {
        at_ns: 0,
        trigger: Some(trigger),
        fault: Fault::Pause { nodes: NodeSet(1), for_ns: 30 * MS },
    });
    Plan {
        nodes: 5,
        members: NodeSet(0b0_1111),
        duration_ns: 2_500 * MS,
        settings: Settings { snapshot_every: Some(20), ..Settings::default() },
        network: Network {
            latency_ns: (MS, 3 * MS),
            loss_ppm: 10_000,
            duplication_ppm: 10_000,
            reordering_ppm: 10_000,
            reordering_ns: 20 * MS,
            stale_ppm: 1_000,
            stale_ns: 200 * MS,
            first_ppm: 100_000,
            keeps_order: false,
        },
        links,
        disk: DiskPlan { write_ns: (MS / 10, MS), loses: true, tears: true, overtakes: false },
        clock_drift_ppm: vec![0, 100, -100, 0, 0],
        clients: Clients::Closed { count: 3, think_ns: (MS, 10 * MS), timeout_ns: 300 * MS },
        faults,
        operations: vec![
            TimedOperation { at_ns: 500 * MS, operation: Operation::TransferLeadership { to: NodeId(1) } },
            TimedOperation {
                at_ns: 1_500 * MS,
                operation: Operation::ChangeMembership { voters: NodeSet(0b0_0111), learners: NodeSet(0b0_1000) },
            },
        ],
        heal: Some(Heal {
            election_timeout_ns: (100 * MS, 200 * MS),
            catch_up_ns: 10_000 * MS,
            outside: vec![Outside::Down, Outside::Paused, Outside::CutOff, Outside::Mute],
            then: Some(OperationClass::TransferLeadership),
        }),
        engine: Engine::Time,
    }
}

/// A user's own report on a plan. Its matches have no `_` arm: only `FaultClass`, `Fault`, `Outside` and `Mark` may get
/// new variants.
fn summary<Settings>(plan: &Plan<Settings>) -> String {
    let clients = match plan.clients {
        Clients::Closed { count, think_ns: _, timeout_ns: _ } => format!("{count} clients"),
        Clients::Stream { every_ns, timeout_ns: _ } => format!("a client every {} ms", every_ns / MS),
        Clients::Open { every_ns } => format!("a command every {} ms", every_ns / MS),
    };
    let engine = match plan.engine {
        Engine::Time => "by time".to_owned(),
        Engine::Pct(Pct { depth, events }) => format!("by priority, depth {depth} of {events}"),
    };
    let shapes = plan.links.iter().map(|link| match link.shape {
        LatencyShape::Uniform => 'u',
        LatencyShape::Exponential => 'e',
        LatencyShape::HeavyTail => 'h',
    });
    let operations = plan.operations.iter().map(|timed| match timed.operation {
        Operation::TransferLeadership { to } => format!("{to} leads"),
        Operation::ChangeMembership { voters, learners } => format!("{voters} vote and {learners} learn"),
    });
    let then = match plan.heal.as_ref().and_then(|heal| heal.then) {
        None => "nothing",
        Some(OperationClass::TransferLeadership) => "a transfer",
        Some(OperationClass::ChangeMembership) => "a change",
    };
    let shapes: String = shapes.take(3).collect();
    let operations: Vec<String> = operations.collect();
    format!("{clients} {engine}, links {shapes}, {}, then {then}", operations.join(", "))
}

fn shape(fault: &Fault) -> Option<&'static str> {
    let Fault::Cut { shape, .. } = fault else { return None };
    Some(match shape {
        Shape::Isolated => "one node",
        Shape::Bridge => "a bridge",
        Shape::Ring => "a ring",
        Shape::Link => "one link",
        Shape::Scattered => "any links",
    })
}

fn when(trigger: Trigger) -> String {
    let Trigger { moment, nth, after_ns, aim } = trigger;
    let moment = match moment {
        Moment::WriteStarts => "write",
        Moment::LeaderElected => "election",
        Moment::LeaderCommits => "commit",
        Moment::Restarted => "restart",
        Moment::Disturbed => "disturbance",
        Moment::Sent { kind: _ } => "message",
    };
    let aim = match aim {
        Aim::Named => "those named",
        Aim::There => "the node there",
        Aim::Peer => "its peer",
        Aim::Leader => "the leader",
        Aim::Followers => "the followers",
    };
    format!("{after_ns} ns after {moment} {nth} at {aim}")
}

#[test]
fn a_report_says_what_is_in_a_plan() {
    let mut plan = plan();
    let operations = "n2 leads, n1 n2 n3 vote and n4 learn";
    assert_eq!(summary(&plan), format!("3 clients by time, links ueh, {operations}, then a transfer"));
    plan.clients = Clients::Stream { every_ns: 7 * MS, timeout_ns: MS };
    plan.engine = Engine::Pct(Pct { depth: 3, events: 500 });
    plan.heal = None;
    let priorities = "by priority, depth 3 of 500";
    assert_eq!(summary(&plan), format!("a client every 7 ms {priorities}, links ueh, {operations}, then nothing"));
    assert!(plan.faults.iter().filter_map(|timed| shape(&timed.fault)).eq(["any links"]));
    let trigger = plan.faults.iter().find_map(|fault| fault.trigger).expect("the last has one");
    assert_eq!(when(trigger), "1000 ns after message 3 at its peer");
    assert_eq!(Pct::USUAL.one_in(1), 1_000 * 1_000);
    assert!(Pct::USUAL.depth <= Pct::DEEPEST);
}

#[test]
fn a_plan_with_everything_in_it_makes_sense_and_runs() {
    let plan = plan();
    assert_eq!(plan.validate(), Ok(()));
    let mut only_survivable = plan.clone();
    only_survivable.faults.retain(|timed| match timed.fault {
        Fault::LyingSync { .. } | Fault::BitRot { .. } | Fault::LoseLog { .. } => false,
        _ => true,
    });
    let report = sim::run_plan::<Server>(&only_survivable, 1).expect("a plan that makes sense");
    assert_eq!(report.failure, None);
    assert!(report.totals.commits > 0 && report.totals.faults[FaultClass::Crash] > 0, "{:?}", report.totals);

    let PlanError { field, problem } = Plan { nodes: 8, ..plan }.validate().expect_err("eight nodes are too many");
    assert_eq!((field, problem.is_empty()), ("nodes", false));
}

/// Commit 5e7105b wrote `plan.json`.
#[test]
fn a_stored_plan_is_read_as_it_was_written() {
    let stored = include_str!("../stored/plan.json");
    assert_eq!(serde_json::from_str::<Plan<Settings>>(stored).expect("a plan"), plan());
}

#[test]
fn classes_of_faults_keep_their_names() {
    let names = [
        (FaultClass::Loss, "loss"),
        (FaultClass::Duplication, "duplication"),
        (FaultClass::Reordering, "reordering"),
        (FaultClass::StaleReplay, "stale_replay"),
        (FaultClass::UnevenLatency, "uneven_latency"),
        (FaultClass::Clog, "clog"),
        (FaultClass::SwizzleClog, "swizzle_clog"),
        (FaultClass::Partition, "partition"),
        (FaultClass::OneWayPartition, "one_way_partition"),
        (FaultClass::Isolation, "isolation"),
        (FaultClass::Bridge, "bridge"),
        (FaultClass::Ring, "ring"),
        (FaultClass::LinkCut, "link_cut"),
        (FaultClass::ScatteredCuts, "scattered_cuts"),
        (FaultClass::ClientPartition, "client_partition"),
        (FaultClass::Crash, "crash"),
        (FaultClass::CrashInWrite, "crash_in_write"),
        (FaultClass::ShuffledRestart, "shuffled_restart"),
        (FaultClass::RollingUpgrade, "rolling_upgrade"),
        (FaultClass::Wipe, "wipe"),
        (FaultClass::LostWrite, "lost_write"),
        (FaultClass::TornWrite, "torn_write"),
        (FaultClass::Pause, "pause"),
        (FaultClass::ClockDrift, "clock_drift"),
        (FaultClass::ClockForward, "clock_forward"),
        (FaultClass::ClockBackward, "clock_backward"),
        (FaultClass::ClockFreeze, "clock_freeze"),
        (FaultClass::SlowDisk, "slow_disk"),
        (FaultClass::DiskStall, "disk_stall"),
        (FaultClass::IoError, "io_error"),
        (FaultClass::DiskFull, "disk_full"),
        (FaultClass::LyingSync, "lying_sync"),
        (FaultClass::BitRot, "bit_rot"),
        (FaultClass::LostLog, "lost_log"),
        (FaultClass::Ambush, "ambush"),
        (FaultClass::ReorderedWrites, "reordered_writes"),
    ];
    for (class, name) in names {
        assert_eq!(class.name(), name);
        assert!(FaultClass::ALL.contains(&class) && !class.about().is_empty());
        assert!((1..=4).contains(&class.least_nodes()));
    }
    assert!(!FaultClass::BitRot.must_survive() && FaultClass::ClockFreeze.breaks_clocks());
}
