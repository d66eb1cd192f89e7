//! The run that the summary recommends to a newcomer.

use sim::{Clients, Network, Plan, Scenario};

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
        duration_ns: 350 * MS,
        network: Network { latency_ns: (MS, 5 * MS), ..Network::default() },
        clients: Clients::Open { every_ns: 320 * MS },
        ..Plan::new(NODES, S::bench_settings(Timeouts { election_ms: (150, 300), heartbeat_ms: 75 }))
    });
    scenario.features.clear();
    scenario
}
