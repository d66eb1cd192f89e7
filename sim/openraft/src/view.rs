//! What a node shows the checkers.

use std::cell::RefCell;
use std::rc::Rc;

use sim::LogEntry;
use sim::program::{RaftView, View};
use sim::subject::{AppliedDigest, Membership, Observation};

use crate::disk::Record;
use crate::types::Types;

/// The state of a node as the checkers see it: a [`RaftView`], and the term of the last entry that a snapshot has replaced.
#[derive(Clone, Default, Debug)]
pub struct Shown {
    pub(crate) raft: RaftView,
    pub(crate) snapshot_term: u64,
    /// The digest of the state machine after the last applied entry.
    pub(crate) state_digest: Option<u64>,
    /// The configurations in the log, with their indexes.
    memberships: Vec<(u64, Membership)>,
    /// The configurations that operators have asked this node for, and still wait for.
    pub(crate) requested: Vec<Membership>,
}

/// New log entries, and the configurations that they hold.
#[derive(Default)]
pub(crate) struct Entries {
    entries: Vec<LogEntry>,
    memberships: Vec<(u64, Membership)>,
}

impl Entries {
    pub(crate) fn of<C: Types>(records: &[Rc<Record<C>>]) -> Self {
        let mut new = Self { entries: Vec::with_capacity(records.len()), memberships: Vec::new() };
        for record in records {
            new.push(record.index(), record.shown, record.membership);
        }
        new
    }

    fn push(&mut self, index: u64, entry: LogEntry, membership: Option<Membership>) {
        // The checkers count entries from 1.
        if index > 0 {
            self.entries.push(entry);
        }
        self.memberships.extend(membership.map(|membership| (index, membership)));
    }
}

impl Shown {
    /// Sets the log from `index` on. The last configuration among the new entries comes into force.
    pub(crate) fn set_log(&mut self, index: u64, Entries { entries, memberships }: Entries) {
        self.raft.set_log(index, entries);
        if let Some((_, last)) = memberships.last() {
            self.raft.state.membership = Some(*last);
        }
        self.memberships.retain(|(held, _)| *held < index);
        self.memberships.extend(memberships);
    }
}

/// By index, a digest of everything that the state machine has applied up to there. Snapshots contain it.
#[derive(Default)]
pub(crate) struct Applied(RefCell<Vec<(u64, AppliedDigest)>>);

impl Applied {
    /// The state machine starts from a snapshot.
    pub(crate) fn reset(&self, index: u64, sum: AppliedDigest) {
        self.0.replace(vec![(index, sum)]);
    }

    /// The state machine applies the entry at `index`, whose command has this digest.
    pub(crate) fn push(&self, index: u64, digest: u64) {
        let mut sum = self.last().map_or(AppliedDigest::default(), |(_, sum)| sum);
        sum.give(digest);
        self.0.borrow_mut().push((index, sum));
    }

    pub(crate) fn last(&self) -> Option<(u64, AppliedDigest)> {
        self.0.borrow().last().copied()
    }

    pub(crate) fn at(&self, index: u64) -> AppliedDigest {
        let applied = self.0.borrow();
        let place = applied.binary_search_by_key(&index, |(index, _)| *index);
        place.map_or(AppliedDigest::default(), |place| applied[place].1)
    }
}

impl View for Shown {
    fn observe(&mut self) -> Option<Observation> {
        self.raft.observe()
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.raft.log_entry(index)
    }

    fn log_membership(&self, index: u64) -> Option<Membership> {
        let place = self.memberships.binary_search_by_key(&index, |(held, _)| *held).ok()?;
        Some(self.memberships[place].1)
    }

    /// One request of an operator takes several entries. Its voters may be in no log yet when the faults end.
    fn coming_memberships(&self) -> impl Iterator<Item = Membership> {
        self.requested.iter().copied()
    }

    fn state_digest(&self) -> Option<u64> {
        self.state_digest
    }

    fn snapshot_term(&self) -> Option<u64> {
        Some(self.snapshot_term)
    }
}
