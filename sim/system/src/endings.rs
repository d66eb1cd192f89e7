//! Notices that a thread ends the process.

use std::sync::OnceLock;

/// How a thread ends the process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// It calls `exit` or one of its relatives.
    Exit,
    /// It tries to sleep again and again on a [`Machine`](crate::Machine).
    SleepsForEver,
    /// It calls `abort`. The observer is called in a signal handler.
    Abort,
    /// The same, because an allocation has failed. The observer must not allocate.
    OutOfMemory,
    /// Its stack overflows, or the processor refuses an instruction. The observer is called in a signal handler, with
    /// little stack.
    Fault,
}

/// The observer, and the process that has set it.
static OBSERVER: OnceLock<(fn(Ending), u32)> = OnceLock::new();

/// From now on, a thread that ends the process calls `observer` first. The process ends as usual if that returns. Only
/// the first call has an effect, and only on Unix.
pub fn watch_endings(observer: fn(Ending)) {
    if OBSERVER.set((observer, std::process::id())).is_ok() {
        #[cfg(unix)]
        unix::install();
    }
}

#[cfg(unix)]
pub(crate) fn notice(ending: Ending) {
    // A child of `fork` has a copy of the observer, and may exit as it likes.
    if let Some((observer, _)) = OBSERVER.get().filter(|(_, process)| *process == std::process::id()) {
        let machine = crate::machine::CURRENT.take();
        observer(ending);
        crate::machine::CURRENT.set(machine);
    }
}

#[cfg(unix)]
mod unix {
    use std::ffi::{c_int, c_void};
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicBool, Ordering};

    use super::{Ending, notice};
    use crate::memory::has_run_out;

    const SIGNALS: [c_int; 6] = [libc::SIGABRT, libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGTRAP];

    /// What each signal did before.
    static BEFORE: [OnceLock<libc::sigaction>; SIGNALS.len()] = [const { OnceLock::new() }; SIGNALS.len()];

    /// True after a fault. The abort that may follow it has too little stack to look for its cause.
    static HAS_FAULTED: AtomicBool = AtomicBool::new(false);

    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    unsafe extern "C" {
        fn at_quick_exit(callback: extern "C" fn()) -> c_int;
    }

    pub(super) fn install() {
        // SAFETY: `on_exit` is a function of this program, so it exists until the process ends.
        unsafe {
            libc::atexit(on_exit);
            #[cfg(all(target_os = "linux", target_env = "gnu"))]
            at_quick_exit(on_exit);
        }
        for (signal, before) in SIGNALS.into_iter().zip(&BEFORE) {
            // SAFETY: zeros are a valid action with an empty mask, and `on_signal` has the signature for `SA_SIGINFO`.
            unsafe {
                let mut action: libc::sigaction = std::mem::zeroed();
                libc::sigaction(signal, std::ptr::null(), &raw mut action);
                before.get_or_init(|| action);
                action.sa_sigaction = on_signal as *const () as usize;
                // The standard library gives each thread a second stack, for the case that the first overflows.
                action.sa_flags = libc::SA_SIGINFO | if signal == libc::SIGABRT { 0 } else { libc::SA_ONSTACK };
                libc::sigaction(signal, &raw const action, std::ptr::null_mut());
            }
        }
    }

    extern "C" fn on_exit() {
        notice(Ending::Exit);
    }

    /// Tells the observer, and lets the signal do what it did before.
    extern "C" fn on_signal(signal: c_int, details: *mut libc::siginfo_t, _: *mut c_void) {
        HAS_FAULTED.fetch_or(signal != libc::SIGABRT, Ordering::Relaxed);
        notice(match signal {
            libc::SIGABRT if !HAS_FAULTED.load(Ordering::Relaxed) && has_run_out() => Ending::OutOfMemory,
            libc::SIGABRT => Ending::Abort,
            _ => Ending::Fault,
        });
        let place = SIGNALS.iter().position(|known| *known == signal);
        let Some(before) = place.and_then(|place| BEFORE[place].get()) else { return };
        // SAFETY: `before` came from `sigaction`, the kernel passes valid details, and both functions may be called in
        // a signal handler.
        unsafe {
            libc::sigaction(signal, before, std::ptr::null_mut());
            // After a fault, the same instruction runs again, and causes the signal with the same details.
            if (*details).si_code <= 0 || signal == libc::SIGABRT || signal == libc::SIGTRAP {
                libc::raise(signal);
            }
        }
    }
}
