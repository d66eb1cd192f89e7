//! What the script of a test asks the simulator for.

use super::RunContext;
use crate::base::NodeId;
use crate::schedule::Injection;

#[derive(Clone, Debug)]
#[cfg_attr(not(all(feature = "io", feature = "tokio")), allow(dead_code))]
pub(crate) enum Order {
    /// The client gets [`Signal::GoOn`](super::Signal::GoOn) once the hosts are idle.
    Waits(NodeId),
    /// The script of the client has ended.
    Ends(NodeId),
    /// Injects faults, which last until a script undoes them. A timeline `says` that in the terms of the script.
    Inject { faults: Vec<Injection>, says: String },
    /// Undoes these effects on these hosts, whichever orders have caused them.
    Undo { faults: Vec<Injection>, says: String },
}

impl RunContext {
    /// Leaves an order for the simulator, which takes it after the current event.
    #[cfg(all(feature = "io", feature = "tokio"))]
    pub(crate) fn order(order: Order) {
        Self::with(|context| context.orders.push_back(order));
    }

    /// Removes the oldest order.
    pub(crate) fn take_order() -> Option<Order> {
        Self::with(|context| context.orders.pop_front())
    }
}
