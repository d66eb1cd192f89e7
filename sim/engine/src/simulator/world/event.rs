//! The events of a run. A node's deadline is an event too, but it is not listed here: the simulator keeps deadlines
//! apart.

use std::fmt;

use crate::base::NodeId;
use crate::simulator::subject::{Command, RequestId, Response};
use crate::simulator::world::Letter;

/// Something that happens in a run, apart from a node's deadline.
// With a tag of its own, the kind of an event need not be decoded from a field.
#[derive(Clone, Debug)]
#[repr(u8)]
pub enum Event {
    /// A message arrives. `kind` is its type, an index into [`Subject::MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    Deliver { from: NodeId, to: NodeId, kind: u8, letter: Letter },
    /// A stale copy of a message arrives, long after the message itself.
    DeliverStaleCopy { from: NodeId, to: NodeId, kind: u8, letter: Letter },
    /// A write completes. Ignored if the node has gone down since its `incarnation`, or if the event does not belong to
    /// the current [`write_generation`](super::nodes::host::Host::write_generation).
    Written { node: NodeId, incarnation: u32, generation: u32 },
    /// A client's request arrives at a node.
    // The request is boxed, as is the response below. Few events have one, and every event is as large as the largest
    // kind.
    Request {
        to: NodeId,
        /// How often the client has sent this request before.
        attempt: u16,
        request: Box<ClientRequest>,
    },
    /// The answer to a request arrives at the client.
    Response { id: RequestId, response: Box<Response<AnswerText>> },
    /// It is time for a client to send its next request.
    ClientWakes { client: u16 },
    /// A client has waited long enough for the answer to this attempt. The first attempt has the number 1.
    RequestTimesOut { id: RequestId, attempt: u32 },
    /// A fault of the plan is due. It is injected, or begins to wait for its trigger.
    FaultStarts { fault: usize },
    /// A fault's wait for its trigger times out.
    FaultStopsWaiting { fault: usize },
    /// A fault is injected after it has waited for its trigger.
    FaultStrikes { fault: usize },
    /// A fault is over.
    FaultEnds { fault: usize },
    /// One of the nodes of a [`CrashTogether`](crate::faults::Effect::CrashTogether) restarts.
    NodeRestarts { fault: usize, node: NodeId },
    /// An operator asks for an operation of the plan.
    OperatorAsks { operation: usize },
}

/// A client's request on its way to a node.
#[derive(Clone, Debug)]
pub struct ClientRequest {
    pub(super) id: RequestId,
    pub(super) command: Command,
}

/// The `Debug` text of an answer. Empty unless the run is recorded.
#[derive(Clone)]
pub struct AnswerText(pub(super) String);

impl fmt::Debug for AnswerText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Event {
    /// The node that must handle the event. While this node is paused, the event waits.
    pub(super) fn receiver(&self) -> Option<NodeId> {
        match self {
            Self::Deliver { to, .. } | Self::DeliverStaleCopy { to, .. } | Self::Request { to, .. } => Some(*to),
            Self::Written { node, .. } => Some(*node),
            _ => None,
        }
    }

    /// What timelines call an event that waits for a paused node.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Deliver { .. } | Self::DeliverStaleCopy { .. } => "a message",
            Self::Written { .. } => "a write",
            Self::Request { .. } => "a request",
            _ => "an event",
        }
    }

    /// The [`trace_tag`](Self::trace_tag) of a [`Deliver`](Self::Deliver).
    #[inline]
    pub(super) fn delivery_tag(from: NodeId, to: NodeId, kind: u8) -> u64 {
        1 << 32 | u64::from(from.0) << 16 | u64::from(to.0) << 8 | u64::from(kind)
    }

    /// The number that stands for the event in the trace hash, in addition to its time and its effects.
    ///
    /// The bits from 32 up number the kind of event, and the lower bits hold its main fields. Fields may overlap, since
    /// nothing decodes a tag. Changing a tag changes the trace hashes.
    pub(super) fn trace_tag(&self) -> u64 {
        match self {
            Self::Deliver { from, to, kind, .. } => Self::delivery_tag(*from, *to, *kind),
            Self::Written { node, incarnation, .. } => 2 << 32 | u64::from(node.0) << 24 | u64::from(*incarnation),
            Self::Request { to, request, .. } => 3 << 32 | u64::from(to.0) << 24 | u64::from(request.id.client),
            Self::Response { id, .. } => 4 << 32 | u64::from(id.client) << 16 | u64::from(id.number),
            Self::ClientWakes { client } => 5 << 32 | u64::from(*client),
            Self::RequestTimesOut { id, .. } => 6 << 32 | u64::from(id.client) << 16 | u64::from(id.number),
            Self::FaultStarts { fault } => 7 << 32 | *fault as u64,
            Self::FaultEnds { fault } => 8 << 32 | *fault as u64,
            Self::OperatorAsks { operation } => 9 << 32 | *operation as u64,
            Self::DeliverStaleCopy { from, to, kind, .. } => {
                10 << 32 | u64::from(from.0) << 16 | u64::from(to.0) << 8 | u64::from(*kind)
            }
            Self::NodeRestarts { fault, node } => 12 << 32 | u64::from(node.0) << 24 | *fault as u64,
            Self::FaultStopsWaiting { fault } => 13 << 32 | *fault as u64,
            Self::FaultStrikes { fault } => 11 << 32 | *fault as u64,
        }
    }
}
