//! The rules of ext4 with its default options: `data=ordered`, `delalloc`, `dioread_nolock` and `auto_da_alloc`.
//!
//! Directory entries, file lengths and block mappings go through one journal, of which a prefix survives a power
//! failure. Data goes to the disk's cache, which each sync and each commit flushes. This file decides what a sync
//! commits, and logs the operations on each file. After a power failure, [`replay`] rebuilds the file from that log.
//!
//! The functions named here are those of Linux 6.1, in `fs/ext4`. `sim/exec/tests/ext4` compares the model with it.

mod replay;

use std::collections::BTreeMap;
use std::ops::Range;

pub(super) use self::replay::Reached;
use self::replay::{Replay, Step};
use super::contents::{Contents, PAGE};
use super::pages::{ALL_PAGES, Pages, pages_from, pages_inside, pages_of};
use super::{Body, FileSystem, Model};
use sim_engine::base::Choice;

/// Data is written back once it has been dirty for so many intervals: `dirty_expire_centisecs`.
const DIRTY_INTERVALS: u8 = 6;

/// Files get their times from a clock with this tick: `CONFIG_HZ=250`. An overwrite in the tick of the last write
/// changes no attribute.
pub(super) const TICK_NS: u64 = 4_000_000;

/// What ext4 must know of an inode. The plain numbers are those of changes.
#[derive(Clone, Default)]
pub(super) struct Journalled {
    /// The last change of any attribute, such as its time or its name: `i_sync_tid`.
    changed: u64,
    /// Its creation, or the last change of its blocks or of its length in the journal: `i_datasync_tid`.
    resized: u64,
    /// The pages that have a block with data, or get one when they are written back.
    written: Pages,
    /// The latter, each with the last write that has made it new or longer.
    delayed: BTreeMap<u64, u64>,
    /// The last change that a sync of the whole file has covered, and the pages that had data then.
    synced: u64,
    mapped: Pages,
    /// What has happened since then, in the order of the changes.
    steps: Vec<(u64, Step)>,
    /// How many further intervals its steps stay in the log.
    dirty_for: Option<u8>,
    /// True if it was cut to nothing since its last close: `EXT4_STATE_DA_ALLOC_CLOSE`.
    was_emptied: bool,
    /// True from a [`Step::Start`] to its [`Step::Finish`].
    is_writing: bool,
    /// True once a sync has failed. The disk may then differ from the page cache for good, so the steps stay.
    has_failed: bool,
}

impl FileSystem {
    /// The interval at which the owner must call [`write_back`](Self::write_back), in ns.
    pub const WRITE_BACK_NS: u64 = 5_000_000_000;

    /// An empty file system that behaves as ext4 does with its default options.
    ///
    /// - Changes of names become durable in their order. A sync of a directory makes all of them durable. A sync of a
    ///   file does so only if the file has changed since the last commit; a [sync of its data](Self::begin_data_sync)
    ///   only if the file has grown or was resized. An overwrite is a change only if the [time](Self::set_time) has
    ///   advanced, in ticks of 4 ms.
    /// - A new block shows all its data or none. A file may become longer before its data is on the disk, so a power
    ///   failure can leave zeros. Writes to older blocks are torn in sectors.
    /// - A sync of any file makes the earlier [direct writes](Self::write_direct) to older blocks durable.
    /// - A failed sync drops its pages, and a second sync does not write them.
    /// - Changes become durable [by themselves](Self::write_back) after a while.
    #[must_use]
    pub fn ext4() -> Self {
        Self { model: Model::Ext4, ..Self::journalling() }
    }

    /// Under [ext4](Self::ext4), commits the journal, and syncs the files that have been dirty for 30 s. It also
    /// completes the writes that ext4 starts for a file that replaces another, or that is emptied, written and
    /// [released](Self::release). Call it every [`WRITE_BACK_NS`](Self::WRITE_BACK_NS).
    pub fn write_back(&mut self) {
        if self.model != Model::Ext4 {
            return;
        }
        self.changes += 1;
        let mut due = Vec::new();
        for (number, inode) in &mut self.inodes {
            let file = &mut inode.journalled;
            if std::mem::take(&mut file.is_writing) {
                file.log(self.changes, Step::Finish);
            }
            due.extend((file.dirty_for == Some(0)).then_some(*number));
            file.dirty_for = file.dirty_for.and_then(|intervals| intervals.checked_sub(1));
        }
        for inode in due {
            self.end_sync(self.begin_sync(Some(inode)));
        }
        self.commit(self.changes, None);
    }

    /// True if a sync of `inode` commits the journal: see `ext4_sync_file`. A sync of data has its `pages`.
    ///
    /// Delayed pages from before the last commit do not count. Linux may have written them back in time for it.
    pub(super) fn needs_commit(&self, inode: u64, pages: Option<Range<u64>>) -> bool {
        let Some(inode) = self.inodes.get(&inode).filter(|_| self.model == Model::Ext4) else { return true };
        let has_changed = |file: &Journalled| file.changed.max(file.resized) > self.committed;
        if !matches!(inode.body, Body::File { .. }) {
            return !self.journal.is_empty() || self.inodes.values().any(|inode| has_changed(&inode.journalled));
        }
        let file = &inode.journalled;
        pages.is_none() && has_changed(file)
            || file.resized > self.committed
            || file.delayed.range(pages.unwrap_or(ALL_PAGES)).any(|(_, grown)| *grown > self.committed)
    }

