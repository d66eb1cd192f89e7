//! Snapshots of the state machine: when they are taken, and how they are encoded and kept.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use raft_core::{LogIndex, Raft, Sequence, Snapshot, SnapshotId};
use sim::engine::Fingerprint;
use sim::subject::AppliedDigest;
use sim::{Choice, Outputs};

use super::features::Feature;
use super::{RaftCore, Write};
use crate::kv::{Command, Map};

/// In some runs, snapshots have so many more bytes. As in a real service, they are then much larger than entries.
pub(super) const PADDING: usize = 32 << 10;

/// A snapshot that the application took, and the core has not recorded yet.
#[derive(Clone, PartialEq, Hash, Debug)]
pub struct TakenSnapshot {
    pub(super) last_index: LogIndex,
    pub(super) bytes: Arc<[u8]>,
    pub(super) checksum: u64,
}

impl TakenSnapshot {
    /// Decodes its map.
    pub(super) fn map(&self) -> Option<Map> {
        decode(&self.bytes, self.checksum).map(|(map, _)| map)
    }
}

/// Encodes the state machine: the digest of all entries that it was given, and the map. `buffer` is left empty, and
/// keeps its memory for the next call. In some runs the `author` comes first, so that snapshots of the same state differ.
pub(super) fn encode(
    map: &Map,
    applied: AppliedDigest,
    author: u8,
    is_padded: bool,
    buffer: &mut Vec<u8>,
) -> Arc<[u8]> {
    // Enough for most maps.
    buffer.reserve(512);
    buffer.extend(has_author().then_some(author));
    buffer.push(is_padded.into());
    buffer.extend(applied.to_bits().to_le_bytes());
    map.encode(buffer);
    buffer.resize(buffer.len() + usize::from(is_padded) * PADDING, 0);
    let bytes = buffer.as_slice().into();
    buffer.clear();
    bytes
}

fn has_author() -> bool {
    sim::knob("likeness of snapshots", false, true)
}

/// The reverse of [`encode`]. `None` if the bytes are damaged.
///
/// The snapshot of an empty map has no bytes. Its checksum is the digest of the entries.
fn decode(bytes: &[u8], sum: u64) -> Option<(Map, AppliedDigest)> {
    if bytes.is_empty() {
        return Some((Map::default(), AppliedDigest::from_bits(sum)));
    }
    let (is_padded, rest) = bytes.get(usize::from(has_author())..).filter(|_| checksum(bytes) == sum)?.split_first()?;
    let (applied, map) = rest[..rest.len().checked_sub(usize::from(*is_padded) * PADDING)?].split_first_chunk()?;
    Some((Map::decode(map)?, AppliedDigest::from_bits(u64::from_le_bytes(*applied))))
}

/// A hash of the whole map, including anything that [`encode`] might leave out.
fn digest(map: &Map) -> u64 {
    Fingerprint::of(map)
}

fn checksum(bytes: &[u8]) -> u64 {
    Fingerprint::of(bytes)
}

/// The snapshots whose bytes a node keeps. It deletes each as soon as the core allows it.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct SnapshotStore(Vec<Stored>);

#[derive(Clone, Debug)]
struct Stored {
    id: SnapshotId,
    bytes: Arc<[u8]>,
    /// The write that makes it the snapshot which a restart needs.
    write: Sequence,
}

/// The numbers of writes make no difference to a search.
impl Hash for Stored {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.id, &self.bytes).hash(hasher);
    }
}

impl SnapshotStore {
    pub(super) fn put(&mut self, id: SnapshotId, bytes: Arc<[u8]>, write: Sequence) {
        // One that replaces an unreadable snapshot may have the same bytes.
        if self.0.last().is_none_or(|latest| latest.id != id) {
            self.0.push(Stored { id, bytes, write });
        }
    }

