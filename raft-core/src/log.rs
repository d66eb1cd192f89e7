//! The log in memory.

use alloc::vec::Vec;
use core::ops::RangeInclusive;

use crate::entry::{Entry, Payload};
use crate::ids::{LogIndex, LogPosition, Term};
use crate::memory::Trim;

/// The log from its base on: what comes up to the base is compacted into a snapshot (§7). Reading is public; only the
/// core writes.
#[derive(Clone, Hash, Debug)]
pub struct Log<P> {
    base: LogPosition,
    /// The index right before the first of `entries`. Entries up to the base are compacted: they have lost their payload, and
    /// their places are freed later, many at a time.
    start: LogIndex,
    entries: Vec<Entry<P>>,
}

impl<P> Log<P> {
    pub(crate) fn new(base: LogPosition, entries: Vec<Entry<P>>) -> Self {
        Self { base, start: base.index, entries }
    }

    /// The place right before the first entry: [`LogPosition::ORIGIN`] until the log is compacted.
    #[must_use]
    pub fn base(&self) -> LogPosition {
        self.base
    }

    /// The index of the last entry; that of the base where there is none.
    #[must_use]
    #[inline]
    pub fn last_index(&self) -> LogIndex {
        LogIndex(self.start.0 + self.entries.len() as u64)
    }

    /// The place and term of the last entry.
    #[must_use]
    pub fn last_position(&self) -> LogPosition {
        let index = self.last_index();
        self.entry(index).map_or(self.base, |entry| LogPosition { index, term: entry.term })
    }

    /// The entry at `index`, if the log holds it.
    #[must_use]
    #[inline]
    pub fn entry(&self, index: LogIndex) -> Option<&Entry<P>> {
        if index <= self.base.index {
            return None;
        }
        self.entries.get(usize::try_from(index.0 - self.start.0 - 1).ok()?)
    }

