//! Which of the plans that are drawn end with a healed core.

use sim::choices::Choices;
use sim::plan::Outside;
use sim::{Nemesis, Plan};

const MS: u64 = 1_000_000;

fn nemesis(heal_ppm: u32) -> Nemesis {
    Nemesis {
        message_kinds: 0,
        nodes: vec![(5, 1)],
        faults: Vec::new(),
        about: Vec::new(),
        operations: Vec::new(),
        operations_ppm: 0,
        heal_ppm,
        outside: vec![Outside::Down, Outside::Mute],
        duration: (20, 40),
        clients: (1, 1),
        quiet_ppm: 0,
        open_ppm: 0,
        keeps_order: false,
    }
}

fn drawn(nemesis: &Nemesis, timeouts_ms: (u64, u64)) -> Vec<Plan<()>> {
    let timeouts_ns = (timeouts_ms.0 * MS, timeouts_ms.1 * MS);
    (0..200).map(|seed| nemesis.draw(&mut Choices::new(seed).plan(), 5, (), timeouts_ns)).collect()
}

#[test]
fn as_many_plans_are_healed_as_the_scenario_says_and_each_fate_is_allowed_in_some() {
    let count = |heal_ppm| drawn(&nemesis(heal_ppm), (100, 300)).iter().filter(|plan| plan.recovery.is_some()).count();
    assert_eq!((count(0), count(1_000_000)), (0, 200));
    assert!((130..170).contains(&count(750_000)));
    let fates = |fate| {
        let plans = drawn(&nemesis(1_000_000), (100, 300));
        plans.into_iter().filter_map(|plan| plan.recovery).filter(|heal| heal.outside.contains(&fate)).count()
    };
    assert!((70..130).contains(&fates(Outside::Down)) && (70..130).contains(&fates(Outside::Mute)));
    assert_eq!(fates(Outside::Deaf), 0);
}

/// Raft promises progress only where messages and writes take much less time than elections (§5.6).
#[test]
fn timeouts_that_cannot_elect_anyone_are_not_held_to_it() {
    assert!(drawn(&nemesis(1_000_000), (300, 300)).iter().all(|plan| plan.recovery.is_none()));
}
