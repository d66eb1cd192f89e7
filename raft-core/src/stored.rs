//! What a write does to stored state, for drivers.

use alloc::vec::Vec;
use core::fmt;

use crate::config::Restored;
use crate::effect::{Persist, SnapshotWrite};
use crate::ids::LogIndex;

impl<P> Restored<P> {
    /// The index of the last entry, or of the base if there are no entries.
    #[must_use]
    pub fn last_index(&self) -> LogIndex {
        LogIndex(self.base.index.0.saturating_add(self.entries.len() as u64))
    }

    /// Applies a write. A driver that keeps a journal of its writes calls this for each of them when it restarts.
    ///
    /// The bytes of snapshots are not stored here: see [`SnapshotWrite::stage`].
    ///
    /// # Errors
    /// If the write does not fit, for example because an earlier one is missing. Nothing has changed then.
    pub fn apply(&mut self, write: &Persist<P>) -> Result<(), PersistError>
    where
        P: Clone,
    {
        self.check_fit(write)?;
        self.term_and_vote = write.term_and_vote.unwrap_or(self.term_and_vote);
        match write.snapshot.as_deref() {
            Some(SnapshotWrite::Taken { snapshot, base }) => {
                self.entries.drain(..(base.index.0 - self.base.index.0) as usize);
                (self.snapshot, self.base) = (Some(snapshot.clone()), *base);
            }
            Some(SnapshotWrite::Chunk { snapshot, is_complete: true, .. }) => {
                self.entries.clear();
                (self.snapshot, self.base, self.staged) = (Some(snapshot.clone()), snapshot.last, None);
            }
            Some(SnapshotWrite::Chunk { snapshot, offset, data, .. }) => {
                self.staged = Some((snapshot.clone(), offset.saturating_add(data.len() as u64)));
            }
            None => {}
        }
        if let Some(log) = &write.log {
            self.entries.truncate((log.first.0 - self.base.index.0 - 1) as usize);
            self.entries.extend_from_slice(&log.entries);
        }
        Ok(())
    }

    fn check_fit(&self, write: &Persist<P>) -> Result<(), PersistError> {
        let (mut base, mut last) = (self.base.index, self.last_index());
        match write.snapshot.as_deref() {
            Some(SnapshotWrite::Taken { base: next, .. }) => {
                if !(base..=last).contains(&next.index) {
                    return Err(PersistError::OutsideLog { index: next.index, base, last });
                }
                base = next.index;
            }
            Some(SnapshotWrite::Chunk { snapshot, offset, is_complete, .. }) => {
                let same = self.staged.as_ref().filter(|(staged, _)| staged.id() == snapshot.id());
                let staged = same.map_or(0, |(_, bytes)| *bytes);
                if *offset > staged {
                    return Err(PersistError::GapInSnapshot { offset: *offset, staged });
                }
                if *is_complete {
                    (base, last) = (snapshot.last.index, snapshot.last.index);
                }
            }
            None => {}
        }
        match &write.log {
            Some(log) if log.first <= base || log.first.previous() > last => {
                Err(PersistError::OutsideLog { index: log.first, base, last })
            }
            _ => Ok(()),
        }
    }
}

impl SnapshotWrite {
    /// Adds a [chunk](Self::Chunk) to the `staged` bytes. If that completes the snapshot, it takes all its bytes out of
    /// `staged` and returns them. [`Restored::apply`] checks that the chunk fits.
    #[must_use]
    pub fn stage(&self, staged: &mut Vec<u8>) -> Option<Vec<u8>> {
        let Self::Chunk { offset, data, is_complete, .. } = self else { return None };
        staged.truncate(usize::try_from(*offset).unwrap_or(usize::MAX));
        staged.extend_from_slice(data);
        is_complete.then(|| core::mem::take(staged))
    }
}

/// Why a write does not fit the stored state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum PersistError {
    /// It changes entries that are compacted, or it would leave a gap in the log.
    OutsideLog {
        /// The first entry that it stores, or the last one that it compacts.
        index: LogIndex,
        /// The stored log begins after this index.
        base: LogIndex,
        /// The stored log ends at this index.
        last: LogIndex,
    },
    /// Its chunk begins after the staged bytes of that snapshot.
    GapInSnapshot {
        /// The first byte of the chunk.
        offset: u64,
        /// The number of staged bytes.
        staged: u64,
    },
}

impl fmt::Display for PersistError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OutsideLog { index, base, last } => {
                write!(f, "a write at entry {index} does not fit a log that begins after {base} and ends at {last}")
            }
            Self::GapInSnapshot { offset, staged } => {
                write!(f, "a chunk begins at byte {offset} of a snapshot, of which {staged} bytes are staged")
            }
        }
    }
}

impl core::error::Error for PersistError {}
