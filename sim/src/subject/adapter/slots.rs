//! Storage for values that the simulator refers to by handles.

use std::mem::{self, ManuallyDrop};

/// Refers to a value in [`Slots`]. Clone it only together with the whole run: each value has one owner.
#[derive(Clone, Debug)]
pub(crate) struct Handle(u32);

impl Handle {
    /// A small number that no other value in the same slots has. A later value may get it again.
    pub(crate) fn place(&self) -> u32 {
        self.0
    }
}

/// Values that stay at one place in memory while their handles move.
#[derive(Clone, Debug)]
pub(super) struct Slots<T> {
    slots: Vec<Slot<T>>,
    /// The first free place, or the number of slots. The last place that became free is used first, because it is still in
    /// the processor's cache.
    free: u32,
}

#[derive(Clone, Debug)]
pub(super) enum Slot<T> {
    Used(T),
    /// Has the next free place.
    Free(u32),
}

impl<T> Slots<T> {
    pub(super) fn new() -> Self {
        Self { slots: Vec::new(), free: 0 }
    }

    /// Returns the handle, and the value at its new place.
    #[inline(always)]
    pub(super) fn insert(&mut self, value: T) -> (Handle, &T) {
        // If a panic could drop the value, the compiler would copy it to the stack first.
        let (value, place) = (ManuallyDrop::new(value), self.free);
        if place as usize >= self.slots.len() {
            self.grow();
        }
        let slot = &mut self.slots[place as usize];
        let Slot::Free(next) = *slot else { is_broken() };
        *slot = Slot::Used(ManuallyDrop::into_inner(value));
        self.free = next;
        let Slot::Used(value) = slot else { is_broken() };
        (Handle(place), value)
    }

    #[cold]
    fn grow(&mut self) {
        self.slots.push(Slot::Free(self.free + 1));
    }

    #[inline]
    pub(super) fn get(&self, handle: &Handle) -> &T {
        let Slot::Used(value) = &self.slots[handle.0 as usize] else { is_broken() };
        value
    }

    #[inline(always)]
    pub(super) fn remove(&mut self, Handle(place): Handle) -> T {
        let free = Slot::Free(mem::replace(&mut self.free, place));
        let Slot::Used(value) = mem::replace(&mut self.slots[place as usize], free) else { is_broken() };
        value
    }

    /// Like [`remove`](Self::remove), but drops the value where it is.
    #[inline]
    pub(super) fn discard(&mut self, Handle(place): Handle) {
        self.slots[place as usize] = Slot::Free(mem::replace(&mut self.free, place));
    }

    /// All slots, in no order of time.
    pub(super) fn all(&self) -> &[Slot<T>] {
        &self.slots
    }
}

#[cold]
fn is_broken() -> ! {
    panic!("the simulator uses a handle whose value it has removed")
}
