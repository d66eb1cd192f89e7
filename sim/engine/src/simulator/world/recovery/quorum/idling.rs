//! Warns of an idle cluster whose disks or logs never come to rest.

use super::super::stages::STABLE_FOR;
use crate::base::{NodeId, PerNode};
use crate::model::findings::Finding;
use crate::simulator::world::Simulator;

/// After the last reply, the members have this many timeouts to finish their work, such as a compaction.
const WINDING_DOWN: u64 = STABLE_FOR / 3;

/// The time since the last reply to a client.
#[derive(Clone, Debug)]
pub(super) struct Idling {
    /// When the members should be at rest, in ns.
    rests_ns: u64,
    /// The [work](work_of) of each node at that time. `None` before it.
    work: Option<Box<PerNode<u64>>>,
}

/// A number that rises with each write of `node`. If its disk shows nothing, it rises with each entry of its log.
fn work_of(sim: &Simulator, node: NodeId) -> u64 {
    match sim.furthest[node].writes {
        0 => sim.cluster.seen(node).last_index,
        writes => writes,
    }
}

impl Idling {
    pub(super) fn begin(sim: &Simulator) -> Self {
        Self { rests_ns: sim.cluster.now_ns + WINDING_DOWN * sim.timeout_ns(), work: None }
    }

    /// Called after each event.
    #[inline]
    pub(super) fn watch(&mut self, sim: &Simulator) {
        if self.work.is_none() && sim.cluster.now_ns >= self.rests_ns {
            let work = self.work.insert(Box::default());
            sim.working_nodes().iter().for_each(|node| work[node] = work_of(sim, node));
        }
    }

    /// Names a member that has worked in each timeout of its rest, on average.
    pub(super) fn find_restless(&self, sim: &Simulator, leader: NodeId) -> Option<Finding> {
        let (before, timeouts) = (self.work.as_ref()?, (sim.cluster.now_ns - self.rests_ns) / sim.timeout_ns().max(1));
        let mut counts =
            sim.working_members(leader).map(|node| (node, work_of(sim, node).saturating_sub(before[node])));
        let (node, count) = counts.find(|(_, count)| timeouts >= WINDING_DOWN && *count >= timeouts)?;
        Some(Finding::NeverRests { node, count, timeouts })
    }
}
