//! The run that the summary recommends to a newcomer.

use sim::{Clients, DiskPlan, Engine, Network, NodeSet, Plan, Scenario};

use super::family::MS;
use crate::cluster_files::Timeouts;
use crate::subjects::CatalogueSubject;

/// The summary of a campaign looks for this name.
const NAME: &str = "intro";

/// Its runs are so short that `replay` prints every event.
pub(super) fn scenario<S: CatalogueSubject>() -> Scenario<S> {
    const NODES: u8 = 3;
    let about = "a run to read: three nodes elect a leader and commit one request, without faults";
    let mut scenario = Scenario::new(NAME, about, &[], |_| Plan {
        nodes: NODES,
        members: NodeSet::all(NODES),
        duration_ns: 350 * MS,
        settings: S::bench_settings(Timeouts { election_ms: (150, 300), heartbeat_ms: 75 }),
        network: Network { latency_ns: (MS, 5 * MS), ..Network::default() },
        links: Vec::new(),
        disk: DiskPlan::default(),
        clock_drift_ppm: vec![0; usize::from(NODES)],
        clients: Clients::Open { every_ns: 320 * MS },
        faults: Vec::new(),
        operations: Vec::new(),
        heal: None,
        engine: Engine::Time,
    });
    scenario.features.clear();
    scenario
}
