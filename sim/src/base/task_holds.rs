//! Which tasks the faults of a run hold up next. `program/tokio/holds.rs` does it, and finds this among the lent
//! [`Points`](super::Points).

use super::{NodeId, NodeSet};

/// What [`Fault::HoldTasks`](crate::faults::Fault::HoldTasks) asks of one node.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(not(all(feature = "tokio", tokio_unstable)), allow(dead_code))]
pub(crate) struct TaskHold {
    pub(crate) polls: u64,
    pub(crate) after: u8,
    pub(crate) each_ns: u64,
    /// The number of holds that are still to come.
    pub(crate) times: u32,
}

/// The holds of all nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct TaskHolds {
    coming: Vec<(NodeId, TaskHold)>,
}

#[cfg_attr(not(all(feature = "tokio", tokio_unstable)), allow(dead_code))]
impl TaskHolds {
    /// Replaces the holds that are still to come on `nodes`.
    pub(crate) fn set(&mut self, nodes: NodeSet, hold: TaskHold) {
        self.coming.retain(|(node, _)| !nodes.contains(*node));
        self.coming
            .extend(NodeId::all(super::MAX_NODES as u8).filter(|node| nodes.contains(*node)).map(|node| (node, hold)));
    }

    pub(crate) fn clear(&mut self) {
        self.coming.clear();
    }

    /// The next hold on `node`.
    pub(crate) fn next(&self, node: NodeId) -> Option<TaskHold> {
        self.coming.iter().find(|(at, hold)| *at == node && hold.times > 0).map(|(_, hold)| *hold)
    }

    /// Called when the [next](Self::next) hold on `node` has begun.
    pub(crate) fn count(&mut self, node: NodeId) {
        self.coming.iter_mut().filter(|(at, _)| *at == node).for_each(|(_, hold)| hold.times -= 1);
    }
}
