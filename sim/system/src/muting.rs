//! Discards what the process prints, while it repeats a run whose output the user has seen.

use std::io::{self, Write};

/// Standard output and standard error are discarded until this is dropped. It has no effect outside Unix.
#[derive(Debug)]
#[must_use = "output is restored when this is dropped"]
pub struct Muted(());

impl Muted {
    /// Mutes all threads of the process.
    pub fn begin() -> Self {
        let _ = io::stdout().flush();
        #[cfg(unix)]
        unix::mute();
        Self(())
    }
}

impl Drop for Muted {
    fn drop(&mut self) {
        let _ = io::stdout().flush();
        #[cfg(unix)]
        unix::unmute();
    }
}

#[cfg(unix)]
pub(crate) mod unix {
    use std::fs::File;
    use std::os::fd::AsRawFd;
    use std::sync::atomic::{AtomicI32, Ordering};

    /// Each stream, and a copy of its descriptor while it is muted. Otherwise -1.
    static STREAMS: [(i32, AtomicI32); 2] =
        [(libc::STDOUT_FILENO, AtomicI32::new(-1)), (libc::STDERR_FILENO, AtomicI32::new(-1))];

    pub(super) fn mute() {
        let Ok(null) = File::options().write(true).open("/dev/null") else { return };
        for (stream, saved) in STREAMS.iter().filter(|(_, saved)| saved.load(Ordering::SeqCst) < 0) {
            // SAFETY: these calls use no memory, and the stream stays open.
            unsafe {
                if let copy @ 0.. = libc::fcntl(*stream, libc::F_DUPFD_CLOEXEC, 3) {
                    saved.store(copy, Ordering::SeqCst);
                    libc::dup2(null.as_raw_fd(), *stream);
                }
            }
        }
    }

    /// Takes no lock, so a watchdog may call it.
    pub(crate) fn unmute() {
        for (stream, saved) in &STREAMS {
            if let copy @ 0.. = saved.swap(-1, Ordering::SeqCst) {
                // SAFETY: the swap has made this call the only owner of the copy.
                unsafe {
                    libc::dup2(copy, *stream);
                    libc::close(copy);
                }
            }
        }
    }
}
