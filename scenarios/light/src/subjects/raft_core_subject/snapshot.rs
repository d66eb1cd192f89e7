//! Snapshots of the state machine: when they are taken, and how they are encoded and kept.

use std::sync::Arc;

use raft_core::{LogIndex, Snapshot, SnapshotId};
use sim::engine::Fingerprint;
use sim::{AppliedDigest, Outputs};

use super::{RaftCore, Write};
use crate::kv::Map;

/// A snapshot that the application took, and the core has not recorded yet.
#[derive(Clone, PartialEq, Hash, Debug)]
pub struct TakenSnapshot {
    pub(super) last_index: LogIndex,
    pub(super) bytes: Arc<[u8]>,
}

/// Encodes the state machine: the digest of all entries that it was given, and the map. `buffer` is left empty, and
/// keeps its memory for the next call. In some runs the `author` comes first, so that snapshots of the same state differ.
pub(super) fn encode(map: &Map, applied: AppliedDigest, author: u8, buffer: &mut Vec<u8>) -> Arc<[u8]> {
    // Enough for most maps.
    buffer.reserve(512);
    buffer.extend(has_author().then_some(author));
    buffer.extend(applied.to_bits().to_le_bytes());
    map.encode(buffer);
    let bytes = buffer.as_slice().into();
    buffer.clear();
    bytes
}

fn has_author() -> bool {
    sim::knob("likeness of snapshots", false, true)
}

/// The reverse of [`encode`]. `None` if the bytes are damaged.
fn decode(bytes: &[u8]) -> Option<(Map, AppliedDigest)> {
    let (applied, map) = bytes.get(usize::from(has_author())..)?.split_first_chunk()?;
    Some((Map::decode(map)?, AppliedDigest::from_bits(u64::from_le_bytes(*applied))))
}

/// A hash of the whole map, including anything that [`encode`] might leave out.
fn digest(map: &Map) -> u64 {
    Fingerprint::of(map)
}

/// The FNV-1a hash of `bytes`.
pub(super) fn checksum(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xCBF2_9CE4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01B3))
}

/// The snapshots whose bytes a node keeps: the latest, and those that it is still sending to followers.
#[derive(Clone, Hash, Debug, Default)]
pub(super) struct SnapshotStore(Vec<(SnapshotId, Arc<[u8]>)>);

impl SnapshotStore {
    pub(super) fn put(&mut self, id: SnapshotId, bytes: Arc<[u8]>) {
        self.0.push((id, bytes));
    }

    /// A part of a snapshot. `None` if the snapshot is not kept, or ends before `offset + length`.
    pub(super) fn read(&self, id: SnapshotId, offset: u64, length: u64) -> Option<Arc<[u8]>> {
        let (_, bytes) = self.0.iter().find(|(held, _)| *held == id)?;
        let part = bytes.get(offset as usize..(offset + length) as usize)?;
        Some(if part.len() == bytes.len() { bytes.clone() } else { part.into() })
    }

    /// Drops all snapshots but the latest, and those for which `is_needed` is true.
    pub(super) fn drop_unneeded(&mut self, is_needed: impl Fn(SnapshotId) -> bool) {
        let last = self.0.last().map(|(id, _)| *id);
        self.0.retain(|(id, _)| Some(*id) == last || is_needed(*id));
    }
}

/// Decodes the state machine of `snapshot`.
///
/// # Errors
/// If `bytes` are not those of `snapshot`.
pub(super) fn restore(snapshot: &Snapshot, bytes: &[u8]) -> Result<(Map, AppliedDigest), String> {
    let is_whole = bytes.len() as u64 == snapshot.size && checksum(bytes) == snapshot.checksum;
    let state = if is_whole { decode(bytes) } else { None };
    state.ok_or_else(|| format!("the snapshot of {} is damaged", snapshot.last.index))
}

impl RaftCore {
    /// Whether enough entries have been applied since the last snapshot.
    #[inline]
    pub(super) fn is_snapshot_due(&self) -> bool {
        let previous = || self.raft.snapshot().map_or(0, |snapshot| snapshot.last.index.0);
        self.snapshot_every.is_some_and(|every| self.raft.last_applied().0 >= previous() + every)
    }

    /// Starts to write a snapshot.
    #[inline(never)]
    pub(super) fn take_snapshot(&mut self, out: &mut impl Outputs<Self>) {
        let last_index = self.raft.last_applied();
        let bytes = encode(&self.map, self.applied, self.raft.id().0 as u8, &mut self.buffer);
        let taken = Arc::new(TakenSnapshot { last_index, bytes });
        self.new_snapshot = Some(taken.clone());
        self.write_before_snapshot = Some(self.last_asked);
        out.write(Write::Snapshot(taken));
    }

    /// A hash of the map, whenever a snapshot is due or has been installed. `None` at other times, which need no check:
    /// only snapshots can make the maps of two nodes differ that were given the same entries.
    pub(super) fn digest_at_snapshot(&self) -> Option<u64> {
        let is_restored =
            || self.raft.snapshot().is_some_and(|snapshot| snapshot.last.index == self.raft.last_applied());
        (self.is_snapshot_due() || is_restored()).then(|| digest(&self.map))
    }
}
