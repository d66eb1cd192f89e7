//! Moves the thread-local state of a run between threads. A node may have threads of its own, which take turns with the
//! thread of the run.

use super::{LENT, RunContext};
use crate::base::Names;
use crate::base::logs::CarriedLines;
use crate::base::panics::CarriedPanics;

/// The thread-local state that one thread hands to the next: the context, log lines, panics and host names.
pub struct Carried(RunContext, CarriedLines, CarriedPanics, Names);

impl Carried {
    /// Removes the state from this thread. Called by the thread whose turn ends.
    pub fn take() -> Self {
        let names = Names::default().replace_used();
        Self(LENT.take(), CarriedLines::take(), CarriedPanics::take(), names)
    }

    /// Installs the state on this thread. Called by the thread whose turn begins.
    pub fn put(self) {
        LENT.set(self.0);
        self.1.put();
        self.2.put();
        self.3.replace_used();
    }
}
