//! An allocator that can tell how much memory a value holds, by counting what its destructor frees.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;

use crate::memory::noted;

/// Lets the checker `growth` measure the memory of nodes and disks. It passes every call on to the allocator `A`.
#[derive(Debug, Default)]
pub struct CountingAllocator<A = System>(A);

impl<A> CountingAllocator<A> {
    /// Wraps `allocator`. The result must be the `#[global_allocator]` of the program or test.
    pub const fn new(allocator: A) -> Self {
        Self(allocator)
    }
}

/// Memory that was freed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Freed {
    /// The size of all blocks.
    pub bytes: u64,
    /// Their number.
    pub blocks: u64,
    /// The size of the largest one.
    pub largest: u64,
}

thread_local! {
    // It has no destructor and needs no initialisation, so an allocator can read it at any time.
    static FREED: Cell<Option<Freed>> = const { Cell::new(None) };
}

/// The memory that `action` frees on this thread. Zero unless a [`CountingAllocator`] is the global allocator.
pub fn count_freed(action: &mut dyn FnMut()) -> Freed {
    let outer = FREED.replace(Some(Freed::default()));
    action();
    FREED.replace(outer).unwrap_or_default()
}

// SAFETY: Every call goes to `A` unchanged. Counting neither allocates nor panics.
unsafe impl<A: GlobalAlloc> GlobalAlloc for CountingAllocator<A> {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller keeps the same contract.
        noted(unsafe { self.0.alloc(layout) })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: The caller keeps the same contract.
        noted(unsafe { self.0.alloc_zeroed(layout) })
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: The caller keeps the same contract.
        noted(unsafe { self.0.realloc(block, layout, size) })
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // Unlike `FREED.get()`, this is inlined in whichever codegen unit it lands.
        let _ = FREED.try_with(|freed| {
            if let Some(Freed { bytes, blocks, largest }) = freed.get() {
                let size = layout.size() as u64;
                let (bytes, blocks) = (bytes.saturating_add(size), blocks.saturating_add(1));
                freed.set(Some(Freed { bytes, blocks, largest: largest.max(size) }));
            }
        });
        // SAFETY: The caller keeps the same contract.
        unsafe { self.0.dealloc(block, layout) }
    }
}
