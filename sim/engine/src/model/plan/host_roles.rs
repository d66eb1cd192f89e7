//! The roles of hosts, and the groups of hosts for which the faults of a large cluster are drawn.

use super::Plan;
use crate::base::{HostSet, MAX_NODES};

/// The largest number of groups for client hosts, in a cluster of more than seven hosts.
const CLIENT_GROUPS: u8 = 2;

/// Hosts that run the same program.
#[derive(Clone, Debug)]
pub struct HostRole {
    pub name: String,
    pub hosts: HostSet,
    /// The largest number of these hosts that faults may hit in one run. Faults of the network reach all of them.
    pub most_struck: usize,
}

impl<Settings> Plan<Settings> {
    /// The number of nodes for which faults are drawn.
    #[doc(hidden)]
    pub fn groups(&self) -> u8 {
        self.nodes.min(MAX_NODES as u8)
    }

    /// The number of groups that stand for the `client_hosts` hosts with the highest ids.
    #[doc(hidden)]
    pub fn client_groups(&self, client_hosts: u8) -> u8 {
        if self.nodes > self.groups() { client_hosts.min(CLIENT_GROUPS) } else { client_hosts }
    }
}
