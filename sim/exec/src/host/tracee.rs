//! One thread under ptrace.

use libc::{c_int, c_uint};
use nix::errno::Errno;
use nix::sys::ptrace;
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;
use syscalls::Sysno;

use super::{Limit, Memory};

pub(crate) type Registers = libc::user_regs_struct;

/// The length of the instruction `syscall`.
pub(super) const SYSCALL_BYTES: u64 = 2;

/// The arguments of the system call at which a thread stands.
pub(crate) fn arguments(registers: &Registers) -> [u64; 6] {
    [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9]
}

/// Why a tracee has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stop {
    /// It is about to make a call that the filter traps.
    Trap,
    /// It is at the entry or the exit of a call that is stepped through.
    Boundary,
    /// It has made a thread or a process.
    Cloned,
    Executed,
    /// It is about to get this signal.
    Signal(c_int),
    /// It has ended with this status, as `wait` returns it.
    Ended(c_int),
}

/// A thread, by its id outside of its namespace. Except for [`wait`](Self::wait), the functions need it to be stopped.
///
/// `nix` cannot name real-time signals, so the calls that may involve one are made here.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Tracee(pub(super) Pid);

impl Tracee {
    /// The debug register that says why a thread has trapped.
    pub(super) const DEBUG_STATUS: usize = 6;
    /// The one that enables the four watchpoints.
    pub(super) const DEBUG_CONTROL: usize = 7;

    pub(crate) fn memory(self) -> Memory {
        Memory(self.0)
    }

    /// The path of one of its files in `/proc`.
    pub(crate) fn proc_file(self, name: &str) -> String {
        format!("/proc/{}/{name}", self.0)
    }

    pub(crate) fn registers(self) -> Result<Registers, Limit> {
        ptrace::getregs(self.0).map_err(Limit::of("read the registers of a process"))
    }

    pub(crate) fn set_registers(self, registers: &Registers) -> Result<(), Limit> {
        ptrace::setregs(self.0, *registers).map_err(Limit::of("set the registers of a process"))
    }

    /// Where ptrace has a debug register.
    pub(super) fn debug_register(number: usize) -> ptrace::AddressType {
        (std::mem::offset_of!(libc::user, u_debugreg) + 8 * number) as ptrace::AddressType
    }

    pub(super) fn set_debug_register(self, number: usize, value: u64) -> Result<(), Limit> {
        ptrace::write_user(self.0, Self::debug_register(number), value as i64).map_err(Limit::of("set a watchpoint"))
    }

    /// Linux unblocks `SIGTRAP` at a trap. `mask` is what the thread has blocked before.
    pub(super) fn block_trap_again(self, mask: u64) -> Result<(), Limit> {
        const BIT: u64 = 1 << (libc::SIGTRAP - 1);
        if mask & BIT != 0 && self.signal_mask()? == mask & !BIT { self.set_signal_mask(mask) } else { Ok(()) }
    }

    /// A bit for each watchpoint or breakpoint in a debug register that the last instruction has touched.
    pub(super) fn fired_watches(self) -> u64 {
        ptrace::read_user(self.0, Self::debug_register(Self::DEBUG_STATUS)).map_or(0, |status| status as u64 & 0xf)
    }

    /// Writes eight bytes, even into code.
    pub(super) fn patch(self, at: u64, word: u64) -> Result<(), Limit> {
        ptrace::write(self.0, at as ptrace::AddressType, word as i64).map_err(Limit::of("change the code of a process"))
    }

    pub(super) fn resume(self, request: c_uint, signal: c_int) -> Result<(), Limit> {
        // SAFETY: the requests that resume a tracee take no pointer.
        let result = unsafe { libc::ptrace(request, self.0, 0_usize, signal as usize) };
        Errno::result(result).map(drop).map_err(Limit::of("resume a process"))
    }

    /// The signals that it blocks, signal 1 in the lowest bit.
    pub(crate) fn signal_mask(self) -> Result<u64, Limit> {
        self.exchange_mask(libc::PTRACE_GETSIGMASK, 0)
    }

    pub(crate) fn set_signal_mask(self, mask: u64) -> Result<(), Limit> {
        self.exchange_mask(libc::PTRACE_SETSIGMASK, mask).map(drop)
    }

    fn exchange_mask(self, request: c_uint, mut mask: u64) -> Result<u64, Limit> {
        // SAFETY: the kernel reads or writes the eight bytes of `mask`.
        let result = unsafe { libc::ptrace(request, self.0, size_of::<u64>(), &raw mut mask) };
        Errno::result(result).map(|_| mask).map_err(Limit::of("reach the signal mask of a process"))
    }

