//! The thread-local state of a run, for the threads of a node that take turns with the thread of the run.

use super::logs::CarriedLines;
use super::panics::CarriedPanics;
use super::points::Points;

/// What passes from one thread to the next with each turn.
pub(crate) struct Carried(Points, CarriedLines, CarriedPanics);

impl Carried {
    /// Called by the thread whose turn ends.
    pub(crate) fn take() -> Self {
        Self(Points::replace_lent(Points::default()), CarriedLines::take(), CarriedPanics::take())
    }

    /// Called by the thread whose turn begins.
    pub(crate) fn put(self) {
        Points::replace_lent(self.0);
        self.1.put();
        self.2.put();
    }
}
