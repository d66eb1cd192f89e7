//! Passes the waits and sleeps of a thread on to its [`Scheduler`], and wakes those waits.

use std::ffi::{c_int, c_long, c_void};
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering, fence};
use std::sync::{Arc, Mutex, PoisonError};

use super::symbols::fail_with;
use crate::local::group;
use crate::machine::CURRENT;
use crate::waits::{Scheduler, Wait};

/// The waits of all threads of the process. Any thread may wake one, since runs share some locks.
static WAITS: Mutex<Vec<Arc<Wait>>> = Mutex::new(Vec::new());
static COUNT: AtomicUsize = AtomicUsize::new(0);

/// Calls `change` on the real machine, where the waits for [`WAITS`] are real ones.
fn with_waits<T>(change: impl FnOnce(&mut Vec<Arc<Wait>>) -> T) -> T {
    let machine = CURRENT.take();
    let mut waits = WAITS.lock().unwrap_or_else(PoisonError::into_inner);
    let result = change(&mut waits);
    COUNT.store(waits.len(), Ordering::SeqCst);
    drop(waits);
    CURRENT.set(machine);
    result
}

/// `None` if the thread has no scheduler.
fn with_scheduler<T>(call: impl FnOnce(&Scheduler) -> Option<T>) -> Option<T> {
    let scheduler = Scheduler::install(None)?;
    let result = call(scheduler);
    Scheduler::install(Some(scheduler));
    result
}

/// Returns true if the scheduler has let the time pass.
pub(super) fn sleep(duration_ns: u64) -> bool {
    with_scheduler(|scheduler| Some((scheduler.wait)(None, Some(duration_ns)))).unwrap_or(false)
}

/// Returns the result of the system call, or `None` if the scheduler leaves the wait to the kernel. So it does for a `static`, whose
/// lock any thread of the process may hold.
///
/// # Safety
/// `word` can be read.
pub(super) unsafe fn wait(word: *mut u32, expected: u32, timeout_ns: Option<u64>) -> Option<c_long> {
    if with_scheduler(|_| Some(is_static(word.cast())))? {
        return None;
    }
    // SAFETY: see above. All threads access a futex atomically.
    let has_changed = || unsafe { AtomicU32::from_ptr(word) }.load(Ordering::SeqCst) != expected;
    let is_timed_out = wait_at(word.addr(), &has_changed, timeout_ns)?;
    Some(if is_timed_out { fail_with(libc::ETIMEDOUT).into() } else { 0 })
}

/// Waits until `address` is woken, unless something `has_changed` already. Returns true if the time has run out, and
/// `None` if the scheduler leaves the wait to the kernel.
pub(super) fn wait_at(address: usize, has_changed: &dyn Fn() -> bool, timeout_ns: Option<u64>) -> Option<bool> {
    with_scheduler(|scheduler| {
        let wait = Arc::new(Wait { address, group: group(), is_woken: false.into(), waker: None.into() });
        with_waits(|waits| waits.push(Arc::clone(&wait)));
        let has_changed = has_changed();
        let is_over = has_changed || (scheduler.wait)(Some(&wait), timeout_ns);
        with_waits(|waits| waits.retain(|other| !Arc::ptr_eq(other, &wait)));
        is_over.then(|| timeout_ns.is_some() && !has_changed && !wait.is_woken())
    })
}

/// Wakes all that wait for `address`. Users of `futex` allow for wakes without a reason.
pub(super) fn wake(address: usize) {
    fence(Ordering::SeqCst);
    if COUNT.load(Ordering::SeqCst) == 0 {
        return;
    }
    let woken: Vec<Arc<Wait>> = with_waits(|waits| {
        let wakes = |wait: &&Arc<Wait>| wait.address == address && !wait.is_woken.swap(true, Ordering::SeqCst);
        waits.iter().filter(wakes).cloned().collect()
    });
    for wait in &woken {
        let waker = wait.waker.lock().unwrap_or_else(PoisonError::into_inner).take();
        waker.into_iter().for_each(std::task::Waker::wake);
    }
    if woken.iter().any(|wait| wait.group == group()) {
        with_scheduler(|scheduler| {
            (scheduler.after_wake)();
            Some(())
        });
    }
}

/// True if `address` lies in the executable or in a library.
fn is_static(address: *const c_void) -> bool {
    let mut found = MaybeUninit::<libc::Dl_info>::uninit();
    // SAFETY: `dladdr` accepts any address, and only writes to `found`.
    let result: c_int = unsafe { libc::dladdr(address, found.as_mut_ptr()) };
    result != 0
}
