//! The persistent state of a server, and the crate's access to it.

use protobuf::Message as _;
use raft::eraftpb::{Entry, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Result, Storage, StorageError};

/// All that a server has saved. To restore it after a restart, apply the saved writes to the default.
#[derive(Clone, Default, Debug)]
pub struct Store {
    pub hard_state: HardState,
    /// The latest snapshot, which also has the configuration.
    pub snapshot: Snapshot,
    /// The entries after the snapshot.
    entries: Vec<Entry>,
}

/// One atomic change of a [`Store`].
#[derive(Clone, Debug)]
pub enum Write {
    /// What a `Ready` asks to persist. The snapshot replaces the whole log, and the entries replace its end.
    Ready { snapshot: Option<Snapshot>, entries: Vec<Entry>, hard_state: Option<HardState> },
    /// The server's own snapshot replaces the entries that it covers.
    Compact(Snapshot),
}

impl Store {
    /// Applies `write`.
    pub fn apply(&mut self, write: &Write) {
        match write {
            Write::Ready { snapshot, entries, hard_state } => {
                if let Some(snapshot) = snapshot {
                    self.entries.clear();
                    self.snapshot = snapshot.clone();
                }
                if let Some(first) = entries.first() {
                    self.entries.truncate(self.offset(first.index));
                    self.entries.extend_from_slice(entries);
                }
                if let Some(hard_state) = hard_state {
                    self.hard_state = hard_state.clone();
                }
            }
            Write::Compact(snapshot) => {
                self.entries.drain(..=self.offset(snapshot.get_metadata().index));
                self.snapshot = snapshot.clone();
                // At a restart, the crate panics if the commit index is before the snapshot.
                self.hard_state.commit = self.hard_state.commit.max(self.snapshot_index());
            }
        }
    }

    /// The index of the last entry that the snapshot covers.
    pub fn snapshot_index(&self) -> u64 {
        self.snapshot.get_metadata().index
    }

    /// The entry at `index`, or an error if it is compacted or after the end of the log.
    pub fn entry(&self, index: u64) -> Result<&Entry> {
        if index <= self.snapshot_index() {
            return Err(StorageError::Compacted.into());
        }
        Ok(self.entries.get(self.offset(index)).ok_or(StorageError::Unavailable)?)
    }

    fn offset(&self, index: u64) -> usize {
        (index - self.snapshot_index() - 1) as usize
    }
}

impl Storage for Store {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.snapshot.get_metadata().get_conf_state().clone()))
    }

    fn entries(&self, low: u64, high: u64, limit: impl Into<Option<u64>>, _: GetEntriesContext) -> Result<Vec<Entry>> {
        let (mut entries, mut bytes, limit) = (Vec::new(), 0, limit.into().unwrap_or(u64::MAX));
        for index in low..high {
            let entry = self.entry(index)?;
            bytes += u64::from(entry.compute_size());
            if bytes > limit && index > low {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> Result<u64> {
        let snapshot = self.snapshot.get_metadata();
        Ok(if index == snapshot.index { snapshot.term } else { self.entry(index)?.term })
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.snapshot_index() + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.snapshot_index() + self.entries.len() as u64)
    }

    fn snapshot(&self, least_index: u64, to: u64) -> Result<Snapshot> {
        // A server ignores a snapshot that does not name it.
        let names_receiver = self.snapshot.get_metadata().get_conf_state().voters.contains(&to);
        if !names_receiver || self.snapshot_index() < least_index {
            return Err(StorageError::SnapshotTemporarilyUnavailable.into());
        }
        Ok(self.snapshot.clone())
    }
}
