//! The snapshot that a cluster begins with. It counts as committed, although no log has had its entries.

use super::{Link, View};
use crate::base::NodeId;
use crate::simulator::subject::LogEntry;
use crate::simulator::world::facts::Change;

/// The view keeps each entry once for each node, so a longer snapshot would take too much memory.
const MAX_ENTRIES: u64 = 100_000;

impl View {
    /// True if the node of `change` has its new snapshot from its start or on its disk, and the cluster has had neither
    /// a leader nor an entry.
    pub(crate) fn is_first_snapshot(&self, change: &Change) -> bool {
        let node = change.node;
        let index = change.now.snapshot_index;
        self.links.is_empty()
            && (self.leaders.is_empty() || change.is_elected && index == self.nodes[node].found_snapshot)
            && (1..=MAX_ENTRIES).contains(&index)
            && [self.nodes[node].found_snapshot, change.adapter.disk(node).state().snapshot_index].contains(&index)
    }

    /// Commits empty entries of `term` up to `last_index`, which stand in for those of the snapshot of `node`.
    pub(crate) fn commit_first_snapshot(&mut self, node: NodeId, term: u64, last_index: u64) {
        let entry = LogEntry { term, digest: LogEntry::NO_COMMAND };
        for index in 1..=last_index {
            self.links.add(index, Link { entry, previous_term: if index == 1 { 0 } else { term }, node });
            self.committed.push(entry);
        }
    }
}