    /// Sends it a real signal. If it has ended, nothing happens.
    pub(crate) fn signal(self, signal: c_int) {
        // SAFETY: the call takes no pointer. The id is not reused before this tracer has collected the thread.
        unsafe { libc::syscall(libc::SYS_tkill, self.0, signal) };
    }

    /// Kills its process, unless it was collected already: then its id may belong to another one.
    pub(crate) fn kill(self) {
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT | WaitPidFlag::__WALL;
        if waitid(Id::Pid(self.0), flags) != Err(Errno::ECHILD) {
            self.signal(libc::SIGKILL);
        }
    }

    /// True if an instruction has caused the signal at which it stands.
    pub(crate) fn has_faulted(self) -> Result<bool, Limit> {
        Ok(ptrace::getsiginfo(self.0).map_err(Limit::of("read a signal"))?.si_code > 0)
    }

    /// The `siginfo_t` of the signal at which it stands, if it does.
    #[cfg(feature = "tools")]
    pub(crate) fn signal_details(self) -> Option<[u64; 16]> {
        let mut details = [0; 16];
        // SAFETY: the kernel writes a `siginfo_t`, which is as large as `details`.
        let result = unsafe { libc::ptrace(libc::PTRACE_GETSIGINFO, self.0, 0_usize, details.as_mut_ptr()) };
        (result == 0).then_some(details)
    }

    /// Says where the signal comes from at which it stands. `head` is the beginning of a `siginfo_t`.
    pub(crate) fn set_sender(self, head: [u64; 4]) -> Result<(), Limit> {
        let mut details = [0; 16];
        details[..head.len()].copy_from_slice(&head);
        // SAFETY: the kernel reads a `siginfo_t`, which is as large as `details`.
        let result = unsafe { libc::ptrace(libc::PTRACE_SETSIGINFO, self.0, 0_usize, details.as_ptr()) };
        Errno::result(result).map(drop).map_err(Limit::of("set a signal"))
    }

    /// Waits for its next stop. `None` if a signal to the tracer came first.
    pub(super) fn try_wait(self) -> Result<Option<Stop>, Limit> {
        Ok(Self::try_wait_for(self.0.as_raw())?.map(|(_, stop)| stop))
    }

    /// The same for the first argument of `waitpid`, which may name a group.
    fn try_wait_for(wanted: libc::pid_t) -> Result<Option<(Self, Stop)>, Limit> {
        let mut status = 0;
        // SAFETY: the kernel writes to `status`.
        let id = match Errno::result(unsafe { libc::waitpid(wanted, &raw mut status, libc::__WALL) }) {
            Err(Errno::EINTR) => return Ok(None),
            result => result.map_err(Limit::of("wait for a process"))?,
        };
        // The status of a stopped thread has a signal in its second byte, and the event of ptrace, if any, in its third. The option
        // `PTRACE_O_TRACESYSGOOD` sets the highest bit of the signal at the boundaries of calls.
        let stop = match (status >> 16, libc::WSTOPSIG(status)) {
            _ if !libc::WIFSTOPPED(status) => Stop::Ended(status),
            (libc::PTRACE_EVENT_SECCOMP, _) => Stop::Trap,
            (libc::PTRACE_EVENT_EXEC, _) => Stop::Executed,
            (1.., _) => Stop::Cloned,
            (_, signal) if signal == libc::SIGTRAP | 0x80 => Stop::Boundary,
            (_, signal) => Stop::Signal(signal),
        };
        Ok(Some((Self(Pid::from_raw(id)), stop)))
    }

    pub(super) fn wait(self) -> Result<Stop, Limit> {
        loop {
            if let Some(stop) = self.try_wait()? {
                return Ok(stop);
            }
        }
    }

    /// Lets it run until it stops for the reason `until`. Signals on the way are dropped.
    pub(super) fn run_until(self, until: Stop) -> Result<(), Limit> {
        loop {
            self.resume(libc::PTRACE_CONT, 0)?;
            match self.wait()? {
                stop if stop == until => return Ok(()),
                Stop::Ended(status) => {
                    return Err(Limit(format!("a process has ended unexpectedly, with status {status:#x}")));
                }
                _ => {}
            }
        }
    }

    /// Lets it make the call `exit` at which it stands, and waits for its end.
    pub(crate) fn finish_exit(self) -> Result<(), Limit> {
        self.resume(libc::PTRACE_CONT, 0)?;
        self.collect();
        Ok(())
    }

