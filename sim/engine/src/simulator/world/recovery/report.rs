//! Collects what all reports of a stall share.

use crate::base::{HostSet, NodeId};
use crate::simulator::subject::{AnyAdapter, AnyNode};
use crate::simulator::texts::{Miss, StalledCluster, WaitingTasks};
use crate::simulator::world::{NEVER, Simulator};

impl Simulator {
    /// Further lines for the finding of a stage that has run out of time: `miss`, and what the nodes are doing. The
    /// `silent` nodes have not responded.
    pub(super) fn describe_stall(&self, adapter: &dyn AnyAdapter, miss: Miss<'_>, silent: HostSet) -> String {
        let is_idle = |node: &NodeId| self.hosts[*node].writes.is_empty() && self.alarms.at_ns[node.index()] == NEVER;
        let stall = StalledCluster {
            idle: self.cluster.members(silent).filter(is_idle).collect(),
            broken_by_scripts: self.hosts_broken_by_scripts(),
            lines: self.frequent_lines(),
            tasks: self.waiting_tasks(adapter, self.recovery.working, silent),
        };
        miss.text(self.bound_ns()) + &stall.text()
    }

    /// The waiting tasks of `nodes`, the `silent` nodes first.
    pub(crate) fn waiting_tasks(&self, adapter: &dyn AnyAdapter, nodes: HostSet, silent: HostSet) -> WaitingTasks {
        let nodes = self.cluster.members(silent).chain(self.cluster.members(nodes.difference(silent)));
        let tasks = |node| self.cluster.node(adapter, node).map(AnyNode::waiting_tasks).unwrap_or_default();
        WaitingTasks {
            headings: self.cluster.subject.platform.stalled_headings,
            by_node: nodes.map(|node| (node, tasks(node))).collect(),
        }
    }
}
