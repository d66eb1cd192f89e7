//! Storage for values that the simulator refers to by handles.

use std::mem::{self, ManuallyDrop};

/// Refers to a value in [`Slots`]. Clone it only together with the whole run: each value has one owner.
#[derive(Clone, Debug)]
pub struct Handle(u32);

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
    /// Copies of the values that a search may have removed since its checkpoints.
    copies: Vec<(Handle, T)>,
}

#[derive(Clone, Debug)]
pub(super) enum Slot<T> {
    Used(T),
    /// Has the next free place.
    Free(u32),
}

/// What is needed to [roll slots back](Slots::roll_back).
#[derive(Clone, Copy, Debug)]
pub(super) struct Checkpoint {
    len: usize,
    free: u32,
    copies_from: usize,
}

impl<T> Slots<T> {
    pub(super) fn new() -> Self {
        Self { slots: Vec::new(), free: 0, copies: Vec::new() }
    }

    /// Returns the handle, and the value at its new place.
    #[inline(always)]
    pub(super) fn insert(&mut self, value: T) -> (Handle, &T) {
        // If a panic could drop the value, the compiler would copy it to the stack first.
        let (value, place) = (ManuallyDrop::new(value), self.free);
        let slot = if (place as usize) < self.slots.len() {
            &mut self.slots[place as usize]
        } else {
            Self::grow(&mut self.slots)
        };
        let Slot::Free(next) = *slot else { is_broken() };
        self.free = next;
        *slot = Slot::Used(ManuallyDrop::into_inner(value));
        let Slot::Used(value) = slot else { is_broken() };
        (Handle(place), value)
    }

    #[cold]
    fn grow(slots: &mut Vec<Slot<T>>) -> &mut Slot<T> {
        slots.push_mut(Slot::Free(slots.len() as u32 + 1))
    }

    #[inline]
    pub(super) fn get(&self, handle: &Handle) -> &T {
        let Slot::Used(value) = &self.slots[handle.0 as usize] else { is_broken() };
        value
    }

    #[inline(always)]
    pub(super) fn remove(&mut self, Handle(place): Handle) -> T {
        let free = Slot::Free(mem::replace(&mut self.free, place));
        // If the slot were checked only after the move, its value would be copied twice.
        let slot @ Slot::Used(_) = &mut self.slots[place as usize] else { is_broken() };
        let Slot::Used(value) = mem::replace(slot, free) else { is_broken() };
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

    /// Called before a move of a search. Of the present values, the move may remove only those in `removable`.
    pub(super) fn checkpoint<'a>(&mut self, removable: impl IntoIterator<Item = &'a Handle>) -> Checkpoint
    where
        T: Clone,
    {
        let copies_from = self.copies.len();
        for handle in removable {
            self.copies.push((handle.clone(), self.get(handle).clone()));
        }
        // The slots that are free now stay unused. So a new value lies at the end, or in the place of a removed one.
        let len = self.slots.len();
        Checkpoint { len, free: mem::replace(&mut self.free, len as u32), copies_from }
    }

    /// Undoes all changes since `checkpoint`. Later checkpoints must be rolled back first.
    pub(super) fn roll_back(&mut self, Checkpoint { len, free, copies_from }: Checkpoint) {
        self.slots.truncate(len);
        for (Handle(place), value) in self.copies.drain(copies_from..) {
            self.slots[place as usize] = Slot::Used(value);
        }
        self.free = free;
    }
}

#[cold]
fn is_broken() -> ! {
    panic!("the simulator uses a handle whose value it has removed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_roll_back_restores_values_and_free_places() {
        let mut slots = Slots::new();
        let [kept, freed, taken] = ["kept", "freed", "taken"].map(|value| slots.insert(value).0);
        slots.discard(freed);
        let before = format!("{slots:?}");

        let outer = slots.checkpoint([&taken]);
        slots.discard(taken);
        let [first, _] = ["first", "second"].map(|value| slots.insert(value).0);
        let between = format!("{slots:?}");

        let inner = slots.checkpoint([&kept, &first]);
        slots.discard(first);
        slots.discard(kept);
        slots.insert("third");

        slots.roll_back(inner);
        assert_eq!(format!("{slots:?}"), between);
        slots.roll_back(outer);
        assert_eq!(format!("{slots:?}"), before);
    }
}
