//! A priority queue for the events of a run, in order of time.
//!
//! It is a calendar of short buckets, with a heap for everything beyond it. Nearly all events of a run (messages and
//! writes) are a few milliseconds ahead. For them, the next event is found by scanning a bitmap, without comparing
//! keys. The order is still exact: by time, then by insertion.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

/// log2 of the width of a bucket in nanoseconds: 524 µs. Wide enough that the calendar stays in the L1 cache, and
/// narrow enough that a bucket seldom has more than a few events.
const BUCKET_BITS: u32 = 19;
/// The number of buckets in the calendar: one for each bit of a word, together 34 ms.
const BUCKETS: u64 = u64::BITS as u64;
const NONE: u32 = u32::MAX;

/// A priority queue of events, by time in nanoseconds. Events with equal times come out in the order in which they were
/// added.
///
/// An event must not be earlier than the last one that was taken out.
#[derive(Clone, Debug)]
pub struct Queue<T> {
    slots: Vec<Slot<T>>,
    /// The first free slot, or the number of slots.
    free: u32,
    /// The first and the last slot in the sorted list of each occupied bucket.
    buckets: [(u32, u32); BUCKETS as usize],
    /// A bit for each bucket that is not empty.
    occupied: u64,
    /// The bucket of the last event that was taken out. The calendar covers `BUCKETS` buckets from here on.
    base: u64,
    len: usize,
    /// The slot that was last linked before the end of its list. It may have been freed or used again since.
    inserted: u32,
    far: BinaryHeap<Far>,
    /// The earliest time in the heap. `u64::MAX` if it is empty.
    far_ns: u64,
    /// The number of events that were ever put into the heap. It orders events with equal times, which the heap itself
    /// does not.
    pushed_far: u64,
}

#[derive(Clone, Debug)]
struct Slot<T> {
    at_ns: u64,
    next: u32,
    item: Option<T>,
}

/// An event beyond the calendar. The earliest one is the greatest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Far {
    at_ns: u64,
    number: u64,
    slot: u32,
}

impl Ord for Far {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        // One wide number is compared without a branch.
        let key = |far: &Self| u128::from(far.at_ns) << 64 | u128::from(far.number);
        key(other).cmp(&key(self))
    }
}

impl PartialOrd for Far {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Queue<T> {
    /// An empty queue at time 0.
    #[must_use]
    pub fn new() -> Self {
        Self {
            slots: Vec::with_capacity(64),
            free: 0,
            buckets: [(NONE, NONE); BUCKETS as usize],
            occupied: 0,
            base: 0,
            len: 0,
            inserted: NONE,
            far: BinaryHeap::new(),
            far_ns: u64::MAX,
            pushed_far: 0,
        }
    }

    /// The number of events in the queue.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// True if the queue is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Adds `item` at time `at_ns`, after all events with the same time.
    pub fn push(&mut self, at_ns: u64, item: T) {
        self.push_inlined(at_ns, || item);
    }

    /// Like [`push`](Self::push), for messages, which are most events. Inlining builds `item` directly in its slot.
    #[inline(always)]
    pub(crate) fn push_inlined(&mut self, at_ns: u64, item: impl FnOnce() -> T) {
        let slot = self.fill_slot(at_ns, item);
        self.len += 1;
        let bucket = at_ns >> BUCKET_BITS;
        debug_assert!(bucket >= self.base, "an event in the past");
        if bucket < self.base + BUCKETS {
            self.link(at_ns, slot);
        } else {
            self.push_far(at_ns, slot);
        }
    }

    /// Adds a slot to the heap, because the calendar does not cover its time.
    #[inline(never)]
    fn push_far(&mut self, at_ns: u64, slot: u32) {
        self.pushed_far += 1;
        self.far.push(Far { at_ns, number: self.pushed_far, slot });
        self.far_ns = self.far_ns.min(at_ns);
    }

    /// The time of the next event. `None` if the queue is empty.
    #[must_use]
    pub(crate) fn peek_ns(&self) -> Option<u64> {
        if self.occupied != 0 {
            let bucket = self.first_occupied();
            return Some(self.slots[self.buckets[bucket].0 as usize].at_ns);
        }
        (!self.far.is_empty()).then_some(self.far_ns)
    }

    /// Takes out the next event, together with its time.
    pub fn pop(&mut self) -> Option<(u64, T)> {
        let (at_ns, item) = self.pop_until(u64::MAX)?;
        Some((at_ns, item.take()?))
    }

    /// Removes the next event from the order, unless it is later than `last_ns`. Returns its time and its slot, from
    /// which the caller must take it. So the caller can read its fields without a copy of the whole.
    #[inline(always)]
    pub(crate) fn pop_until(&mut self, last_ns: u64) -> Option<(u64, &mut Option<T>)> {
        if self.occupied == 0 {
            if self.far_ns > last_ns || self.far.is_empty() {
                return None;
            }
            self.advance(self.far_ns >> BUCKET_BITS);
        }
        let bucket = self.first_occupied();
        let (head, _) = self.buckets[bucket];
        let slot = &mut self.slots[head as usize];
        let at_ns = slot.at_ns;
        if at_ns > last_ns {
            return None;
        }
        self.buckets[bucket].0 = slot.next;
        // No branch: the processor cannot predict whether the bucket is empty now.
        self.occupied &= !(u64::from(slot.next == NONE) << bucket);
        slot.next = self.free;
        self.free = head;
        self.len -= 1;
        self.advance(at_ns >> BUCKET_BITS);
        Some((at_ns, &mut self.slots[head as usize].item))
    }