    /// The term at `index`: of the entry there, or of the base.
    #[must_use]
    #[inline]
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        if index == self.base.index { Some(self.base.term) } else { self.entry(index).map(|entry| entry.term) }
    }

    /// Whether the log has an entry of `position`'s term at its index (the consistency check of §5.3).
    ///
    /// What is compacted was committed, and everyone who may ask holds the same there.
    #[must_use]
    #[inline]
    pub fn contains(&self, position: LogPosition) -> bool {
        position.index < self.base.index || self.term_at(position.index) == Some(position.term)
    }

    /// The entries of `range` that the log holds.
    #[must_use]
    #[inline]
    pub fn slice(&self, range: RangeInclusive<LogIndex>) -> &[Entry<P>] {
        let end = self.count_up_to(*range.end()).min(self.entries.len());
        let start = self.count_up_to(range.start().previous()).min(end);
        &self.entries[start..end]
    }

    /// How many of `entries` come before the one after `index`: at least those that are compacted.
    #[inline]
    fn count_up_to(&self, index: LogIndex) -> usize {
        usize::try_from(index.max(self.base.index).0 - self.start.0).unwrap_or(usize::MAX)
    }

    /// How many of `entries`, the first of which stands right after `prev`, the log holds: from the first that it
    /// [does not contain](Self::contains) on, nothing matches.
    #[inline]
    pub(crate) fn count_held(&self, prev: LogIndex, entries: &[Entry<P>]) -> usize {
        if prev >= self.last_index() { 0 } else { self.count_matching(prev, entries) }
    }

    #[inline(never)]
    fn count_matching(&self, prev: LogIndex, entries: &[Entry<P>]) -> usize {
        let compacted = usize::try_from(self.base.index.0.saturating_sub(prev.0)).unwrap_or(usize::MAX);
        // Of what is compacted, only the last term is known.
        if compacted > 0 && entries.get(compacted - 1).is_some_and(|last| last.term != self.base.term) {
            return compacted - 1;
        }
        let compacted = compacted.min(entries.len());
        let held = self.slice(prev.next()..=self.last_index());
        let matches = |(new, held): &(&Entry<P>, &Entry<P>)| new.term == held.term;
        compacted + entries[compacted..].iter().zip(held).take_while(matches).count()
    }

    /// The last place at or before `bound.index` whose term is at most `bound.term`; `None` where that is compacted.
    ///
    /// With it each side of a failed consistency check skips whole terms (§5.3, last paragraphs):
    /// terms only grow along a log, so nothing after the place found can match.
    #[inline]
    pub(crate) fn last_at_or_below(&self, bound: LogPosition) -> Option<LogPosition> {
        if bound.index < self.base.index {
            return None;
        }
        // Most often it is the last of the candidates, or one close to it.
        let index = bound.index.min(self.last_index());
        match self.term_at(index) {
            Some(term) if term <= bound.term => Some(LogPosition { index, term }),
            _ => self.search_backwards(bound),
        }
    }

    /// Searches for [`last_at_or_below`](Self::last_at_or_below) in steps that double.
    #[inline(never)]
    fn search_backwards(&self, bound: LogPosition) -> Option<LogPosition> {
        let candidates = self.slice(self.base.index.next()..=bound.index);
        let (mut end, mut step) = (candidates.len(), 1);
        while end > 0 && candidates[end - 1].term > bound.term {
            end = end.saturating_sub(step);
            step *= 2;
        }
        let rest = &candidates[end..];
        let count = end + rest.partition_point(|entry| entry.term <= bound.term);
        match count.checked_sub(1) {
            Some(offset) => {
                let index = LogIndex(self.base.index.0 + count as u64);
                Some(LogPosition { index, term: candidates[offset].term })
            }
            None => (self.base.term <= bound.term).then_some(self.base),
        }
    }

    pub(crate) fn push(&mut self, entry: Entry<P>) -> LogIndex {
        self.entries.push(entry);
        self.last_index()
    }

    #[inline]
    pub(crate) fn extend(&mut self, entries: &[Entry<P>])
    where
        P: Clone,
    {
        self.entries.extend_from_slice(entries);
    }

    /// Drops the entry at `first` and all after it. `first` is after the base.
    pub(crate) fn truncate_from(&mut self, first: LogIndex) {
        self.entries.truncate(self.count_up_to(first.previous()));
        self.entries.trim();
    }

    /// Drops the entries up to `index`, which becomes the base. An index outside the log changes nothing.
    pub(crate) fn compact_to(&mut self, index: LogIndex) {
        let Some(term) = self.term_at(index) else { return };
        let compacted_before = self.count_up_to(self.base.index);
        self.base = LogPosition { index, term };
        let compacted = self.count_up_to(index);
        // A few large commands may be followed by many small ones: their memory must not wait for the places to be freed.
        self.entries[compacted_before..compacted].iter_mut().for_each(|entry| entry.payload = Payload::Noop);
        // Moving the remaining entries costs no more than dropping the compacted ones.
        if compacted >= self.entries.len() - compacted {
            self.entries.drain(..compacted);
            self.entries.trim();
            self.start = index;
        }
    }

    /// Forgets everything: the log is empty and begins after `base`.
    pub(crate) fn reset(&mut self, base: LogPosition) {
        *self = Self::new(base, Vec::new());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position(index: u64, term: u64) -> LogPosition {
        LogPosition { index: LogIndex(index), term: Term(term) }
    }

    fn log(base: LogPosition, terms: &[u64]) -> Log<u64> {
        let entries = terms.iter().map(|&term| Entry { term: Term(term), payload: Payload::Noop });
        Log::new(base, entries.collect())
    }

    #[test]
    fn a_compacted_log_answers_like_the_whole_one_from_its_base_on() {
        let terms = [1, 1, 2, 4, 4, 7];
        for compacted in 0..=terms.len() as u64 {
            let whole = log(LogPosition::ORIGIN, &terms);
            let mut cut = whole.clone();
            cut.compact_to(LogIndex(compacted));
            assert_eq!(cut.last_position(), whole.last_position());
            for index in compacted..=8 {
                assert_eq!(cut.term_at(LogIndex(index)), whole.term_at(LogIndex(index)), "index {index}");
            }
            for (index, term) in (0..=8).flat_map(|index| (0..=8).map(move |term| (index, term))) {
                let found = whole.last_at_or_below(position(index, term));
                let visible = found.filter(|found| found.index.0 >= compacted);
                assert_eq!(cut.last_at_or_below(position(index, term)), visible, "{index}/{term}");
                let is_held = index < compacted || whole.contains(position(index, term));
                assert_eq!(cut.contains(position(index, term)), is_held, "{index}/{term}");
            }
            assert_eq!(
                cut.slice(LogIndex(0)..=LogIndex(9)),
                &whole.slice(LogIndex(0)..=LogIndex(9))[compacted as usize..]
            );
        }
    }

    #[test]
    fn entries_are_held_up_to_the_first_that_the_log_does_not_contain() {
        let terms = [1, 1, 2, 4, 4, 7];
        for compacted in 0..=terms.len() as u64 {
            let mut cut = log(LogPosition::ORIGIN, &terms);
            cut.compact_to(LogIndex(compacted));
            for (prev, other) in (0..=7).flat_map(|prev| (0..=9).map(move |other| (prev, other))) {
                let term = |index: u64| if index == other { 3 } else { *terms.get(index as usize - 1).unwrap_or(&7) };
                let sent: Vec<u64> = (prev + 1..=8).map(term).collect();
                let differs = |place: &usize| !cut.contains(position(prev + 1 + *place as u64, sent[*place]));
                let held = (0..sent.len()).find(differs).unwrap_or(sent.len());
                let entries = log(LogPosition::ORIGIN, &sent).entries;
                assert_eq!(
                    cut.count_held(LogIndex(prev), &entries),
                    held,
                    "{compacted} compacted, after {prev}: {sent:?}"
                );
            }
        }
    }

    #[test]
    fn truncating_a_compacted_log_keeps_its_base() {
        let mut log = log(LogPosition::ORIGIN, &[1, 1, 2, 2]);
        log.compact_to(LogIndex(1));
        log.truncate_from(LogIndex(3));
        assert_eq!((log.base(), log.last_position()), (position(1, 1), position(2, 1)));
        log.reset(position(9, 3));
        assert_eq!((log.last_index(), log.term_at(LogIndex(9))), (LogIndex(9), Some(Term(3))));
    }

    #[test]
    fn compacted_commands_are_freed_at_once() {
        let command = alloc::sync::Arc::<[u8]>::from([7; 100].as_slice());
        let entry = || Entry { term: Term(1), payload: Payload::Command(command.clone()) };
        let mut log = Log::new(LogPosition::ORIGIN, (0..10).map(|_| entry()).collect());
        for compacted in 0..=10 {
            log.compact_to(LogIndex(compacted));
            assert_eq!(alloc::sync::Arc::strong_count(&command), 1 + 10 - compacted as usize);
        }
    }

    #[test]
    fn what_is_compacted_is_given_back_and_moved_no_oftener_than_it_is_dropped() {
        let (mut log, mut moved) = (log(LogPosition::ORIGIN, &[1; 1_000]), 0);
        for index in 1..=1_000 {
            log.compact_to(LogIndex(index));
            let left = 1_000 - index as usize;
            assert!(log.entries.len() <= 2 * left, "{} entries are kept for {left}", log.entries.len());
            moved += if log.start == log.base.index { left } else { 0 };
        }
        assert!(moved <= 1_000, "{moved} entries were moved to drop a thousand");
    }
}
