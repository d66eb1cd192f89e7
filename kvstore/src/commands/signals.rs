//! Lets a command that is interrupted remove its unfinished file.

use std::io;
use std::path::PathBuf;

use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Ctrl-C and SIGTERM. One that arrives before the file is known waits for it.
pub(super) struct Signals {
    runtime: Runtime,
    caught: Vec<(SignalKind, Signal)>,
}

impl Signals {
    pub(super) fn catch() -> io::Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let kinds = [SignalKind::interrupt(), SignalKind::terminate()];
        let caught = runtime
            .block_on(async { kinds.into_iter().map(|kind| Ok((kind, signal(kind)?))).collect::<io::Result<_>>() })?;
        Ok(Self { runtime, caught })
    }

    /// At the first signal, removes `file` and exits as a shell reports that signal.
    pub(super) fn remove_at_first(self, file: PathBuf) -> io::Result<()> {
        let Self { runtime, mut caught } = self;
        let first = std::future::poll_fn(move |context| {
            let arrived =
                caught.iter_mut().find_map(|(kind, signal)| signal.poll_recv(context).is_ready().then_some(*kind));
            arrived.map_or(std::task::Poll::Pending, std::task::Poll::Ready)
        });
        let thread = std::thread::Builder::new().spawn(move || {
            let kind = runtime.block_on(first);
            // It is gone if the backup is complete.
            let _ = std::fs::remove_file(file);
            std::process::exit(128 + kind.as_raw_value());
        });
        thread.map(drop)
    }
}
