//! Tells [`linearizable_reads`](super::linearizable_reads) whether an answer can have come from another server.
//!
//! No message says that it carries an answer. So any message counts that arrives after the read, from a server that may
//! serve the read itself or has got such a message. Where the committed log gives the values of keys, the answer must
//! also be recent enough.

use litemap::LiteMap;

use crate::base::{HostSet, NodeId, PerNode};
use crate::linearizability::{Outcome, Value, Verb};
use crate::subject::{RequestId, Response, Role};
use crate::world::{Answered, Arrival, Cluster, Envelope, Question};

/// Remembers the open reads, and the commands of clients.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Relays {
    /// The reads whose node cannot have got an answer yet.
    waiting: Vec<Read>,
    /// By node: the highest index that it has applied before a crash. Its messages may still be under way.
    applied_earlier: PerNode<u64>,
    /// By digest: the key and the value of each put.
    puts: LiteMap<u64, (u64, Value)>,
    /// Each get and its key, the latest last.
    gets: Vec<(RequestId, u64)>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct Read {
    id: RequestId,
    node: NodeId,
    /// The last committed index and the latest term with a leader, when it arrived.
    committed: u64,
    led: u64,
    /// The nodes that a right answer can have reached.
    reached: HostSet,
}

impl Relays {
    pub(super) fn asked(&mut self, cluster: &Cluster, question: &Question) {
        let Some(access) = question.access.filter(|_| cluster.subject.options.has_plain_puts) else { return };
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
        let (committed, led) = (cluster.view.committed.durable_index(), cluster.view.latest_led);
        self.waiting.push(Read { id, node, committed, led, reached: HostSet::default() });
    }

    #[inline(never)]
    pub(super) fn delivered(&mut self, cluster: &Cluster, &Envelope { from, to, .. }: &Envelope) {
        self.waiting.retain_mut(|read| {
            let sender = cluster.seen(from);
            let has_applied = sender.applied_index.max(self.applied_earlier[from]) >= read.committed;
            let is_deposed = sender.role == Role::Leader && sender.term_and_vote.term < read.led;
            if has_applied && !is_deposed || read.reached.contains(from) {
                read.reached = read.reached.with(to);
            }
            !read.reached.contains(read.node)
        });
    }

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
        for (place, entry) in log.iter().enumerate().rev() {
            let Some((_, value)) = self.puts.get(&entry.digest).filter(|(written, _)| written == key) else { continue };
            if found == Some(*value) {
                return false;
            }
            // A forwarded put can be in the log twice, and a state machine may skip the copy.
            if (place as u64) < committed && log[..place].iter().all(|earlier| earlier.digest != entry.digest) {
                return true;
            }
        }
        false
    }
}
