//! Decides whether the source of Linux 6.1 explains a state that the recording lacks.
//!
//! A recording has only three timings of the background threads. Other timings can save more than Linux has saved in
//! them. They cannot lose more, tear a new block, or leave a hole in a write. The rules here use the recording and what
//! a program would read, and nothing of the model's state on the disk.

use std::collections::BTreeMap;

use sim::os::FileSystem;

use super::recording::{Line, Operation, State};
use super::{cells, names};

/// Why Linux can leave a state. A state has the last kind that it needs. The paths are below `fs/`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    /// The journal was committed after another operation. A timer starts commits (`kjournald2` in
    /// `jbd2/journal.c`), and so does a sync by any other process (`ext4_sync_file` in `ext4/fsync.c`).
    OtherCommit,
    /// Other pages were written back, or at other times. `wb_check_background_flush` in `fs-writeback.c` does so
    /// when the machine has many dirty pages. Each inode has its turn, and `ext4_writepages` stops at its quota.
    OtherWriteBack,
    /// A commit has the length of a file, but not yet its last blocks. `mpage_map_and_submit_extent` in `ext4/inode.c`
    /// sets the length when it submits them, and `ext4_end_io_end` in `ext4/page-io.c` marks them as written later.
    UnwrittenExtent,
    /// A write was not complete at a commit, or began after it. `ext4_alloc_da_blocks` in `ext4/inode.c` starts the
    /// writes after a close or a rename, and does not wait for them.
    WriteInFlight,
}

/// A file as a program reads it.
#[derive(Clone, Default)]
struct File {
    cells: Vec<u8>,
    /// By page: the time of the first write since it was a hole.
    born: BTreeMap<usize, usize>,
}

/// The time after an operation. Times are places in [`History`].
struct Moment<'a> {
    /// `None` at the start.
    line: Option<&'a Line<'a>>,
    /// The file that the operation is about.
    inode: u64,
    names: BTreeMap<String, u64>,
    files: BTreeMap<u64, File>,
    /// The time of the last commit on Linux.
    committed: usize,
}

pub(super) struct History<'a>(Vec<Moment<'a>>);

fn cell_of(cells: &[u8], cell: usize) -> u8 {
    cells.get(cell).copied().unwrap_or(b'0')
}

fn is_zero(cells: &[u8], page: usize) -> bool {
    cell_of(cells, 2 * page) == b'0' && cell_of(cells, 2 * page + 1) == b'0'
}

impl<'a> History<'a> {
    /// All files of `disk` are durable.
    pub(super) fn new(disk: &FileSystem) -> Self {
        let mut history = Self(Vec::new());
        history.add(None, disk);
        history
    }

    /// `disk` has carried out the operation of `line`.
    pub(super) fn push(&mut self, line: &'a Line<'a>, disk: &FileSystem) {
        self.add(Some(line), disk);
    }

    fn add(&mut self, line: Option<&'a Line<'a>>, disk: &FileSystem) {
        let (now, before) = (self.0.len(), self.0.last());
        let mut files = before.map(|before| before.files.clone()).unwrap_or_default();
        let inode = line.zip(before).and_then(|(line, before)| before.names.get(line.operation.name).copied());
        for number in names(disk).values() {
            let file = files.entry(*number).or_default();
            file.cells = cells(disk, *number);
            match line.map(|line| line.operation).filter(|_| inode == Some(*number)) {
                Some(Operation { verb: "truncate", at, .. }) => file.born.retain(|page, _| 2 * page < at),
                Some(hole @ Operation { verb: "punch", .. }) => {
                    file.born.retain(|page, _| 2 * page < hole.at || hole.end() < 2 * page + 2);
                }
                _ => {}
            }
            for page in (0..file.cells.len()).filter(|page| !is_zero(&file.cells, *page)) {
                file.born.entry(page).or_insert(now);
            }
        }
        let committed =
            before.filter(|_| line.is_some_and(|line| !line.commits)).map_or(now, |before| before.committed);
        self.0.push(Moment { line, inode: inode.unwrap_or(0), names: names(disk).clone(), files, committed });
    }

    fn now(&self) -> usize {
        self.0.len() - 1
    }

    /// The times at which the journal may end, if the power fails at `time` and leaves the names of `state`.
    fn journal_ends(&self, state: &State, time: usize) -> impl Iterator<Item = usize> {
        (self.0[time].committed..=time).filter(|end| self.0[*end].names.keys().eq(state.keys()))
    }

    fn cells(&self, inode: u64, time: usize) -> &[u8] {
        self.0[time].files.get(&inode).map_or(&[], |file| &file.cells)
    }

    fn born(&self, inode: u64, time: usize, page: usize) -> Option<usize> {
        self.0[time].files.get(&inode)?.born.get(&page).copied()
    }

    /// The operations on a file, the latest first, each with its time.
    fn operations(&self, inode: u64) -> impl Iterator<Item = (usize, Operation<'a>)> {
        let moments = self.0.iter().enumerate().rev().filter(move |(_, moment)| moment.inode == inode);
        moments.filter_map(|(time, moment)| Some((time, moment.line?.operation)))
    }

    /// What Linux has left of a file at `time`. It is empty where its creation was lost.
    fn on_linux(&self, inode: u64, time: usize) -> Vec<&[u8]> {
        let Some(line) = self.0[time].line else { return vec![self.cells(inode, 0)] };
        let mut found: Vec<&[u8]> = Vec::new();
        for state in &line.after {
            for end in self.journal_ends(state, time).map(|end| &self.0[end]) {
                let name = end.names.iter().find(|(_, other)| **other == inode);
                found.extend(name.map(|(name, _)| &state[name][..]));
                found.extend((!end.files.contains_key(&inode)).then_some(&[][..]));
            }
        }
        found
    }

