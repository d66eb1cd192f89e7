//! The log entries on a node's disk.

use std::fmt;
use std::ops::{Bound, RangeBounds};
use std::rc::Rc;

use crate::disk::Record;
use crate::types::Types;

/// Log entries, sorted by index. There may be gaps.
// A `BTreeMap` would be compiled again for each service, and is several times as much code.
#[derive(Clone)]
pub(crate) struct Log<C: Types>(Vec<Rc<Record<C>>>);

impl<C: Types> Log<C> {
    pub(crate) fn new() -> Self {
        Self(Vec::new())
    }

    /// The number of entries before `index`.
    fn place(&self, index: u64) -> usize {
        match self.last() {
            Some(last) if last.index() >= index => self.0.partition_point(|record| record.index() < index),
            _ => self.0.len(),
        }
    }

    pub(crate) fn get(&self, index: u64) -> Option<&Rc<Record<C>>> {
        self.0.get(self.place(index)).filter(|record| record.index() == index)
    }

    pub(crate) fn last(&self) -> Option<&Rc<Record<C>>> {
        self.0.last()
    }

    pub(crate) fn range(&self, range: impl RangeBounds<u64>) -> &[Rc<Record<C>>] {
        let start = match range.start_bound() {
            Bound::Included(index) => self.place(*index),
            Bound::Excluded(index) => self.place(index.saturating_add(1)),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => self.place(index.saturating_add(1)),
            Bound::Excluded(index) => self.place(*index),
            Bound::Unbounded => self.0.len(),
        };
        &self.0[start..end.max(start)]
    }

    /// Adds an entry, or replaces the one with its index.
    pub(crate) fn insert(&mut self, record: Rc<Record<C>>) {
        let place = self.place(record.index());
        match self.0.get_mut(place) {
            Some(held) if held.index() == record.index() => *held = record,
            _ => self.0.insert(place, record),
        }
    }

    /// Removes the entries from `index` on.
    pub(crate) fn truncate(&mut self, index: u64) {
        self.0.truncate(self.place(index));
    }

    /// Removes the entries up to `index`, including that one.
    pub(crate) fn purge(&mut self, index: u64) {
        self.0 = self.0.split_off(self.place(index + 1));
    }
}

impl<C: Types> fmt::Debug for Log<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.0.iter().map(|record| (record.index(), record))).finish()
    }
}

#[cfg(all(test, not(openraft_09)))]
mod tests {
    use std::collections::BTreeMap;

    use openraft::type_config::alias::LeaderIdOf;
    use openraft::vote::RaftLeaderId;
    use openraft::{Entry, EntryPayload, LogId};

    use super::*;

    openraft::declare_raft_types!(Config: AsyncRuntime = crate::Runtime);

    fn record(term: u64, index: u64) -> Rc<Record<Config>> {
        let log_id = LogId::new(LeaderIdOf::<Config>::new(term, 1).to_committed(), index);
        Record::new(Entry { log_id, payload: EntryPayload::Blank }, |_| 0)
    }

    #[test]
    fn a_log_behaves_like_a_map_from_indexes_to_entries() {
        let (mut log, mut map) = (Log::new(), BTreeMap::new());
        for step in 0..300 {
            let index = step * 5 % 13;
            if step % 17 == 16 {
                log.truncate(index);
                map.retain(|held, _| *held < index);
            } else if step % 23 == 22 {
                log.purge(index);
                map.retain(|held, _| *held > index);
            } else {
                log.insert(record(step, index));
                map.insert(index, record(step, index));
            }
            assert_eq!(format!("{log:?} {:?}", log.get(7)), format!("{map:?} {:?}", map.get(&7)));
            let bounds = |index| [Bound::Included(index), Bound::Excluded(index), Bound::Unbounded];
            for range in bounds(index).into_iter().flat_map(|start| bounds(6).map(|end| (start, end))) {
                let found = log.range(range).iter().map(|record| record.index());
                assert!(found.eq(map.keys().copied().filter(|index| range.contains(index))), "{range:?} of {map:?}");
            }
        }
    }
}
