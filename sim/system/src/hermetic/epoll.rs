//! Lets a thread with a [`Scheduler`](crate::Scheduler) wait in `epoll`, as a tokio runtime with `enable_io` does.
//!
//! No real socket can be opened, so only a write to an `eventfd` can end such a wait early.

use std::ffi::{c_int, c_void};

use libc::{epoll_event, size_t, ssize_t};

use super::futex;
use super::symbols::{replace, skip_sleep_ns};
use crate::local::group;

/// What the threads of this group wait on. No futex has an odd address.
fn address() -> usize {
    2 * group() as usize + 1
}

replace! {
    fn epoll_wait(epoll: c_int, events: *mut epoll_event, most: c_int, timeout_ms: c_int) -> c_int {
        // SAFETY: the caller passes room for so many events.
        let look = || unsafe { libc::epoll_pwait(epoll, events, most, 0, std::ptr::null()) };
        let timeout_ns = u64::try_from(timeout_ms).ok().map(|ms| ms * 1_000_000);
        match look() {
            0 if timeout_ms != 0 => {
                futex::wait_at(address(), &|| false, timeout_ns).map(drop).or_else(|| skip_sleep_ns(timeout_ns?))?;
                Some(look())
            }
            result => Some(result),
        }
    }

    fn write(file: c_int, buffer: *const c_void, length: size_t) -> ssize_t {
        if length != size_of::<u64>() {
            return None;
        }
        let bytes = libc::iovec { iov_base: buffer.cast_mut(), iov_len: length };
        // SAFETY: the caller passes a buffer of this length.
        let result = unsafe { libc::writev(file, &raw const bytes, 1) };
        if result > 0 {
            futex::wake(address());
        }
        Some(result)
    }
}