    /// Takes out all events in order. Afterwards, times may begin at 0 again.
    pub fn drain(&mut self, mut taken: impl FnMut(u64, T)) {
        while let Some((at_ns, item)) = self.pop() {
            taken(at_ns, item);
        }
        self.base = 0;
    }

    /// Makes `bucket` the first bucket of the calendar. Events in the heap that the calendar now covers move into it.
    fn advance(&mut self, bucket: u64) {
        self.base = bucket;
        if self.far_ns >> BUCKET_BITS < bucket + BUCKETS {
            self.move_in();
        }
    }

    /// Moves all events that the calendar covers from the heap into the calendar.
    #[cold]
    fn move_in(&mut self) {
        // That slot may now be in the heap, and so in no list.
        (self.far_ns, self.inserted) = (u64::MAX, NONE);
        while let Some(Far { at_ns, slot, .. }) = self.far.peek().copied() {
            let bucket = at_ns >> BUCKET_BITS;
            if bucket >= self.base + BUCKETS {
                self.far_ns = at_ns;
                break;
            }
            self.far.pop();
            self.link(at_ns, slot);
        }
    }

    /// Stores `item` in a free slot, and returns the index of the slot.
    #[inline(always)]
    fn fill_slot(&mut self, at_ns: u64, item: impl FnOnce() -> T) -> u32 {
        let place = self.free;
        let slot = match self.slots.get_mut(place as usize) {
            Some(slot) => slot,
            None => self.add_slot(),
        };
        let next_free = std::mem::replace(&mut slot.next, NONE);
        slot.at_ns = at_ns;
        // A free slot has no item. Code that drops one would make the compiler build the new item on the stack.
        std::mem::forget(slot.item.replace(item()));
        self.free = next_free;
        place
    }

    #[cold]
    fn add_slot(&mut self) -> &mut Slot<T> {
        self.slots.push_mut(Slot { at_ns: 0, next: self.free + 1, item: None })
    }

    /// Adds a slot to the sorted list of its bucket, after those with the same time.
    ///
    /// Events leave the heap as soon as the calendar covers their bucket. So they are in the bucket before any event
    /// that is pushed later.
    #[inline(always)]
    fn link(&mut self, at_ns: u64, slot: u32) {
        let bucket = ((at_ns >> BUCKET_BITS) % BUCKETS) as usize;
        if self.occupied & 1 << bucket == 0 {
            self.occupied |= 1 << bucket;
            self.buckets[bucket] = (slot, slot);
        } else {
            self.link_among_others(at_ns, slot, bucket);
        }
    }

    #[inline(never)]
    fn link_among_others(&mut self, at_ns: u64, slot: u32, bucket: usize) {
        let (head, tail) = &mut self.buckets[bucket];
        let last = &mut self.slots[*tail as usize];
        if last.at_ns <= at_ns {
            // This is the usual case in a full bucket, when many events have the same time. It needs no search.
            last.next = slot;
            *tail = slot;
            return;
        }
        let mut previous = NONE;
        let mut next = *head;
        // A paused node gets its whole backlog at one time. Each search from the head would take longer than the last.
        let before = std::mem::replace(&mut self.inserted, slot);
        if before != slot && self.slots.get(before as usize).is_some_and(|it| it.at_ns == at_ns && it.item.is_some()) {
            next = before;
        }
        while self.slots[next as usize].at_ns <= at_ns {
            previous = next;
            next = self.slots[next as usize].next;
        }
        self.slots[slot as usize].next = next;
        if previous == NONE {
            *head = slot;
        } else {
            self.slots[previous as usize].next = slot;
        }
    }

    /// The first bucket at or after `base` that is not empty. There must be one.
    fn first_occupied(&self) -> usize {
        let start = (self.base % BUCKETS) as u32;
        let ahead = self.occupied.rotate_right(start).trailing_zeros();
        (u64::from(start + ahead) % BUCKETS) as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    use proptest::prelude::*;

    proptest! {
        #![proptest_config(crate::base::property::property(256))]

        // The model to compare with is a sorted list.
        #[test]
        fn pops_by_time_then_insertion_like_a_sorted_list(
            steps in prop::collection::vec((0u8..5, 0u64..200_000_000, any::<bool>()), 1..400),
            grid in prop::sample::select(&[1, 20_000, 30_000_000][..]),
        ) {
            let mut queue = Queue::new();
            let mut twin: Vec<(u64, usize)> = Vec::new();
            let mut now = 0;
            for (number, (action, ahead, near)) in steps.into_iter().enumerate() {
                if action < 3 {
                    // With a coarse grid, many events have the same time.
                    let at = (now + if near { ahead % 40_000 } else { ahead }).next_multiple_of(grid);
                    queue.push(at, number);
                    twin.push((at, number));
                } else {
                    twin.sort_unstable();
                    prop_assert_eq!(queue.peek_ns(), twin.first().map(|first| first.0));
                    let expected = (!twin.is_empty()).then(|| twin.remove(0));
                    prop_assert_eq!(queue.pop(), expected);
                    now = expected.map_or(now, |(at, _)| at);
                }
                prop_assert_eq!(queue.len(), twin.len());
            }
            twin.sort_unstable();
            for expected in twin {
                prop_assert_eq!(queue.pop(), Some(expected));
            }
            prop_assert_eq!(queue.pop(), None);
        }
    }

    /// With a search from the head of the list for each event, this would take an hour.
    #[test]
    fn a_million_events_of_one_time_can_come_before_a_later_one() {
        let mut queue = Queue::new();
        queue.push(2, u32::MAX);
        (0..1_000_000).for_each(|number| queue.push(1, number));
        assert!((0..1_000_000).all(|number| queue.pop() == Some((1, number))));
    }
}
