//! The types and functions of `std::fs`, for code that is not async, such as the storage backend of a database.
//!
//! With the feature `hermetic`, call them from `sim::fs::spawn_blocking`. In most runs, other tasks and threads then go
//! on during a sync.
//!
//! Anywhere else, a sync makes the whole node wait: until it is durable, no message and no answer leaves the node, and its tasks get no
//! further turn. In both cases, a sync can return an error.
//!
//! # Errors
//! The functions return the kinds of errors that they return on Linux, without `raw_os_error`.

mod file;

use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

pub use self::file::File;
pub use super::entries::{BlockingDirEntry as DirEntry, BlockingReadDir as ReadDir, FileType, Metadata};
pub use super::options::BlockingOpenOptions as OpenOptions;
use super::{absolute, steps};
use crate::os::FileSystem;
use crate::program::io::{NEEDS_DRIVE, Running};
use sim_engine::model::plan::WriteKind;

/// Calls `call` with the files of the running node, and with `path` as they take it.
fn at<T>(path: &Path, call: impl FnOnce(&mut FileSystem, &str) -> Result<T, ErrorKind>) -> io::Result<T> {
    let running = Running::node(NEEDS_DRIVE)?.after_delay()?;
    Ok(call(&mut running.io().files().system(), &absolute(path)?)?)
}

/// Called when an operation of this `kind` has succeeded.
fn note_change(kind: WriteKind) -> io::Result<()> {
    Running::node(NEEDS_DRIVE).map(|running| running.io().files().note_change(kind))
}

/// Returns all bytes of a file.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    at(path.as_ref(), |system, path| system.read(system.find(path, true)?, 0, usize::MAX))
}

/// Returns all of a file, which must be UTF-8.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    let mut text = String::new();
    read(path)?.as_slice().read_to_string(&mut text).map(|_| text)
}

/// Creates or truncates a file, and writes to it. It does not sync.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    File::create(path)?.write_all(contents.as_ref())
}

/// [Writes](write()) the bytes of one file to another, and returns their number.
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    steps::finish(steps::copy(from.as_ref(), to.as_ref()))
}

/// Renames a file or a directory, and replaces `to` if it exists.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let to = absolute(to.as_ref())?;
    at(from.as_ref(), |system, from| system.rename(from, &to))?;
    note_change(WriteKind::Rename)
}

/// Creates `link` as a hard link to the file `original`.
pub fn hard_link(original: impl AsRef<Path>, link: impl AsRef<Path>) -> io::Result<()> {
    let link = absolute(link.as_ref())?;
    at(original.as_ref(), |system, original| system.link(system.find(original, false)?, &link))
}

/// Unlinks a file. Handles that are already open keep working.
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    at(path.as_ref(), |system, path| system.remove(path, false))?;
    note_change(WriteKind::Removal)
}

/// Creates a directory. Its parent must exist.
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    at(path.as_ref(), |system, path| match system.find(path, false) {
        Ok(_) => Err(ErrorKind::AlreadyExists),
        Err(_) => system.create_directory(path, 0o755).map(drop),
    })
}

/// Creates a directory and all its missing parents.
pub fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    steps::finish(steps::create_dir_all(path.as_ref()))
}

/// Removes an empty directory.
pub fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    at(path.as_ref(), |system, path| system.remove(path, true))
}

/// Removes a directory with all that is in it.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    steps::finish(steps::remove_dir_all(path.as_ref()))
}

/// The kind and the length of what `path` names.
pub fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    at(path.as_ref(), |system, path| Ok(Metadata(system.metadata(system.find(path, true)?))))
}

/// The absolute form of `path`, which must exist.
pub fn canonicalize(path: impl AsRef<Path>) -> io::Result<PathBuf> {
    at(path.as_ref(), |system, path| {
        system.path_of(system.find(path, true)?).map(PathBuf::from).ok_or(ErrorKind::NotFound)
    })
}

/// True if `path` exists in the node's simulated files. Use this instead of `Path::exists`, which reads the real disk.
pub fn exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        result => result.map(|_| true),
    }
}

/// Lists a directory, in an order that the seed chooses.
pub fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    ReadDir::of(path.as_ref())
}
