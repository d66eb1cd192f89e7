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
    free: u32,
    /// The first and the last slot in the sorted list of each bucket.
    buckets: [(u32, u32); BUCKETS as usize],
    /// A bit for each bucket that is not empty.
    occupied: u64,
    /// The bucket of the last event that was taken out. The calendar covers `BUCKETS` buckets from here on.
    base: u64,
    near: usize,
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
            free: NONE,
            buckets: [(NONE, NONE); BUCKETS as usize],
            occupied: 0,
            base: 0,
            near: 0,
            far: BinaryHeap::new(),
            far_ns: u64::MAX,
            pushed_far: 0,
        }
    }

    /// The number of events in the queue.
    #[must_use]
    pub fn len(&self) -> usize {
        self.near + self.far.len()
    }

    /// True if the queue is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Adds `item` at time `at_ns`, after all events with the same time.
    pub fn push(&mut self, at_ns: u64, item: T) {
        self.push_inlined(at_ns, item);
    }

    /// Like [`push`](Self::push), for messages, which are most events. Inlining builds `item` directly in its slot.
    #[inline(always)]
    pub(crate) fn push_inlined(&mut self, at_ns: u64, item: T) {
        let slot = self.fill_slot(Slot { at_ns, next: NONE, item: Some(item) });
        let bucket = at_ns >> BUCKET_BITS;
        debug_assert!(bucket >= self.base, "an event in the past");
        if bucket < self.base + BUCKETS {
            self.link(bucket, slot);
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
        if self.near > 0 {
            let bucket = self.first_occupied();
            return Some(self.slots[self.buckets[bucket].0 as usize].at_ns);
        }
        (!self.far.is_empty()).then_some(self.far_ns)
    }

    /// Takes out the next event, together with its time.
    pub fn pop(&mut self) -> Option<(u64, T)> {
        self.pop_until(u64::MAX)
    }

    /// Takes out the next event, together with its time. `None` if it is later than `last_ns`.
    #[inline(always)]
    pub(crate) fn pop_until(&mut self, last_ns: u64) -> Option<(u64, T)> {
        if self.near == 0 {
            if self.far_ns > last_ns || self.far.is_empty() {
                return None;
            }
            self.advance(self.far_ns >> BUCKET_BITS);
        }
        let bucket = self.first_occupied();
        let (head, tail) = self.buckets[bucket];
        let slot = &mut self.slots[head as usize];
        let at_ns = slot.at_ns;
        if at_ns > last_ns {
            return None;
        }
        let item = slot.item.take();
        self.buckets[bucket].0 = slot.next;
        slot.next = self.free;
        self.free = head;
        self.near -= 1;
        if head == tail {
            self.occupied &= !(1 << bucket);
        }
        self.advance(at_ns >> BUCKET_BITS);
        item.map(|item| (at_ns, item))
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
        self.far_ns = u64::MAX;
        while let Some(Far { at_ns, slot, .. }) = self.far.peek().copied() {
            let bucket = at_ns >> BUCKET_BITS;
            if bucket >= self.base + BUCKETS {
                self.far_ns = at_ns;
                break;
            }
            self.far.pop();
            self.link(bucket, slot);
        }
    }

    /// Stores `slot` in a free element of `slots`, or in a new one, and returns its index.
    #[inline(always)]
    fn fill_slot(&mut self, slot: Slot<T>) -> u32 {
        if self.free == NONE {
            self.slots.push(slot);
            return (self.slots.len() - 1) as u32;
        }
        let place = self.free;
        self.free = self.slots[place as usize].next;
        self.slots[place as usize] = slot;
        place
    }

    /// Adds a slot to the sorted list of its bucket, after those with the same time.
    ///
    /// Events leave the heap as soon as the calendar covers their bucket. So they are in the bucket before any event
    /// that is pushed later.
    #[inline(always)]
    fn link(&mut self, bucket: u64, slot: u32) {
        let bucket = (bucket % BUCKETS) as usize;
        let at_ns = self.slots[slot as usize].at_ns;
        let (head, tail) = self.buckets[bucket];
        let mut previous = NONE;
        let mut next = head;
        if head != NONE && self.slots[tail as usize].at_ns <= at_ns {
            // This is the usual case in a full bucket, when many events have the same time. It needs no search.
            (previous, next) = (tail, NONE);
        }
        while next != NONE && self.slots[next as usize].at_ns <= at_ns {
            previous = next;
            next = self.slots[next as usize].next;
        }
        self.slots[slot as usize].next = next;
        if previous == NONE {
            self.buckets[bucket].0 = slot;
        } else {
            self.slots[previous as usize].next = slot;
        }
        if next == NONE {
            self.buckets[bucket].1 = slot;
        }
        self.occupied |= 1 << bucket;
        self.near += 1;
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
            steps in prop::collection::vec((0u8..5, 0u64..200_000_000, any::<bool>()), 1..400)
        ) {
            let mut queue = Queue::new();
            let mut twin: Vec<(u64, usize)> = Vec::new();
            let mut now = 0;
            for (number, (action, ahead, near)) in steps.into_iter().enumerate() {
                if action < 3 {
                    let at = now + if near { ahead % 40_000 } else { ahead };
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
}