    /// Under ext4, returns the state of `inode` and the number of the latest change.
    pub(super) fn journalled(&mut self, inode: u64) -> Option<(&mut Journalled, u64)> {
        let inode = self.inodes.get_mut(&inode).filter(|_| self.model == Model::Ext4)?;
        Some((&mut inode.journalled, self.changes))
    }

    /// The same with a new number, for a change that the other models do not count.
    pub(super) fn next_journalled(&mut self, inode: u64) -> Option<(&mut Journalled, u64)> {
        self.changes += u64::from(self.model == Model::Ext4);
        self.journalled(inode)
    }
}

/// The functions `note_…` are called after the `change` that they are named for.
impl Journalled {
    fn log(&mut self, change: u64, step: Step) {
        self.steps.push((change, step));
        self.dirty_for.get_or_insert(DIRTY_INTERVALS);
    }

    /// Gives the delayed ones among `pages` their blocks, unless they have grown after the change `last`. Returns
    /// true if there were any.
    fn allocate_delayed(&mut self, pages: Range<u64>, last: u64) -> bool {
        self.delayed.extract_if(pages, |_, grown| *grown <= last).count() > 0
    }

    pub(super) fn note_attributes(&mut self, change: u64) {
        self.changed = change;
    }

    /// The file had `old_length` before.
    pub(super) fn note_write(&mut self, change: u64, (at, bytes): (u64, &[u8]), old_length: u64, is_direct: bool) {
        let part = at..at + bytes.len() as u64;
        for page in pages_of(&part) {
            let is_longer = part.end.min((page + 1) * PAGE) > old_length;
            if !self.written.contains(page) || is_longer && self.delayed.contains_key(&page) {
                self.delayed.insert(page, change);
            } else if is_longer {
                self.resized = change;
            }
        }
        self.written.add(pages_of(&part));
        if is_direct && self.allocate_delayed(pages_of(&part), change) {
            self.resized = change;
        }
        let bytes = bytes.into();
        self.log(change, if is_direct { Step::Direct { at, bytes } } else { Step::Write { at, bytes } });
    }

    /// `is_new` is true if the change before has created the file. `O_TRUNC` then truncates nothing.
    pub(super) fn note_resize(&mut self, change: u64, (old_length, length): (u64, u64), is_new: bool) {
        self.changed = change;
        if length != old_length {
            self.resized = change;
        }
        self.was_emptied |= length == 0 && !is_new;
        self.written.remove(&pages_from(length));
        self.delayed.split_off(&pages_from(length).start);
        self.log(change, Step::Resize(length));
    }

    /// For `fallocate`, after which the file has at least `length`. Its new blocks read as zeros, as a hole does.
    pub(super) fn note_allocation(&mut self, change: u64, length: u64) {
        (self.changed, self.resized) = (change, change);
        self.log(change, Step::Extend(length));
    }

    /// `part` begins inside the file.
    pub(super) fn note_hole(&mut self, change: u64, part: Range<u64>) {
        (self.changed, self.resized) = (change, change);
        self.allocate_delayed(pages_of(&part), change);
        self.written.remove(&pages_inside(&part));
        self.log(change, Step::Punch(part));
    }

    /// The file has got a name. `replaces` is true if another file had it: see `ext4_rename`.
    pub(super) fn note_name(&mut self, change: u64, is_new: bool, replaces: bool) {
        self.changed = change;
        if is_new {
            self.resized = change;
        }
        if replaces {
            self.start_writing(change);
        }
    }

    /// See `ext4_release_file`.
    pub(super) fn note_close(&mut self, change: u64) {
        if std::mem::take(&mut self.was_emptied) {
            self.start_writing(change);
        }
    }

    /// `ext4_alloc_da_blocks` does not wait. So the next commit has the length of the file, but perhaps not its data.
    fn start_writing(&mut self, change: u64) {
        if self.allocate_delayed(ALL_PAGES, change) {
            (self.resized, self.is_writing) = (change, true);
            self.log(change, Step::Start);
        }
    }

    /// A sync of `pages` has failed, which began after the change `last`.
    pub(super) fn note_failure(&mut self, change: u64, pages: Range<u64>, last: u64) {
        if self.allocate_delayed(pages.clone(), last) {
            self.resized = change;
        }
        self.has_failed = true;
        self.log(change, Step::Fail { pages, last });
    }

    /// The pages that have data after a sync of the whole file. `None` if only the steps can tell what they hold.
    pub(super) fn mapped_by_sync(&self) -> Option<Pages> {
        (!self.has_failed).then(|| self.written.clone())
    }

    /// Completes a sync of the whole file that began after the change `last`. Returns false if a later one was faster.
    pub(super) fn end_sync(&mut self, mapped: Pages, last: u64) -> bool {
        if last < self.synced {
            return false;
        }
        (self.synced, self.mapped) = (last, mapped);
        self.allocate_delayed(ALL_PAGES, last);
        self.steps.drain(..self.steps.partition_point(|(change, _)| *change <= last));
        true
    }

    /// The same for a sync of some `pages`.
    pub(super) fn end_sync_of_part(&mut self, pages: Range<u64>, last: u64) {
        self.allocate_delayed(pages.clone(), last);
        self.steps.insert(self.steps.partition_point(|(change, _)| *change <= last), (last, Step::Sync(pages)));
    }

    /// What a power failure leaves of the file.
    pub(super) fn survivor(&mut self, durable: &Contents, reached: Reached, choice: &mut Choice) -> Contents {
        let (left, mapped) = Replay::new(durable, std::mem::take(&mut self.mapped), reached).run(&self.steps, choice);
        *self = Self { written: mapped.clone(), mapped, ..Self::default() };
        left
    }
}
