//! Exhaustive search, and the public data structures of the simulator.

use sim::choices::{Choices, Kind};
use sim::engine::{Bounds, Exploration, Fingerprint, Verdict};
use sim::queue::Queue;
use sim::{Blocks, Choice, Clients, DiskPlan, Engine, Network, NodeId, NodeSet, Plan, Replayed, explore};

use crate::sequencer::Sequencer;

fn plan() -> Plan<()> {
    Plan {
        nodes: 2,
        members: NodeSet::all(2),
        duration_ns: 1_000_000_000,
        settings: (),
        network: Network { latency_ns: (1, 1), ..Network::default() },
        links: Vec::new(),
        disk: DiskPlan { write_ns: (1, 1), loses: true, ..DiskPlan::default() },
        clock_drift_ppm: vec![0; 2],
        clients: Clients::Open { every_ns: 1_000_000 },
        faults: Vec::new(),
        operations: Vec::new(),
        heal: None,
        engine: Engine::Time,
    }
}

#[test]
fn all_orders_are_searched_up_to_a_depth() {
    let bounds =
        Bounds { depth: 5, commands: 1, terms: None, crashes: 1, duplications: 1, states: 100_000, reduction: true };
    let found = explore::<Sequencer<false>>(&plan(), &bounds).expect("a plan that makes sense");
    let Exploration { depth, states, moves, by_elections: _, verdict } = found;
    assert!(depth == 5 && states > 1 && moves >= states - 1);
    match verdict {
        Verdict::Clean { is_whole } => assert!(!is_whole),
        Verdict::Violated(failure, records) => panic!("{failure:?} after {records:?}"),
        Verdict::Unknown => panic!("so few states are kept in mind"),
    }
    let replayed = explore::<Replayed<Sequencer<false>>>(&plan(), &Bounds::to_depth(3)).expect("a plan");
    assert!(replayed.states > 1);
}

#[test]
fn fingerprints_tell_states_apart() {
    assert_ne!(Fingerprint::of((1, 2)), Fingerprint::of((2, 1)));
    assert_eq!(Fingerprint::of_words(&Some(1)), Fingerprint::of_words(&Some(1)));
    let mut fingerprint = Fingerprint::default();
    fingerprint.words(&"state");
    assert_ne!(std::hash::Hasher::finish(&fingerprint), std::hash::Hasher::finish(&Fingerprint::default()));
}

#[test]
fn a_seed_gives_the_same_choices_each_time() {
    let draw = |seed| {
        let mut choice: Choice = Choices::new(seed).plan();
        (choice.below(100), choice.within((5, 10)), choice.chance_ppm(500_000), *choice.pick(&[1, 2, 3]))
    };
    assert_eq!(draw(1), draw(1));
    assert!((0..20).any(|seed| draw(seed) != draw(1)));
    let kinds = [
        Kind::Plan,
        Kind::Jitter,
        Kind::Latency,
        Kind::Loss,
        Kind::Duplication,
        Kind::Reordering,
        Kind::DiskDelay,
        Kind::Crash,
        Kind::Client,
        Kind::ClientLatency,
        Kind::Heal,
        Kind::HealOutside,
        Kind::Schedule,
        Kind::StaleReplay,
        Kind::ClientTarget,
        Kind::Upgrade,
        Kind::Retry,
        Kind::HealOperation,
        Kind::LateRequest,
    ];
    // Each number selects a stream of random numbers: if one changed, every seed would give another run.
    assert_eq!(kinds.map(|kind| kind as u64), std::array::from_fn(|place| place as u64 + 1));
}

#[test]
fn a_queue_gives_events_back_in_order_of_time() {
    let mut queue = Queue::new();
    for (at_ns, event) in [(30, 'c'), (10, 'a'), (5_000_000_000, 'd'), (10, 'b')] {
        queue.push(at_ns, event);
    }
    assert_eq!((queue.len(), queue.is_empty(), queue.peek_ns()), (4, false, Some(10)));
    assert_eq!((queue.pop(), queue.pop_until(9), queue.pop_until(10)), (Some((10, 'a')), None, Some((10, 'b'))));
    let mut rest = Vec::new();
    queue.drain(|at_ns, event| rest.push((at_ns, event)));
    assert_eq!(rest, [(30, 'c'), (5_000_000_000, 'd')]);
}

#[test]
fn blocks_are_a_list() {
    let mut blocks = Blocks::new();
    blocks.extend(0..1_000);
    blocks.push(1_000);
    blocks.truncate(900);
    blocks.drop_first(100);
    assert_eq!((blocks.len(), blocks[0], blocks.get(800), blocks.iter().sum::<u64>()), (800, 100, None, 399_600));
    blocks.clear();
    assert!(blocks.is_empty());
}

#[test]
fn sets_of_nodes() {
    let [n1, n2, n3] = [0, 1, 2].map(NodeId);
    let all = NodeSet::all(3);
    let pair = NodeSet::default().with(n1).with(n2);
    assert!(pair.is_within(all) && pair.contains(n2) && !pair.contains(n3) && !pair.is_empty());
    assert_eq!((all.difference(pair), all.intersection(pair), pair.union(all)), (NodeSet(4), pair, all));
    assert_eq!((all.without(n1).len(), all.to_string(), NodeId::all(3).count()), (2, "n1 n2 n3".to_owned(), 3));
    assert_eq!(u16::from(n3), 2);
}
