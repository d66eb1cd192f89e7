//! Remembers which event caused each message, write and timer that is under way. Only used while a run is recorded.

use std::collections::{BTreeMap, VecDeque};

use litemap::LiteMap;

use crate::base::NodeId;
use crate::simulator::subject::RequestId;

/// Something that an event can come from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Source {
    /// The plan. No earlier event has caused it.
    Plan,
    /// The message at this position of the world's store of messages.
    Letter(u32),
    /// The deadline of this node.
    Alarm(NodeId),
    /// A write of this node, by its position among the unfinished ones.
    Write(NodeId, usize),
    /// The next action of the client with this index.
    Client(u16),
    /// The request that a client sent.
    Asked(RequestId),
    /// The answer of a node to this request.
    Answered(RequestId),
    /// The fault with this number in the plan, which has been injected.
    Fault(usize),
}

/// For each source, the event that caused it.
#[derive(Clone, Debug, Default)]
pub(super) struct Causes {
    events: BTreeMap<Source, u64>,
    /// For each node, the events that started its unfinished writes, in order.
    writes: LiteMap<NodeId, VecDeque<u64>>,
}

impl Causes {
    /// Records that `event` has caused `source`. A write is appended to its node's list, whatever its position says.
    pub(super) fn set(&mut self, source: Source, event: u64) {
        match source {
            Source::Write(node, _) => self.writes.entry(node).or_default().push_back(event),
            _ => {
                self.events.insert(source, event);
            }
        }
    }

    /// Returns the event that caused `source`. Called when `source` takes effect. Only the entry of a write is removed.
    pub(super) fn take(&mut self, source: Source) -> Option<u64> {
        match source {
            Source::Write(node, place) => self.writes.get_mut(&node)?.remove(place),
            // The entry stays: a message may be delayed and looked up again, and a request can both be answered and
            // given up.
            _ => self.events.get(&source).copied(),
        }
    }

    pub(super) fn writes_are_over(&mut self, node: NodeId) {
        self.writes.remove(&node);
    }
}
