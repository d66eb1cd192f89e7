//! The settings of a simulated cluster, and the `Config` of each server.

use std::time::Duration;

use raft_core::Config;
use serde::{Deserialize, Serialize};
use sim::{NodeId, NodeSet, Setup};

use super::core_id;

/// The settings of all servers of a simulated cluster.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(crate) struct Settings {
    /// The shortest and the longest election timeout, the longest not included.
    pub(crate) election_timeout_ms: (u64, u64),
    pub(crate) heartbeat_ms: u64,
    pub(crate) pre_vote: bool,
    /// Whether leaders may answer reads by a lease.
    pub(crate) has_leases: bool,
    /// A server takes a snapshot after this many entries; `None`: never.
    pub(crate) snapshot_every: Option<u64>,
    /// The servers that have a higher priority than the others.
    pub(crate) preferred: NodeSet,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            election_timeout_ms: (100, 200),
            heartbeat_ms: 40,
            pre_vote: true,
            has_leases: false,
            snapshot_every: None,
            preferred: NodeSet(0),
        }
    }
}

impl Settings {
    pub(crate) fn election_timeout_ns(&self) -> (u64, u64) {
        (self.election_timeout_ms.0 * 1_000_000, self.election_timeout_ms.1 * 1_000_000)
    }

    /// Names every field and has no `..`: a field that a later version adds breaks it.
    pub(super) fn config(&self, setup: &Setup<'_, Self>) -> Config {
        let is_member = setup.members.contains(setup.node);
        let voters = NodeId::all(setup.nodes).filter(|node| is_member && setup.members.contains(*node));
        let (shortest, longest) = self.election_timeout_ms;
        Config {
            id: core_id(setup.node),
            voters: voters.map(core_id).collect(),
            learners: Vec::new(),
            election_timeout: Duration::from_millis(shortest)..Duration::from_millis(longest),
            heartbeat_interval: Duration::from_millis(self.heartbeat_ms),
            pre_vote: self.pre_vote,
            check_quorum: true,
            lease_clock_drift_ppm: self.has_leases.then_some(0),
            priority: u32::from(self.preferred.contains(setup.node)),
            forward_reads: true,
            max_entries_per_append: 16,
            max_bytes_per_append: 1 << 10,
            max_appends_in_flight: 4,
            max_bytes_in_flight: 1 << 12,
            max_uncommitted_bytes: 1 << 12,
            trailing_entries: 2,
            snapshot_chunk_bytes: 16,
            snapshot_bytes_in_flight: 64,
            snapshot_bytes_per_heartbeat: 256,
        }
    }
}
