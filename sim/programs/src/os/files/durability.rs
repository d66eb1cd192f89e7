//! What a sync makes durable, and which unsynced changes survive a power failure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;

use super::contents::{Contents, PAGE, SECTOR};
use super::ext4::Reached;
use super::pages::{ALL_PAGES, Pages, pages_from, pages_of};
use super::{Body, Edit, FileKind, FileSystem, Inode, Model, NameChange, ROOT, Resize};
use sim_engine::base::Choice;

/// A sync in progress. It covers the changes made before it began. Pass it to `end_sync` or `fail_sync`.
#[derive(Clone)]
pub struct PendingSync {
    /// The number of the last change that it covers.
    change: u64,
    /// `None` for a sync of everything.
    inode: Option<u64>,
    files: Vec<(u64, Covered)>,
    /// False if it makes no change of names durable.
    commits: bool,
}

/// What a sync makes durable of one file.
#[derive(Clone)]
enum Covered {
    /// The file gets these contents. Not under ext4.
    Contents(Contents),
    /// The same under ext4, with the pages that have data.
    File(Contents, Pages),
    /// Under ext4, these pages.
    Pages(Range<u64>),
}

impl fmt::Debug for PendingSync {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PendingSync").field("inode", &self.inode).finish_non_exhaustive()
    }
}

impl FileSystem {
    /// Begins to sync a file or a directory, or everything if `inode` is `None`.
    #[must_use]
    pub fn begin_sync(&self, inode: Option<u64>) -> PendingSync {
        let inodes = self.inodes.range(inode.unwrap_or(0)..=inode.unwrap_or(u64::MAX));
        let files = inodes.filter_map(|(number, inode)| match &inode.body {
            Body::File { cached, .. } if self.model == Model::Ext4 => match inode.journalled.mapped_by_sync() {
                Some(mapped) => Some((*number, Covered::File(cached.clone(), mapped))),
                None => Some((*number, Covered::Pages(ALL_PAGES))),
            },
            Body::File { cached, durable, .. } => Some((*number, Covered::Contents(cached.written_over(durable)))),
            _ => None,
        });
        let commits = inode.is_none_or(|inode| self.needs_commit(inode, None));
        PendingSync { change: self.changes, inode, files: files.collect(), commits }
    }

    /// Begins to sync the data of a file, as `fdatasync` does. This differs from `begin_sync` only under
    /// [ext4](Self::ext4), where it may skip the journal commit.
    #[must_use]
    pub fn begin_data_sync(&self, inode: u64) -> PendingSync {
        PendingSync { commits: self.needs_commit(inode, Some(ALL_PAGES)), ..self.begin_sync(Some(inode)) }
    }

    /// Begins to sync the byte range `part` of a file, as `msync` and `O_DSYNC` do. No other sync of the file may be in
    /// progress. If the file's length has changed, the whole file is synced, except under [ext4](Self::ext4).
    #[must_use]
    pub fn begin_sync_of_part(&self, inode: u64, part: Range<u64>) -> PendingSync {
        if self.model == Model::Ext4 && self.metadata(inode).kind == FileKind::File {
            let (commits, pages) = (self.needs_commit(inode, Some(pages_of(&part))), Covered::Pages(pages_of(&part)));
            return PendingSync { change: self.changes, inode: Some(inode), files: vec![(inode, pages)], commits };
        }
        let mut sync = self.begin_data_sync(inode);
        if let (Body::File { durable, resizes, .. }, [(_, Covered::Contents(contents))]) =
            (&self.inodes[&inode].body, &mut sync.files[..])
            && resizes.is_empty()
            && durable.length() == contents.length()
        {
            let (mut written, from) = (durable.clone(), part.start / PAGE * PAGE);
            written.write(from, &contents.read(from, (part.end.next_multiple_of(PAGE) - from) as usize));
            // So it never replaces what a later sync has made durable.
            written.version = durable.version;
            *contents = written;
        }
        sync
    }

    /// Completes a sync. Syncs may complete in any order.
    pub fn end_sync(&mut self, sync: PendingSync) {
        // The sync of a directory flushes the disk only with a commit.
        if sync.commits || !sync.files.is_empty() {
            self.flushed = self.flushed.max(sync.change);
        }
        for (number, covered) in sync.files {
            let Some(Inode { body: Body::File { durable, resizes, .. }, journalled, .. }) =
                self.inodes.get_mut(&number)
            else {
                continue;
            };
            let newer = match covered {
                Covered::Contents(contents) => (contents.version >= durable.version).then_some(contents),
                Covered::File(contents, mapped) => journalled.end_sync(mapped, sync.change).then_some(contents),
                Covered::Pages(pages) => {
                    journalled.end_sync_of_part(pages, sync.change);
                    None
                }
            };
            if let Some(contents) = newer {
                *durable = contents;
                resizes.retain(|(change, ..)| *change > sync.change);
            }
        }
        if sync.commits {
            // A journal is committed as a whole.
            self.commit(sync.change, sync.inode.filter(|_| self.model == Model::Posix));
        }
    }

