//! What the script of a test asks the simulator for.

use super::RunContext;
use crate::base::{HostSet, NodeId};
use crate::model::plan::Fault;

/// A request of a script to the simulator.
#[derive(Clone, Debug)]
pub enum Order {
    /// The client gets [`Signal::GoOn`](super::Signal::GoOn) once the hosts are idle.
    Waits(NodeId),
    /// The script of the client has ended.
    Ends(NodeId),
    /// Injects faults, which last until a script undoes them. `says` is the text for the timeline.
    Inject { faults: Vec<Fault>, says: String },
    /// Undoes these effects on these hosts, whichever orders have caused them.
    Undo { faults: Vec<Fault>, says: String },
}

/// The latency or the loss of the links between two sides, in both directions.
#[derive(Clone, Copy, Debug)]
pub struct LinkSetting {
    pub sides: (HostSet, HostSet),
    pub latency_ns: Option<u64>,
    pub loss_ppm: Option<u32>,
}

impl LinkSetting {
    pub(crate) fn covers(&self, from: NodeId, to: NodeId) -> bool {
        let (one, other) = self.sides;
        one.contains(from) && other.contains(to) || one.contains(to) && other.contains(from)
    }
}

impl RunContext {
    /// Leaves an order for the simulator, which takes it after the current event.
    pub fn order(order: Order) {
        Self::with(|context| context.orders.push_back(order));
    }

    /// Removes the oldest order.
    pub(crate) fn take_order() -> Option<Order> {
        Self::with(|context| context.orders.pop_front())
    }
}
