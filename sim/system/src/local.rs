//! Values that one thread shares with its [helpers](crate::Helper).

use std::cell::Cell;
use std::mem::ManuallyDrop;
use std::ops::Deref;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};

thread_local! {
    /// 0 until it is needed.
    pub(crate) static GROUP: Cell<u64> = const { Cell::new(0) };
}

/// A number that only this thread and its helpers have. At most one of them runs at a time.
#[inline]
pub(crate) fn group() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    if GROUP.get() == 0 {
        GROUP.set(NEXT.fetch_add(1, Ordering::Relaxed));
    }
    GROUP.get()
}

/// An `Rc` that is `Send` and `Sync`.
///
/// # Panics
/// If it is used or dropped on another thread than the one that has made it, unless one is a helper of the other.
pub struct Local<T> {
    group: u64,
    value: ManuallyDrop<Rc<T>>,
}

// SAFETY: Each access checks that the thread is of the group. Those threads take turns, and a mutex orders their accesses. The
// caller gives helpers no value that is tied to a thread in another way, such as a reference to a thread-local variable.
unsafe impl<T> Send for Local<T> {}
// SAFETY: See above.
unsafe impl<T> Sync for Local<T> {}

const FOREIGN: &str = "a handle of a simulated node is used on another thread";

impl<T> Local<T> {
    /// The first handle of `value`.
    pub fn new(value: T) -> Self {
        Rc::new(value).into()
    }

    #[inline]
    fn shared(&self) -> &Rc<T> {
        assert!(self.group == GROUP.get(), "{FOREIGN}");
        &self.value
    }
}

impl<T> From<Rc<T>> for Local<T> {
    fn from(value: Rc<T>) -> Self {
        Self { group: group(), value: ManuallyDrop::new(value) }
    }
}

impl<T> Deref for Local<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        self.shared()
    }
}

impl<T> Clone for Local<T> {
    #[inline]
    fn clone(&self) -> Self {
        Self { group: self.group, value: ManuallyDrop::new(Rc::clone(self.shared())) }
    }
}

impl<T> Drop for Local<T> {
    #[inline]
    fn drop(&mut self) {
        if self.group == GROUP.get() {
            // SAFETY: The value is not used again.
            unsafe { ManuallyDrop::drop(&mut self.value) }
        } else {
            assert!(std::thread::panicking(), "{FOREIGN}");
        }
    }
}

impl<T: std::fmt::Debug> std::fmt::Debug for Local<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.group == GROUP.get() { self.value.fmt(f) } else { f.write_str("Local") }
    }
}
