//! The real processes of one machine.
//!
//! They have user, PID and IPC namespaces of their own, so the seed alone decides their ids. The first process
//! there does nothing but start others. When it ends, the kernel ends all others, and it ends with the tracer's thread.
//!
//! That process shares the tracer's memory, and so do its children until their `execve`. After a real `fork`, the tracer would
//! have a page fault at its next write to each page.
//!
//! Their only real descriptors are that of the [shared pages](SharedPages), and those by which they [map files](super::lending). A
//! seccomp filter traps every call that could give them another, or use one.

use std::fs::File;
use std::rc::Rc;
use std::sync::LazyLock;

use libc::{c_int, c_void};
use nix::errno::Errno;
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;
use seccompiler::BpfProgram;
use syscalls::{Sysno, syscall};

use super::lending::{LENDING_FD, Lender};
use super::tracer::Tracer;
use super::{Caller, Limit, Registers, SHARED_FD, SharedPages, Stop, Tracee, filters, trapping};

/// The soft limit of the stack at a start.
pub(crate) const STACK_BYTES: u64 = 8 << 20;
/// A larger stack would reach the shared pages, and would change the layout of memory.
pub(crate) const MAX_STACK_BYTES: u64 = 96 << 20;
/// The stack on which the first process prepares itself.
const FIRST_STACK_BYTES: usize = 64 << 10;

const NEEDS_NAMESPACES: &str = "allow unprivileged user namespaces (sysctl user.max_user_namespaces, \
                                kernel.unprivileged_userns_clone, kernel.apparmor_restrict_unprivileged_userns; \
                                in Docker, --security-opt seccomp=unconfined)";
const NEEDS_PTRACE: &str = "allow ptrace of child processes (sysctl kernel.yama.ptrace_scope=1; in Docker, --cap-add \
                            SYS_PTRACE), and use no debugger that follows them";
const NEEDS_PERSONALITY: &str = "cannot switch off the randomisation of addresses: allow the call personality (in Docker and \
                                 Podman, --security-opt seccomp=unconfined)";
const NEEDS_KERNEL: &str = "cannot close a range of descriptors: real servers need Linux 5.9 or later";

/// The exit codes by which the first process says what was refused. Any other is about ptrace.
const WITHOUT_PERSONALITY: c_int = 2;
const WITHOUT_CLOSE_RANGE: c_int = 3;

/// A descriptor that becomes readable when this process ends. It is -1, which `poll` ignores, if the kernel has none.
// SAFETY: the call takes no pointer.
static OWN_PROCESS: LazyLock<c_int> =
    LazyLock::new(|| unsafe { libc::syscall(libc::SYS_pidfd_open, std::process::id(), 0) } as c_int);

pub(crate) struct Sandbox {
    pub(crate) pages: SharedPages,
    /// It stands at the trap of its next `clone`.
    first: Tracee,
    lender: Lender,
    _tracer: Rc<Tracer>,
}

