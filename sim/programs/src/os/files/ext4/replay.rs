//! Replays the steps of a file since its last sync, to find what is on the disk.
//!
//! Linux may write dirty pages back at any time, such as when memory is short. No program sees that, so the replay
//! draws those times afterwards. Its cost is linear in the bytes of the steps.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use super::super::contents::{Contents, PAGE, SECTOR};
use super::super::pages::{ALL_PAGES, Pages, pages_from, pages_inside, pages_of};
use sim_engine::base::Choice;

#[derive(Clone)]
pub(super) enum Step {
    /// A write to the page cache.
    Write { at: u64, bytes: Arc<[u8]> },
    /// A write with `O_DIRECT`, which the disk has completed.
    Direct { at: u64, bytes: Arc<[u8]> },
    /// `ftruncate`.
    Resize(u64),
    /// `fallocate`, after which the file has at least this length.
    Extend(u64),
    /// These bytes become a hole.
    Punch(Range<u64>),
    /// Linux submits all dirty pages to the disk.
    Start,
    /// The disk has completed them.
    Finish,
    /// A sync has made these pages durable.
    Sync(Range<u64>),
    /// A sync has dropped these pages, unless they were written again after the change `last`.
    Fail { pages: Range<u64>, last: u64 },
}

/// How far the disk had come when the power failed. The numbers are those of changes.
#[derive(Clone, Copy)]
pub(in super::super) struct Reached<'a> {
    /// The last change of each commit that was waited for, in ascending order.
    pub(in super::super) commits: &'a [u64],
    /// The end of the journal, which may be later.
    pub(in super::super) committed: u64,
    /// True if all dirty pages were written before that last commit, as a sync that is under way does.
    pub(in super::super) was_written_back: bool,
    pub(in super::super) flushed: u64,
}

/// What becomes of the current step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The journal has it. A commit flushes the disk first, so the completed writes are durable too.
    Committed,
    /// Only the completed writes to mapped pages are durable.
    Flushed,
    /// Any of their sectors are.
    Cached,
}

pub(super) struct Replay<'a> {
    reached: Reached<'a>,
    phase: Phase,
    cached: Contents,
    /// The dirty pages, each with its last change.
    dirty: BTreeMap<u64, u64>,
    /// The dirty pages that have no block after the last commit. Only a sync can save them, so write-backs skip them.
    stranded: BTreeMap<u64, u64>,
    /// The pages that a commit writes first, each after the last change of that commit: `data=ordered`.
    ordered: VecDeque<(u64, u64)>,
    /// The pages that the disk has got, and has not completed.
    submitted: BTreeMap<u64, Vec<u8>>,
    /// What the mapped pages hold on the disk. The last one may have bytes behind `length`.
    disk: Contents,
    /// The length in the journal: `i_disksize`.
    length: u64,
    /// The pages whose blocks hold data. The others read as zeros.
    mapped: Pages,
    /// The pages that an uncommitted change has freed. Later writes go to other blocks.
    freed: Pages,
    /// Draws the sectors that the disk has saved from its cache, with this chance in ppm. `None` if it has saved none.
    luck: Option<(&'a mut Choice, u32)>,
}

impl<'a> Replay<'a> {
    /// Begins with a file that has no dirty pages.
    pub(super) fn new(durable: &Contents, mapped: Pages, reached: Reached<'a>) -> Self {
        Self {
            reached,
            phase: Phase::Committed,
            cached: durable.clone(),
            dirty: BTreeMap::new(),
            stranded: BTreeMap::new(),
            ordered: VecDeque::new(),
            submitted: BTreeMap::new(),
            disk: durable.clone(),
            length: durable.length(),
            mapped,
            freed: Pages::default(),
            luck: None,
        }
    }

    /// The file and its mapped pages after `steps` and a power failure. Half of the time, it loses all that it may
    /// lose.
    pub(super) fn run(mut self, steps: &[(u64, Step)], choice: &'a mut Choice) -> (Contents, Pages) {
        let mut write_back_ppm = 0;
        if !steps.is_empty() && choice.chance_ppm(500_000) {
            write_back_ppm = *choice.pick(&[0, 1_000_000 / (steps.len() as u64 + 1), 500_000]) as u32;
            let kept_ppm = *choice.pick(&[200_000, 500_000, 500_000, 900_000, 1_000_000]);
            self.luck = Some((choice, kept_ppm));
        }
        let mut steps = steps.iter().peekable();
        let Reached { committed, flushed, .. } = self.reached;
        for (phase, last) in [(Phase::Committed, committed), (Phase::Flushed, flushed), (Phase::Cached, u64::MAX)] {
            self.phase = phase;
            self.write_back_by_chance(write_back_ppm);
            while let Some((change, step)) = steps.next_if(|(change, _)| *change <= last) {
                self.write_ordered(*change);
                self.take(*change, step);
                // A sync that fails has something to write.
                if !matches!(steps.peek(), Some((_, Step::Fail { .. }))) {
                    self.write_back_by_chance(write_back_ppm);
                }
            }
            match phase {
                Phase::Committed => self.end_journal(),
                Phase::Flushed => {}
                Phase::Cached if self.draw(4) > 0 => self.write_out(ALL_PAGES),
                Phase::Cached => self.complete(ALL_PAGES),
            }
        }
        if self.disk.length() != self.length {
            self.disk.set_length(self.length);
        }
        self.mapped.remove(&pages_from(self.length));
        (self.disk, self.mapped)
    }

