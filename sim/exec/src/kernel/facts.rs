//! What programs learn about their machine and their user. It is the same on every real machine.

use nix::errno::Errno;
use syscalls::Sysno;

use super::calls::{Answer, Call, OK, Outcome};
use super::signals::SIGNALS;
use super::time::SECOND;
use super::{Id, Kernel};
use crate::host::{MAX_STACK_BYTES, STACK_BYTES};

/// The ids of `nobody`, which the real processes have in their user namespace.
pub(super) const USER: u64 = 65_534;
pub(super) const MEMORY_BYTES: u64 = 8 << 30;
pub(super) const RELEASE: &str = "6.1.0";
/// OpenSearch forms no cluster with fewer.
pub(super) const MAX_DESCRIPTORS: u64 = 65_536;

impl Kernel {
    /// Answers the calls that ask for the machine's name, memory, processors, capabilities or entropy.
    pub(super) fn describe_machine(&mut self, call: &Call) -> Answer {
        let ([a, b, c, ..], memory) = (call.arguments, call.memory);
        match call.number {
            Sysno::getrandom => {
                let bytes = self.random_bytes((b as usize).min(32 << 20));
                memory.write(a, &bytes)?;
                return Ok(Outcome::Done(bytes.len() as i64));
            }
            Sysno::uname => {
                // `struct utsname`: system, host name, release, version, processor and domain, in 65 bytes each.
                let fields = ["Linux", &self.hardware.name, RELEASE, "#1", "x86_64", "(none)"];
                memory.write(a, fields.map(|field| format!("{field:\0<65}")).concat().as_bytes())?;
            }
            Sysno::sysinfo => {
                let (uptime_s, total, free) = (self.now_ns / SECOND, MEMORY_BYTES, MEMORY_BYTES / 2);
                let (processes, unit_bytes) = (1, 1);
                // `struct sysinfo`. The zeros are three load averages; shared memory, buffers, total and free swap; and
                // total and free high memory.
                memory.write_words(a, &[uptime_s, 0, 0, 0, total, free, 0, 0, 0, 0, processes, 0, 0, unit_bytes])?;
            }
            // The mask of processors has 8 bytes, and the call returns that length.
            Sysno::sched_getaffinity if (b as u32) < 8 => return Err(Errno::EINVAL.into()),
            Sysno::sched_getaffinity => {
                memory.write_words(c, &[u64::MAX >> (64 - self.hardware.cpus)])?;
                return Ok(Outcome::Done(8));
            }
            // Processor 0 of NUMA node 0. Either pointer may be null.
            Sysno::getcpu => [a, b].into_iter().filter(|at| *at != 0).try_for_each(|at| memory.write_int(at, 0))?,
            // No capabilities.
            Sysno::capget => memory.offer(b, &[0; 3])?,
            // `sched_getparam`: ordinary threads have the priority 0.
            _ => memory.write_int(b, 0)?,
        }
        OK
    }

    /// Answers the calls that ask for the ids of the user and the group, or for the niceness.
    pub(super) fn describe_user(call: &Call) -> Answer {
        match call.number {
            Sysno::getresuid | Sysno::getresgid => {
                call.arguments[..3].iter().try_for_each(|at| call.memory.write_int(*at, USER as i32))?;
                OK
            }
            // The kernel's number for a niceness of 0.
            Sysno::getpriority => Ok(Outcome::Done(20)),
            _ => Ok(Outcome::Done(USER as i64)),
        }
    }

    /// `setuid` and the like succeed if they change nothing.
    pub(super) fn change_user(call: &Call) -> Answer {
        let count = match call.number {
            Sysno::setuid | Sysno::setgid => 1,
            Sysno::setreuid | Sysno::setregid => 2,
            _ => 3,
        };
        let is_same = call.arguments[..count].iter().all(|id| [USER as u32, u32::MAX].contains(&(*id as u32)));
        if is_same { OK } else { Err(Errno::EPERM.into()) }
    }

    /// The soft and the hard limit.
    pub(super) fn limits(&self, process: Id, resource: u32) -> [u64; 2] {
        self.processes[&process].limits.get(&resource).copied().unwrap_or(match resource {
            libc::RLIMIT_NOFILE => [MAX_DESCRIPTORS; 2],
            libc::RLIMIT_STACK => [STACK_BYTES, libc::RLIM_INFINITY],
            libc::RLIMIT_CORE => [0; 2],
            _ => [libc::RLIM_INFINITY; 2],
        })
    }

