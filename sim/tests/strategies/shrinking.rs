//! Failures shrink to the faults that they need, within the usual number of tries.

use std::fmt::Debug;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};
use sim::faults::{Effect, Fault, Step};
use sim::plan::{Operation, Outside};
use sim::strategies::{
    any_clients, any_clocks, any_disk, any_fault, any_faults, any_heal, any_network, any_nodes, any_operations,
    any_plan, any_plan_of,
};
use sim::{Clients, DiskPlan, FaultClass, Nemesis, NodeId, OperationClass, Plan};

const MS: u64 = 1_000_000;
const TIMEOUT_NS: (u64, u64) = (150 * MS, 300 * MS);

/// Proptest's default limit for shrinking, and at least its default number of cases: each test must find a failure.
/// `seed` is added to the seed from the environment.
fn config(seed: u64) -> Config {
    const CASES: u32 = 256;
    let usual = crate::property(CASES);
    let RngSeed::Fixed(first) = usual.rng_seed else { panic!("property tests are seeded") };
    let rng_seed = RngSeed::Fixed(first.wrapping_add(seed));
    Config { cases: usual.cases.max(CASES), rng_seed, max_shrink_iters: 4 * CASES, ..usual }
}

/// The simplest value that proptest finds for which `fails` is true.
fn simplest<T: Debug + Clone>(seed: u64, values: &impl Strategy<Value = T>, fails: impl Fn(&T) -> bool) -> T {
    let found = TestRunner::new(config(seed)).run(values, |value| {
        prop_assert!(!fails(&value));
        Ok(())
    });
    match found {
        Err(TestError::Fail(_, value)) => {
            assert!(fails(&value), "the simplest value still fails");
            value
        }
        other => panic!("{other:?}"),
    }
}

fn crashes_for_long(timed: &Step) -> bool {
    matches!(timed.faults()[0], Fault { hosts: nodes, effect: Effect::Crash, for_ns: down_ns, .. } if nodes.contains(NodeId(1)) && down_ns >= 100 * MS)
}

fn cuts_late(timed: &Step) -> bool {
    timed.has(|effect| matches!(effect, Effect::Partition { .. })) && timed.at_ns >= 700 * MS
}

#[test]
fn a_plan_shrinks_to_the_few_faults_that_a_failure_needs() {
    for seed in 0..10 {
        let needed = |plan: &Plan<u8>| plan.steps.iter().any(crashes_for_long) && plan.steps.iter().any(cuts_late);
        let plan = simplest(seed, &any_plan(0..100u8), needed);
        assert_eq!((plan.steps.len(), plan.nodes, plan.settings), (2, 3, 0), "seed {seed}: {plan:?}");
        for timed in &plan.steps {
            assert_eq!(timed.trigger(), None, "seed {seed}: {plan:?}");
            match timed.faults()[0] {
                Fault { hosts: nodes, effect: Effect::Crash, for_ns: down_ns, .. } => {
                    assert_eq!((nodes, timed.at_ns), (NodeId(1).into(), 0), "seed {seed}: {plan:?}");
                    assert!(down_ns < 120 * MS, "seed {seed}: {plan:?}");
                }
                Fault { hosts: side, effect: Effect::Partition { .. }, for_ns, .. } => {
                    assert_eq!((side.len(), for_ns), (1, 0), "seed {seed}: {plan:?}");
                    assert!(timed.at_ns < 820 * MS, "seed {seed}: {plan:?}");
                }
                _ => panic!("seed {seed}: {plan:?}"),
            }
        }
        assert!(plan.duration_ns < 1_000 * MS, "seed {seed}: {plan:?}");
    }
}

#[test]
fn a_failure_that_needs_no_fault_shrinks_to_a_plan_without_any() {
    let plan = simplest(0, &any_plan(Just(())), |_| true);
    assert!(plan.steps.is_empty() && plan.links.is_empty() && plan.clock_drift_ppm == [0; 3]);
    let (network, disk) = (plan.network, plan.disk);
    assert_eq!((network.loss_ppm, network.duplication_ppm, network.reordering_ppm, network.stale_ppm), (0, 0, 0, 0));
    assert_eq!(disk, DiskPlan::default());
    assert!(matches!(plan.clients, Clients::Closed { count: 1, .. }));
}

#[test]
fn settings_shrink_after_the_plan() {
    let plan = simplest(0, &any_plan(0..1_000u32), |plan| plan.settings >= 17 && plan.duration_ns > MS);
    assert_eq!((plan.settings, plan.steps.len()), (17, 0));
}

