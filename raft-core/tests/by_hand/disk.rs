//! What a node's disk holds once its writes are done.

use std::sync::Arc;

use raft_core::{Entry, LogIndex, Persist, Restored, SnapshotWrite};

/// A disk that checks what is written to it: no write leaves a gap.
#[derive(Clone, Debug)]
pub(crate) struct Disk<P> {
    /// What a server restores from this disk.
    pub(crate) stored: Restored<P>,
    /// The bytes of its snapshot.
    pub(crate) snapshot: Arc<[u8]>,
    /// The bytes that are there of a snapshot on its way from a leader.
    pub(crate) staged: Vec<u8>,
    /// The snapshot that the application took and the core has not recorded yet.
    taken: Option<(LogIndex, Arc<[u8]>)>,
}

impl<P: Clone> Disk<P> {
    /// A disk from which a server starts with `restored`. Its staged bytes are zeros.
    pub(crate) fn holding(restored: &Restored<P>) -> Self {
        let staged = vec![0; restored.staged.as_ref().map_or(0, |(_, received)| *received as usize)];
        Self { stored: restored.clone(), snapshot: Arc::from([]), staged, taken: None }
    }

    /// The application stores the bytes of a snapshot that ends at `last_index`, before it tells the core.
    pub(crate) fn put_down_snapshot(&mut self, last_index: LogIndex, bytes: Arc<[u8]>) {
        self.taken = Some((last_index, bytes));
    }

    /// The entries at `first..=last`, as far as the disk has them.
    pub(crate) fn slice(&self, first: LogIndex, last: LogIndex) -> &[Entry<P>] {
        let Restored { base, entries, .. } = &self.stored;
        let place = |index: u64| (index.saturating_sub(base.index.0) as usize).min(entries.len());
        let end = place(last.0);
        &entries[place(first.0.saturating_sub(1)).min(end)..end]
    }

    /// Carries out one write, whole.
    pub(crate) fn write(&mut self, persist: &Persist<P>) {
        if let Some(snapshot) = &persist.snapshot {
            self.write_bytes(snapshot);
        }
        self.stored.apply(persist).expect("a write fits the earlier ones");
    }

    fn write_bytes(&mut self, write: &SnapshotWrite) {
        match write {
            SnapshotWrite::Taken { snapshot, .. } => {
                let taken = self.taken.take().filter(|(last_index, _)| *last_index == snapshot.last.index);
                self.snapshot = taken.map_or(Arc::from([]), |(_, bytes)| bytes);
            }
            SnapshotWrite::Chunk { snapshot, offset, data, is_complete } => {
                let same = self.stored.staged.as_ref().filter(|(staged, _)| staged.id() == snapshot.id());
                assert_eq!(*offset, same.map_or(0, |(_, end)| *end), "a part begins where the staged bytes end");
                let end = offset + data.len() as u64;
                assert_eq!(*is_complete, end == snapshot.size, "a snapshot ends with its last byte");
                if let Some(bytes) = write.stage(&mut self.staged) {
                    self.snapshot = bytes.into();
                }
            }
        }
    }
}
