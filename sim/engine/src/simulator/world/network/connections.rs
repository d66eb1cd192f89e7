//! Links that keep the order of messages, as TCP connections do
//! ([`keeps_order`](crate::plan::Network::keeps_order)).

use crate::base::NodeId;

/// The connections between all nodes.
///
/// Every message gets a number when it is sent. A receiver accepts the messages of a sender only in ascending order.
#[derive(Clone, Debug)]
pub(crate) struct Connections {
    /// The number of the message that was sent last.
    last_number: u64,
    /// The numbers of the messages under way, by the slots in which the adapter stores them.
    numbers: Vec<u64>,
    /// By sender and receiver: the latest time in ns at which a message sent so far arrives.
    last_arrival_ns: Vec<Vec<u64>>,
    /// By sender and receiver: the lowest number that the receiver still accepts.
    min_accepted: Vec<Vec<u64>>,
}

impl Connections {
    pub(crate) fn new(nodes: u8) -> Box<Self> {
        let zeros = vec![vec![0; nodes.into()]; nodes.into()];
        Box::new(Self { last_number: 0, numbers: Vec::new(), last_arrival_ns: zeros.clone(), min_accepted: zeros })
    }

    /// Called when the message in `slot` is sent, and would arrive at `at_ns`. Returns the time in ns at which it does
    /// arrive: after all messages that were sent on this link before.
    pub(crate) fn sent(&mut self, slot: u32, from: NodeId, to: NodeId, at_ns: u64) -> u64 {
        let slot = slot as usize;
        if slot >= self.numbers.len() {
            self.numbers.resize(slot + 1, 0);
        }
        self.last_number += 1;
        self.numbers[slot] = self.last_number;
        let last_arrival_ns = &mut self.last_arrival_ns[from.index()][to.index()];
        *last_arrival_ns = at_ns.max(*last_arrival_ns + 1);
        *last_arrival_ns
    }

    /// Called when the message in `slot` arrives. Returns false if the message is lost, because its
    /// connection has broken: a later message arrived while something held this one back, or the receiver has crashed.
    pub(crate) fn arrives(&mut self, slot: u32, from: NodeId, to: NodeId) -> bool {
        let Some(&number) = self.numbers.get(slot as usize) else { return true };
        let min_accepted = &mut self.min_accepted[from.index()][to.index()];
        let is_in_order = number >= *min_accepted;
        *min_accepted = number.max(*min_accepted);
        is_in_order
    }

    /// Breaks all connections to `node`, which has crashed. The messages that are under way to it are lost.
    pub(crate) fn break_all_to(&mut self, node: NodeId) {
        for min_accepted in &mut self.min_accepted {
            min_accepted[node.index()] = self.last_number + 1;
        }
    }
}
