//! One put is not committed twice. The clients of `sim::raft` never repeat a request, and no two puts have the same
//! value. So a second entry comes from a copy that the servers or the network have made, for example of a relayed put.
//! It can undo a later put (§8).
//!
//! A state machine may skip such an entry. So this is only a warning, unless the Raft
//! [declares the rule](crate::raft::Rules::puts_once).

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::About;
use crate::findings::Finding;
use crate::subject::LogEntry;
use crate::world::facts::Change;
use crate::world::{Checked, Cluster, Observer};

/// The rule belongs to `exactly_once`.
pub(super) const ABOUT: &[About] = &[];

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Checker {
    /// By value: the last index at which the put was committed.
    indexes: BTreeMap<u64, u64>,
}

/// The hash ignores everything, since the committed log has the same.
impl Hash for Checker {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Checker {
    #[inline(never)]
    fn check(&mut self, cluster: &Cluster, index: u64, value: u64) -> Checked {
        // A crash may have taken back what a lone voter had committed in its memory.
        let still_holds = |first: &u64| cluster.view.committed.at(*first).is_some_and(|entry| entry.digest == value);
        match self.indexes.insert(value, index).filter(|first| *first < index).filter(still_holds) {
            Some(first) => Err(Finding::PutCommittedTwice { value, first, index }.boxed()),
            None => Ok(()),
        }
    }
}

impl Observer for Checker {
    #[inline]
    fn committed(&mut self, cluster: &Cluster, _: &Change, index: u64, entry: LogEntry) -> Checked {
        let is_put = cluster.subject.options.has_plain_puts && entry.digest != LogEntry::NO_COMMAND;
        if is_put { self.check(cluster, index, entry.digest) } else { Ok(()) }
    }
}