    /// Makes the changes of names up to `last` durable, perhaps `only` in one directory.
    pub(super) fn commit(&mut self, last: u64, only: Option<u64>) {
        self.commits.extend((self.model == Model::Ext4 && last > self.committed).then_some(last));
        self.committed = self.committed.max(last);
        let is_covered = |change: &mut NameChange| {
            change.number <= last && only.is_none_or(|only| change.edits.iter().any(|edit| edit.directory == only))
        };
        let covered: Vec<NameChange> = self.journal.extract_if(.., is_covered).collect();
        if !covered.is_empty() {
            covered.iter().for_each(|change| self.make_durable(change));
            self.forget_unnamed();
        }
    }

    /// Ends a sync that has failed. Under [POSIX](Self::posix) and [ext4](Self::ext4), later syncs skip its pages, as they do on Linux.
    pub fn fail_sync(&mut self, sync: PendingSync) {
        for (number, covered) in sync.files {
            let pages = match covered {
                Covered::Contents(contents) => {
                    self.drop_pages(number, &contents);
                    continue;
                }
                Covered::File(..) => ALL_PAGES,
                Covered::Pages(pages) => pages,
            };
            if let Some((file, change)) = self.next_journalled(number) {
                file.note_failure(change, pages, sync.change);
            }
        }
    }

    /// Under POSIX, no sync writes the pages of a file that still have the `contents` of a failed sync.
    fn drop_pages(&mut self, inode: u64, contents: &Contents) {
        if self.model == Model::Posix
            && let Some(Body::File { cached, durable, .. }) = self.inodes.get_mut(&inode).map(|inode| &mut inode.body)
        {
            let pages = durable.changed_sectors(contents).into_iter().map(|at| at / PAGE);
            let is_unchanged =
                |page: &u64| cached.read(page * PAGE, PAGE as usize) == contents.read(page * PAGE, PAGE as usize);
            let pages: Vec<u64> = pages.filter(is_unchanged).collect();
            cached.unwritten.extend(pages);
        }
    }

    /// True if a power failure could lose something.
    #[cfg(feature = "io")]
    pub(crate) fn is_dirty(&self) -> bool {
        let differs =
            |cached: &Contents, durable: &Contents| cached.version != durable.version || !cached.unwritten.is_empty();
        let is_dirty = |body: &Body| matches!(body, Body::File { cached, durable, .. } if differs(cached, durable));
        self.has_dirty_names() || self.inodes.values().any(|inode| is_dirty(&inode.body))
    }

    #[cfg(feature = "io")]
    pub(crate) fn has_dirty_names(&self) -> bool {
        !self.journal.is_empty()
    }

    fn describe(&self, change: &NameChange) -> String {
        let path = |edit: &Edit| {
            let directory = self.path_of(edit.directory).unwrap_or_else(|| "(a removed directory)".to_owned());
            format!("{}/{}", directory.trim_end_matches('/'), edit.name)
        };
        match &change.edits[..] {
            [to, from] => format!("the rename of {} to {}", path(from), path(to)),
            [edit] if edit.inode.is_some() => format!("the creation of {}", path(edit)),
            edits => format!("the removal of {}", edits.iter().map(path).collect::<String>()),
        }
    }

    fn make_durable(&mut self, change: &NameChange) {
        for edit in &change.edits {
            if let Some(Body::Directory { durable, .. }) =
                self.inodes.get_mut(&edit.directory).map(|inode| &mut inode.body)
            {
                let entry = durable.entry(edit.name.clone()).or_default();
                *entry = (*entry).max((change.number, edit.inode));
            }
        }
    }

    /// Drops the inodes that are not open, and that no name leads to now or after a power failure.
    fn forget_unnamed(&mut self) {
        let mut named: BTreeSet<u64> =
            self.journal.iter().flat_map(|change| &change.edits).filter_map(|edit| edit.inode).collect();
        let oldest = self.journal.first().map_or(u64::MAX, |change| change.number);
        for inode in self.inodes.values_mut() {
            if let Body::Directory { durable, .. } = &mut inode.body {
                durable.retain(|_, (change, inode)| inode.is_some() || *change > oldest);
                named.extend(durable.values().filter_map(|(_, inode)| *inode));
            }
        }
        self.inodes.retain(|number, inode| inode.is_alive() || named.contains(number));
    }

    /// Simulates a power failure. Durable data survives, and `choice` decides which other changes do. No file is open
    /// afterwards. Returns the paths of the files that lost writes.
    pub fn fail_power(&mut self, choice: &mut Choice) -> Vec<String> {
        self.fail_power_and_list(choice, &mut |_| {}).into_iter().map(|(path, _)| path).collect()
    }

