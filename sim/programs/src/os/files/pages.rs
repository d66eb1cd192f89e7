//! A set of the pages of a file.

use std::ops::Range;

use super::contents::PAGE;

pub(super) const ALL_PAGES: Range<u64> = 0..u64::MAX;

/// The numbers of the pages that a file of this `length` does not reach.
pub(super) fn pages_from(length: u64) -> Range<u64> {
    length.div_ceil(PAGE)..u64::MAX
}

/// The numbers of the pages that lie wholly inside these bytes.
pub(super) fn pages_inside(bytes: &Range<u64>) -> Range<u64> {
    let first = bytes.start.div_ceil(PAGE);
    first..first.max(bytes.end / PAGE)
}

/// The numbers of the pages that hold some of these bytes.
pub(super) fn pages_of(bytes: &Range<u64>) -> Range<u64> {
    if bytes.is_empty() { 0..0 } else { bytes.start / PAGE..bytes.end.div_ceil(PAGE) }
}

/// The ranges are sorted, and no two touch.
#[derive(Clone, Default)]
pub(super) struct Pages(Vec<Range<u64>>);

impl Pages {
    pub(super) fn count(&self) -> u64 {
        self.0.iter().map(|range| range.end - range.start).sum()
    }

    pub(super) fn contains(&self, page: u64) -> bool {
        self.0.get(self.0.partition_point(|range| range.end <= page)).is_some_and(|range| range.start <= page)
    }

    /// The places of the ranges that overlap or touch `pages`.
    fn around(&self, pages: &Range<u64>) -> Range<usize> {
        self.0.partition_point(|range| range.end < pages.start)
            ..self.0.partition_point(|range| range.start <= pages.end)
    }

    /// The end of the longest beginning of `pages` in which at most `missing` are not in the set.
    pub(super) fn reach(&self, pages: &Range<u64>, mut missing: u64) -> u64 {
        let mut end = pages.start;
        for range in &self.0[self.around(pages)] {
            let Some(left) = missing.checked_sub(range.start.saturating_sub(end)) else { break };
            (end, missing) = (range.end, left);
        }
        end.saturating_add(missing).min(pages.end)
    }

    /// Returns true if any of `pages` is new.
    pub(super) fn add(&mut self, pages: Range<u64>) -> bool {
        if self.reach(&pages, 0) == pages.end {
            return false;
        }
        let places = self.around(&pages);
        let merged =
            self.0.drain(places.clone()).fold(pages, |all, one| all.start.min(one.start)..all.end.max(one.end));
        self.0.insert(places.start, merged);
        true
    }

    pub(super) fn remove(&mut self, pages: &Range<u64>) {
        for range in std::mem::take(&mut self.0) {
            self.add(range.start..range.end.min(pages.start).max(range.start));
            self.add(range.start.max(pages.end).min(range.end)..range.end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sim_engine::base::Choices;

    #[test]
    fn pages_behave_as_a_list_of_flags() {
        let (mut choice, mut pages, mut flags) = (Choices::new(1).plan(), Pages::default(), [false; 24]);
        for _ in 0..2_000 {
            let start = choice.below(24);
            let range = start..choice.within((start, 24));
            let part = &mut flags[start as usize..range.end as usize];
            let (missing, mut gaps) = (choice.below(3), 0);
            let reached = part.iter().take_while(|is_in| (gaps += u64::from(!**is_in), gaps <= missing).1).count();
            assert_eq!(pages.reach(&range, missing), start + reached as u64);
            let adds = choice.chance_ppm(500_000);
            match adds {
                true => assert_eq!(pages.add(range), part.contains(&false)),
                false => pages.remove(&range),
            }
            part.fill(adds);
            assert_eq!(pages.contains(start), flags[start as usize]);
            assert_eq!(pages.count(), flags.iter().filter(|is_in| **is_in).count() as u64);
        }
    }
}
