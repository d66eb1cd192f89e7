//! Asks whether memory is left, and tells an abort for lack of it from other aborts.
//!
//! Stable Rust has no hook for an allocation that fails. The standard library prints a line, and aborts.

use std::cell::Cell;
use std::hint::black_box;

thread_local! {
    /// True once a [`CountingAllocator`](crate::CountingAllocator) has had no memory for this thread. This also holds
    /// where link-time optimisation has inlined the function that the stack is searched for.
    static HAS_FAILED: Cell<bool> = const { Cell::new(false) };
}

/// Returns `block`, which an allocator has just returned.
#[inline]
pub(crate) fn noted(block: *mut u8) -> *mut u8 {
    if block.is_null() {
        std::hint::cold_path();
        HAS_FAILED.set(true);
    }
    block
}

/// True if this thread aborts because an allocation has failed. Called in the signal handler.
///
/// With another allocator than ours, only the stack tells: printing a backtrace has overwritten `errno`.
#[cfg(unix)]
pub(crate) fn has_run_out() -> bool {
    use std::ffi::{c_int, c_void};

    const GO_ON: c_int = 0;
    const STOP: c_int = 5;
    // The standard library links the unwinder.
    unsafe extern "C" {
        fn _Unwind_Backtrace(visit: extern "C" fn(*mut c_void, &mut bool) -> c_int, is_found: &mut bool) -> c_int;
        fn _Unwind_GetRegionStart(frame: *mut c_void) -> usize;
    }
    extern "C" fn visit(frame: *mut c_void, is_found: &mut bool) -> c_int {
        // SAFETY: The unwinder passes a valid frame.
        *is_found = unsafe { _Unwind_GetRegionStart(frame) } == std::alloc::handle_alloc_error as *const () as usize;
        if *is_found { STOP } else { GO_ON }
    }
    let mut is_found = HAS_FAILED.get();
    if !is_found {
        // SAFETY: It only reads the stack, and passes its second argument on to `visit`.
        unsafe { _Unwind_Backtrace(visit, &mut is_found) };
    }
    is_found
}

/// Makes room for `more` items in `list`. Returns false unless that works, and `other_bytes` can be allocated too.
pub fn reserve<T>(list: &mut Vec<T>, more: usize, other_bytes: usize) -> bool {
    let has_room = list.try_reserve(more).is_ok() && black_box(&mut Vec::<u8>::new()).try_reserve(other_bytes).is_ok();
    HAS_FAILED.set(false);
    has_room
}

/// False if a limit such as `ulimit -v` leaves the process fewer than `bytes` for new stacks and heaps.
#[must_use]
pub fn has_address_space(bytes: usize) -> bool {
    #[cfg(unix)]
    // SAFETY: The mapping is new, nothing refers to it, and it is removed at once.
    unsafe {
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
        let start = libc::mmap(std::ptr::null_mut(), bytes, libc::PROT_NONE, flags, -1, 0);
        start != libc::MAP_FAILED && libc::munmap(start, bytes) == 0
    }
    #[cfg(not(unix))]
    {
        bytes < usize::MAX
    }
}
