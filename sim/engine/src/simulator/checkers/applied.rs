//! Every state machine applies the committed log: each entry once, in order (§5.3). Where the subject
//! [declares it](crate::Options::applies_only_durable), a node applies only entries that are on its own disk.

use super::{Definition, Part};
use crate::base::{NodeId, push_to_long_list};
use crate::model::findings::Finding;
use crate::simulator::subject::{AppliedDigest, LogEntry};
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, Observer, SnapshotChange};

const NAME: &str = "applied";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "a state machine applies the committed log, each entry once, in order; if declared, only entries that \
               are durable on its own server",
)
.source("Raft paper, figure 2")
.needs(&[Part::Applied])
.needs_all_entries()];

/// Checks that `node` has applied only entries that are on its disk. It has applied all entries up to `index`, and the
/// log on its disk ends at `last_durable`.
///
/// # Errors
/// If the node has applied an entry that is not on its disk.
#[inline]
pub(super) fn check_durable(node: NodeId, index: u64, last_durable: u64) -> Checked {
    if index <= last_durable {
        return Ok(());
    }
    Err(Finding::AppliedBeyondDisk { node, index, last: last_durable }.boxed())
}

/// Remembers the digest that a state machine must have after each committed entry.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Applied {
    /// The digest after the first entry, after the second one, and so on.
    after: Vec<AppliedDigest>,
}

impl Applied {
    /// Adds the next entry of the committed log.
    pub(super) fn record_committed(&mut self, entry: LogEntry) {
        let mut digest = self.after.last().copied().unwrap_or_default();
        digest.give(entry.digest);
        push_to_long_list(&mut self.after, digest);
    }

    /// Checks that the state machine of `node` was given exactly the committed log up to `index`. `digest` is the
    /// digest of everything that it has applied.
    ///
    /// # Errors
    /// If it was given anything else.
    #[inline]
    pub(super) fn check_given(&self, node: NodeId, index: u64, digest: AppliedDigest) -> Checked {
        let expected = match index {
            0 => Some(AppliedDigest::default()),
            _ => self.after.get((index - 1) as usize).copied(),
        };
        if expected == Some(digest) {
            return Ok(());
        }
        Err(Finding::AppliedOtherLog { node, index }.boxed())
    }
}

pub(super) use Applied as Checker;

impl Observer for Applied {
    fn lone_commit_lost(&mut self, last: u64) {
        self.after.truncate(last as usize);
    }

    fn snapshot_changed(&mut self, _: &Cluster, change: &Change, snapshot: &SnapshotChange) -> Checked {
        if snapshot.is_first {
            // The cluster starts from this snapshot, whose entries are unknown. So trust the digest that the node
            // reports, and use it for each index in the snapshot.
            let digest = change.now.applied.unwrap_or_default();
            self.after = vec![digest; change.now.snapshot_index as usize];
        }
        Ok(())
    }

    #[inline]
    fn committed(&mut self, cluster: &Cluster, _: &Change, index: u64, entry: LogEntry) -> Checked {
        // This is also called for an entry that differs from the one already committed at `index`. Such an entry is
        // left out.
        if cluster.view.committed.at(index).is_none() {
            self.record_committed(entry);
        }
        Ok(())
    }

    #[inline]
    fn stepped(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        let Change { node, now, .. } = change;
        if change.applies
            && let Some(digest) = now.applied
        {
            self.check_given(*node, now.applied_index, digest)?;
        }
        if !cluster.subject.options.applies_only_durable || now.applied_index <= cluster.view.nodes[*node].durable_index
        {
            return Ok(());
        }
        // The node may have started from a snapshot that is only in the page cache.
        let found_snapshot = cluster.view.nodes[*node].found_snapshot;
        let last_on_disk = change.adapter.disk(*node).state().last_index;
        check_durable(*node, now.applied_index, found_snapshot.max(last_on_disk))
    }
}