    /// Returns `None` if nothing explains why a power failure after the last operation leaves `state`.
    pub(super) fn explain(&self, state: &State) -> Option<Kind> {
        let kinds = self.journal_ends(state, self.now()).filter_map(|end| {
            let mut files = self.0[end].names.iter().map(|(name, inode)| self.explain_file(*inode, &state[name], end));
            files.try_fold(Kind::OtherCommit, |all, kind| Some(all.max(kind?)))
        });
        kinds.min()
    }

    fn explain_file(&self, inode: u64, cells: &[u8], end: usize) -> Option<Kind> {
        let now = self.now();
        if self.follows(inode, cells, now, end) {
            let last_page = cells.len().saturating_sub(1) / 2;
            return Some(if self.on_linux(inode, now).contains(&cells) || cells == self.cells(inode, end) {
                Kind::OtherCommit
            } else if is_zero(cells, last_page) && self.born(inode, end, last_page).is_some() {
                Kind::UnwrittenExtent
            } else {
                Kind::OtherWriteBack
            });
        }
        // The file may be as far behind as it was when Linux began writes that nothing has waited for.
        let last_wait = self.0.iter().rposition(|moment| moment.line.is_some_and(|line| line.operation.verb == "wait"));
        let unsynced = self.operations(inode).take_while(|(_, it)| !matches!(it.verb, "fsync" | "fdatasync"));
        let mut started = unsynced.filter(|(time, operation)| {
            let replaces = operation.verb == "rename" && self.0[time - 1].names.contains_key(operation.last);
            (operation.verb == "close" || replaces) && Some(*time) > last_wait
        });
        started.any(|(time, _)| self.follows(inode, cells, time, end)).then_some(Kind::WriteInFlight)
    }

    /// True if commits up to `end` and write-backs can make `cells` from what Linux has left at the time `since`.
    fn follows(&self, inode: u64, cells: &[u8], since: usize, end: usize) -> bool {
        let (real, committed) = (self.on_linux(inode, since), self.0[since].committed);
        let newly_committed = || self.operations(inode).filter(|(time, _)| (committed + 1..=end).contains(time));

        // The length is that after a write or an allocation, or the end of a page.
        let truncation = newly_committed().find(|(_, operation)| operation.verb == "truncate");
        let shortest = truncation.map(|(_, it)| it.at).or_else(|| real.iter().map(|cells| cells.len()).min());
        let was_reached = cells.len().is_multiple_of(2)
            || (0..=end).any(|time| self.cells(inode, time).len() == cells.len())
            || self
                .operations(inode)
                .any(|(_, it)| matches!(it.verb, "allocate" | "direct") && it.end() == cells.len());
        let has_length = shortest.is_some_and(|it| (it..=self.cells(inode, end).len()).contains(&cells.len()));

        let has_cell = |cell: usize| {
            let (page, read) = (cell / 2, |time: usize| cell_of(self.cells(inode, time), cell));
            // A cell is no older than on Linux, and no older than a committed truncation or hole.
            let age = |letter: u8| match letter {
                b'0' => (0..=committed).rfind(|time| read(*time) == b'0').unwrap_or(0),
                _ => (0..=since).find(|time| read(*time) == letter).unwrap_or(0),
            };
            let mut oldest = real.iter().map(|real| age(cell_of(real, cell))).min().unwrap_or(0);
            let clears =
                |it: &Operation| it.at <= cell && (it.verb == "truncate" || it.verb == "punch" && cell < it.end());
            let born = self.born(inode, end, page);
            let has_failed = |after| self.operations(inode).any(|(time, it)| it.verb == "fail" && time > after);
            // Zeros in a part of a block are data, which a failed sync drops.
            let is_dropped = |time| has_failed(time) && born.is_some_and(|born| born < time);
            let cleared = newly_committed().find(|(time, it)| clears(it) && !is_dropped(*time));
            oldest = oldest.max(cleared.map_or(0, |(time, _)| time));
            // A new block has at least the whole write that has made it, unless the sync of that has failed.
            oldest = oldest.max(born.filter(|born| !is_zero(cells, page) && !has_failed(*born)).unwrap_or(0));
            // A write after the last commit shows only in a block that the file has had since then.
            let shows = |time: usize| time <= end || born.is_some() && self.born(inode, time, page) == born;
            (oldest..=self.now()).any(|time| shows(time) && read(time) == cells[cell])
        };
        has_length && was_reached && (0..cells.len()).all(has_cell) && !self.has_gap(inode, cells, end)
    }

    /// True if a page is missing before one that was written no earlier, and no operation has chosen between them.
    fn has_gap(&self, inode: u64, cells: &[u8], end: usize) -> bool {
        let pages = || (0..cells.len().div_ceil(2)).filter_map(|page| Some((page, self.born(inode, end, page)?)));
        pages().filter(|(page, _)| is_zero(cells, *page)).any(|(missing, born)| {
            let chooses = |it: Operation| matches!(it.verb, "direct" | "dsync" | "msync" | "punch" | "fail");
            pages().any(|(page, later)| page > missing && later >= born && !is_zero(cells, page))
                && !self.operations(inode).any(|(time, operation)| time >= born && chooses(operation))
        })
    }
}
