//! Log Matching (Figure 3): if two logs contain an entry with the same index and term, then the logs are
//! identical in all entries up through that index.
//!
//! By induction this holds if, in all logs of the whole run, an index and a term determine the entry there and the term
//! of the entry before it. So one look-up is enough for each entry that a node appends.

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::{Finding, rules};
use crate::simulator::subject::{AnyNode, LogEntry};
use crate::simulator::world::facts::Change;
use crate::simulator::world::view::Link;
use crate::simulator::world::{Appended, Checked, Cluster, Observer};

const NAME: &str = "log_matching";

pub(super) const DEFINITIONS: &[Definition] = &[Definition::new(
    NAME,
    "if two logs have an entry with the same index and term, they are identical up to that index; a server \
               reports its log and each change of it correctly",
)
.source("Raft paper, section 5.3 and figure 3")
.needs(&[Part::State])];

/// Checks that two logs have the same entry at `index`, and the same term before it. One log has `link`, and another
/// has had `known`, which is of the same term.
///
/// # Errors
/// If the two differ.
#[inline]
pub(super) fn check_same_link(index: u64, link: Link, known: Link) -> Checked {
    debug_assert_eq!(link.entry.term, known.entry.term, "the caller looks `known` up by index and term");
    let (nodes, at) = ((link.node, known.node), (index, link.entry.term));
    rules::same_entry(nodes, at, (link.entry.digest, known.entry.digest))?;
    rules::same_predecessor(nodes, at, (link.previous_term, known.previous_term))
}

/// Checks that `node` has not changed its entry at `index` without reporting it. `entry` is the entry that it reported
/// last, and `shown` the one that it shows now.
///
/// # Errors
/// If the two differ.
#[inline]
pub(super) fn check_unchanged(node: NodeId, index: u64, entry: LogEntry, shown: Option<LogEntry>) -> Checked {
    if shown == Some(entry) {
        return Ok(());
    }
    Err(Finding::ChangedEntry { node, index }.boxed())
}

/// Returns `shown`, the entry that `node` shows at `index` of its log. The log ends at `last`.
///
/// # Errors
/// If the node shows no entry there.
#[inline]
pub(super) fn check_present(node: NodeId, index: u64, last: u64, shown: Option<LogEntry>) -> Checked<LogEntry> {
    shown.ok_or_else(|| Finding::MissingEntry { node, last, index }.boxed())
}

/// The checker. The view of the cluster remembers every entry that a log has had.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker {
    /// True once a log has had entries that the view could not record. The run ends there, unless this checker or
    /// `snapshots` is switched off.
    pub(super) has_missed_entries: bool,
}

impl Observer for Checker {
    #[inline]
    fn appended(&mut self, _: &Cluster, change: &Change, appended: &Appended) -> Checked {
        let &Appended { index, entry, previous_term, known, .. } = appended;
        match known {
            None => Ok(()),
            Some(known) => check_same_link(index, Link { entry, previous_term, node: change.node }, known),
        }
    }

    #[inline]
    fn log_recorded(&mut self, cluster: &Cluster, change: &Change) -> Checked {
        // The view has the log up to the first entry that the node does not show.
        let recorded = cluster.view.nodes[change.node].log.len() as u64;
        if recorded >= change.now.last_index {
            return Ok(());
        }
        self.has_missed_entries = true;
        // The missing entries are in a snapshot. The checker `snapshots` reports that.
        if recorded < change.now.snapshot_index {
            return Ok(());
        }
        // The node shows no entry at the next index, so this fails.
        check_present(change.node, recorded + 1, change.now.last_index, None).map(|_| ())
    }

    fn ended(&mut self, cluster: &Cluster, node: NodeId, subject: &dyn AnyNode) -> Checked {
        let view = &cluster.view.nodes[node];
        let Some(index) = subject.differs_from(&view.log, view.seen.snapshot_index) else { return Ok(()) };
        check_unchanged(node, index, view.log[index as usize - 1], subject.log_entry(index))
    }
}
