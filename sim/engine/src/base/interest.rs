//! Cancels the runs of worker threads once nobody waits for their results. A run of real servers may take minutes.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A cancellation flag: one thread's interest in the results of its workers. Once the interest is lost, their runs end
/// early, so their results depend on timing.
#[derive(Clone, Default)]
pub struct Interest(Arc<AtomicBool>);

thread_local! {
    static SERVED: RefCell<Vec<Interest>> = const { RefCell::new(Vec::new()) };
}

impl Interest {
    /// Makes this thread a worker for this interest. The thread's runs end when any interest that it serves is lost.
    pub fn serve(&self) {
        SERVED.with_borrow_mut(|served| served.push(self.clone()));
    }

    /// Those that this thread serves.
    pub(crate) fn served_here() -> Vec<Self> {
        SERVED.with_borrow(Vec::clone)
    }

    pub fn lose(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub fn is_lost(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// True if nobody waits for what this thread does.
    pub fn is_lost_here() -> bool {
        SERVED.try_with(|served| served.borrow().iter().any(Self::is_lost)).unwrap_or(false)
    }
}