impl Sandbox {
    /// The ids of its processes begin after so many `skipped_ids`.
    pub(crate) fn new(skipped_ids: u32) -> Result<Self, Limit> {
        trapping::check_cpuid();
        let (tracer, pages, lender) = (Tracer::current()?, SharedPages::new()?, Lender::new()?);
        let filters = filters::BOTH.as_ref().map_err(Limit::of("make the seccomp filter"))?;
        let mut given = Given {
            pages: pages.descriptor(),
            lending: lender.descriptor(),
            parent: *OWN_PROCESS,
            skipped_ids,
            filters,
        };
        let mut stack = vec![0_u8; FIRST_STACK_BYTES];
        let flags = libc::CLONE_VM | libc::CLONE_NEWUSER | libc::CLONE_NEWPID | libc::CLONE_NEWIPC | libc::SIGCHLD;
        // SAFETY: the child uses `stack` and `given` only until its first trap. Before this function returns, it has got there,
        // or has ended, or is killed by the drop of `sandbox`.
        let first = unsafe {
            libc::clone(be_first_process, stack.as_mut_ptr_range().end.cast(), flags, (&raw mut given).cast())
        };
        let first = Errno::result(first)
            .map(|first| Tracee(Pid::from_raw(first)))
            .map_err(|error| Limit(format!("cannot make a user namespace ({}): {NEEDS_NAMESPACES}", error.desc())))?;
        let sandbox = Self { pages, first, lender, _tracer: tracer };
        if let Stop::Ended(status) = first.wait()? {
            return Err(Limit(match libc::WEXITSTATUS(status) {
                WITHOUT_PERSONALITY => NEEDS_PERSONALITY.to_owned(),
                WITHOUT_CLOSE_RANGE => NEEDS_KERNEL.to_owned(),
                _ => format!("cannot trace a process: {NEEDS_PTRACE}"),
            }));
        }
        // With these options, new threads and processes are traced from their start, and all are killed if the tracer ends.
        let follows = Options::PTRACE_O_TRACECLONE | Options::PTRACE_O_TRACEFORK | Options::PTRACE_O_TRACEEXEC;
        let options =
            follows | Options::PTRACE_O_TRACESECCOMP | Options::PTRACE_O_TRACESYSGOOD | Options::PTRACE_O_EXITKILL;
        ptrace::setoptions(first.0, options).map_err(Limit::of("trace a process"))?;
        first
            .run_until(Stop::Trap)
            .map_err(|_| Limit("cannot install a seccomp filter: allow the call seccomp".to_owned()))?;
        Ok(sandbox)
    }

    /// Returns a real descriptor that the process of `caller` has for `file`.
    pub(crate) fn lend(&mut self, file: &File, caller: &mut Caller) -> Result<u64, Limit> {
        self.lender.lend(file, caller, &mut self.pages)
    }

    /// Makes `folder` the real working directory of all later processes. Only their `execve` uses it.
    pub(crate) fn enter(&mut self, folder: &str) -> Result<(), Limit> {
        let [path, ..] = self.pages.lend_command(&[folder.to_owned()], &[])?;
        let result = Caller::at_trap(self.first, &self.first.registers()?).call(Sysno::chdir, [path, 0, 0, 0, 0, 0])?;
        self.first.run_until(Stop::Trap)?;
        match result {
            0 => Ok(()),
            _ => Err(Limit(format!("cannot enter {folder}: {}", Errno::from_raw(-result as i32).desc()))),
        }
    }

    /// Makes a process that stands at the trap of an `execve` of `command`. Returns it, its id in the namespace, and its registers.
    pub(crate) fn spawn(
        &mut self,
        command: &[String],
        environment: &[String],
    ) -> Result<(Tracee, i32, Registers), Limit> {
        let [rdi, rsi, rdx] = self.pages.lend_command(command, environment)?;
        let mut caller = Caller::at_trap(self.first, &self.first.registers()?);
        let id = caller.call(Sysno::clone, [(libc::CLONE_VM | libc::SIGCHLD) as u64, 0, 0, 0, 0, 0])?;
        let child =
            caller.child.ok_or_else(|| Limit(format!("cannot start a process: {}", Errno::from_raw(-id as i32))))?;
        self.first.run_until(Stop::Trap)?;
        child.run_until(Stop::Trap)?;
        child.set_signal_mask(0)?;
        Ok((child, id as i32, Registers { orig_rax: Sysno::execve.id() as u64, rdi, rsi, rdx, ..child.registers()? }))
    }
}

impl Drop for Sandbox {
    /// All other tracees must be collected before.
    fn drop(&mut self) {
        self.first.kill();
        self.first.collect();
    }
}

/// What the first process gets from the tracer.
struct Given {
    pages: c_int,
    lending: c_int,
    /// See [`OWN_PROCESS`].
    parent: c_int,
    skipped_ids: u32,
    filters: &'static [BpfProgram; 2],
}

