//! Tasks that spin beside others that wait. They may be polling for a message or a timer, so if a node has been busy
//! for the whole healed phase, the run goes on until that node comes to rest. A node that has had a break is left alone: it may
//! be polling for the next request, and none comes any more.

use crate::base::{HostSet, NodeId};
use crate::subject::{AnyAdapter, POLLS_TO_REST};
use crate::world::{Observer, Simulator};

/// A node may stay busy for the bound, and at least for this time in ns and for [`POLLS_TO_REST`].
const SHORTEST_LIMIT_NS: u64 = 60_000_000_000;
/// The time in ns between two looks at the busy nodes.
const LOOKS_EVERY_NS: u64 = 100_000_000;

/// The nodes that have had no rest in this phase.
#[derive(Clone, Debug)]
pub(super) struct Restless {
    /// Each with the time on its clock, in ns, since which it is busy.
    nodes: Vec<(NodeId, u64)>,
    /// When the cluster had done everything else, in ns. `None` until then.
    awaited_since_ns: Option<u64>,
}

impl Restless {
    /// Begins to watch the [`busy`](Simulator::busy_nodes) nodes.
    pub(super) fn new(busy: Vec<(NodeId, u64)>) -> Self {
        Self { nodes: busy, awaited_since_ns: None }
    }
}

impl<O: Observer> Simulator<O> {
    /// Those of `nodes` that are busy, each with the time on its clock since when.
    pub(super) fn busy_nodes(&self, adapter: &dyn AnyAdapter, nodes: HostSet) -> Vec<(NodeId, u64)> {
        self.cluster.members(nodes).filter_map(|node| Some((node, self.busy_tasks(adapter, node)?.0))).collect()
    }

    fn busy_tasks(&self, adapter: &dyn AnyAdapter, node: NodeId) -> Option<(u64, u32, Vec<String>)> {
        self.cluster.node(adapter, node)?.busy_tasks(self.cluster.local_ns(node))
    }

    /// Called when the cluster has done everything else. Returns true if the run goes on, because a node is still busy.
    pub(super) fn waits_for_rest(&mut self, adapter: &dyn AnyAdapter) -> bool {
        let Some(nodes) = self.recovery.as_ref().map(|recovery| recovery.nodes) else { return false };
        let (now_ns, busy) = (self.cluster.now_ns, self.busy_nodes(adapter, nodes));
        let Some(recovery) = &mut self.recovery else { return false };
        let restless = &mut recovery.restless;
        restless.nodes.retain(|node| busy.contains(node));
        let Some(&(node, _)) = restless.nodes.first() else { return false };
        let limit_ns = recovery.bound_ns.max(SHORTEST_LIMIT_NS);
        let awaited_ns = now_ns - *restless.awaited_since_ns.get_or_insert(now_ns);
        let (_, polls, tasks) = self.busy_tasks(adapter, node).unwrap_or_default();
        if awaited_ns < limit_ns || polls < POLLS_TO_REST {
            self.ends_ns = now_ns + LOOKS_EVERY_NS;
            return true;
        }
        self.fail_to_rest(node, &tasks, limit_ns);
        false
    }
}
