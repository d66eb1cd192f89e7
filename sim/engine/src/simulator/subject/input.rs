//! What the simulator gives a node: the setup at its start, and one input for each step.

use std::fmt;

use super::Subject;
pub use crate::base::RequestId;
use crate::base::{Choice, NodeId, NodeSet};
use crate::model::plan::Operation;

/// What a node gets at its start, apart from the contents of its disk.
#[derive(Debug)]
pub struct Setup<'a, Settings> {
    /// The id of this node.
    pub node: NodeId,
    /// The number of nodes in the cluster.
    pub nodes: u8,
    /// The voters at the start of the run. The disk may hold a newer configuration.
    pub members: NodeSet,
    /// The time in nanoseconds on the node's own clock.
    pub now_ns: u64,
    /// The configuration that the operator has set.
    pub settings: &'a Settings,
    /// The source of all randomness of this node. Each start of each node has its own.
    pub jitter: Choice,
}

/// What happens to a node in one step.
// With a tag of its own, the compiler knows the variant where it inlines a step. Otherwise the message would share it.
#[repr(u64)]
pub enum Input<S: Subject> {
    /// A message has arrived.
    Receive {
        /// The node that sent it.
        from: NodeId,
        /// The message.
        message: S::Message,
    },
    /// A client's request has arrived. Answer it with at most one [`Outputs::respond`](super::Outputs::respond), now or
    /// in a later step.
    Request {
        /// The id of the request, for the response.
        id: RequestId,
        /// What the client asks for.
        command: S::Command,
    },
    /// An operator asks for something. A node that does not support it, or cannot do it now, ignores it. Report the end
    /// with at most one [`Outputs::end_operation`](super::Outputs::end_operation), now or in a later step. That call is
    /// required for subjects with [`Options::ends_requests`](crate::Options::ends_requests).
    Operate {
        /// What the operator asks for.
        operation: Operation,
    },
    /// The oldest unfinished write is durable now.
    Written,
    /// The node's clock has reached its [deadline](Subject::deadline_ns).
    DeadlineReached,
}

impl<S: Subject> Input<S> {
    /// The same input for another subject with the same messages and commands. Used by a subject that wraps another
    /// one.
    pub fn handed_on<T: Subject<Message = S::Message, Command = S::Command>>(self) -> Input<T> {
        match self {
            Self::Receive { from, message } => Input::Receive { from, message },
            Self::Request { id, command } => Input::Request { id, command },
            Self::Operate { operation } => Input::Operate { operation },
            Self::Written => Input::Written,
            Self::DeadlineReached => Input::DeadlineReached,
        }
    }
}

// Not derived, since `S` itself need be neither `Debug` nor `Clone`.
impl<S: Subject> fmt::Debug for Input<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Receive { from, message } => write!(f, "{from}: {message:?}"),
            Self::Request { id, command } => write!(f, "{id:?}: {command:?}"),
            Self::Operate { operation } => write!(f, "{operation:?}"),
            Self::Written => f.write_str("Written"),
            Self::DeadlineReached => f.write_str("DeadlineReached"),
        }
    }
}

impl<S: Subject> Clone for Input<S> {
    fn clone(&self) -> Self {
        match self {
            Self::Receive { from, message } => Self::Receive { from: *from, message: message.clone() },
            Self::Request { id, command } => Self::Request { id: *id, command: command.clone() },
            Self::Operate { operation } => Self::Operate { operation: *operation },
            Self::Written => Self::Written,
            Self::DeadlineReached => Self::DeadlineReached,
        }
    }
}

/// Displays the index of a client as reports name it: client 0 is `c1`.
pub struct ShownClient(pub u16);

impl fmt::Display for ShownClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "c{}", u32::from(self.0) + 1)
    }
}