/// Drops what it has inherited from the user's process, stops for its tracer, and then makes calls for ever. The tracer turns each of
/// those into a `clone`, and the first call of each child into an `execve`. It returns an exit code if something is refused.
extern "C" fn be_first_process(given: *mut c_void) -> c_int {
    #[allow(clippy::enum_glob_use, reason = "it is a list of these calls")]
    use Sysno::*;
    // SAFETY: `Sandbox::new` passes a `Given`, and keeps it.
    let Given { pages, lending, parent, skipped_ids, filters } = *unsafe { &*given.cast::<Given>() };
    let [first, second] = filters
        .each_ref()
        .map(|code| libc::sock_fprog { len: code.len() as u16, filter: code.as_ptr().cast_mut().cast() });
    let mut user = libc::pollfd { fd: parent, events: libc::POLLIN, revents: 0 };
    // Two `sigaction`s of the kernel. With the second, ended children leave no zombies, and interrupt no `clone`. Unlike `SIG_IGN`, that
    // flag ends at their `execve`.
    let (default, no_zombies) = ([0_u64; 4], [0, libc::SA_NOCLDWAIT as u64, 0, 0]);
    let (blocked, mut stack_limit, no_core) = (1_u64 << (libc::SIGCHLD - 1), [0_u64; 2], [0_u64; 2]);
    // SAFETY: this process shares even `errno` with the tracer's thread, so it calls no function of the C library. The pointers are to
    // local variables. `int3` only stops the process for its tracer, and the loop at the end touches no memory.
    unsafe {
        _ = syscall!(prctl, libc::PR_SET_PDEATHSIG, libc::SIGKILL);
        // The user's process may have ended before that.
        if syscall!(poll, &raw mut user, 1, 0) == Ok(1) {
            return 1;
        }
        // Ctrl-C is for the user's process alone.
        _ = syscall!(setsid);
        _ = syscall!(dup2, pages, SHARED_FD);
        _ = syscall!(dup2, lending, LENDING_FD);
        _ = syscall!(fcntl, SHARED_FD, libc::F_SETFD, 0);
        _ = syscall!(fcntl, LENDING_FD, libc::F_SETFD, 0);
        if syscall!(close_range, LENDING_FD + 1, c_int::MAX, 0).is_err() {
            return WITHOUT_CLOSE_RANGE;
        }
        for signal in 1..=64 {
            _ = syscall!(rt_sigaction, signal, default.as_ptr(), 0, 8);
        }
        _ = syscall!(rt_sigaction, libc::SIGCHLD, no_zombies.as_ptr(), 0, 8);
        _ = syscall!(rt_sigprocmask, libc::SIG_SETMASK, &raw const blocked, 0, 8);
        // Containers forbid writing to `ns_last_pid`, so children use up the ids. Each exits without touching memory.
        for _ in 0..skipped_ids {
            std::arch::asm!(
                "syscall; test eax, eax; jnz 2f; mov eax, {exit}; syscall; 2:",
                exit = const libc::SYS_exit,
                inout("rax") libc::SYS_clone => _,
                in("rdi") libc::CLONE_VM | libc::CLONE_VFORK | libc::CLONE_FILES | libc::SIGCHLD,
                in("rsi") 0_u64,
                out("rcx") _,
                out("r11") _,
            );
        }
        _ = syscall!(getrlimit, libc::RLIMIT_STACK, stack_limit.as_mut_ptr());
        stack_limit = [STACK_BYTES, stack_limit[1].min(MAX_STACK_BYTES)];
        _ = syscall!(setrlimit, libc::RLIMIT_STACK, stack_limit.as_ptr());
        _ = syscall!(setrlimit, libc::RLIMIT_CORE, no_core.as_ptr());
        if syscall!(personality, libc::ADDR_NO_RANDOMIZE).is_err() {
            return WITHOUT_PERSONALITY;
        }
        if syscall!(ptrace, libc::PTRACE_TRACEME, 0, 0, 0).is_ok() {
            std::arch::asm!("int3");
            _ = syscall!(prctl, libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV);
            _ = syscall!(prctl, libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
            let (mode, flags) = (libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW);
            if syscall!(seccomp, mode, flags, &raw const first).is_ok()
                && syscall!(seccomp, mode, flags, &raw const second).is_ok()
            {
                std::arch::asm!("2: mov eax, {}; syscall; jmp 2b", const libc::SYS_pause, options(noreturn));
            }
        }
    }
    1
}
