//! The reads that wait for a leader's answer, or for this node's state machine (dissertation §6.4).

use alloc::collections::{BTreeMap, BTreeSet};

use crate::ids::{LogIndex, ReadId};
use crate::time::Time;

/// Those reads, in whatever role the node is. Answers come in any order, so each is looked up, and no step visits all
/// reads.
#[derive(Clone, Hash, Debug, Default)]
pub(crate) struct PendingReads {
    /// The number of the first question to a leader. It is random, so that the answer to a question from before a
    /// restart is not taken for the answer to one from after it.
    first_number: Option<u64>,
    /// How many reads there have been.
    count: u64,
    /// By how many reads came before, which is also the order of their deadlines.
    open: BTreeMap<u64, Pending>,
    /// The keys of those that a leader has vouched for, by the index that they wait for.
    answered: BTreeSet<(LogIndex, u64)>,
}

#[derive(Clone, Copy, Hash, Debug)]
struct Pending {
    id: ReadId,
    deadline: Time,
    /// The leader's answer.
    index: Option<LogIndex>,
}

impl PendingReads {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    #[inline]
    pub(crate) fn next_deadline(&self) -> Option<Time> {
        if self.is_empty() { None } else { self.open.first_key_value().map(|(_, read)| read.deadline) }
    }

    /// Adds a read that this node has vouched for as the leader.
    pub(crate) fn add_answered(&mut self, id: ReadId, deadline: Time, index: LogIndex) {
        self.open.insert(self.count, Pending { id, deadline, index: Some(index) });
        self.answered.insert((index, self.count));
        self.count += 1;
    }

    /// Adds a read that is sent on to the leader, and returns the number of its question. `draw` is called only for the
    /// first.
    pub(crate) fn add_forwarded(&mut self, id: ReadId, deadline: Time, draw: &mut dyn FnMut() -> u64) -> u64 {
        let number = self.first_number.get_or_insert_with(draw).wrapping_add(self.count);
        self.open.insert(self.count, Pending { id, deadline, index: None });
        self.count += 1;
        number
    }

    /// The leader has answered the question `number`. Returns whether a read waited for that.
    pub(crate) fn answer(&mut self, number: u64, index: LogIndex) -> bool {
        let key = number.wrapping_sub(self.first_number.unwrap_or_default());
        let Some(read) = self.open.get_mut(&key).filter(|read| read.index.is_none()) else { return false };
        read.index = Some(index);
        self.answered.insert((index, key))
    }

    /// Removes a read that a state machine at `applied` can serve.
    pub(crate) fn pop_ready(&mut self, applied: LogIndex) -> Option<(ReadId, LogIndex)> {
        let (index, key) = *self.answered.first().filter(|(index, _)| *index <= applied)?;
        Some((self.remove(key)?, index))
    }

    /// Removes a read whose time is over.
    pub(crate) fn pop_late(&mut self, now: Time) -> Option<ReadId> {
        let (&key, _) = self.open.first_key_value().filter(|(_, read)| read.deadline <= now)?;
        self.remove(key)
    }

    /// Removes the reads that the leader has not answered.
    pub(crate) fn drop_unanswered(&mut self, dropped: &mut dyn FnMut(ReadId)) {
        self.open.retain(|_, read| {
            if read.index.is_none() {
                dropped(read.id);
            }
            read.index.is_some()
        });
    }

    fn remove(&mut self, key: u64) -> Option<ReadId> {
        let read = self.open.remove(&key)?;
        if let Some(index) = read.index {
            self.answered.remove(&(index, key));
        }
        Some(read.id)
    }
}
