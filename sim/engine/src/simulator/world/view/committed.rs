//! The committed log of the cluster.

use crate::base::{Membership, NodeId, push_to_long_list};
use crate::model::findings::Finding;
use crate::simulator::subject::LogEntry;

/// The log that nodes believe to be committed, as the first node to commit each entry had it.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct CommittedLog {
    entries: Vec<LogEntry>,
    commands: u64,
    pub(crate) lone: Option<LoneCommit>,
}

/// The end of the committed log, while it is committed only in the memory of a lone voter.
#[derive(Clone, Copy, PartialEq, Hash, Debug)]
pub(crate) struct LoneCommit {
    pub(crate) node: NodeId,
    /// The term that it leads, and the configuration in which it is a quorum.
    pub(crate) term: u64,
    pub(crate) membership: Membership,
    /// The last index whose commit survives a crash.
    pub(crate) durable: u64,
    /// The last index whose commit would survive a crash if the node's vote for itself were durable.
    pub(crate) written: u64,
}

impl LoneCommit {
    /// The finding to report if another node or a client sees the commit of `index`, which is after `durable`.
    #[cold]
    pub(crate) fn exposed(&self, index: u64) -> Finding {
        match index > self.written {
            true => Finding::NotDurable { index, holders: 0, voters: 1, membership: self.membership },
            false => Finding::CommitOfUnprovenLeader { leader: self.node, term: self.term },
        }
    }
}

impl CommittedLog {
    /// Adds the next entry.
    #[inline]
    pub(crate) fn push(&mut self, entry: LogEntry) {
        push_to_long_list(&mut self.entries, entry);
        self.commands += u64::from(entry.digest != LogEntry::NO_COMMAND);
    }

    /// Removes the entries after `last`.
    pub(crate) fn truncate(&mut self, last: u64) {
        self.entries.truncate(last as usize);
        self.commands = self.entries.iter().filter(|entry| entry.digest != LogEntry::NO_COMMAND).count() as u64;
    }

    /// The last index whose commit others may see.
    pub(crate) fn durable_index(&self) -> u64 {
        self.lone.map_or(self.last_index(), |lone| lone.durable)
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

    /// The length of the longest prefix of `entries` that matches the committed log. `entries` begin at the index
    /// `before + 1`.
    #[must_use]
    #[inline]
    pub(crate) fn known(&self, before: u64, entries: &[LogEntry]) -> usize {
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
    pub(crate) fn commands(&self) -> u64 {
        self.commands
    }
}
