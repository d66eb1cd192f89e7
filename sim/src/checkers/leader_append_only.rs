//! Leader Append-Only (Figure 3): a leader never overwrites or deletes entries in its log; it only appends.

use super::About;
use crate::base::{NodeId, Violation};
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, LogChange, Observer};

const NAME: &str = "leader_append_only";

pub(super) const ABOUT: &[About] = &[About { name: NAME, property: "a leader only appends to its log" }];

/// Checks that a leader only appends to its log. `node`, which leads `term`, has changed its log from the index
/// `changed_from` on. Before that, the log ended at `last_before`.
///
/// # Errors
/// Where an entry has changed that was there before.
pub fn log_changed(node: NodeId, term: u64, last_before: u64, changed_from: u64) -> Result<(), Box<Violation>> {
    if changed_from > last_before {
        return Ok(());
    }
    Err(Violation::found(NAME, move || {
        format!("{node} leads term {term} and changes its log from {changed_from} on, which ended at {last_before}")
    }))
}

/// The checker. It remembers nothing.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(crate) struct Checker;

impl Observer for Checker {
    #[inline]
    fn log_changed(&mut self, _: &Cluster, change: &Change, log: &LogChange) -> Checked {
        if !change.stays_leader() {
            return Ok(());
        }
        log_changed(change.node, change.term(), change.before.last_index, log.from)
    }
}
