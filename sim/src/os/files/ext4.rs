//! The rules of ext4 with its default options: `data=ordered`, `delalloc`, `dioread_nolock` and `auto_da_alloc`.
//!
//! Names and lengths go through one journal, of which a power failure leaves a prefix. Data does not. The functions named here are
//! those of Linux 6.1, in `fs/ext4`.

use std::ops::Range;

use super::contents::{Contents, PAGE};
use super::durability::write_some_sectors;
use super::pages::{Pages, pages_of};
use super::{Body, FileSystem, Model, Resize};
use crate::base::Choice;

/// Data is written back once it has been dirty for so many intervals: `dirty_expire_centisecs`.
const DIRTY_INTERVALS: u8 = 6;

/// What ext4 must know of an inode. Most fields are numbers of changes.
#[derive(Clone, Default)]
pub(super) struct Journalled {
    /// The last change of any attribute, such as its time or its name: `i_sync_tid`.
    changed: u64,
    /// Its creation, or the last call that has set its length: `i_datasync_tid`.
    resized: u64,
    /// The last write that needs new blocks or a new length. ext4 gives it those only when it writes the data back.
    grown: u64,
    /// The last change that a sync has covered.
    synced: u64,
    /// The pages that were ever written.
    written: Pages,
    /// Its lengths since the last sync, each with the change that has set it.
    lengths: Vec<(u64, u64)>,
    /// How many further intervals its dirty data stays in the page cache.
    dirty_for: Option<u8>,
}

impl FileSystem {
    /// The time between two calls of [`write_back`](Self::write_back), in ns.
    pub const WRITE_BACK_NS: u64 = 5_000_000_000;

    /// An empty file system that behaves as ext4 does with its default options.
    ///
    /// - Changes of names become durable in their order. A sync of a directory makes all of them durable. A sync of a file does so only if
    ///   the file has changed; a [sync of its data](Self::begin_data_sync) only if it has grown or was resized.
    /// - A file may become longer before its new data is on the disk, so a power failure can leave zeros.
    /// - A failed sync drops its pages, and a second sync does not write them.
    /// - Changes become durable [by themselves](Self::write_back) after a while.
    #[must_use]
    pub fn ext4() -> Self {
        Self { model: Model::Ext4, ..Self::journalling() }
    }

    /// Under [ext4](Self::ext4), commits the journal, and syncs the files that have been dirty for 30 s. Call it every
    /// [`WRITE_BACK_NS`](Self::WRITE_BACK_NS).
    pub fn write_back(&mut self) {
        if self.model != Model::Ext4 {
            return;
        }
        let mut due = Vec::new();
        for (number, inode) in &mut self.inodes {
            let dirty_for = &mut inode.journalled.dirty_for;
            due.extend((*dirty_for == Some(0)).then_some(*number));
            *dirty_for = dirty_for.and_then(|intervals| intervals.checked_sub(1));
        }
        for inode in due {
            self.end_sync(self.begin_sync(Some(inode)));
        }
        self.commit(self.changes, None);
    }

    /// True if a sync of `inode` commits the journal: see `ext4_fsync_journal`. Later kernels always do so for a directory.
    pub(super) fn needs_commit(&self, inode: u64, is_only_data: bool) -> bool {
        let Some(inode) = self.inodes.get(&inode).filter(|_| self.model == Model::Ext4) else { return true };
        let Journalled { changed, resized, grown, synced, .. } = inode.journalled;
        !matches!(inode.body, Body::File { .. })
            || grown > synced
            || self.committed < if is_only_data { resized } else { changed }
    }

    /// Called after a write of these `bytes` of a file, which had `old_length` before.
    pub(super) fn note_write(&mut self, inode: u64, bytes: &Range<u64>, old_length: u64) {
        if self.model != Model::Ext4 || bytes.is_empty() {
            return;
        }
        self.changes += 1;
        let (change, file) = (self.changes, &mut self.inode(inode).journalled);
        file.changed = change;
        file.dirty_for.get_or_insert(DIRTY_INTERVALS);
        if file.written.add(pages_of(bytes)) || bytes.end > old_length {
            file.grown = change;
        }
        file.lengths.extend((bytes.end > old_length).then_some((change, bytes.end)));
    }

    /// Called after the latest change has set the length of a file.
    pub(super) fn note_resize(&mut self, inode: u64, length: u64) {
        if self.model == Model::Ext4 {
            let (change, file) = (self.changes, &mut self.inode(inode).journalled);
            (file.changed, file.resized) = (change, change);
            file.written.remove(&(length.div_ceil(PAGE)..u64::MAX));
            file.lengths.push((change, length));
        }
    }

    /// Called after the latest change has given `inode` a name. `replaces` is true if another file had that name.
    ///
    /// `ext4_rename` then starts to write the file back, and does not wait for that. So the length is in the journal, but the data may be lost.
    pub(super) fn note_name(&mut self, inode: u64, replaces: bool) {
        if self.model != Model::Ext4 {
            return;
        }
        let (change, named) = (self.changes, self.inode(inode));
        named.journalled.changed = change;
        // An inode has the number of the change that has made it.
        named.journalled.resized = named.journalled.resized.max(inode);
        if let Body::File { cached, resizes, .. } = &mut named.body
            && replaces
            && named.journalled.grown > named.journalled.synced
        {
            resizes.push((change, cached.length(), cached.length()));
            named.journalled.dirty_for = Some(0);
        }
    }
}

impl Journalled {
    /// Called when a sync has made the file durable up to `change`.
    pub(super) fn note_sync(&mut self, change: u64) {
        self.synced = self.synced.max(change);
        self.lengths.retain(|(later, _)| *later > change);
    }

    /// What a power failure leaves of a file, if the journal ends with the change `last`. `cached` is what a sync would write.
    pub(super) fn survivor(
        &mut self,
        (durable, cached): (&Contents, &Contents),
        resizes: &[Resize],
        last: u64,
        choice: &mut Choice,
    ) -> Contents {
        let mut left = durable.clone();
        resizes.iter().filter(|(change, ..)| *change <= last).for_each(|(_, _, length)| left.set_length(*length));
        // What was written after a truncation is in other blocks, which the file gets only with the truncation.
        let is_truncation_lost = resizes.iter().any(|(change, old, new)| *change > last && new < old);
        if !is_truncation_lost && choice.chance_ppm(500_000) {
            let reached = self.lengths.iter().rfind(|(change, _)| *change <= last).map_or(0, |(_, length)| *length);
            let (shortest, longest) = (left.length(), reached.max(left.length()));
            // The length is that after some write, or write-back has stopped at the end of a page.
            let length = match choice.chance_ppm(500_000) {
                true => longest,
                false => shortest.max(choice.within((shortest, longest)) / PAGE * PAGE),
            };
            write_some_sectors(&mut left, cached, (length, false), choice);
        }
        *self = Self { written: std::mem::take(&mut self.written), ..Self::default() };
        self.written.remove(&(left.length().div_ceil(PAGE)..u64::MAX));
        left
    }
}
