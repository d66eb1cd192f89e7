//! Runs that end with a healed core, of any subject.

use sim::plan::{Outside, RecoveryPhase};
use sim::run::World;
use sim::trace::{Record, What};
use sim::{Clients, DiskPlan, Network, Plan, Subject};

pub(crate) const MS: u64 = 1_000_000;
/// The virtual time at which the faults end and the core is healed.
pub(crate) const FAULTS_END_NS: u64 = 3_000 * MS;
/// The shortest election timeout and the longest.
pub(crate) const TIMEOUTS_MS: (u64, u64) = (100, 200);
/// The longest election timeout.
pub(crate) const TEMPO_NS: u64 = TIMEOUTS_MS.1 * MS;

pub(crate) fn heal(outside: &[Outside]) -> RecoveryPhase {
    RecoveryPhase { outside: outside.to_vec(), ..RecoveryPhase::new((TIMEOUTS_MS.0 * MS, TEMPO_NS)) }
}

/// `nodes` servers on a fair network, with a client, and then a healed core.
pub(crate) fn plan<T>(nodes: u8, settings: T, outside: &[Outside]) -> Plan<T> {
    Plan {
        duration_ns: FAULTS_END_NS,
        network: Network {
            latency_ns: (MS, 5 * MS),
            loss_ppm: 100_000,
            duplication_ppm: 10_000,
            reordering_ppm: 10_000,
            reordering_ns: 50 * MS,
            ..Network::default()
        },
        disk: DiskPlan { write_ns: (MS, 2 * MS), loses: true, tears: false, ..DiskPlan::default() },
        clients: Clients::Closed { count: 1, think_ns: (20 * MS, 40 * MS), timeout_ns: 300 * MS },
        recovery: Some(heal(outside)),
        ..Plan::new(nodes, settings)
    }
}

/// The events from the heal on.
pub(crate) fn since_healed<S: Subject>(world: &World<S>) -> impl Iterator<Item = &Record> {
    world.records().iter().skip_while(|record| record.what != What::Heals)
}

/// What the trace says of the core.
pub(crate) fn healed<S: Subject>(plan: Plan<S::Settings>, seed: u64) -> (World<S>, String) {
    let mut world = World::<S>::recording(plan, seed).expect("a plan that makes sense");
    sim::run::finish(&mut world);
    let mut changes = since_healed(&world).next().expect("it is healed").changes.iter().map(ToString::to_string);
    let words = changes.find(|words| words.starts_with("RECOVERY PHASE")).expect("a core");
    (world, words)
}
