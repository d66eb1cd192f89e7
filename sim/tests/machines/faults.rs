//! What a machine and the simulator tell each other during a run.

use sim::faults::{Effect, Fault, Step, WriteError};
use sim::run::record_seed;
use sim::subject::MachineEvent::{Begins, Ends, Healed};
use sim::{FaultClass, NodeId, NodeSet, Plan, run_seed};

use super::fake::{Behaviour, Settings};
use super::{FAULTS_END_NS, MS, SEED, failure, machine, ordinary, plan, plan_with_crash};

/// The fault begins at 20 ms.
fn plan_with(fault: Fault) -> Plan<Settings> {
    Plan { steps: vec![Step::at(20 * MS, fault)], ..plan(Behaviour::Works) }
}

#[test]
fn a_machine_stays_up_and_is_told_when_a_fault_of_its_processes_begins_and_ends() {
    let (nodes, for_ns, down_ns) = (NodeSet::all(1), 10 * MS, 10 * MS);
    for (fault, class) in [
        (Fault::new(nodes, Effect::Kill, down_ns), FaultClass::ProcessCrash),
        (Fault::new(nodes, Effect::Pause, for_ns), FaultClass::Pause),
        (Fault::new(nodes, Effect::Upgrade, down_ns), FaultClass::RollingUpgrade),
        (Fault::new(nodes, Effect::FailWrites { error: WriteError::Io, down_ns: 0 }, for_ns), FaultClass::IoError),
        (Fault::new(nodes, Effect::FailWrites { error: WriteError::Full, down_ns: 0 }, for_ns), FaultClass::DiskFull),
    ] {
        let (world, report) = record_seed(&machine(&plan_with(fault)), SEED).unwrap();
        let events = &world.node(NodeId(0)).unwrap().events;
        assert!(
            matches!(events[..], [(20, Begins(begun)), (30, Ends(ended)), ..] if begun == fault && ended == fault),
            "{fault:?}: {events:?}"
        );
        assert_eq!(report.totals.faults[class], 1, "{fault:?}");
    }
}

#[test]
fn a_machine_sets_its_clock_itself() {
    for (by_ns, class) in [(5_000_000, FaultClass::ClockForward), (-5_000_000, FaultClass::ClockBackward)] {
        let fault = Fault::new(NodeSet::all(1), Effect::StepClock { by_ns }, 0);
        let (world, report) = record_seed(&machine(&plan_with(fault)), SEED).unwrap();
        let events = &world.node(NodeId(0)).unwrap().events;
        assert!(matches!(events[..], [(20, Begins(begun)), (100, Healed)] if begun == fault), "{events:?}");
        assert_eq!(report.totals.faults[class], 1, "{fault:?}");
    }
}

#[test]
fn a_crash_of_its_process_restarts_an_ordinary_node() {
    let plan = plan_with(Fault::new(NodeSet::all(1), Effect::Kill, 10 * MS));
    let (world, _) = record_seed(&ordinary(&plan), SEED).unwrap();
    assert!(world.node(NodeId(0)).unwrap().has_restarted);
}

#[test]
fn a_loss_of_power_restarts_a_machine() {
    let (world, _) = record_seed(&machine(&plan_with_crash(Behaviour::Works)), SEED).unwrap();
    assert!(world.node(NodeId(0)).unwrap().has_restarted);
}

#[test]
fn a_machine_is_told_when_all_faults_are_over() {
    let (world, _) = record_seed(&machine(&plan(Behaviour::Works)), SEED).unwrap();
    let events = &world.node(NodeId(0)).unwrap().events;
    assert!(matches!(events[..], [(at_ms, Healed)] if at_ms == FAULTS_END_NS / MS), "{events:?}");
}

#[test]
fn the_trace_hash_covers_what_the_processes_of_a_machine_do() {
    let hash = |behaviour| run_seed(&machine(&plan(behaviour)), SEED).unwrap().trace_hash;
    assert_eq!(hash(Behaviour::Works), hash(Behaviour::Works));
    assert_ne!(hash(Behaviour::Works), hash(Behaviour::ReportsOtherDigest));
}

#[test]
fn a_machine_that_meets_a_limit_of_the_simulator_ends_the_run() {
    let failure = failure(&machine(&plan(Behaviour::ReportsLimit))).unwrap();
    assert_eq!(failure.checker, "simulator_limit");
    assert!(failure.detail.contains("n1: io_uring is not simulated"), "{}", failure.detail);
}
