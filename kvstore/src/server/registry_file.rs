//! The file `server.json` of a data directory, which holds the [`Registry`].

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

use tracing::warn;

use super::commit_file::CommitFile;
use super::reserve::{Reserve, is_full};
use crate::registry::Registry;
use crate::storage::private;
use kvstore_core::Mark;

const FILE: &str = "server.json";
const NEW: &str = "server.json.new";
/// Up to format 5, an empty server has noted in this file that it was refused.
const REFUSED: &str = "refused";
/// A commit is synced within this time.
const SYNC_INTERVAL: Duration = Duration::from_millis(500);

/// Reads the registry in `directory`; `None` if there is none.
///
/// # Errors
/// In one line: why the file cannot be used.
pub(super) fn load(directory: &Path, server: u64) -> Result<Option<Registry>, String> {
    let path = directory.join(FILE);
    match fs::read_to_string(&path) {
        Ok(text) => {
            let read = Registry::from_json(server, &text);
            let mut registry = read.map_err(|problem| format!("{}: {problem}", path.display()))?;
            if registry.cluster().is_none() && directory.join(REFUSED).exists() {
                registry.set_must_join();
            }
            Ok(Some(registry))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(format!("{}: {error}", path.display())),
    }
}

/// Replaces the registry in `directory`, and returns when the new one is durable. A crash leaves the old one or the new one.
pub(super) fn store(directory: &Path, registry: &Registry) -> io::Result<()> {
    match replace(directory, registry) {
        Err(error) if is_full(&error) && Reserve::new(directory).release() => replace(directory, registry),
        result => result,
    }
}

fn replace(directory: &Path, registry: &Registry) -> io::Result<()> {
    let new = directory.join(NEW);
    let mut file = private::create(&new)?;
    file.write_all(registry.to_json().as_bytes())?;
    file.sync_all()?;
    fs::rename(new, directory.join(FILE))?;
    File::open(directory)?.sync_all()
}

/// Stores registries and syncs commits on a thread of its own, so that nobody waits for the disk.
#[derive(Debug)]
pub(super) struct Keeper {
    registries: mpsc::Sender<Arc<Registry>>,
    commits: Arc<CommitFile>,
    has_warned: bool,
    thread: JoinHandle<()>,
}

impl Keeper {
    /// Stores `first`, and starts the thread. That calls `stored` after each further registry, with whether it is
    /// durable.
    pub(super) fn start(
        directory: PathBuf,
        first: &Registry,
        stored: impl Fn(bool) + Send + 'static,
    ) -> io::Result<Self> {
        let commits = Arc::new(CommitFile::open(&directory)?);
        store(&directory, first)?;
        private::remove(&directory.join(REFUSED))?;
        let ((registries, orders), file) = (mpsc::channel::<Arc<Registry>>(), commits.clone());
        let thread = std::thread::Builder::new().spawn(move || {
            loop {
                let order = orders.recv_timeout(SYNC_INTERVAL);
                if let Ok(registry) = &order {
                    let result = store(&directory, registry);
                    stored(result.inspect_err(|error| warn!(%error, "cannot store {FILE}")).is_ok());
                }
                file.sync().unwrap_or_else(|error| warn!(%error, "cannot sync the record of commits"));
                if order == Err(RecvTimeoutError::Disconnected) {
                    return;
                }
            }
        })?;
        Ok(Self { registries, commits, has_warned: false, thread })
    }

    pub(super) fn store(&self, registry: Arc<Registry>) {
        // The thread lives as long as this sender.
        let _ = self.registries.send(registry);
    }

    pub(super) fn record(&mut self, mark: Mark) {
        let error = self.commits.write(mark).err();
        if let Some(error) = error.as_ref().filter(|_| !self.has_warned) {
            warn!(%error, "cannot record a commit");
        }
        self.has_warned = error.is_some();
    }

    /// Returns once `last` and the latest commit are stored.
    pub(super) fn close(self, last: Registry) {
        self.store(Arc::new(last));
        drop(self.registries);
        // A panic has been logged.
        let _ = self.thread.join();
    }
}
