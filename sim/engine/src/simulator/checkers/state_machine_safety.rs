//! State Machine Safety (Figure 3): if a server has applied a log entry at a given index to its state machine, no
//! other server will ever apply a different log entry for the same index.
//!
//! An entry is checked as soon as a server believes that it is committed, since the server may apply it at any time
//! from then on.

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::{Finding, rules};
use crate::simulator::subject::LogEntry;
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Appended, Checked, Cluster, Observer};

const NAME: &str = "state_machine_safety";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "no two servers commit or apply different entries at the same index; a server keeps the entries that it \
               has committed, and applies no others",
)
.source("Raft paper, section 5.4.3 and figure 3")
.needs(&[Part::State])];

/// Checks that `node` keeps all entries that it has committed. These are the entries up to `committed`, and its log
/// now ends at `last`.
///
/// # Errors
/// If the node has removed some of these entries.
#[inline]
pub(super) fn check_kept(node: NodeId, committed: u64, last: u64) -> Checked {
    if committed <= last {
        return Ok(());
    }
    Err(Finding::DropsCommitted { node, from: last + 1 }.boxed())
}

/// Checks the order of three indexes that `node` shows: of the last entry that it has applied, of the last one that
/// it has committed, and of the last one in its log.
///
/// # Errors
/// If `applied <= committed <= last` does not hold.
#[inline]
pub(super) fn check_indexes(node: NodeId, applied: u64, committed: u64, last: u64) -> Checked {
    if applied <= committed && committed <= last {
        return Ok(());
    }
    Err(Finding::IndexesOutOfOrder { node, applied, committed, last }.boxed())
}

/// Checks that `entry`, which `node` has committed at `index`, is the entry `known`, which was committed there before.
/// `earlier` describes that earlier commit for the finding.
///
/// # Errors
/// If the two differ.
pub(super) fn check_same_entry(
    node: NodeId,
    index: u64,
    entry: LogEntry,
    known: LogEntry,
    earlier: impl FnOnce() -> Finding,
) -> Checked {
    rules::same_commit(node, index, (entry.term, entry.digest), (known.term, known.digest), earlier)
}

/// Names a server other than `node` that has committed `known` at `index`, if one still shows that. The leader of the
/// entry's term comes first, since it is usually the first to commit it.
#[cold]
fn who_committed(cluster: &Cluster, node: NodeId, index: u64, known: LogEntry) -> Finding {
    let has_committed = |other: &NodeId| {
        *other != node
            && cluster.seen(*other).commit_index >= index
            && cluster.view.nodes[*other].log.get(index as usize - 1) == Some(&known)
    };
    let leader = cluster.view.leaders.get(&known.term).copied();
    match leader.into_iter().chain(NodeId::all(cluster.view.servers)).find(has_committed) {
        Some(other) => Finding::CommittedBy { other, known: known.term },
        None => Finding::CommittedBefore { known: known.term },
    }
}

/// The checker. The view has the committed log.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    #[inline]
    fn appended(&mut self, cluster: &Cluster, change: &Change, appended: &Appended) -> Checked {
        let &Appended { index, entry, .. } = appended;
        if index > change.before.commit_index {
            return Ok(());
        }
        // The node replaces an entry that it believed to be committed. The new entry must be the committed one.
        let Some(known) = cluster.view.committed.at(index) else { return Ok(()) };
        check_same_entry(change.node, index, entry, known, || Finding::Overwritten { known: known.term })
    }

    #[inline]
    fn log_recorded(&mut self, _: &Cluster, change: &Change) -> Checked {
        let Change { node, before, now, .. } = change;
        check_kept(*node, before.commit_index, now.last_index)
    }

    #[inline]
    fn committed(&mut self, cluster: &Cluster, change: &Change, index: u64, entry: LogEntry) -> Checked {
        let Some(known) = cluster.view.committed.at(index) else { return Ok(()) };
        check_same_entry(change.node, index, entry, known, || who_committed(cluster, change.node, index, known))
    }

    #[inline]
    fn stepped(&mut self, _: &Cluster, change: &Change) -> Checked {
        let Change { node, now, .. } = change;
        check_indexes(*node, now.applied_index, now.commit_index, now.last_index)
    }
}
