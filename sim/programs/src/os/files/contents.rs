//! The bytes of a file. Copies share their pages, and zeros take no memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

pub(super) const PAGE: u64 = 4_096;
/// A disk writes this many bytes completely or not at all.
pub(super) const SECTOR: u64 = 512;
/// Pages are shared in groups, so that a copy of a large file is cheap.
const GROUP: u64 = 64;

type Page = [u8; PAGE as usize];
type Group = [Option<Arc<Page>>; GROUP as usize];

static ZEROS: Page = [0; PAGE as usize];

/// The numbers of the pages that a group has.
fn used_in((first, group): (&u64, &Arc<Group>)) -> impl Iterator<Item = u64> {
    (first * GROUP..).zip(group.iter()).filter_map(|(number, page)| page.as_ref().map(|_| number))
}

/// The bytes of a file, stored in pages. Invariant: in the last page, all bytes from `length` on are zero.
#[derive(Clone, Default)]
pub struct Contents {
    length: u64,
    /// Grows with each change.
    pub(super) version: u64,
    /// The pages that no sync writes until they change again, because one has failed.
    pub(super) unwritten: BTreeSet<u64>,
    groups: BTreeMap<u64, Arc<Group>>,
}

impl fmt::Debug for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.length)
    }
}

impl Contents {
    /// The length of the file in bytes.
    #[must_use]
    pub fn length(&self) -> u64 {
        self.length
    }

    fn page(&self, number: u64) -> &Page {
        self.groups
            .get(&(number / GROUP))
            .and_then(|group| group[(number % GROUP) as usize].as_deref())
            .unwrap_or(&ZEROS)
    }

    /// The numbers of the pages that may hold anything but zeros.
    pub(super) fn used_pages(&self) -> impl Iterator<Item = u64> {
        self.groups.iter().flat_map(used_in)
    }

    /// Reads up to `most` bytes, starting at offset `from`. It returns fewer at the end of the file.
    #[must_use]
    pub fn read(&self, from: u64, most: usize) -> Vec<u8> {
        let end = self.length.min(from.saturating_add(most as u64));
        let (mut bytes, mut at) = (Vec::with_capacity(end.saturating_sub(from) as usize), from);
        while at < end {
            let count = (PAGE - at % PAGE).min(end - at);
            bytes.extend_from_slice(&self.page(at / PAGE)[(at % PAGE) as usize..][..count as usize]);
            at += count;
        }
        bytes
    }

    /// Writes `bytes` at offset `at`. If that is beyond the end of the file, the gap reads as zeros.
    pub fn write(&mut self, mut at: u64, mut bytes: &[u8]) {
        self.version += 1;
        while !bytes.is_empty() {
            let (number, offset) = (at / PAGE, (at % PAGE) as usize);
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE as usize - offset));
            self.unwritten.remove(&number);
            if self.page(number)[offset..][..part.len()] != *part {
                let group =
                    self.groups.entry(number / GROUP).or_insert_with(|| Arc::new([const { None }; GROUP as usize]));
                let page = Arc::make_mut(group)[(number % GROUP) as usize].get_or_insert_with(|| Arc::new(ZEROS));
                Arc::make_mut(page)[offset..][..part.len()].copy_from_slice(part);
            }
            (at, bytes) = (at + part.len() as u64, rest);
            self.length = self.length.max(at);
        }
    }

    /// Cuts the file, or extends it with zeros.
    pub fn set_length(&mut self, length: u64) {
        if length < self.length {
            let kept = length.div_ceil(PAGE);
            self.write(length, &ZEROS[..(kept * PAGE - length) as usize]);
            self.groups.split_off(&kept.div_ceil(GROUP));
            if let Some(group) = self.groups.get_mut(&(kept / GROUP)) {
                Arc::make_mut(group)[(kept % GROUP) as usize..].fill(None);
            }
        }
        (self.length, self.version) = (length, self.version + 1);
    }

    /// Fills a `part` with zeros. The length stays.
    pub(super) fn clear(&mut self, part: &Range<u64>) {
        let end = part.end.min(self.length);
        if part.start >= end {
            return;
        }
        let groups = self.groups.range(part.start / PAGE / GROUP..=end / PAGE / GROUP);
        let pages: Vec<u64> = groups.flat_map(used_in).collect();
        for page in pages {
            let (from, to) = (part.start.max(page * PAGE), end.min((page + 1) * PAGE));
            match self.groups.get_mut(&(page / GROUP)) {
                Some(group) if from + PAGE == to => Arc::make_mut(group)[(page % GROUP) as usize] = None,
                _ if from < to => self.write(from, &ZEROS[..(to - from) as usize]),
                _ => {}
            }
        }
        self.version += 1;
    }

    /// What a sync makes of `durable`.
    pub(super) fn written_over(&self, durable: &Self) -> Self {
        let mut written = Self { unwritten: BTreeSet::new(), ..self.clone() };
        self.unwritten.iter().for_each(|number| written.write(number * PAGE, durable.page(*number)));
        written.set_length(self.length);
        Self { version: self.version, ..written }
    }

    /// The positions of the sectors in which `newer` has other bytes, in ascending order.
    pub(super) fn changed_sectors(&self, newer: &Self) -> Vec<u64> {
        let mut pages: Vec<u64> = self.used_pages().chain(newer.used_pages()).collect();
        pages.retain(|number| !std::ptr::eq(self.page(*number), newer.page(*number)));
        pages.sort_unstable();
        pages.dedup();
        let differs = |at: &u64| {
            let range = (at % PAGE) as usize..(at % PAGE + SECTOR) as usize;
            *at < newer.length && self.page(at / PAGE)[range.clone()] != newer.page(at / PAGE)[range]
        };
        pages
            .iter()
            .flat_map(|number| (number * PAGE..(number + 1) * PAGE).step_by(SECTOR as usize))
            .filter(differs)
            .collect()
    }
}
