//! A log as the checkers know it.

use std::collections::VecDeque;
use std::hash::Hash;

use raft_core::{Entry, Payload};
use sim::engine::Fingerprint;
use sim::subject::LogEntry;

/// Never [`LogEntry::NO_COMMAND`].
pub(crate) fn command_digest(command: &impl Hash) -> u64 {
    Fingerprint::of(command).max(1)
}

pub(crate) fn identify<P: Hash>(entry: &Entry<P>) -> LogEntry {
    let digest = match &entry.payload {
        Payload::Command(command) => command_digest(command),
        Payload::Noop | Payload::Membership(_) => LogEntry::NO_COMMAND,
    };
    LogEntry { term: entry.term.0, digest }
}

/// The entries that a log had when it was last looked at.
#[derive(Clone, Debug, Default)]
pub(crate) struct LogCopy {
    /// The index before the first entry.
    pub(crate) base: u64,
    entries: VecDeque<LogEntry>,
}

impl LogCopy {
    pub(crate) fn last_index(&self) -> u64 {
        self.base + self.entries.len() as u64
    }

    pub(crate) fn get(&self, index: u64) -> Option<LogEntry> {
        self.entries.get(index.checked_sub(self.base + 1)? as usize).copied()
    }

    /// Takes over the `entries` after `base`, and returns the first index that has changed. By Log Matching, it stops
    /// at the last entry that is the same. If a storage changes an earlier one, the next restart shows that.
    pub(crate) fn follow<P: Hash>(&mut self, base: u64, entries: &[Entry<P>]) -> Option<u64> {
        let last_before = self.last_index();
        if base != self.base {
            let dropped = base.checked_sub(self.base).map_or(usize::MAX, |count| count as usize);
            self.entries.drain(..dropped.min(self.entries.len()));
            self.base = base;
        }
        let mut kept = self.entries.len().min(entries.len());
        while kept > 0 && self.entries[kept - 1] != identify(&entries[kept - 1]) {
            kept -= 1;
        }
        let first = base + kept as u64 + 1;
        if first == last_before + 1 && kept == entries.len() {
            return None;
        }
        self.entries.truncate(kept);
        self.entries.extend(entries[kept..].iter().map(identify));
        Some(first)
    }
}
