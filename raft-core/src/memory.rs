//! Gives memory back after a burst.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// A buffer with room for so few items keeps it: ordinary load would only make it grow again.
const ALWAYS_KEPT: usize = 256;

/// A buffer that grows with the load.
pub(crate) trait Trim {
    /// Frees room if less than a quarter of it is used. That moves fewer items than were removed since the last time.
    fn trim(&mut self);
}

#[inline]
fn is_mostly_empty(capacity: usize, length: usize) -> bool {
    capacity > ALWAYS_KEPT && length < capacity / 4
}

impl<T> Trim for Vec<T> {
    #[inline]
    fn trim(&mut self) {
        if is_mostly_empty(self.capacity(), self.len()) {
            self.shrink_to(ALWAYS_KEPT.max(2 * self.len()));
        }
    }
}

impl<T> Trim for VecDeque<T> {
    #[inline]
    fn trim(&mut self) {
        if is_mostly_empty(self.capacity(), self.len()) {
            shrink(self);
        }
    }
}

#[cold]
fn shrink<T>(queue: &mut VecDeque<T>) {
    queue.shrink_to(ALWAYS_KEPT.max(2 * queue.len()));
}
