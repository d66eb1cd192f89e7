//! Finds out how many jobs the limits of the process allow. Results never depend on the number of jobs.
//!
//! It is not enough to start threads until one fails. They would leave nothing for the runs that they are to make.

use std::sync::{Mutex, OnceLock, PoisonError};
use std::thread;

use sim_engine::base::{boxed, has_address_space};

/// A job has a worker, a thread for its current seeds, and one for a set-up or a run under `hermetic`.
const THREADS_OF_JOB: usize = 3;
/// The address space of a job. glibc reserves 64 MiB for each thread.
const BYTES_OF_JOB: usize = THREADS_OF_JOB * (64 << 20);

/// `wanted`, or fewer if there is no room for so many jobs. At least 1.
#[must_use]
pub fn possible_jobs(wanted: usize) -> usize {
    // The most jobs that were wanted, and how many of them were possible.
    static KNOWN: Mutex<(usize, usize)> = Mutex::new((1, 1));
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if wanted > known.0 {
        let in_memory = (1..=wanted).rfind(|jobs| has_address_space(jobs.saturating_mul(BYTES_OF_JOB))).unwrap_or(0);
        *known = (wanted, (possible_threads(in_memory * THREADS_OF_JOB) / THREADS_OF_JOB).max(known.1));
    }
    wanted.clamp(1, known.1)
}

/// How many of the `wanted` threads can exist at once.
fn possible_threads(wanted: usize) -> usize {
    let count = &OnceLock::new();
    thread::scope(|threads| {
        let starts = |_: &usize| thread::Builder::new().spawn_scoped(threads, boxed(|| _ = count.wait())).is_ok();
        *count.get_or_init(|| (0..wanted).take_while(starts).count())
    })
}
