//! Tries each thing that a [`Sandbox`] needs by itself, so that one lack hides no other.

use nix::errno::Errno;
use nix::unistd::Pid;
use syscalls::{Sysno, syscall};

use super::debugging::{Debuggee, Reached, Trap};
use super::trapping::ARCH_SET_CPUID;
use super::{Caller, Limit, Sandbox, SharedPages, Stop, Tracee, arguments};

/// An error is what the system has said.
type Probe = Result<(), String>;

/// Makes a system call in a copy of this process, which has these further flags of `clone`.
fn in_child(flags: i32, number: Sysno, [a, b, c]: [usize; 3]) -> Probe {
    // SAFETY: the child has a copy of the memory, makes only system calls, and never returns.
    let child = unsafe {
        let child = syscall!(Sysno::clone, flags | libc::SIGCHLD, 0, 0, 0, 0);
        if child == Ok(0) {
            _ = syscall!(Sysno::prctl, libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
            libc::_exit(syscall!(number, a, b, c).err().map_or(0, syscalls::Errno::into_raw));
        }
        child
    };
    let text = |code: i32| Errno::from_raw(code).desc().to_owned();
    let child = Tracee(Pid::from_raw(child.map_err(|code| text(code.into_raw()))? as i32));
    match child.wait().map_err(|Limit(problem)| problem)? {
        Stop::Ended(0) => Ok(()),
        Stop::Ended(status) if libc::WIFEXITED(status) => Err(text(libc::WEXITSTATUS(status))),
        _ => {
            child.kill();
            Err("the attempt has ended with a signal".to_owned())
        }
    }
}

pub(crate) fn close_range() -> Probe {
    in_child(0, Sysno::close_range, [3, i32::MAX as usize, 0])
}

pub(crate) fn namespaces() -> Probe {
    in_child(libc::CLONE_NEWUSER | libc::CLONE_NEWPID | libc::CLONE_NEWIPC, Sysno::getpid, [0; 3])
}

pub(crate) fn ptrace() -> Probe {
    in_child(0, Sysno::ptrace, [libc::PTRACE_TRACEME as usize, 0, 0])
}

pub(crate) fn personality() -> Probe {
    in_child(0, Sysno::personality, [libc::ADDR_NO_RANDOMIZE as usize, 0, 0])
}

pub(crate) fn seccomp() -> Probe {
    let mut allow = libc::sock_filter { code: libc::BPF_RET as u16, jt: 0, jf: 0, k: libc::SECCOMP_RET_ALLOW };
    let program = libc::sock_fprog { len: 1, filter: &raw mut allow };
    in_child(0, Sysno::seccomp, [libc::SECCOMP_SET_MODE_FILTER as usize, 0, (&raw const program).expose_provenance()])
}

pub(crate) fn cpuid() -> Probe {
    in_child(0, Sysno::arch_prctl, [ARCH_SET_CPUID as usize, 0, 0])
}

/// Loads this very program as a server would be, and calls `action` before its first instruction.
fn with_program(action: fn(Tracee) -> Result<(), Limit>) -> Probe {
    let attempt = || {
        let program = std::env::current_exe().map_err(Limit::of("find this program in /proc"))?;
        let mut sandbox = Sandbox::new(0)?;
        let (tracee, _, registers) = sandbox.spawn(&[program.to_string_lossy().into_owned()], &[])?;
        let result = Caller::at_trap(tracee, &registers)
            .execute(arguments(&registers))
            .and_then(|result| result.map_err(Limit::of("execute a program")))
            .and_then(|()| SharedPages::take_over(tracee, &[0; 16]))
            .and_then(|()| action(tracee));
        tracee.kill();
        tracee.collect();
        result
    };
    attempt().map_err(|Limit(problem)| problem)
}

pub(crate) fn program() -> Probe {
    with_program(|_| Ok(()))
}

/// The loader begins with a call, which writes to the stack.
pub(crate) fn watchpoints() -> Probe {
    with_program(|tracee| {
        let watch = Trap::Watch { at: tracee.registers()?.rsp - 8, length: 8, with_reads: false };
        let gives_up = |_| Err(Limit("a program does not reach its watchpoint".to_owned()));
        match (Debuggee { tracee, run: &|| super::run(tracee, 0, (u64::MAX, false), &gives_up) }).advance(&[watch])? {
            Reached::Traps(_) => Ok(()),
            Reached::EndOfTurn(_) => Err(Limit("a watchpoint has not fired".to_owned())),
        }
    })
}
