//! A server's two writing threads, on a simulated disk that completes writes in order.
//!
//! One thread writes the batches of the log, and another writes snapshots. Either may overtake the other. A snapshot is slow if it
//! is handed to the disk some steps late. A batch is slow if it ends after a snapshot that was begun later: then its removals
//! come last, and the replica hears of the snapshot first.

use std::collections::VecDeque;
use std::sync::Arc;

use kvstore_core::replica::Input;
use kvstore_core::storage::{Batch, FileName, FileOperation};
use kvstore_core::{StateMachine, checksum};
use raft_core::LogPosition;

use super::disk::{Write, whole_file};

/// A write that the disk has not completed.
#[derive(Clone, Debug)]
enum Writing {
    Batch { cleanup: Vec<FileOperation>, is_overtaken: bool },
    Snapshot { last: LogPosition, size: u64, checksum: u64, overtakes: bool },
}

#[derive(Clone, Debug, Default)]
pub(super) struct Threads {
    /// Oldest first.
    writing: VecDeque<Writing>,
    /// A snapshot that the replica wants stored. It is written in a later step.
    storing: Option<(LogPosition, StateMachine)>,
    /// In how many steps a snapshot has waited.
    waited: u64,
}

/// A snapshot on its way to the disk.
pub(super) struct Begun {
    pub(super) write: Write,
    /// What happens to the files, in order.
    pub(super) operations: Vec<FileOperation>,
}

impl Threads {
    pub(super) fn begin_batch(&mut self, batch: &Batch) {
        self.writing.push_back(Writing::Batch { cleanup: batch.cleanup.clone(), is_overtaken: false });
    }

    pub(super) fn store_later(&mut self, last: LogPosition, machine: StateMachine) {
        self.storing = Some((last, machine));
    }

    /// Whether the batch under way removes a snapshot of the same entry as the one that waits. That one then always overtakes it.
    pub(super) fn races_with_removal(&self) -> bool {
        let (Some((last, _)), Some(Writing::Batch { cleanup, .. })) = (&self.storing, self.writing.back()) else {
            return false;
        };
        cleanup
            .iter()
            .any(|removal| matches!(removal.file(), FileName::Snapshot { index, .. } if index == last.index.0))
    }

    /// Begins the snapshot that waits, unless its thread is slow.
    pub(super) fn begin_snapshot(&mut self) -> Option<Begun> {
        self.waited += u64::from(self.storing.is_some());
        // Not made from the time, which shrinking changes.
        let index = self.storing.as_ref()?.0.index.0;
        let random = checksum(&(index << 32 | self.waited).to_le_bytes());
        let races = self.races_with_removal();
        // Some take so long that a snapshot from the leader may overtake them.
        let is_very_slow = checksum(&index.to_le_bytes()).is_multiple_of(16);
        let is_done = if is_very_slow { random.is_multiple_of(31) } else { !random.is_multiple_of(4) };
        let (last, machine) = self.storing.take_if(|_| races || is_done)?;
        let bytes: Arc<[u8]> = machine.snapshot().into();
        let (size, checksum) = (bytes.len() as u64, checksum(&bytes));
        let file = FileName::Snapshot { index: last.index.0, term: last.term.0, size, checksum };
        let mut operations = whole_file(file, &bytes).to_vec();
        let mut overtakes = false;
        // The order matters only for a batch that removes files.
        if let Some(Writing::Batch { cleanup, is_overtaken }) = self.writing.back_mut()
            && !cleanup.is_empty()
            && (races || random % 4 != 1)
        {
            (*is_overtaken, overtakes) = (true, true);
            operations.append(cleanup);
        }
        self.writing.push_back(Writing::Snapshot { last, size, checksum, overtakes });
        let write = match overtakes {
            true => Write::Torn { server: None, pieces: operations.clone() },
            false => Write::Snapshot { file, bytes },
        };
        Some(Begun { write, operations })
    }

    /// The disk has completed its oldest write. Returns what the replica is told, in order.
    pub(super) fn complete(&mut self) -> [Option<Input>; 2] {
        match self.writing.pop_front() {
            None | Some(Writing::Batch { is_overtaken: true, .. }) => [None, None],
            Some(Writing::Batch { .. }) => [Some(Input::Written), None],
            Some(Writing::Snapshot { last, size, checksum, overtakes }) => {
                [Some(Input::SnapshotStored { last, size, checksum }), overtakes.then_some(Input::Written)]
            }
        }
    }
}