    /// Like [`fail_power`](Self::fail_power), with details. Each returned path comes with the smallest range that
    /// contains all its lost bytes. `undone` is called for each lost directory change, with a description such as
    /// `the rename of /a to /b`.
    pub fn fail_power_and_list(
        &mut self,
        choice: &mut Choice,
        undone: &mut dyn FnMut(String),
    ) -> Vec<(String, Range<u64>)> {
        let (journal, model) = (std::mem::take(&mut self.journal), self.model);
        // Under ext4, the journal on the disk ends with this change.
        let mut last = self.committed;
        let kept = if choice.chance_ppm(500_000) {
            0
        } else if model == Model::Ext4 {
            last = if choice.chance_ppm(250_000) { self.changes } else { choice.within((last, self.changes)) };
            journal.partition_point(|change| change.number <= last)
        } else {
            choice.within((0, journal.len() as u64)) as usize
        };
        for (place, change) in journal.iter().enumerate() {
            if if model == Model::Posix && kept > 0 { choice.chance_ppm(500_000) } else { place < kept } {
                self.make_durable(change);
            } else {
                undone(self.describe(change));
            }
        }
        let commits = std::mem::take(&mut self.commits);
        // A commit after the last sync that has no names is that of a sync under way, which writes its data first.
        let was_written_back = last > self.committed.max(self.flushed) && kept == 0;
        let reached = Reached { commits: &commits, committed: last, was_written_back, flushed: self.flushed };
        let mut before = std::mem::take(&mut self.inodes);
        let (mut damaged, mut open) = (Vec::new(), vec![(ROOT, String::new())]);
        self.inodes.extend(before.remove_entry(&ROOT));
        while let Some((number, path)) = open.pop() {
            let inode = self.inode(number);
            inode.holders = 0;
            match &mut inode.body {
                Body::File { cached, durable, resizes } => {
                    *durable = match model {
                        Model::Ext4 => inode.journalled.survivor(durable, reached, choice),
                        _ => survivor(durable, &cached.written_over(durable), resizes, model == Model::Posix, choice),
                    };
                    if durable.length() != cached.length() {
                        inode.room.remove(&pages_from(durable.length()));
                    }
                    for page in durable.used_pages() {
                        inode.room.add(page..page + 1);
                    }
                    resizes.clear();
                    let (left, written) = (durable.length(), cached.length());
                    let sectors = durable.changed_sectors(cached).into_iter().map(|at| at..(at + SECTOR).min(written));
                    let lost = sectors.chain((left != written).then(|| left.min(written)..left.max(written)));
                    let lost = lost.reduce(|all, part| all.start.min(part.start)..all.end.max(part.end));
                    damaged.extend(lost.map(|lost| (path, lost)));
                    *cached = durable.clone();
                }
                Body::Directory { durable, .. } => {
                    let names = std::mem::take(durable);
                    let mut entries = BTreeMap::new();
                    for (name, child) in names.into_iter().filter_map(|(name, (_, child))| Some((name, child?))) {
                        if let Some(mut inode) = before.remove(&child) {
                            (inode.links, inode.parent) = (1, number);
                            self.inodes.insert(child, inode);
                            open.push((child, format!("{path}/{name}")));
                        } else if matches!(self.inode(child).body, Body::Directory { .. }) {
                            // A directory has only one name.
                            continue;
                        } else {
                            self.inode(child).links += 1;
                        }
                        entries.insert(name, child);
                    }
                    let durable = entries.iter().map(|(name, child)| (name.clone(), (0, Some(*child)))).collect();
                    self.inode(number).body = Body::Directory { entries, durable };
                }
                Body::Symlink(_) | Body::Name(_) => {}
            }
        }
        (self.capacity, self.committed) = (None, self.changes);
        damaged
    }
}

/// What a power failure leaves of a file. Each of its `resizes` has happened completely or not at all.
///
/// Any of the changed sectors may have reached the disk. A journalling file system makes a file longer only after the new
/// sectors are written, so of those it keeps a prefix.
fn survivor(
    durable: &Contents,
    cached: &Contents,
    resizes: &[Resize],
    is_posix: bool,
    choice: &mut Choice,
) -> Contents {
    let mut left = durable.clone();
    if choice.chance_ppm(500_000) {
        return left;
    }
    left.set_length(resizes.iter().map(|(_, _, new)| *new).fold(left.length(), u64::min));
    let before_resize = |length: u64, &(_, old, new): &Resize| if (old..new).contains(&length) { old } else { length };
    let old_length = left.length();
    let length = match choice.chance_ppm(500_000) {
        true => cached.length(),
        false => {
            let drawn = choice.within((old_length, cached.length())) / SECTOR * SECTOR;
            old_length.max(resizes.iter().rev().fold(drawn, before_resize))
        }
    };
    let kept_ppm = *choice.pick(&[200_000, 500_000, 900_000, 1_000_000]);
    for at in left.changed_sectors(cached) {
        let is_appended = (at + SECTOR).min(length) > old_length;
        if is_appended && !is_posix || choice.chance_ppm(kept_ppm) {
            left.write(at, &cached.read(at, SECTOR as usize));
        }
    }
    left.set_length(length);
    left
}
