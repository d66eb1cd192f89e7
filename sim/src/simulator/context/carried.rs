//! The thread-local state of a run, for the threads of a node that take turns with the thread of the run.

use super::{LENT, RunContext};
use crate::base::Names;
use crate::base::logs::CarriedLines;
use crate::base::panics::CarriedPanics;

/// What passes from one thread to the next with each turn.
pub(crate) struct Carried(RunContext, CarriedLines, CarriedPanics, Names);

impl Carried {
    /// Called by the thread whose turn ends.
    pub(crate) fn take() -> Self {
        let names = Names::default().replace_used();
        Self(LENT.take(), CarriedLines::take(), CarriedPanics::take(), names)
    }

    /// Called by the thread whose turn begins.
    pub(crate) fn put(self) {
        LENT.set(self.0);
        self.1.put();
        self.2.put();
        self.3.replace_used();
    }
}