    /// A number below `bound`. It is 0 if the file loses all that it may lose.
    fn draw(&mut self, bound: u64) -> u64 {
        self.luck.as_mut().map_or(0, |(choice, _)| choice.below(bound))
    }

    /// The end of a beginning of `pages`, which is all of them at least half of the time.
    fn draw_end(&mut self, pages: &[u64]) -> u64 {
        let count = self.draw(2 * pages.len() as u64);
        pages.get(count as usize).copied().unwrap_or(u64::MAX)
    }

    /// `ext4_writepages` goes through the dirty pages in ascending order, and may stop anywhere. A commit that the
    /// model has not seen can also write a single [ordered](Self::order) page. Returns true if either has happened.
    fn submit_by_chance(&mut self, ppm: u32) -> bool {
        if self.dirty.is_empty() || !self.luck.as_mut().is_some_and(|(choice, _)| choice.chance_ppm(ppm)) {
            return false;
        }
        self.complete(ALL_PAGES);
        let pages: Vec<u64> = self.dirty.keys().copied().collect();
        if self.draw(8) == 0 {
            let page = pages[self.draw(pages.len() as u64) as usize];
            if self.mapped.contains(page) {
                self.write_out(page..page + 1);
            }
        } else {
            let end = self.draw_end(&pages);
            self.submit(0..end);
        }
        true
    }

    fn write_back_by_chance(&mut self, ppm: u32) {
        if self.submit_by_chance(ppm) && self.draw(4) > 0 {
            self.complete(ALL_PAGES);
        }
    }

    /// The last commit may come during a write-back. The new pages that are not complete then stay unwritten extents.
    fn end_journal(&mut self) {
        self.write_ordered(u64::MAX);
        if self.reached.was_written_back {
            self.write_out(ALL_PAGES);
        }
        self.submit_by_chance(750_000);
        let pages: Vec<u64> = self.submitted.keys().copied().collect();
        let end = self.draw_end(&pages);
        self.complete(0..end);
        for page in pages.into_iter().filter(|page| !self.mapped.contains(*page)) {
            self.submitted.remove(&page);
            self.stranded.insert(page, 0);
        }
    }

    fn take(&mut self, change: u64, step: &Step) {
        match step {
            Step::Write { at, bytes } => self.write(change, *at, bytes),
            Step::Direct { at, bytes } => {
                let end = at + bytes.len() as u64;
                self.write_out(pages_of(&(*at..end)));
                // Pages behind the end get written extents at once: see `ext4_iomap_alloc`.
                let appended = pages_from(self.cached.length().max(at / PAGE * PAGE)).start..end.div_ceil(PAGE);
                appended.for_each(|page| self.order(change, page));
                self.cached.write(*at, bytes);
                self.extend_in_journal(end);
                for page in pages_of(&(*at..end)) {
                    let (from, to) = ((page * PAGE).max(*at), ((page + 1) * PAGE).min(end));
                    self.store(from, &bytes[(from - at) as usize..(to - at) as usize]);
                }
            }
            Step::Resize(length) => self.resize(change, *length),
            Step::Extend(length) => {
                self.cached.set_length(self.cached.length().max(*length));
                self.extend_in_journal(*length);
            }
            Step::Punch(part) => self.punch(change, part),
            Step::Start => self.submit(ALL_PAGES),
            Step::Finish => self.complete(ALL_PAGES),
            Step::Sync(pages) => {
                // If the sync has not committed, then its pages had got their blocks before an earlier commit.
                let phase = std::mem::replace(&mut self.phase, Phase::Committed);
                self.dirty.extend(self.stranded.extract_if(pages.clone(), |_, _| true));
                self.write_out(pages.clone());
                self.phase = phase;
            }
            Step::Fail { pages, last } => self.fail(pages.clone(), *last),
        }
    }

    fn extend_in_journal(&mut self, length: u64) {
        if self.phase == Phase::Committed {
            self.length = self.length.max(length);
        }
    }

    fn has_block(&self, page: u64) -> bool {
        self.mapped.contains(page) && !self.freed.contains(page) || self.submitted.contains_key(&page)
    }

    /// An append inside a block makes the file longer at once, and nothing orders its data: see `ext4_da_write_end`.
    fn write(&mut self, change: u64, at: u64, bytes: &[u8]) {
        let (part, last_page) = (at..at + bytes.len() as u64, self.cached.length() / PAGE);
        if part.end > self.cached.length() && pages_of(&part).contains(&last_page) && self.has_block(last_page) {
            self.extend_in_journal(part.end.min((last_page + 1) * PAGE));
        }
        self.cached.write(at, bytes);
        self.dirty.extend(pages_of(&part).map(|page| (page, change)));
    }

