//! Storage for values that the simulator refers to by handles.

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
    values: Vec<Option<T>>,
    /// The free places. The last one is used first, because it is still in the processor's cache.
    free: Vec<u32>,
}

impl<T> Slots<T> {
    pub(super) fn new() -> Self {
        Self { values: Vec::new(), free: Vec::new() }
    }

    #[inline]
    pub(super) fn insert(&mut self, value: T) -> Handle {
        let place = match self.free.pop() {
            Some(place) => place,
            None => self.grow(),
        };
        self.values[place as usize] = Some(value);
        Handle(place)
    }

    #[cold]
    fn grow(&mut self) -> u32 {
        self.values.push(None);
        self.values.len() as u32 - 1
    }

    #[inline]
    pub(super) fn get(&self, handle: &Handle) -> &T {
        let Some(value) = &self.values[handle.0 as usize] else { is_gone() };
        value
    }

    #[inline]
    pub(super) fn remove(&mut self, Handle(place): Handle) -> T {
        self.free.push(place);
        let Some(value) = self.values[place as usize].take() else { is_gone() };
        value
    }

    /// All places, in no order of time. A free place is `None`.
    pub(super) fn places(&self) -> &[Option<T>] {
        &self.values
    }
}

#[cold]
fn is_gone() -> ! {
    panic!("the simulator uses a handle whose value it has removed")
}
