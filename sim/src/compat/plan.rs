//! The plan, as users build it and as tapes store it.

use serde::{Deserialize, Serialize};

use super::{Heal, TimedFault};
use crate::base::{NodeId, NodeSet};
use crate::schedule::{Clients, DiskPlan, Engine, LinkLatency, Network, PlanError, TimedOperation};

/// What one run is given. Times are nanoseconds of virtual time since the start of the run.
///
/// `{:?}` prints every field. `{:#?}` prints a summary in words: proptest shows a failing case in this format.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Plan<Settings> {
    /// The number of nodes: 1 to 7 for a Raft, and up to 64 for other protocols.
    pub nodes: u8,
    /// The members of the cluster at the start, all of them voters. The other nodes run too, but belong to no cluster
    /// until an operator adds them. A cluster of more than seven nodes has no operators, and this is its first seven.
    pub members: NodeSet,
    /// When the faults end. The run ends then too, unless it has a [recovery phase](Self::heal).
    pub duration_ns: u64,
    /// The configuration of the protocol, the same for all nodes.
    pub settings: Settings,
    /// How the network behaves during the whole run.
    pub network: Network,
    /// The latency of each link while the faults last, ordered by sender, then receiver. Where the list is empty, all
    /// links have [`Network::latency_ns`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkLatency>,
    /// How the disks behave during the whole run.
    pub disk: DiskPlan,
    /// For each node, how much its clock gains in microseconds a second. A negative number is a slow clock.
    pub clock_drift_ppm: Vec<i32>,
    /// How many clients there are, and how often they send requests.
    pub clients: Clients,
    /// The faults, and when each of them strikes.
    pub faults: Vec<TimedFault>,
    /// What an operator asks the cluster to do, and when.
    pub operations: Vec<TimedOperation>,
    /// The phase after the faults, in which the cluster must recover. Where it is `None`, the run ends at
    /// `duration_ns`.
    pub heal: Option<Heal>,
    /// How the next event is chosen.
    #[serde(default)]
    pub engine: Engine,
}

impl<Settings> Plan<Settings> {
    /// Checks everything that the types do not guarantee.
    ///
    /// # Errors
    /// The first field with a value that makes no sense.
    pub fn validate(&self) -> Result<(), PlanError> {
        self.with_settings(()).check()
    }

    /// A copy of the plan with other settings.
    #[must_use]
    pub fn with_settings<T>(&self, settings: T) -> Plan<T> {
        Plan {
            settings,
            nodes: self.nodes,
            members: self.members,
            duration_ns: self.duration_ns,
            network: self.network,
            links: self.links.clone(),
            disk: self.disk,
            clock_drift_ppm: self.clock_drift_ppm.clone(),
            clients: self.clients,
            faults: self.faults.clone(),
            operations: self.operations.clone(),
            heal: self.heal.clone(),
            engine: self.engine,
        }
    }
}

impl Plan<()> {
    fn check(self) -> Result<(), PlanError> {
        self.check_faults()?;
        self.lower(0).validate()
    }

    /// See [`Schedule::remove_node`](crate::schedule::Schedule::remove_node).
    #[cfg_attr(not(feature = "proptest"), expect(dead_code))]
    pub(crate) fn remove_node(&mut self, gone: NodeId) {
        let mut schedule = self.clone().lower(0);
        schedule.remove_node(gone);
        *self = Self::raise(schedule, 0);
    }
}
