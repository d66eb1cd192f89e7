//! What programs learn about their machine and their user. It is the same on every real machine.

use nix::errno::Errno;
use syscalls::Sysno;

use super::calls::{Answer, Call, OK, Outcome};
use super::time::SECOND;
use super::{Id, Kernel};

/// The ids of `nobody`, which the real processes have in their user namespace.
pub(super) const USER: u64 = 65_534;
pub(super) const MEMORY_BYTES: u64 = 8 << 30;
pub(super) const RELEASE: &str = "6.1.0";
const MOST_DESCRIPTORS: u64 = 16_384;

pub(super) fn hard_limit(resource: u32) -> u64 {
    match resource {
        libc::RLIMIT_NOFILE => MOST_DESCRIPTORS,
        libc::RLIMIT_STACK => 8 << 20,
        libc::RLIMIT_CORE => 0,
        _ => libc::RLIM_INFINITY,
    }
}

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
            // All of `struct rusage` is zero, because real usage differs from run to run.
            Sysno::getrusage => memory.write_words(b, &[0; 18])?,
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

    pub(super) fn soft_limit(&self, process: Id, resource: u32) -> u64 {
        self.processes[&process].limits.get(&resource).copied().unwrap_or_else(|| hard_limit(resource))
    }

    /// Reads and sets a limit. Only that for descriptors has an effect.
    pub(super) fn limit(&mut self, call: &Call, resource: u64, new_at: u64, old_at: u64) -> Answer {
        let resource = resource as u32;
        let old = [self.soft_limit(call.process, resource), hard_limit(resource)];
        if new_at != 0 {
            match call.memory.words(new_at)? {
                [soft, hard] if soft > hard => return Err(Errno::EINVAL.into()),
                [_, hard] if hard > old[1] => return Err(Errno::EPERM.into()),
                [soft, _] => self.process(call.process).limits.insert(resource, soft),
            };
        }
        call.memory.offer(old_at, &old)?;
        OK
    }

    /// `prctl`. Other options fail as in a kernel that does not know them.
    pub(super) fn control_process(call: &Call) -> Answer {
        match call.arguments[0] as i32 {
            libc::PR_SET_NAME | libc::PR_GET_NAME | libc::PR_GET_DUMPABLE | libc::PR_GET_NO_NEW_PRIVS => {
                Ok(Outcome::Real)
            }
            libc::PR_SET_DUMPABLE
            | libc::PR_SET_PDEATHSIG
            | libc::PR_SET_TIMERSLACK
            | libc::PR_SET_THP_DISABLE
            | libc::PR_SET_NO_NEW_PRIVS => OK,
            _ => Err(Errno::EINVAL.into()),
        }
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
            "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => format!("0-{}\n", cpus - 1),
            _ => return None,
        })
    }
}
