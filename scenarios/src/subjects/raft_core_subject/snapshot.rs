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

static ZEROS: [u8; PADDING] = [0; PADDING];

/// The bytes of a snapshot. Most snapshots are never sent, so their padding is only written when it is read.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub(super) struct SnapshotBytes {
    stored: Arc<[u8]>,
    /// How many bytes of padding follow `stored`.
    zeros: usize,
}

impl SnapshotBytes {
    pub(super) fn size(&self) -> u64 {
        (self.stored.len() + self.zeros) as u64
    }

    /// `None` if the snapshot ends before `offset + length`.
    fn part(&self, offset: u64, length: u64) -> Option<Arc<[u8]>> {
        if offset + length > self.size() {
            return None;
        }
        let (stored, length) = (self.stored.get(offset as usize..).unwrap_or_default(), length as usize);
        Some(match stored.get(..length) {
            Some(_) if length == self.stored.len() => self.stored.clone(),
            Some(part) => part.into(),
            None => {
                let mut part: Arc<[u8]> = std::iter::repeat_n(0, length).collect();
                Arc::get_mut(&mut part)?[..stored.len()].copy_from_slice(stored);
                part
            }
        })
    }

    /// Decodes the state machine of `snapshot`.
    ///
    /// # Errors
    /// If these are not the bytes of `snapshot`.
    pub(super) fn restore(&self, snapshot: &Snapshot) -> Result<(Map, AppliedDigest), String> {
        let state = decode(&self.stored, self.zeros, snapshot.checksum).filter(|_| self.size() == snapshot.size);
        state.ok_or_else(|| format!("the snapshot of {} is damaged", snapshot.last.index))
    }
}

/// The bytes that have arrived from a leader, with their padding.
impl From<Vec<u8>> for SnapshotBytes {
    fn from(bytes: Vec<u8>) -> Self {
        Self { stored: bytes.into(), zeros: 0 }
    }
}

/// A snapshot that the application took, and the core has not recorded yet.
#[derive(Clone, PartialEq, Hash, Debug)]
pub struct TakenSnapshot {
    pub(super) last_index: LogIndex,
    pub(super) bytes: SnapshotBytes,
    pub(super) checksum: u64,
}

impl TakenSnapshot {
    /// Decodes its map.
    pub(super) fn map(&self) -> Option<Map> {
        decode(&self.bytes.stored, self.bytes.zeros, self.checksum).map(|(map, _)| map)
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
) -> SnapshotBytes {
    // Enough for most maps.
    buffer.reserve(512);
    buffer.extend(has_author().then_some(author));
    buffer.push(is_padded.into());
    buffer.extend(applied.to_bits().to_le_bytes());
    map.encode(buffer);
    let stored = buffer.as_slice().into();
    buffer.clear();
    SnapshotBytes { stored, zeros: usize::from(is_padded) * PADDING }
}

fn has_author() -> bool {
    sim::knob("likeness of snapshots", false, true)
}

/// The reverse of [`encode`], for `bytes` and so many `zeros` after them. `None` if the bytes are damaged.
///
/// The snapshot of an empty map has no bytes. Its checksum is the digest of the entries.
fn decode(bytes: &[u8], zeros: usize, sum: u64) -> Option<(Map, AppliedDigest)> {
    if bytes.is_empty() {
        return Some((Map::default(), AppliedDigest::from_bits(sum)));
    }
    let flag_at = usize::from(has_author());
    let stored_zeros = (usize::from(*bytes.get(flag_at)?) * PADDING).checked_sub(zeros)?;
    let content = bytes.strip_suffix(ZEROS.get(..stored_zeros)?).filter(|content| checksum(content) == sum)?;
    let (applied, map) = content.get(flag_at + 1..)?.split_first_chunk()?;
    Some((Map::decode(map)?, AppliedDigest::from_bits(u64::from_le_bytes(*applied))))
}

/// A hash of the whole map, including anything that [`encode`] might leave out.
fn digest(map: &Map) -> u64 {
    Fingerprint::of(map)
}

/// `content` is a snapshot without its padding. [`decode`] compares the padding itself.
fn checksum(content: &[u8]) -> u64 {
    Fingerprint::of(content)
}

/// The snapshots whose bytes a node keeps. It deletes each as soon as the core allows it.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct SnapshotStore(Vec<Stored>);

#[derive(Clone, Debug)]
struct Stored {
    id: SnapshotId,
    bytes: SnapshotBytes,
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
    pub(super) fn put(&mut self, id: SnapshotId, bytes: SnapshotBytes, write: Sequence) {
        // One that replaces an unreadable snapshot may have the same bytes.
        if self.0.last().is_none_or(|latest| latest.id != id) {
            self.0.push(Stored { id, bytes, write });
        }
    }

    pub(super) fn get(&self, id: SnapshotId) -> Option<&SnapshotBytes> {
        self.0.iter().find(|stored| stored.id == id).map(|stored| &stored.bytes)
    }

    /// A part of a snapshot. `None` if the snapshot is not kept, or ends before `offset + length`.
    pub(super) fn read(&self, id: SnapshotId, offset: u64, length: u64) -> Option<Arc<[u8]>> {
        self.get(id)?.part(offset, length)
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
        if self.0.iter().all(|stored| is_named(stored.id)) {
            return Ok(());
        }
        let on_disk = self.0.iter().rposition(|stored| stored.write <= durable).unwrap_or(0);
        if let Some(needed) = self.0[on_disk..].iter().find(|stored| !is_named(stored.id)) {
            return Err(format!("it lets the snapshot of {} be deleted, which a restart needs", needed.id.last.index));
        }
        self.0.retain(|stored| is_named(stored.id));
        Feature::DeletedSnapshot.count_if(true);
        Ok(())
    }
}

/// True if `bytes` are those of `snapshot`.
pub(super) fn is_sound(snapshot: &Snapshot, bytes: &[u8]) -> bool {
    bytes.len() as u64 == snapshot.size && decode(bytes, 0, snapshot.checksum).is_some()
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
            TakenSnapshot { last_index, bytes: SnapshotBytes::default(), checksum: self.applied.to_bits() }
        } else {
            let bytes = encode(&self.map, self.applied, self.raft.id().0 as u8, self.pads_snapshots, &mut self.buffer);
            TakenSnapshot { last_index, checksum: checksum(&bytes.stored), bytes }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_padded_snapshot_decode_unless_a_byte_is_damaged() {
        let taken = encode(&Map::default(), AppliedDigest::default(), 0, true, &mut Vec::new());
        let (size, sum) = (taken.size(), checksum(&taken.stored));
        assert_eq!(taken.part(size, 1), None);
        for cut in [0, 5, taken.stored.len() as u64, size - 1] {
            let mut bytes = [taken.part(0, cut).unwrap(), taken.part(cut, size - cut).unwrap()].concat();
            assert!(decode(&bytes, 0, sum).is_some());
            assert!(decode(&bytes[..bytes.len() - 1], 0, sum).is_none());
            bytes[cut as usize] ^= 1;
            assert!(decode(&bytes, 0, sum).is_none());
        }
    }
}
