//! Tells threads that nobody waits for their runs any longer. A run of real servers may take minutes, so it then ends early.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The interest of one thread in the results of others. Once it is lost, they depend on timing.
#[derive(Clone, Default)]
pub(crate) struct Interest(Arc<AtomicBool>);

thread_local! {
    static SERVED: RefCell<Vec<Interest>> = const { RefCell::new(Vec::new()) };
}

impl Interest {
    /// Says that this thread works for it from now on. Its runs end when any interest that it serves is lost.
    pub(crate) fn serve(&self) {
        SERVED.with_borrow_mut(|served| served.push(self.clone()));
    }

    pub(crate) fn lose(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_lost(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// True if nobody waits for what this thread does.
    pub(crate) fn is_lost_here() -> bool {
        SERVED.try_with(|served| served.borrow().iter().any(Self::is_lost)).unwrap_or(false)
    }
}
