//! The thread-local state of a run, for the threads of a node that take turns with the thread of the run.

use super::hosts::Names;
use super::logs::CarriedLines;
use super::panics::CarriedPanics;
use super::points::Points;

/// What passes from one thread to the next with each turn.
pub(crate) struct Carried(Points, CarriedLines, CarriedPanics, Names);

impl Carried {
    /// Called by the thread whose turn ends.
    pub(crate) fn take() -> Self {
        let names = Names::default().replace_used();
        Self(Points::replace_lent(Points::default()), CarriedLines::take(), CarriedPanics::take(), names)
    }

    /// Called by the thread whose turn begins.
    pub(crate) fn put(self) {
        Points::replace_lent(self.0);
        self.1.put();
        self.2.put();
        self.3.replace_used();
    }
}