    pub(super) fn soft_limit(&self, process: Id, resource: u32) -> u64 {
        self.limits(process, resource)[0]
    }

    /// Reads and sets a limit of a `process`. Only those for descriptors and for the stack have an effect.
    pub(super) fn limit(&mut self, call: &Call, process: Id, resource: u64, [new_at, old_at]: [u64; 2]) -> Answer {
        const RESOURCES: u32 = 16;
        let process = self.threads.get(&if process == 0 { call.thread } else { process }).ok_or(Errno::ESRCH)?.process;
        let resource = Some(resource as u32).filter(|resource| *resource < RESOURCES).ok_or(Errno::EINVAL)?;
        let old = self.limits(process, resource);
        if new_at != 0 {
            let [soft, hard] = call.memory.words(new_at)?;
            if soft > hard || hard > old[1] {
                return Err(if soft > hard { Errno::EINVAL } else { Errno::EPERM }.into());
            }
            if resource == libc::RLIMIT_STACK && process == call.process {
                let at = self.sandbox.pages.lend_words(&[soft.min(MAX_STACK_BYTES), MAX_STACK_BYTES])?;
                // It fails if the user's own limit is lower. The stack then stays as it is.
                let _ = self.call_for_real(call, Sysno::prlimit64, [0, resource.into(), at, 0, 0, 0]);
            }
            self.process(process).limits.insert(resource, [soft, hard]);
        }
        call.memory.offer(old_at, &old)?;
        OK
    }

    /// `prctl`. Other options fail as in a kernel that does not know them.
    pub(super) fn control_process(&mut self, call: &Call) -> Answer {
        let ([option, value, ..], signal) = (call.arguments, &mut self.process(call.process).death_signal.1);
        match option as i32 {
            libc::PR_SET_NAME | libc::PR_GET_NAME | libc::PR_GET_DUMPABLE | libc::PR_GET_NO_NEW_PRIVS => {
                return Ok(Outcome::Real);
            }
            libc::PR_SET_PDEATHSIG if value <= SIGNALS as u64 => *signal = value as i32,
            libc::PR_GET_PDEATHSIG => call.memory.write_int(value, *signal)?,
            libc::PR_SET_DUMPABLE | libc::PR_SET_TIMERSLACK | libc::PR_SET_THP_DISABLE | libc::PR_SET_NO_NEW_PRIVS => {}
            _ => return Err(Errno::EINVAL.into()),
        }
        OK
    }

    /// The calls for System V's shared memory. The machine has an IPC namespace of its own, so the real kernel makes
    /// them. Each time in the status of a segment is that of the machine's last such call.
    pub(super) fn share_memory(&mut self, call: &Call) -> Answer {
        const SHM_STAT: [i32; 2] = [13, 15];
        const TIMES_AT: u64 = 56;
        let [_, command, at, ..] = call.arguments;
        if call.number != Sysno::shmctl || command as i32 != libc::IPC_STAT && !SHM_STAT.contains(&(command as i32)) {
            self.shared_memory_s = self.wall_ns() / SECOND;
            if call.number == Sysno::shmat {
                let thread = &self.threads[&call.thread];
                thread.tracee.allocate(&thread.registers)?;
            }
            return Ok(Outcome::Real);
        }
        let result = self.call_for_real(call, Sysno::shmctl, call.arguments)?;
        let times = call.memory.words::<3>(at + TIMES_AT)?.map(|time| if time == 0 { 0 } else { self.shared_memory_s });
        call.memory.write_words(at + TIMES_AT, &times)?;
        self.keeps_turn = true;
        Ok(Outcome::Done(result))
    }

    /// A file about the machine, outside of `/proc`.
    pub(super) fn machine_file(&self, path: &str) -> Option<String> {
        let cpus = self.hardware.cpus;
        Some(match path {
            "/etc/hostname" => format!("{}\n", self.hardware.name),
            "/etc/nsswitch.conf" => "passwd: files\ngroup: files\nhosts: files\n".to_owned(),
            "/etc/resolv.conf" | "/etc/host.conf" | "/etc/gai.conf" => String::new(),
            "/etc/passwd" => format!("root:x:0:0:root:/root:/bin/sh\nnobody:x:{USER}:{USER}:nobody:/data:/bin/sh\n"),
            "/etc/group" => format!("root:x:0:\nnogroup:x:{USER}:\n"),
            "/sys/devices/system/cpu/online"
            | "/sys/devices/system/cpu/possible"
            | "/sys/devices/system/cpu/present" => format!("0-{}\n", cpus - 1),
            _ => return None,
        })
    }
}
