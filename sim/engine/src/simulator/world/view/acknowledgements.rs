//! What a follower has acknowledged.

/// The last index that one follower has acknowledged in each term. A deposed leader may hear of an old one late.
#[derive(Clone, Hash, Debug, Default)]
pub struct Acknowledgements {
    /// Terms in ascending order, each with the last index acknowledged in it.
    last: Vec<(u64, u64)>,
}

impl Acknowledgements {
    /// The follower acknowledges all entries up to `index` in `term`.
    #[inline]
    pub(crate) fn made(&mut self, term: u64, index: u64) {
        match self.last.last_mut() {
            Some((latest, known)) if *latest == term => *known = index.max(*known),
            _ => match self.last.binary_search_by_key(&term, |(term, _)| *term) {
                Ok(position) => self.last[position].1 = index.max(self.last[position].1),
                Err(position) => self.last.insert(position, (term, index)),
            },
        }
    }

    /// The last index acknowledged in `term` or in a later one; 0 if there is none.
    pub(crate) fn since_term(&self, term: u64) -> u64 {
        self.last.iter().filter(|(of, _)| *of >= term).map(|(_, index)| *index).max().unwrap_or(0)
    }

    /// The last index acknowledged in `term`; 0 if there is none.
    #[inline]
    pub fn in_term(&self, term: u64) -> u64 {
        match self.last.last() {
            Some((latest, index)) if *latest == term => *index,
            _ => self.last.binary_search_by_key(&term, |(term, _)| *term).map_or(0, |position| self.last[position].1),
        }
    }
}
