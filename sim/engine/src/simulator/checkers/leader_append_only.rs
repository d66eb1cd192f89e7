//! Leader Append-Only (Figure 3): a leader never overwrites or deletes entries in its log; it only appends.

use super::{Definition, Part};
use crate::base::NodeId;
use crate::model::findings::Finding;
use crate::simulator::world::facts::Change;
use crate::simulator::world::{Checked, Cluster, LogChange, Observer};

const NAME: &str = "leader_append_only";

pub(super) const DEFINITIONS: &[Definition] =
    &[Definition::new(NAME, "a leader never overwrites or deletes entries in its log; it only appends")
        .source("Raft paper, section 5.3 and figure 3")
        .needs(&[Part::State])];

/// Checks that a leader only appends to its log. `node`, which leads `term`, has changed its log from the index
/// `changed_from` on. Before that, the log ended at `last_before`.
///
/// # Errors
/// If an entry has changed that was there before.
pub(super) fn check_log_changed(node: NodeId, term: u64, last_before: u64, changed_from: u64) -> Checked {
    if changed_from > last_before {
        return Ok(());
    }
    Err(Finding::LeaderChangesLog { node, term, from: changed_from, last: last_before }.boxed())
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct Checker;

impl Observer for Checker {
    #[inline]
    fn log_changed(&mut self, _: &Cluster, change: &Change, log: &LogChange) -> Checked {
        if !change.stays_leader() {
            return Ok(());
        }
        check_log_changed(change.node, change.term(), change.before.last_index, log.from)
    }
}
