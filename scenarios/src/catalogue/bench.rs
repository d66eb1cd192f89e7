//! The fixed workload that `raft-sim bench` measures. Every subject can run it, so that their speeds can be compared.

use sim::faults::{Effect, Fault, Step};
use sim::{Choice, Clients, FaultClass, Network, NodeSet, Plan, Scenario};

use super::family::MS;
use crate::cluster_files::Timeouts;
use crate::subjects::CatalogueSubject;

/// The name of the scenario that runs the workload.
const NAME: &str = "bench";

/// The workload as a scenario that users can choose by name. Each run lasts one virtual minute. `raft-sim bench` does
/// not use it, but calls [`bench_plan`].
pub(super) fn scenario<S: CatalogueSubject>() -> Scenario<S> {
    let mut scenario = Scenario::new(
        NAME,
        "the fixed workload that `raft-sim bench` measures",
        &[FaultClass::Loss, FaultClass::Partition],
        |choice| bench_plan::<S>(choice, 60_000),
    );
    // The workload is made for no subject in particular, so no feature of a subject is required.
    scenario.features.clear();
    scenario
}

/// The plan of the fixed workload, for a run of `duration_ms`.
///
/// It has 5 nodes, latencies from 1 to 10 ms, 1 % loss, heartbeats every 20 ms, and election timeouts from 100 to
/// 200 ms. A client sends the leader a command every 5 ms. A partition splits the cluster in two for 500 ms every 2 s.
/// Disk writes take no time. Only the sides of the partitions are drawn.
#[must_use]
pub fn bench_plan<S: CatalogueSubject>(choice: &mut Choice, duration_ms: u64) -> Plan<S::Settings> {
    const NODES: u8 = 5;
    let split = |at_ns| {
        let side = NodeSet(choice.within((1, (1 << NODES) - 2)) as u8);
        Step::at(at_ns, Fault::new(side, Effect::Partition { peers: None }, 500 * MS))
    };
    let faults =
        (1..).map(|number| number * 2_000 * MS).take_while(|at_ns| *at_ns < duration_ms * MS).map(split).collect();
    Plan {
        duration_ns: duration_ms * MS,
        network: Network { latency_ns: (MS, 10 * MS), loss_ppm: 10_000, ..Network::default() },
        clients: Clients::Open { every_ns: 5 * MS },
        steps: faults,
        ..Plan::new(NODES, S::bench_settings(Timeouts { election_ms: (100, 200), heartbeat_ms: 20 }))
    }
}