    /// Waits for the end of a thread that is exiting or killed. The first thread of a process must be the last.
    pub(crate) fn collect(self) {
        while let Ok(stop) = self.wait()
            && !matches!(stop, Stop::Ended(_))
        {
            let _ = self.resume(libc::PTRACE_CONT, 0);
        }
    }
}

/// Makes real system calls in a thread. That changes its registers, which must be set before it goes on.
pub(crate) struct Caller {
    tracee: Tracee,
    /// With `rip` just behind an instruction `syscall`.
    registers: Registers,
    /// True while the thread stands at its trap, where its own call can be replaced.
    is_at_trap: bool,
    /// What the last call has made, if it was `clone` or `fork`. It is stopped.
    pub(crate) child: Option<Tracee>,
}

impl Caller {
    /// For a thread that stands at a trap with these registers.
    pub(crate) fn at_trap(tracee: Tracee, registers: &Registers) -> Self {
        Self { tracee, registers: *registers, is_at_trap: true, child: None }
    }

    /// Lets `calls` make calls in a process that has just executed a program, before its first instruction.
    pub(super) fn at_start(tracee: Tracee, calls: impl FnOnce(&mut Self) -> Result<(), Limit>) -> Result<(), Limit> {
        const SYSCALL: u64 = 0x050f;
        let start = tracee.registers()?;
        let [code] = tracee.memory().words(start.rip).map_err(Limit::of("read the code of a process"))?;
        tracee.patch(start.rip, SYSCALL)?;
        let registers = Registers { rip: start.rip + SYSCALL_BYTES, ..start };
        calls(&mut Self { tracee, registers, is_at_trap: false, child: None })?;
        tracee.patch(start.rip, code)?;
        tracee.set_registers(&start)
    }

    pub(crate) fn memory(&self) -> Memory {
        self.tracee.memory()
    }

    /// Makes the call `execve`. If it succeeds, the first thread of the process stands in it, and all others are gone.
    pub(crate) fn execute(&self, [rdi, rsi, rdx, ..]: [u64; 6]) -> Result<Result<(), Errno>, Limit> {
        // Linux waits until the tracer has collected the other threads. All processes of a machine are in one group.
        let group = nix::unistd::getpgid(Some(self.tracee.0)).map_err(Limit::of("find the group of a process"))?;
        self.tracee.set_registers(&Registers {
            orig_rax: Sysno::execve.id() as u64,
            rdi,
            rsi,
            rdx,
            ..self.registers
        })?;
        self.tracee.resume(libc::PTRACE_SYSCALL, 0)?;
        loop {
            return match Tracee::try_wait_for(-group.as_raw())? {
                None => continue,
                Some((other, Stop::Ended(_))) if other != self.tracee => continue,
                Some((_, Stop::Executed)) => Ok(Ok(())),
                Some((_, Stop::Boundary)) => Ok(Err(Errno::from_raw(-(self.tracee.registers()?.rax as i32)))),
                _ => Err(Limit("a program has stopped while it was loaded".to_owned())),
            };
        }
    }

    /// Returns the result of the call. An error is its negative number.
    pub(crate) fn call(&mut self, number: Sysno, arguments: [u64; 6]) -> Result<i64, Limit> {
        let (tracee, number) = (self.tracee, number.id() as u64);
        let [rdi, rsi, rdx, r10, r8, r9] = arguments;
        let mut registers = Registers { orig_rax: number, rdi, rsi, rdx, r10, r8, r9, ..self.registers };
        // `PTRACE_SYSCALL` stops a thread at the entry of a call and at its exit. A thread at its trap is past the entry. Any other must
        // first go back to the instruction `syscall`.
        let mut boundaries = 1;
        if !std::mem::take(&mut self.is_at_trap) {
            (registers.rax, registers.rip, boundaries) = (number, registers.rip - SYSCALL_BYTES, 2);
        }
        tracee.set_registers(&registers)?;
        while boundaries > 0 {
            tracee.resume(libc::PTRACE_SYSCALL, 0)?;
            match tracee.wait()? {
                Stop::Boundary => boundaries -= 1,
                Stop::Cloned => {
                    let child = ptrace::getevent(tracee.0).map_err(Limit::of("find a new process"))?;
                    self.child.insert(Tracee(Pid::from_raw(child as i32))).wait()?;
                }
                Stop::Ended(status) => {
                    return Err(Limit(format!("a process has ended in a call, with status {status:#x}")));
                }
                _ => {}
            }
        }
        Ok(tracee.registers()?.rax as i64)
    }
}
