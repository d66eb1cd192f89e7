//! The progress line that a command shows on a terminal.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

/// A line on standard error that is written anew again and again, if that is a terminal.
pub(super) struct Progress {
    last_shown: Option<Instant>,
    last_logged: Instant,
    /// A copy of the stream, since the stream itself is muted while the code of a subject runs.
    terminal: Option<File>,
    /// That copy, if the stream is no terminal.
    log: Option<File>,
}

impl Progress {
    /// The shortest time between two updates.
    const INTERVAL: Duration = Duration::from_millis(100);
    /// The shortest time between two lines in a log.
    const LOG_INTERVAL: Duration = Duration::from_secs(30);

    pub(super) fn new() -> Self {
        #[cfg(unix)]
        let copy = std::os::fd::AsFd::as_fd(&io::stderr()).try_clone_to_owned();
        #[cfg(windows)]
        let copy = std::os::windows::io::AsHandle::as_handle(&io::stderr()).try_clone_to_owned();
        let mut log = copy.ok().map(File::from);
        Self { last_shown: None, last_logged: Instant::now(), terminal: log.take_if(|it| it.is_terminal()), log }
    }

    /// Replaces the line by the one that `line` returns, unless it has just been written.
    pub(super) fn show(&mut self, line: impl FnOnce() -> String) {
        let is_due = |_: &&File| self.last_shown.is_none_or(|shown| shown.elapsed() >= Self::INTERVAL);
        let Some(mut terminal) = self.terminal.as_ref().filter(is_due) else { return };
        self.last_shown = Some(Instant::now());
        // A command goes on even if its progress cannot be shown.
        let _ = write!(terminal, "\r\x1b[K{}", line());
    }

    /// Where there is no terminal, adds the line to the output now and then.
    pub(super) fn log(&mut self, line: impl FnOnce() -> String) {
        if let Some(mut log) = self.log.as_ref().filter(|_| self.last_logged.elapsed() >= Self::LOG_INTERVAL) {
            self.last_logged = Instant::now();
            let _ = log.write_all((line() + "\n").as_bytes());
        }
    }

    /// Removes the line.
    pub(super) fn clear(&self) {
        if let Some(mut terminal) = self.terminal.as_ref().filter(|_| self.last_shown.is_some()) {
            let _ = write!(terminal, "\r\x1b[K");
        }
    }
}
