//! What a watchdog needs. Nothing here takes a lock that a stuck thread may hold.

use std::fs::read_to_string;

/// Writes to the standard error of the process, even if it was muted. The test harness does not capture this.
pub fn write_to_stderr(text: &str) {
    #[cfg(unix)]
    {
        crate::muting::unix::unmute();
        let mut rest = text.as_bytes();
        while !rest.is_empty() {
            // SAFETY: the pointer and the length are those of a slice.
            match unsafe { libc::write(libc::STDERR_FILENO, rest.as_ptr().cast(), rest.len()) } {
                written @ 1.. => rest = &rest[written as usize..],
                _ => return,
            }
        }
    }
    #[cfg(not(unix))]
    let _ = std::io::Write::write_all(&mut std::io::stderr(), text.as_bytes());
}

/// Ends the process without running its exit handlers.
pub fn exit_at_once(code: u8) -> ! {
    #[cfg(unix)]
    {
        crate::machine::CURRENT.set(None);
        // SAFETY: `_exit` may be called at any time.
        unsafe { libc::_exit(code.into()) }
    }
    #[cfg(not(unix))]
    std::process::exit(code.into())
}

/// True if a debugger is attached to this process. Always false on systems other than Linux and Windows.
#[must_use]
pub fn is_debugged() -> bool {
    #[cfg(windows)]
    {
        // SAFETY: this is the signature in the Windows API, and the function has no conditions.
        #[link(name = "kernel32")]
        unsafe extern "system" {
            safe fn IsDebuggerPresent() -> i32;
        }
        IsDebuggerPresent() != 0
    }
    #[cfg(not(windows))]
    read_to_string("/proc/self/status").is_ok_and(|status| {
        status.lines().filter_map(|line| line.strip_prefix("TracerPid:")).any(|tracer| tracer.trim() != "0")
    })
}

/// The number by which Linux knows a thread. It means nothing on other systems.
#[derive(Clone, Copy, Debug)]
pub struct ThreadId(i64);

/// What a thread is doing.
#[derive(Clone, Copy, Debug)]
pub struct Activity {
    /// The CPU time that it has used since its start, in ms.
    pub cpu_ms: u64,
    /// True if it waits for something other than a processor or a disk.
    pub is_blocked: bool,
}

impl ThreadId {
    /// The thread that calls this.
    #[must_use]
    pub fn current() -> Self {
        #[cfg(target_os = "linux")]
        // SAFETY: this system call has no arguments, and cannot fail.
        return Self(unsafe { libc::syscall(libc::SYS_gettid) } as _);
        #[cfg(not(target_os = "linux"))]
        Self(0)
    }

    /// `None` if the system does not tell.
    #[must_use]
    pub fn activity(self) -> Option<Activity> {
        let status = read_to_string(format!("/proc/self/task/{}/stat", self.0)).ok()?;
        // The name of the thread comes before these fields, in parentheses, and may contain any character.
        let mut fields = status.rsplit_once(')')?.1.split_whitespace();
        let is_blocked = fields.next()? == "S";
        // The time in the program and in the kernel, in units of 10 ms.
        let (user, kernel): (u64, u64) = (fields.nth(10)?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(Activity { cpu_ms: (user + kernel) * 10, is_blocked })
    }
}
