//! The committed log of the cluster.

use crate::subject::LogEntry;

/// The log that nodes believe to be committed, as the first node to commit each entry had it.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct CommittedLog {
    entries: Vec<LogEntry>,
    commands: u64,
}

impl CommittedLog {
    /// Adds the next entry.
    #[inline]
    pub(crate) fn push(&mut self, entry: LogEntry) {
        self.entries.push(entry);
        self.commands += u64::from(entry.digest != LogEntry::NO_COMMAND);
    }

    /// The entry at `index`, counted from 1.
    #[inline]
    pub(crate) fn at(&self, index: u64) -> Option<LogEntry> {
        self.entries.get(index.checked_sub(1)? as usize).copied()
    }

    /// The last committed index; 0 if nothing is committed.
    pub(crate) fn last_index(&self) -> u64 {
        self.entries.len() as u64
    }

    /// How many of `entries`, which follow the first `before` entries of some log, are the committed ones.
    #[must_use]
    #[inline]
    pub fn known(&self, before: u64, entries: &[LogEntry]) -> usize {
        let known = self.entries.get(before as usize..).unwrap_or_default();
        known.iter().zip(entries).take_while(|(known, entry)| known == entry).count()
    }

    /// The committed log, from index 1.
    #[must_use]
    pub fn log(&self) -> &[LogEntry] {
        &self.entries
    }

    /// How many of the committed entries are clients' commands.
    #[must_use]
    pub fn commands(&self) -> u64 {
        self.commands
    }
}
