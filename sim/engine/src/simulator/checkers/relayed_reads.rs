//! Tells [`linearizable_reads`](super::linearizable_reads) whether an answer can have come from another server.
//!
//! Messages are opaque, so the checker cannot see which one carries an answer. It assumes that a message may carry one
//! if it arrives after the read, and its sender may serve the read or has received such a message itself. If the
//! committed log tells the values of keys, the value in the answer must also be recent enough.

use litemap::LiteMap;

use crate::base::{HostSet, NodeId, PerNode};
use crate::histories::linearizability::{Outcome, Value, Verb};
use crate::simulator::subject::{RequestId, Response, Role};
use crate::simulator::world::{Answered, Arrival, Cluster, Question};

/// Remembers the open reads, and the commands of clients.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Relays {
    /// The reads whose node cannot have got an answer yet.
    waiting: Vec<Read>,
    /// By node: the highest index that it has applied before a crash. Its messages may still be under way.
    applied_earlier: PerNode<u64>,
    /// By digest: the key and the value of each put.
    puts: LiteMap<u64, (u64, Value)>,
    /// Each get and its key, in the order in which clients sent them.
    gets: Vec<(RequestId, u64)>,
}

/// A read that has arrived at `node`.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Read {
    id: RequestId,
    node: NodeId,
    /// The last committed index when the read arrived.
    committed: u64,
    /// The latest term with a leader when the read arrived.
    led: u64,
    /// The nodes that a correct answer can have reached.
    reached: HostSet,
}

impl Relays {
    /// Called when a client sends a request. Records which key it reads or writes.
    pub(super) fn asked(&mut self, cluster: &Cluster, question: &Question) {
        if !cluster.subject.options.has_plain_puts {
            return;
        }
        let Some(access) = question.access else { return };
        match access.verb {
            Verb::Put(value) => _ = self.puts.insert(question.digest, (access.key, value)),
            _ => self.gets.push((question.id, access.key)),
        }
    }

    /// Called when a read arrives. Of several attempts at one node, the first counts.
    pub(super) fn arrived(&mut self, cluster: &Cluster, &Arrival { id, node, is_open_here, .. }: &Arrival) {
        if is_open_here {
            return;
        }
        let committed = cluster.view.committed.durable_index();
        let led = cluster.view.latest_led;
        self.waiting.push(Read { id, node, committed, led, reached: HostSet::default() });
    }

    /// Called when a message arrives. A read stops waiting once a correct answer can have reached its node.
    #[inline(never)]
    pub(super) fn delivered(&mut self, cluster: &Cluster, from: NodeId, to: NodeId) {
        self.waiting.retain_mut(|read| {
            let sender = cluster.seen(from);
            let has_applied = sender.applied_index.max(self.applied_earlier[from]) >= read.committed;
            let is_deposed = sender.role == Role::Leader && sender.term_and_vote.term < read.led;
            let may_serve = has_applied && !is_deposed;
            if may_serve || read.reached.contains(from) {
                read.reached = read.reached.with(to);
            }
            !read.reached.contains(read.node)
        });
    }

    /// Called when `node` crashes, and so loses its open reads.
    pub(super) fn crashed(&mut self, cluster: &Cluster, node: NodeId) {
        self.applied_earlier[node] = self.applied_earlier[node].max(cluster.seen(node).applied_index);
        self.waiting.retain(|read| read.node != node);
    }

    /// Called when `node` has answered read `id`, or given it up.
    pub(super) fn ended(&mut self, node: NodeId, id: RequestId) {
        self.waiting.retain(|read| (read.node, read.id) != (node, id));
    }

    /// True if the answer can have come from a server that had applied the first `committed` entries.
    pub(super) fn can_explain(&self, cluster: &Cluster, answered: &Answered<'_>, committed: u64) -> bool {
        !self.waiting.iter().any(|read| (read.node, read.id) == (answered.node, answered.id))
            && !self.is_stale(cluster, answered, committed)
    }

    /// True if the answer has neither the value after the first `committed` entries, nor a later one.
    fn is_stale(&self, cluster: &Cluster, answered: &Answered<'_>, committed: u64) -> bool {
        let Response::Done { answer, .. } = answered.response else { return false };
        let Some((_, key)) = self.gets.iter().rfind(|(id, _)| *id == answered.id) else { return false };
        let Some(Outcome::Found(found)) = answered.adapter.outcome(answer) else { return false };
        let log = cluster.view.committed.log();
        // Go through the puts of this key, from the latest back to the one that was current when the read arrived.
        for (offset, entry) in log.iter().enumerate().rev() {
            let Some((_, value)) = self.puts.get(&entry.digest).filter(|(written, _)| written == key) else { continue };
            if found == Some(*value) {
                return false;
            }
            // A forwarded put can be in the log twice, and a state machine may skip the copy.
            let is_first_copy = || log[..offset].iter().all(|earlier| earlier.digest != entry.digest);
            if (offset as u64) < committed && is_first_copy() {
                return true;
            }
        }
        false
    }
}