#[test]
fn clusters_shrink_only_to_sizes_that_the_nemesis_has() {
    let nemesis = Nemesis { nodes: vec![(5, 1), (2, 0), (7, 3), (4, 1)], ..Nemesis::plain(&[FaultClass::Crash]) };
    let plans = any_plan_of(nemesis.clone(), Just(()), TIMEOUT_NS);
    assert_eq!(simplest(0, &plans, |_| true).nodes, 4);
    assert_eq!(simplest(0, &plans, |plan| plan.nodes > 4).nodes, 5);
    assert_eq!(simplest(0, &any_nodes(nemesis), |nodes| *nodes > 5), 7);
}

/// With all faults and operations that there are, each version that shrinking tries is a plan that can be run.
#[test]
fn every_simpler_plan_makes_sense() {
    use OperationClass::{ChangeMembership, TransferLeadership};
    let nemesis = Nemesis {
        nodes: (1..=7).map(|nodes| (nodes, 1)).collect(),
        operations: vec![TransferLeadership, ChangeMembership],
        operations_ppm: 700_000,
        heal_ppm: 700_000,
        outside: vec![Outside::Down, Outside::CutOff],
        message_kinds: 4,
        ..Nemesis::plain(FaultClass::ALL)
    };
    let plans = any_plan_of(nemesis, Just(()), TIMEOUT_NS);
    for seed in 0..20 {
        let is_busy = |plan: &Plan<()>| plan.steps.len() + plan.operations.len() > 3;
        simplest(seed, &plans, |plan| {
            assert_eq!(plan.validate(), Ok(()), "{plan:?}");
            is_busy(plan)
        });
    }
}

#[test]
fn each_class_of_faults_that_strike_has_a_strategy_of_its_own() {
    use FaultClass::{Ring, SlowDisk, Wipe};
    for class in [FaultClass::Crash, FaultClass::Partition, FaultClass::Clog, SlowDisk, Wipe, Ring] {
        let fault = simplest(0, &any_fault(class, 5, TIMEOUT_NS), |_| true);
        assert_eq!((fault.at_ns, fault.trigger()), (0, None), "{class:?}");
    }
    let crash = simplest(3, &any_fault(FaultClass::Crash, 5, TIMEOUT_NS), |_| true);
    assert!(
        matches!(crash.faults()[0], Fault { hosts: nodes, effect: Effect::Crash, for_ns: 0, .. } if nodes.len() == 1),
        "{crash:?}"
    );
    // The loss of messages is a property of the network, and a ring of three nodes has no gap.
    for (class, nodes) in [(FaultClass::Loss, 5), (Ring, 3)] {
        let result = TestRunner::new(config(0)).run(&any_fault(class, nodes, TIMEOUT_NS), |_| Ok(()));
        let Err(TestError::Abort(reason)) = result else { panic!("{result:?}") };
        assert!(reason.message().contains(class.name()), "{reason}");
    }
}

#[test]
fn the_parts_of_a_plan_shrink_by_themselves() {
    let nemesis = Nemesis {
        operations: vec![OperationClass::TransferLeadership],
        operations_ppm: 1_000_000,
        heal_ppm: 1_000_000,
        ..Nemesis::plain(FaultClass::ALL)
    };
    let network = simplest(0, &any_network(nemesis.clone(), TIMEOUT_NS), |network| network.loss_ppm > 0);
    assert_eq!((network.duplication_ppm, network.reordering_ppm, network.stale_ppm), (0, 0, 0));
    let disk = simplest(0, &any_disk(nemesis.clone(), TIMEOUT_NS), |disk| disk.loses);
    assert_eq!(disk, DiskPlan { loses: true, ..DiskPlan::default() });
    let drifts = simplest(0, &any_clocks(nemesis.clone(), 3), |drifts| drifts[2] != 0);
    assert_eq!(drifts[..2], [0, 0]);
    let clients = simplest(0, &any_clients(nemesis.clone(), TIMEOUT_NS), |_| true);
    assert!(matches!(clients, Clients::Closed { count: 1, .. }));
    let faults = simplest(0, &any_faults(nemesis.clone(), 3, TIMEOUT_NS), |faults| faults.iter().any(cuts_late));
    assert_eq!(faults.len(), 1);
    let transfers =
        |node| move |timed: &sim::plan::TimedOperation| timed.operation == Operation::TransferLeadership { to: node };
    let asked =
        simplest(0, &any_operations(nemesis.clone(), 3, TIMEOUT_NS), |asked| asked.iter().any(transfers(NodeId(2))));
    assert_eq!((asked.len(), asked[0].at_ns), (1, 0));
    let heal = simplest(0, &any_heal(nemesis, TIMEOUT_NS), Option::is_some).expect("a healed phase");
    assert!(heal.then.is_none() && heal.outside.is_empty());
}

#[test]
fn the_same_configuration_gives_the_same_plans() {
    let plans = || simplest(7, &any_plan(0..100u8), |plan| plan.steps.len() > 5);
    assert_eq!(plans(), plans());
}
