//! Writes a file whole or not at all: under a temporary name, which is renamed at the end.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

/// Linux follows no more links in a row.
const MAX_LINKS: usize = 40;

/// A file or folder that is being written. If it is dropped before it is published, nothing of it stays.
#[derive(Debug)]
pub struct Draft {
    target: PathBuf,
    /// `None` for a stream, which is written directly.
    temporary: Option<PathBuf>,
}

impl Draft {
    /// Begins a draft of `path`, and creates the folder above it.
    ///
    /// # Errors
    /// If that folder cannot be created.
    pub fn of(path: &Path) -> io::Result<Self> {
        static DRAFTS: AtomicU64 = AtomicU64::new(0);
        let target = behind_links(path);
        if is_stream(&target) {
            return Ok(Self { target, temporary: None });
        }
        target.parent().map_or(Ok(()), fs::create_dir_all)?;
        // Other threads and processes may write the same file. The whole name may be as long as a name can be.
        let (name, process) = (target.file_name().unwrap_or_default().to_string_lossy(), std::process::id());
        let name = format!(".{name:.50}.{process}-{}.raft-sim.tmp", DRAFTS.fetch_add(1, Ordering::Relaxed));
        Ok(Self { temporary: Some(target.with_file_name(name)), target })
    }

    /// Where to write.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.temporary.as_ref().unwrap_or(&self.target)
    }

    /// Creates the file, with the permissions of the one that it will replace.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(&self) -> io::Result<File> {
        let file = File::create(self.path())?;
        if self.temporary.is_some() {
            // Not every file system has permissions.
            let _ = fs::metadata(&self.target).and_then(|old| file.set_permissions(old.permissions()));
        }
        Ok(file)
    }

    /// Gives what was written, if anything, its name. A reader finds the old content or the new.
    ///
    /// # Errors
    /// If it cannot be renamed.
    pub fn publish(mut self) -> io::Result<()> {
        let written = self.temporary.as_ref().filter(|temporary| temporary.exists());
        written.map_or(Ok(()), |temporary| fs::rename(temporary, &self.target))?;
        self.temporary = None;
        Ok(())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if let Some(temporary) = &self.temporary {
            let _ = fs::remove_file(temporary).or_else(|_| fs::remove_dir_all(temporary));
        }
    }
}

/// Writes `text` to `file`, whole or not at all. Creates the folder if necessary.
///
/// # Errors
/// If it cannot be written. An earlier file is then unchanged.
pub(crate) fn write(file: &Path, text: &str) -> io::Result<()> {
    let draft = Draft::of(file)?;
    draft.create()?.write_all(text.as_bytes())?;
    draft.publish()
}

/// Like [`write`], but it waits for the disk. That is for files that commands read again, also after a power failure.
pub(crate) fn replace(file: &Path, text: &str) -> io::Result<()> {
    let draft = Draft::of(file)?;
    let mut opened = draft.create()?;
    opened.write_all(text.as_bytes())?;
    if draft.temporary.is_some() {
        opened.sync_all()?;
    }
    draft.publish()
}

/// The file or stream that `path` leads to, which need not exist. A link stays, and its file is replaced.
pub(super) fn behind_links(path: &Path) -> PathBuf {
    let next = |link: &PathBuf| Some(link.parent()?.join(fs::read_link(link).ok().filter(|_| !is_stream(link))?));
    std::iter::successors(Some(path.to_owned()), next).take(MAX_LINKS).last().unwrap_or_default()
}

/// True for a device, a pipe, and a descriptor that the shell has opened, which may lead to a regular file.
pub(crate) fn is_stream(path: &Path) -> bool {
    ["/dev/stdout", "/dev/stderr", "/dev/fd", "/proc/self/fd"].iter().any(|stream| path.starts_with(stream))
        || fs::metadata(path).is_ok_and(|found| !found.is_file() && !found.is_dir())
}
