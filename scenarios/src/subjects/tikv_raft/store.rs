//! The log and the snapshot: both the copy in memory that the crate reads, and the one on the simulated disk.

use std::sync::Arc;

use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage, StorageError};
use sim::faults::WriteKind;
use sim::subject::TermAndVote;
use sim::{Disk, LogEntry};

use super::command;

/// A snapshot, and up to where the log is compacted with it.
#[derive(Clone, Debug)]
pub(super) struct Image {
    pub(super) snapshot: Snapshot,
    /// The index and the term of the last entry that the log no longer has. The index is at most the snapshot's.
    pub(super) base: (u64, u64),
}

/// Everything that a node needs after a restart. The crate reads a copy in memory. The copy on the disk lacks the
/// writes that are under way.
#[derive(Clone, Debug, Default)]
pub struct Store {
    pub(super) hard_state: HardState,
    pub(super) image: Option<Arc<Image>>,
    /// The log entries after the base of the image.
    pub(super) entries: Vec<Entry>,
    /// In memory, the last configuration that was applied. On disk, it is not used.
    pub(super) conf_state: ConfState,
}

/// A write to the disk. After a crash it is there whole or not at all, as in a store with checksummed batches.
#[derive(Clone, Debug, Default)]
pub struct Write {
    pub(super) hard_state: Option<HardState>,
    pub(super) image: Option<Arc<Image>>,
    pub(super) entries: Vec<Entry>,
}

impl Store {
    pub(super) fn base(&self) -> (u64, u64) {
        self.image.as_ref().map_or((0, 0), |image| image.base)
    }

    pub(super) fn last(&self) -> u64 {
        self.base().0 + self.entries.len() as u64
    }

    pub(super) fn get(&self, index: u64) -> Option<&Entry> {
        self.entries.get(index.checked_sub(self.base().0 + 1)? as usize)
    }

    /// Replaces the log up to the base of `image`.
    fn put_image(&mut self, image: Arc<Image>) {
        let ((base, base_term), before) = (image.base, self.base().0);
        // If the log has the entry at the base, the entries after it stay. Otherwise the log is another one, and goes.
        let goes_on =
            base <= self.last() && (base <= before || self.get(base).is_some_and(|entry| entry.term == base_term));
        if goes_on {
            self.entries.drain(..base.saturating_sub(before) as usize);
        } else {
            self.entries.clear();
        }
        self.image = Some(image);
    }
}

impl Disk for Store {
    type Write = Write;

    const WRITE_KINDS: &'static [WriteKind] = WriteKind::OF_RAFT;

    fn is_of_kind(&self, write: &Write, kind: WriteKind) -> bool {
        let is_own = |image: &Arc<Image>| self.get(image.snapshot.get_metadata().index).is_some();
        let vote = |state: &HardState| (state.term, state.vote);
        match kind {
            WriteKind::Vote => write.hard_state.as_ref().is_some_and(|new| vote(new) != vote(&self.hard_state)),
            WriteKind::Append => !write.entries.is_empty(),
            WriteKind::Truncation => write.entries.first().is_some_and(|first| first.index <= self.last()),
            WriteKind::Snapshot => write.image.as_ref().is_some_and(|image| !is_own(image)),
            WriteKind::Compaction => write.image.as_ref().is_some_and(is_own),
            WriteKind::Members => write.entries.iter().any(|entry| entry.get_entry_type() != EntryType::EntryNormal),
            _ => false,
        }
    }

    fn write(&mut self, write: &Write) {
        if let Some(hard_state) = &write.hard_state {
            self.hard_state = hard_state.clone();
        }
        // A newer snapshot from the leader may have arrived before one that this node took was written.
        let newest = self.image.as_ref().map_or(0, |image| image.snapshot.get_metadata().index);
        if let Some(image) = write.image.as_ref().filter(|image| image.snapshot.get_metadata().index > newest) {
            self.put_image(image.clone());
        }
        if let Some(first) = write.entries.first() {
            self.entries.truncate((first.index - self.base().0) as usize - 1);
            self.entries.extend_from_slice(&write.entries);
        }
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        Some(super::term_and_vote(self.hard_state.term, self.hard_state.vote))
    }

    fn last_index(&self) -> u64 {
        self.last()
    }

    fn snapshot_index(&self) -> u64 {
        self.base().0
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.get(index).map(command::identify)
    }

    fn changes_log_from(write: &Write) -> Option<u64> {
        write.entries.first().map(|entry| entry.index)
    }
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.hard_state.clone(), self.conf_state.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let base = self.base().0;
        if low <= base {
            return Err(StorageError::Compacted.into());
        }
        let slice = self.entries.get((low - base - 1) as usize..(high - base - 1) as usize);
        let mut entries = slice.ok_or(StorageError::Unavailable)?.to_vec();
        raft::util::limit_size(&mut entries, max_size.into());
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let (base, base_term) = self.base();
        if index == base {
            return Ok(base_term);
        }
        let missing = if index < base { StorageError::Compacted } else { StorageError::Unavailable };
        self.get(index).map(|entry| entry.term).ok_or_else(|| missing.into())
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.base().0 + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last())
    }

    /// No snapshot is sent to a node that it does not name, since that node would refuse it. The next one, which will
    /// name it, is due already.
    fn snapshot(&self, request_index: u64, to: u64) -> raft::Result<Snapshot> {
        let is_fit = |image: &&Arc<Image>| {
            let metadata = image.snapshot.get_metadata();
            let ConfState { voters, learners, voters_outgoing, .. } = metadata.get_conf_state();
            metadata.index >= request_index && [voters, learners, voters_outgoing].iter().any(|ids| ids.contains(&to))
        };
        let image = self.image.as_ref().filter(is_fit);
        image.map(|image| image.snapshot.clone()).ok_or_else(|| StorageError::SnapshotTemporarilyUnavailable.into())
    }
}
