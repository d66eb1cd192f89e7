//! The seccomp filters, which decide at which system calls a thread stops.
//!
//! The tracer may itself run under a filter, such as Docker's. Of all filters of a process, the strongest action wins,
//! and an error is stronger than a stop for the tracer. A call that the outer filter refuses would then take no virtual
//! time, and the run would be another one. Only the signal `SIGSYS` is stronger than an error. So each call that an
//! outer filter might refuse gets that signal, and the tracer [turns it into a trap](Tracee::return_to_trap).

use std::collections::BTreeMap;
use std::sync::LazyLock;

use nix::sys::ptrace;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule, TargetArch,
};
use syscalls::Sysno;

use super::tracee::SYSCALL_BYTES;
use super::{Limit, Registers, Stop, Tracee, memory_limits};

/// These calls never block, and their results repeat as long as one thread runs at a time. So does `mmap` without a
/// file, and `mprotect` unless it allows writes. Under a [limit on memory](memory_limits), those that allocate trap.
const UNTRAPPED: &str =
    "munmap madvise mremap brk rt_sigreturn sigaltstack getpid gettid arch_prctl set_robust_list restart_syscall";

/// These trap without the signal, which costs two more stops. They are frequent, or the real kernel makes them. No
/// filter under which servers work refuses them.
const ORDINARY: &str = "\
    read write readv writev pread64 pwrite64 recvfrom sendto recvmsg sendmsg futex sched_yield nanosleep \
    clock_nanosleep clock_gettime gettimeofday time getcpu poll ppoll select pselect6 epoll_wait epoll_pwait epoll_ctl \
    open openat close stat lstat fstat newfstatat lseek getdents64 access readlink fcntl ioctl fsync fdatasync \
    ftruncate socket connect accept accept4 getsockname getpeername getsockopt setsockopt rt_sigprocmask tgkill \
    getrusage mmap mprotect msync clone fork vfork execve exit exit_group set_tid_address rt_sigaction rt_sigsuspend pause \
    prctl prlimit64 chdir shmget shmat shmdt shmctl seccomp";

/// In the order in which a process installs them. A call of another architecture kills the process.
pub(super) static BOTH: LazyLock<Result<[BpfProgram; 2], BackendError>> = LazyLock::new(|| {
    let mut untrapped = rules_for(UNTRAPPED);
    for (call, argument, flag, value) in
        [(Sysno::mmap, 3, libc::MAP_ANONYMOUS, libc::MAP_ANONYMOUS), (Sysno::mprotect, 2, libc::PROT_WRITE, 0)]
    {
        let has_flag = SeccompCmpOp::MaskedEq(flag as u64);
        let condition = SeccompCondition::new(argument, SeccompCmpArgLen::Dword, has_flag, value as u64)?;
        untrapped.insert(call.id().into(), vec![SeccompRule::new(vec![condition])?]);
    }
    if memory_limits::is_capped() {
        for call in [Sysno::mmap, Sysno::mremap, Sysno::brk] {
            untrapped.remove(&i64::from(call.id()));
        }
    }
    let allow = |rules, others| SeccompFilter::new(rules, others, SeccompAction::Allow, TargetArch::x86_64)?.try_into();
    let without_signal = rules_for(&format!("{UNTRAPPED} {ORDINARY}"));
    Ok([allow(without_signal, SeccompAction::Trap)?, allow(untrapped, SeccompAction::Trace(0))?])
});

fn rules_for(calls: &str) -> BTreeMap<i64, Vec<SeccompRule>> {
    let number = |name: &str| name.parse::<Sysno>().expect("it is a system call").id().into();
    calls.split(' ').map(|name| (number(name), Vec::new())).collect()
}

impl Tracee {
    /// For a thread that is about to get `SIGSYS`. If the filter has sent that, the thread stands at the trap of its
    /// call afterwards, and the result is true.
    pub(crate) fn return_to_trap(self) -> Result<bool, Limit> {
        const SYS_SECCOMP: i32 = 1;
        if ptrace::getsiginfo(self.0).map_err(Limit::of("read a signal"))?.si_code != SYS_SECCOMP {
            return Ok(false);
        }
        let at = self.registers()?;
        let (rax, rip) = (Sysno::pause.id() as u64, at.rip - SYSCALL_BYTES);
        self.set_registers(&Registers { orig_rax: u64::MAX, rax, rip, ..at })?;
        self.run_until(Stop::Trap)?;
        self.set_registers(&Registers { rax: -libc::ENOSYS as u64, ..at }).map(|()| true)
    }
}
