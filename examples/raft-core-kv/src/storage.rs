//! What survives a crash: the state of the core, and the bytes of snapshots.

use std::borrow::Cow;
use std::collections::BTreeMap;

use raft_core::driver::{Error, Storage};
use raft_core::{LogIndex, Persist, Restored, SnapshotId};
use serde::{Deserialize, Serialize};

use crate::Put;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Write {
    Raft(Persist<Put>),
    /// Stores a snapshot that ends at `last`, and deletes all earlier ones but those to `keep`.
    Snapshot {
        last: LogIndex,
        bytes: Vec<u8>,
        keep: Vec<LogIndex>,
    },
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Store {
    raft: Restored<Put>,
    /// By their last index.
    snapshots: BTreeMap<LogIndex, Vec<u8>>,
    /// What has arrived of a snapshot from the leader.
    staged: Vec<u8>,
}

impl Storage<Put> for Store {
    type Write = Write;

    fn write(&mut self, write: &Write) -> Result<(), Error> {
        match write {
            Write::Raft(persist) => {
                self.raft.apply(persist)?;
                if let Some(bytes) = persist.snapshot.as_ref().and_then(|chunk| chunk.stage(&mut self.staged)) {
                    self.snapshots.insert(self.raft.base.index, bytes);
                }
            }
            Write::Snapshot { last, bytes, keep } => {
                self.snapshots.insert(*last, bytes.clone());
                self.snapshots.retain(|index, _| index >= last || keep.contains(index));
            }
        }
        Ok(())
    }

    fn restored(&self) -> Result<Cow<'_, Restored<Put>>, Error> {
        Ok(Cow::Borrowed(&self.raft))
    }
}

impl Store {
    /// The bytes of a snapshot, unless they are missing or damaged.
    pub fn snapshot(&self, id: SnapshotId) -> Result<&[u8], Error> {
        let bytes = self.snapshots.get(&id.last.index).filter(|bytes| checksum(bytes) == id.checksum);
        Ok(bytes.ok_or_else(|| format!("the snapshot of entry {} is missing or damaged", id.last.index))?)
    }

    /// A part of a snapshot for a follower. The last one is there only if the whole snapshot is intact.
    pub fn part(&self, id: SnapshotId, offset: u64, length: u64) -> Option<&[u8]> {
        let bytes =
            if offset + length < id.size { self.snapshots.get(&id.last.index)? } else { self.snapshot(id).ok()? };
        bytes.get(offset as usize..(offset + length) as usize)
    }

    /// True if what has arrived from the leader is this snapshot.
    pub fn has_staged(&self, id: SnapshotId) -> bool {
        checksum(&self.staged) == id.checksum
    }
}

/// FNV-1a.
pub(crate) fn checksum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |sum, byte| (sum ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}
