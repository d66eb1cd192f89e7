//! Waits for locks, condition variables and time, which a [`Scheduler`] takes over from the kernel.
//!
//! Those of the standard library and of `parking_lot` all end in the system call `futex`. `hermetic/futex.rs` replaces it.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Waker;

/// What a thread on a [`Machine`](crate::Machine) does instead of blocking. It is not installed while one of its functions runs.
#[derive(Debug)]
pub struct Scheduler {
    /// Waits until the wait is woken, or until so many ns have passed. A sleep has no wait. Returns false if it leaves that to the kernel.
    pub wait: fn(Option<&Arc<Wait>>, Option<u64>) -> bool,
    /// Called after this thread has woken its owner or another [helper](crate::Helper) of that.
    pub after_wake: fn(),
}

thread_local! {
    static SCHEDULER: Cell<Option<&'static Scheduler>> = const { Cell::new(None) };
}

impl Scheduler {
    /// Sets the scheduler of this thread, and returns the one before.
    pub fn install(scheduler: Option<&'static Self>) -> Option<&'static Self> {
        SCHEDULER.replace(scheduler)
    }
}

/// A thread that waits until another one wakes an address.
#[derive(Debug)]
#[allow(dead_code, reason = "only the feature `hermetic` makes one")]
pub struct Wait {
    pub(crate) address: usize,
    /// The [group](crate::local::group) of the thread.
    pub(crate) group: u64,
    pub(crate) is_woken: AtomicBool,
    pub(crate) waker: Mutex<Option<Waker>>,
}

impl Wait {
    /// True once another thread has woken it.
    #[must_use]
    pub fn is_woken(&self) -> bool {
        self.is_woken.load(Ordering::SeqCst)
    }

    /// Sets what is woken with it.
    pub fn set_waker(&self, waker: &Waker) {
        *self.waker.lock().unwrap_or_else(PoisonError::into_inner) = Some(waker.clone());
    }
}
