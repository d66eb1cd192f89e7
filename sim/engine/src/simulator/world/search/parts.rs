//! The checkers as separate parts of a state, so that a search copies and hashes only those that a move has changed.

use crate::simulator::world::Observer;

/// An observer whose parts a search can compare, copy and hash one by one. Each checker is a part.
pub(crate) trait SearchedObserver: Observer + Clone + Default {
    /// The parts that are not equal in both.
    fn differences(&self, other: &Self) -> Parts;
    /// Overwrites `parts` with those of `from`.
    fn copy_parts(&mut self, parts: Parts, from: &Self);
    /// Stores the fingerprint of each of `parts` at its number. The fingerprint covers that number too.
    fn fingerprint_parts(&self, parts: Parts, into: &mut [u64; Parts::MAX]);
}

/// A set of parts. Bit `n` is set if the part with the number `n` is in it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parts(u64);

impl Parts {
    /// An observer has at most this many parts.
    pub(crate) const MAX: usize = 48;
    pub(crate) const NONE: Self = Self(0);
    pub(super) const ALL: Self = Self(u64::MAX);

    /// This set, with `part` added if `is_added`.
    pub(crate) fn with_if(self, part: u8, is_added: bool) -> Self {
        Self(self.0 | (u64::from(is_added) << part))
    }

    pub(crate) fn contains(self, part: u8) -> bool {
        (self.0 >> part) & 1 == 1
    }
}
