//! Work on several threads, with results in a fixed order.

use std::any::Any;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use sim_engine::base::{Caller, Interest, boxed};

use super::jobs::possible_jobs;

/// The seeds are divided into at least this many parts. Each part gets a new thread with fresh memory.
const PARTS: u64 = 32;

type Made = Box<dyn Any + Send>;

/// How seeds are spread over threads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Threads {
    jobs: usize,
    /// The most seeds that a thread takes at a time.
    largest_part: u64,
    /// A start and a time limit. After the limit, no part begins, except the first one.
    time: Option<(Instant, Duration)>,
}

impl Threads {
    pub(crate) fn new(jobs: usize) -> Self {
        Self { jobs: possible_jobs(jobs), largest_part: 512, time: None }
    }

    /// Threads take few seeds at a time, so that few results wait for an earlier one. Waiting results are lost if the
    /// process is killed.
    #[cfg(feature = "command-line")]
    pub(crate) fn in_small_parts(self) -> Self {
        Self { largest_part: 32, ..self }
    }

    /// For slow runs, of which none may be lost: threads take one seed at a time, and start none after `time`.
    pub(crate) fn one_by_one(self, time: Option<(Instant, Duration)>) -> Self {
        Self { largest_part: 1, time, ..self }
    }

    /// Calls `make` with each seed on some thread, and `take` with the results on this thread, in the order of the
    /// seeds. Ends when `take` returns false or an error.
    pub(crate) fn in_order<T: Send + 'static, E>(
        self,
        seeds: Range<u64>,
        make: impl Fn(u64) -> T + Sync,
        mut take: impl FnMut(T) -> Result<bool, E>,
    ) -> Result<(), E> {
        let mut wants_more = Ok(true);
        self.in_order_of_any(seeds, &|seed| Box::new(make(seed)), &mut |result| {
            wants_more = take(*result.downcast().expect("`make` returns this type"));
            matches!(wants_more, Ok(true))
        });
        wants_more.map(drop)
    }

    /// The body of `in_order`. It is not generic, because threads and channels compile to much code.
    fn in_order_of_any(
        self,
        seeds: Range<u64>,
        make: &(dyn Fn(u64) -> Made + Sync),
        take: &mut dyn FnMut(Made) -> bool,
    ) {
        let part_size = (seeds.end.saturating_sub(seeds.start) / PARTS).clamp(1, self.largest_part);
        let end_of_part = |first: u64| seeds.end.min(first.saturating_add(part_size));
        let (next_seed, interest) = (AtomicU64::new(seeds.start), &Interest::default());
        let goes_on = || !interest.is_lost();
        let has_time = |first| first == seeds.start || self.time.is_none_or(|(since, time)| since.elapsed() < time);
        let next_part = || {
            let advance = |first| (first < seeds.end && goes_on() && has_time(first)).then(|| end_of_part(first));
            let first = next_seed.try_update(Ordering::Relaxed, Ordering::Relaxed, advance).ok()?;
            Some(first..end_of_part(first))
        };
        let (sender, receiver) = mpsc::sync_channel(64);
        let caller = &Caller::current();
        std::thread::scope(|threads| {
            let start = |_: &usize| {
                let sender = sender.clone();
                let work = boxed(move || {
                    while let Some(part) = next_part() {
                        on_named_thread(&part, &|| {
                            let _called = caller.enter();
                            interest.serve();
                            for seed in part.clone().take_while(|_| goes_on()) {
                                // Sending fails once no more results are wanted.
                                let _ = sender.send((seed, make(seed)));
                            }
                        });
                    }
                });
                std::thread::Builder::new().spawn_scoped(threads, work).is_ok()
            };
            if (0..self.jobs).take_while(start).count() == 0 {
                std::iter::from_fn(next_part).flatten().all(|seed| take(make(seed)));
                return;
            }
            drop(sender);
            // A reorder buffer for the results from the seed `expected` on. `None` is a result that has not arrived.
            let (mut early, mut expected) = (VecDeque::new(), seeds.start);
            for (seed, result) in receiver {
                let place = (seed - expected) as usize;
                early.resize_with(early.len().max(place + 1), || None);
                early[place] = Some(result);
                while let Some(result) = early.pop_front_if(|result| result.is_some()).flatten() {
                    expected += 1;
                    if !take(result) {
                        return interest.lose();
                    }
                }
            }
        });
    }
}

/// Calls `make` on a thread that is named after the seeds it runs. On Windows, a stack overflow prints only that name.
/// The user can then rerun those seeds to get a shorter range, and finally a single seed.
fn on_named_thread(seeds: &Range<u64>, make: &(dyn Fn() + Sync)) {
    let name = match seeds.end - seeds.start {
        1 => format!("seed {:#x}", seeds.start),
        _ => format!("seeds {:#x}..{:#x}", seeds.start, seeds.end),
    };
    std::thread::scope(|threads| {
        // If no thread can be started, run the seeds on this one.
        if std::thread::Builder::new().name(name).spawn_scoped(threads, boxed(make)).is_err() {
            make();
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_come_in_order_up_to_the_largest_seed() {
        let (seeds, mut taken) = (u64::MAX - 1_000..u64::MAX, Vec::new());
        let take = |seed| {
            taken.push(seed);
            Ok::<_, ()>(true)
        };
        Threads::new(3).in_order(seeds.clone(), |seed| seed, take).unwrap();
        assert!(taken.into_iter().eq(seeds));
    }

    #[test]
    fn a_thread_learns_that_its_result_is_no_longer_wanted() {
        let both_have_begun = std::sync::Barrier::new(2);
        let make = |seed| {
            both_have_begun.wait();
            while seed == 1 && !Interest::is_lost_here() {
                std::thread::yield_now();
            }
            Interest::is_lost_here()
        };
        let mut taken = Vec::new();
        let take = |is_lost| {
            taken.push(is_lost);
            Ok::<_, ()>(false)
        };
        Threads::new(2).in_order(0..2, make, take).unwrap();
        assert_eq!(taken, [false]);
    }
}
