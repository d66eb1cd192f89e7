//! A list that never moves its items when it grows.

use std::hash::{Hash, Hasher};
use std::ops::Index;

/// The number of items in a block.
const BLOCK: usize = 256;

/// A list made of blocks of equal size, for the logs of a run.
///
/// When a `Vec` grows, it copies its items into an allocation of twice the size. The old allocation is too small to be
/// reused. Over a run, this would waste as much memory as the logs need. Blocks never move, and the next run can reuse
/// their memory.
#[derive(Clone, PartialEq, Debug)]
pub struct Blocks<T> {
    /// All blocks are full except the last one, and none is empty.
    blocks: Vec<Vec<T>>,
    /// How many items at the start of the first block have been dropped. Always less than the length of that block.
    dropped: usize,
    /// The number of items, without the dropped ones.
    len: usize,
}

impl<T> Blocks<T> {
    /// An empty list.
    #[must_use]
    pub fn new() -> Self {
        Self { blocks: Vec::new(), dropped: 0, len: 0 }
    }

    /// The number of items in the list.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// True if the list has no items.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// The item at `place`, counted from 0, or `None`.
    #[must_use]
    pub fn get(&self, place: usize) -> Option<&T> {
        let place = place + self.dropped;
        self.blocks.get(place / BLOCK)?.get(place % BLOCK)
    }

    /// Like `get`, but mutable.
    pub(crate) fn get_mut(&mut self, place: usize) -> Option<&mut T> {
        let place = place + self.dropped;
        self.blocks.get_mut(place / BLOCK)?.get_mut(place % BLOCK)
    }

    /// Adds an item at the end.
    #[inline]
    pub fn push(&mut self, item: T) {
        self.open_block().push(item);
        self.len += 1;
    }

    /// Adds clones of `items` at the end. It copies each item less often than `extend` does.
    #[inline]
    pub fn extend_from_slice(&mut self, items: &[T])
    where
        T: Clone,
    {
        self.len += items.len();
        if let Some(last) = self.blocks.last_mut()
            && items.len() <= BLOCK - last.len()
        {
            return last.extend_from_slice(items);
        }
        self.extend_into_new_blocks(items);
    }

    #[cold]
    fn extend_into_new_blocks(&mut self, mut items: &[T])
    where
        T: Clone,
    {
        while !items.is_empty() {
            let block = self.open_block();
            let (fitting, rest) = items.split_at(items.len().min(BLOCK - block.len()));
            block.extend_from_slice(fitting);
            items = rest;
        }
    }

    /// The last block, with room for one more item.
    #[inline]
    fn open_block(&mut self) -> &mut Vec<T> {
        match self.blocks.len().checked_sub(1) {
            Some(last) if self.blocks[last].len() < BLOCK => &mut self.blocks[last],
            _ => self.start_block(),
        }
    }

    #[cold]
    fn start_block(&mut self) -> &mut Vec<T> {
        self.blocks.push_mut(Vec::with_capacity(BLOCK))
    }

    /// Removes all items after the first `len`.
    pub fn truncate(&mut self, len: usize) {
        if len == 0 {
            return self.clear();
        }
        self.len = self.len.min(len);
        let len = len + self.dropped;
        self.blocks.truncate(len.div_ceil(BLOCK));
        let before_last = self.blocks.len().saturating_sub(1) * BLOCK;
        if let Some(last) = self.blocks.last_mut() {
            last.truncate(len - before_last);
        }
    }

    /// Removes the first `count` items. Memory is freed in whole blocks.
    pub fn drop_first(&mut self, count: usize) {
        if count >= self.len() {
            return self.clear();
        }
        self.len -= count;
        let dropped = self.dropped + count;
        self.blocks.drain(..dropped / BLOCK);
        self.dropped = dropped % BLOCK;
    }

    /// Removes all items.
    pub fn clear(&mut self) {
        self.blocks.clear();
        self.dropped = 0;
        self.len = 0;
    }

    /// All items, in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.blocks.iter().flatten().skip(self.dropped)
    }
}

/// Panics if there is no such item, like a `Vec`.
impl<T> Index<usize> for Blocks<T> {
    type Output = T;

    fn index(&self, place: usize) -> &T {
        let place = place + self.dropped;
        &self.blocks[place / BLOCK][place % BLOCK]
    }
}

impl<T: Hash> Hash for Blocks<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.len.hash(hasher);
        self.iter().for_each(|item| item.hash(hasher));
    }
}

impl<T> Default for Blocks<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Extend<T> for Blocks<T> {
    #[inline]
    fn extend<I: IntoIterator<Item = T>>(&mut self, items: I) {
        for item in items {
            self.push(item);
        }
    }
}

/// Like `Vec::push`, for a list that must be a slice and grows during a whole run. Its capacity quadruples, so a run
/// copies a third as many items. It stays a power of two, like that of other lists, so that the allocator can reuse
/// their pages.
#[inline(always)]
pub(crate) fn push_to_long_list<T>(list: &mut Vec<T>, item: T) {
    if list.len() == list.capacity() {
        list.reserve((3 * list.len()).max(64));
    }
    list.push(item);
}

#[cfg(test)]
mod tests {
    use super::*;

    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::base::property::property(256))]

            // The model to compare with is a simple Vec.
            #[test]
            fn holds_what_a_vec_holds(steps in prop::collection::vec((0usize..700, 0..4), 1..40)) {
                let mut blocks = Blocks::new();
                let mut twin = Vec::new();
                for (number, (count, step)) in steps.into_iter().enumerate() {
                    let items = (0..count).map(|item| (number, item));
                    match step {
                        0 => {
                            let len = twin.len().saturating_sub(count);
                            blocks.truncate(len);
                            twin.truncate(len);
                        }
                        1 => {
                            blocks.drop_first(count);
                            twin.drain(..count.min(twin.len()));
                        }
    2 => {
    blocks.extend_from_slice(&items.clone().collect::<Vec<_>>());
    twin.extend(items);
    }
    _ => {
    blocks.extend(items.clone());
                            twin.extend(items);
                        }
                    }
                    prop_assert_eq!(blocks.len(), twin.len());
                    prop_assert_eq!(blocks.is_empty(), twin.is_empty());
                    prop_assert!(blocks.iter().eq(&twin));
                    prop_assert_eq!(blocks.get(twin.len() / 2), twin.get(twin.len() / 2));
                    prop_assert_eq!(blocks.get(twin.len()), None);
                }
            }
        }
}
