//! Lets `rdtsc` and `cpuid` trap in the tracer's thread too.
//!
//! The kernel reprograms the processor at each switch between a thread in which they trap and one in which they do not. In a
//! virtual machine, that makes a system call of a tracee four times as slow. So the tracer adopts the setting of its tracees.
//! If it executes such an instruction itself, a handler of `SIGSEGV` takes the setting back, and the instruction is repeated.

use std::cell::Cell;
use std::sync::{Mutex, Once, PoisonError};

use libc::{c_int, c_ulong};

/// Options of `arch_prctl`. `cpuid` traps while the setting is 0.
const ARCH_GET_CPUID: u64 = 0x1011;
pub(super) const ARCH_SET_CPUID: u64 = 0x1012;

/// The action for `SIGSEGV` that ours has replaced.
static REPLACED: Mutex<Option<libc::sigaction>> = Mutex::new(None);

thread_local! {
    static IS_TRAPPING: Cell<bool> = const { Cell::new(false) };
}

/// Called before any tracee runs. Warns once if `cpuid` cannot trap.
pub(super) fn check_cpuid() {
    static CHECKED: Once = Once::new();
    CHECKED.call_once(|| {
        // SAFETY: the call takes no pointer. It asks for the setting that the thread has anyway.
        if unsafe { libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, 1 as c_ulong) } != 0 {
            eprintln!(
                "warning: this processor cannot trap cpuid, so a server that uses rdrand or rdseed, as C++'s random_device \
                 does, will not repeat its runs"
            );
        }
    });
}

/// Called before a tracee runs.
pub(super) fn begin() {
    if !IS_TRAPPING.replace(true) {
        install_handler();
        set(true);
    }
}

/// Called when the thread has no tracees left. Programs that it starts would inherit the setting.
pub(super) fn end() {
    if IS_TRAPPING.replace(false) {
        set(false);
    }
}

/// Where a processor cannot do this, its tracees cannot either.
fn set(traps: bool) {
    // SAFETY: these calls take no pointers.
    unsafe {
        libc::prctl(libc::PR_SET_TSC, if traps { libc::PR_TSC_SIGSEGV } else { libc::PR_TSC_ENABLE } as c_ulong);
        libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, c_ulong::from(!traps));
    }
}

fn install_handler() {
    let mut replaced = REPLACED.lock().unwrap_or_else(PoisonError::into_inner);
    let handler = on_fault as *const () as usize;
    // SAFETY: zeros are valid for `sigaction`, the pointers are to local variables, and the handler never blocks.
    unsafe {
        let (ours, mut old) = (
            libc::sigaction { sa_sigaction: handler, sa_flags: libc::SA_ONSTACK, ..std::mem::zeroed() },
            std::mem::zeroed(),
        );
        if libc::sigaction(libc::SIGSEGV, &raw const ours, &raw mut old) == 0 && old.sa_sigaction != handler {
            *replaced = Some(old);
        }
    }
}

/// After it returns, the instruction is repeated. A real fault then comes again, and goes to the replaced action.
extern "C" fn on_fault(_: c_int) {
    let mut mode: c_int = 0;
    // SAFETY: the kernel writes to `mode`. A thread may have inherited the setting, so the kernel is asked.
    let traps = unsafe {
        libc::prctl(libc::PR_GET_TSC, &raw mut mode);
        mode == libc::PR_TSC_SIGSEGV || libc::syscall(libc::SYS_arch_prctl, ARCH_GET_CPUID, 0_usize) == 0
    };
    if traps {
        IS_TRAPPING.set(false);
        set(false);
    } else if let Ok(replaced) = REPLACED.try_lock()
        && let Some(action) = &*replaced
    {
        // SAFETY: the kernel has returned this action.
        unsafe { libc::sigaction(libc::SIGSEGV, action, std::ptr::null_mut()) };
    }
}
