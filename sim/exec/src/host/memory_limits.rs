//! Notices when a limit such as `ulimit -v` refuses memory to a server.
//!
//! Servers inherit the limits of the user's process, but the simulated kernel tells them that they have none. So after
//! such a refusal, a run says nothing about the server. Under a limit, the filter also traps the calls that allocate.
//! They take no virtual time, so a run that stays below the limit is the same as without it.

use std::sync::LazyLock;

use nix::errno::Errno;
use nix::sys::ptrace;
use nix::sys::resource::{Resource, getrlimit};
use syscalls::Sysno;

use super::{Limit, MAX_STACK_BYTES, Registers, STACK_BYTES, Stop, Tracee, arguments};

const PAGE: u64 = 4_096;
/// No process can get so many bytes, whatever its limits.
const ADDRESS_SPACE: u64 = 1 << 47;

/// A finite limit on the memory of each process.
struct Cap {
    bytes: u64,
    /// The option of `ulimit` that sets it.
    option: char,
    /// The line of `/proc/PID/status` that has the amount in use.
    usage: &'static str,
}

static CAPS: LazyLock<Vec<Cap>> = LazyLock::new(|| {
    let cap = |(resource, option, usage)| {
        let (bytes, _) = getrlimit(resource).ok()?;
        (bytes != libc::RLIM_INFINITY).then_some(Cap { bytes, option, usage })
    };
    [(Resource::RLIMIT_AS, 'v', "VmSize:"), (Resource::RLIMIT_DATA, 'd', "VmData:")]
        .into_iter()
        .filter_map(cap)
        .collect()
});

/// The hard limit of the stack, if it is below what servers are told. They do not inherit the soft one.
static STACK_CAP: LazyLock<Option<Cap>> = LazyLock::new(|| {
    let (_, bytes) = getrlimit(Resource::RLIMIT_STACK).ok()?;
    (bytes < STACK_BYTES).then_some(Cap { bytes, option: 's', usage: "VmStk:" })
});

/// True if the address space or the data of a process has a limit.
pub(super) fn is_capped() -> bool {
    !CAPS.is_empty()
}

/// True for the calls that trap only under a limit.
pub(crate) fn is_allocation(at: &Registers) -> bool {
    match Sysno::new(at.orig_rax as usize) {
        Some(Sysno::mmap) => at.r10 as i32 & libc::MAP_ANONYMOUS != 0,
        number => matches!(number, Some(Sysno::mremap | Sysno::brk)),
    }
}

impl Tracee {
    /// For a thread at the trap of a call that the real kernel makes, and that may need memory. Under a limit, this
    /// lets the call run to its end, and checks its result. Otherwise the call is made when the thread goes on.
    pub(crate) fn allocate(self, at: &Registers) -> Result<(), Limit> {
        if !is_capped() {
            return Ok(());
        }
        self.resume(libc::PTRACE_SYSCALL, 0)?;
        if self.wait()? != Stop::Boundary {
            return Err(Limit("a process has stopped while it allocated memory".to_owned()));
        }
        let ([address, length, new_length, ..], result) = (arguments(at), self.registers()?.rax);
        match Sysno::new(at.orig_rax as usize) {
            // It has no error code, and returns the old end of the heap.
            Some(Sysno::brk) if result < address => self.check_refusal(address - result, CAPS.iter()),
            Some(Sysno::mremap) => self.check_allocation(result as i64, new_length.saturating_sub(length)),
            // Its size is not among its arguments, but the error has no other meaning.
            Some(Sysno::shmat) => self.check_allocation(result as i64, ADDRESS_SPACE - 1),
            _ => self.check_allocation(result as i64, length),
        }
    }

    /// Called with the `result` of a real call that has asked for so many more `bytes`.
    pub(crate) fn check_allocation(self, result: i64, bytes: u64) -> Result<(), Limit> {
        if result == -(Errno::ENOMEM as i64) { self.check_refusal(bytes, CAPS.iter()) } else { Ok(()) }
    }

    /// For a thread that stands at a `SIGSEGV`, which is how Linux refuses to grow a stack. Its process was told that
    /// the stack may have `allowed_bytes`.
    pub(crate) fn check_stack(self, allowed_bytes: u64) -> Result<(), Limit> {
        const SEGV_MAPERR: i32 = 1;
        if !is_capped() && STACK_CAP.is_none() {
            return Ok(());
        }
        let signal = ptrace::getsiginfo(self.0).map_err(Limit::of("read a signal"))?;
        if signal.si_code != SEGV_MAPERR {
            return Ok(());
        }
        // SAFETY: a `SIGSEGV` with this code has an address.
        let address = unsafe { signal.si_addr() } as u64;
        let Some(stack) = self.regions().into_iter().find(|region| region.name == "[stack]") else { return Ok(()) };
        if !(stack.addresses.end - allowed_bytes.min(MAX_STACK_BYTES)..stack.addresses.start).contains(&address) {
            return Ok(());
        }
        self.check_refusal(stack.addresses.start - address, CAPS.iter().chain(&*STACK_CAP))
    }

    /// Fails if one of the `caps` explains why the process has not got so many more `bytes`.
    fn check_refusal<'a>(self, bytes: u64, mut caps: impl Iterator<Item = &'a Cap>) -> Result<(), Limit> {
        if bytes >= ADDRESS_SPACE {
            return Ok(());
        }
        let is_exceeded = |cap: &&Cap| {
            let status = self.proc_text("status");
            let line = status.lines().find_map(|line| line.strip_prefix(cap.usage));
            let used_kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
            used_kib.is_none_or(|kib| (kib << 10) + bytes.next_multiple_of(PAGE) > cap.bytes)
        };
        let Some(Cap { bytes, option, .. }) = caps.find(is_exceeded) else { return Ok(()) };
        Err(Limit(format!(
            "a process needs more memory than `ulimit -{option} {}` allows. Raise that limit, or remove it",
            bytes >> 10
        )))
    }
}
