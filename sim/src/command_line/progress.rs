//! The line on a terminal that says how far a command is.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

/// A line on standard error that is written anew again and again. Nothing is written where that is no terminal.
pub(super) struct Progress {
    last_shown: Option<Instant>,
    /// A copy of the stream, since the stream itself is muted while the code of a subject runs.
    terminal: Option<File>,
}

impl Progress {
    /// The shortest time between two updates.
    const INTERVAL: Duration = Duration::from_millis(100);

    pub(super) fn new() -> Self {
        #[cfg(unix)]
        let copy = std::os::fd::AsFd::as_fd(&io::stderr()).try_clone_to_owned();
        #[cfg(windows)]
        let copy = std::os::windows::io::AsHandle::as_handle(&io::stderr()).try_clone_to_owned();
        Self { last_shown: None, terminal: copy.ok().map(File::from).filter(File::is_terminal) }
    }

    /// Replaces the line by the one that `line` returns, unless it has just been written.
    pub(super) fn show(&mut self, line: impl FnOnce() -> String) {
        let is_due = |_: &&File| self.last_shown.is_none_or(|shown| shown.elapsed() >= Self::INTERVAL);
        let Some(mut terminal) = self.terminal.as_ref().filter(is_due) else { return };
        self.last_shown = Some(Instant::now());
        // A command goes on even if its progress cannot be shown.
        let _ = write!(terminal, "\r\x1b[K{}", line());
    }

    /// Removes the line.
    pub(super) fn clear(&self) {
        if let Some(mut terminal) = self.terminal.as_ref().filter(|_| self.last_shown.is_some()) {
            let _ = write!(terminal, "\r\x1b[K");
        }
    }
}