    /// See `ext4_setattr`.
    fn resize(&mut self, change: u64, length: u64) {
        let cuts = length <= self.cached.length();
        self.cached.set_length(length);
        if cuts {
            self.free(pages_from(length));
            self.zero_inside_page(change, length);
        }
        if self.phase == Phase::Committed {
            self.length = length;
        }
    }

    /// See `ext4_punch_hole`.
    fn punch(&mut self, change: u64, part: &Range<u64>) {
        self.write_out(pages_of(part));
        self.cached.clear(part);
        self.free(pages_inside(part));
        [part.start, part.end].into_iter().for_each(|edge| self.zero_inside_page(change, edge));
    }

    fn free(&mut self, pages: Range<u64>) {
        self.complete(pages.clone());
        for dirty in [&mut self.dirty, &mut self.stranded] {
            dirty.extract_if(pages.clone(), |_, _| true).for_each(drop);
        }
        if self.phase == Phase::Committed {
            self.disk.clear(&(pages.start * PAGE..pages.end.saturating_mul(PAGE)));
            self.mapped.remove(&pages);
        } else {
            self.freed.add(pages);
        }
    }

    /// If zeros begin or end at `edge` inside a block, the next commit writes it: see `__ext4_block_zero_page_range`.
    fn zero_inside_page(&mut self, change: u64, edge: u64) {
        let page = edge / PAGE;
        if !edge.is_multiple_of(PAGE) && self.has_block(page) {
            self.dirty.insert(page, change);
            self.order(change, page);
        }
    }

    /// Has the commit of `change` write a page first, if that is dirty then: `ext4_jbd2_inode_add_write`.
    fn order(&mut self, change: u64, page: u64) {
        if self.phase == Phase::Committed {
            let Reached { commits, committed, .. } = self.reached;
            let commit = commits.get(commits.partition_point(|last| *last < change)).unwrap_or(&committed);
            self.ordered.push_back((*commit, page));
        }
    }

    /// Writes the ordered pages of the commits before `change`.
    fn write_ordered(&mut self, change: u64) {
        while let Some((_, page)) = self.ordered.pop_front_if(|(commit, _)| *commit < change) {
            if self.has_block(page) {
                self.submit(page..page + 1);
                self.complete(0..page + 1);
            }
        }
    }

    /// The pages become clean. New ones get their blocks all the same: see `ext4_end_bio`.
    fn fail(&mut self, pages: Range<u64>, last: u64) {
        self.complete(pages.clone());
        self.stranded.extract_if(pages.clone(), |_, change| *change <= last).for_each(drop);
        let failed: Vec<(u64, u64)> = self.dirty.extract_if(pages, |_, change| *change <= last).collect();
        for (page, _) in failed {
            if self.phase == Phase::Committed && self.mapped.add(page..page + 1) {
                self.extend_in_journal(self.cached.length().min((page + 1) * PAGE));
            }
        }
    }

    /// A new page gets an unwritten extent, and the file its length: see `mpage_map_and_submit_extent`.
    fn submit(&mut self, pages: Range<u64>) {
        for (page, change) in self.dirty.extract_if(pages, |_, _| true).collect::<Vec<_>>() {
            if !self.has_block(page) {
                if self.phase != Phase::Committed {
                    self.stranded.insert(page, change);
                    continue;
                }
                self.extend_in_journal(self.cached.length().min((page + 1) * PAGE));
            }
            self.complete(page..page + 1);
            let mut bytes = self.cached.read(page * PAGE, PAGE as usize);
            bytes.resize(PAGE as usize, 0);
            self.submitted.insert(page, bytes);
        }
    }

    fn complete(&mut self, pages: Range<u64>) {
        for (page, bytes) in self.submitted.extract_if(pages, |_, _| true).collect::<Vec<_>>() {
            self.store(page * PAGE, &bytes);
        }
    }

    fn write_out(&mut self, pages: Range<u64>) {
        self.submit(pages.clone());
        self.complete(pages);
    }

    /// The disk completes a write inside one page. Only now does a new page become mapped: see `ext4_end_io_end`.
    fn store(&mut self, at: u64, bytes: &[u8]) {
        let page = at / PAGE;
        match self.phase {
            Phase::Committed => {
                self.mapped.add(page..page + 1);
                self.disk.write(at, bytes);
            }
            _ if !self.has_block(page) => {}
            Phase::Flushed => self.disk.write(at, bytes),
            Phase::Cached => {
                let Some((choice, kept_ppm)) = &mut self.luck else { return };
                for (at, sector) in (at..).step_by(SECTOR as usize).zip(bytes.chunks(SECTOR as usize)) {
                    if choice.chance_ppm(*kept_ppm) {
                        self.disk.write(at, sector);
                    }
                }
            }
        }
    }
}