    /// A part of a snapshot. `None` if the snapshot is not kept, or ends before `offset + length`.
    pub(super) fn read(&self, id: SnapshotId, offset: u64, length: u64) -> Option<Arc<[u8]>> {
        let Stored { bytes, .. } = self.0.iter().find(|stored| stored.id == id)?;
        let part = bytes.get(offset as usize..(offset + length) as usize)?;
        Some(if part.len() == bytes.len() { bytes.clone() } else { part.into() })
    }

    /// Deletes the snapshots that `raft` does not name. The writes up to `durable` are on the disk.
    ///
    /// # Errors
    /// If a restart would need one of them.
    #[inline]
    pub(super) fn delete_unneeded(&mut self, raft: &Raft<Command, Choice>, durable: Sequence) -> Result<(), String> {
        if self.0.len() > 1 { self.delete_earlier(raft, durable) } else { Ok(()) }
    }

    #[inline(never)]
    fn delete_earlier(&mut self, raft: &Raft<Command, Choice>, durable: Sequence) -> Result<(), String> {
        let is_named =
            |id| raft.snapshot().is_some_and(|it| it.id() == id) || raft.snapshots_in_use().any(|it| it == id);
        let on_disk = self.0.iter().rposition(|stored| stored.write <= durable).unwrap_or(0);
        if let Some(needed) = self.0[on_disk..].iter().find(|stored| !is_named(stored.id)) {
            return Err(format!("it lets the snapshot of {} be deleted, which a restart needs", needed.id.last.index));
        }
        let before = self.0.len();
        self.0.retain(|stored| is_named(stored.id));
        Feature::DeletedSnapshot.count_if(self.0.len() < before);
        Ok(())
    }
}

/// Decodes the state machine of `snapshot`.
///
/// # Errors
/// If `bytes` are not those of `snapshot`.
pub(super) fn restore(snapshot: &Snapshot, bytes: &[u8]) -> Result<(Map, AppliedDigest), String> {
    let state = decode(bytes, snapshot.checksum).filter(|_| bytes.len() as u64 == snapshot.size);
    state.ok_or_else(|| format!("the snapshot of {} is damaged", snapshot.last.index))
}

impl RaftCore {
    /// Whether enough entries have been applied since the last snapshot, or that one must be replaced.
    #[inline]
    pub(super) fn is_snapshot_due(&self) -> bool {
        let previous = || self.raft.snapshot().map_or(0, |snapshot| snapshot.last.index.0);
        self.snapshot_every.is_some_and(|every| {
            let every = if self.raft.is_snapshot_unreadable() { 0 } else { every };
            self.raft.last_applied().0 >= self.remembered.0.max(previous() + every)
        })
    }

    /// Starts to write a snapshot.
    #[inline(never)]
    pub(super) fn take_snapshot(&mut self, out: &mut impl Outputs<Self>) {
        let last_index = self.raft.last_applied();
        let taken = Arc::new(if self.map == Map::default() {
            TakenSnapshot { last_index, bytes: Arc::default(), checksum: self.applied.to_bits() }
        } else {
            let bytes = encode(&self.map, self.applied, self.raft.id().0 as u8, self.pads_snapshots, &mut self.buffer);
            TakenSnapshot { last_index, checksum: checksum(&bytes), bytes }
        });
        self.new_snapshot = Some(taken.clone());
        self.write_before_snapshot = Some(self.last_asked);
        out.write(Write::Snapshot(taken));
    }

    /// A hash of the map, whenever a snapshot is due or has been installed. `None` at other times, which need no check:
    /// only snapshots can make the maps of two nodes differ that were given the same entries.
    pub(super) fn digest_at_snapshot(&self) -> Option<u64> {
        let applied = self.raft.last_applied();
        let is_restored =
            || self.raft.snapshot().is_some_and(|it| it.last.index == applied) && self.remembered <= applied;
        (self.is_snapshot_due() || is_restored()).then(|| digest(&self.map))
    }
}
