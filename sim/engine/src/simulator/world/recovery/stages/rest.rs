//! Finds tasks that spin for ever. A spinning task may be polling for a message or a timer, so if a node has been busy
//! since the faults, the run goes on until that node is idle. A node that has been idle once is not checked: it may be
//! polling for the next request, and no more requests come.

use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, POLLS_TO_REST};
use crate::simulator::texts::Detail;
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::runner::{Poll, Stage};

/// A node may stay busy for the bound, but at least for this time in ns and for [`POLLS_TO_REST`] polls.
const SHORTEST_LIMIT_NS: u64 = 60_000_000_000;
/// The time in ns between two looks at the busy nodes.
const LOOKS_EVERY_NS: u64 = 100_000_000;

#[derive(Clone, Debug)]
struct Rest {
    began_ns: u64,
}

pub(super) fn begin(sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
    let began_ns = sim.cluster.now_ns;
    match sim.recovery.condition.is_some().then(|| sim.find_restless(adapter)).flatten() {
        Some(_) => Poll::begins(Rest { began_ns }, began_ns + LOOKS_EVERY_NS),
        None => Poll::NotDue,
    }
}

impl Stage for Rest {
    fn after_event(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        sim.watch_condition(adapter)
    }

    fn time_is_up(&mut self, sim: &mut Simulator, adapter: &mut dyn AnyAdapter) -> Poll {
        if let Some(poll) = sim.wait_for_condition(adapter) {
            return poll;
        }
        let Some(node) = sim.find_restless(adapter) else { return Poll::Done };
        let now_ns = sim.cluster.now_ns;
        let limit_ns = sim.bound_ns().max(SHORTEST_LIMIT_NS);
        let (_, polls, tasks) = sim.busy_tasks(adapter, node).unwrap_or_default();
        if now_ns - self.began_ns < limit_ns || polls < POLLS_TO_REST {
            return Poll::WakeAt(now_ns + LOOKS_EVERY_NS);
        }
        let more = Detail::Restless { limit_ns, tasks: &tasks }.text();
        Poll::Missed(Finding::Restless { node, more }.boxed())
    }
}

impl Simulator {
    /// The working nodes that are busy, each with the local time at which it became busy.
    pub(super) fn busy_nodes(&self, adapter: &dyn AnyAdapter) -> Vec<(NodeId, u64)> {
        let nodes = self.cluster.members(self.recovery.working);
        nodes.filter_map(|node| Some((node, self.busy_tasks(adapter, node)?.0))).collect()
    }

    /// If `node` is busy: the local time at which it became busy, the number of polls since, and the busy tasks.
    fn busy_tasks(&self, adapter: &dyn AnyAdapter, node: NodeId) -> Option<(u64, u32, Vec<String>)> {
        self.cluster.node(adapter, node)?.busy_tasks(self.cluster.local_ns(node))
    }

    /// Forgets the nodes that have been idle meanwhile, and returns one that has not.
    fn find_restless(&mut self, adapter: &dyn AnyAdapter) -> Option<NodeId> {
        let busy = self.busy_nodes(adapter);
        let restless = &mut self.condition().restless;
        restless.retain(|node| busy.contains(node));
        restless.first().map(|(node, _)| *node)
    }
}
