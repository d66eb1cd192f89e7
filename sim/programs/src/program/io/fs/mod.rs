//! Files for [programs](crate::Program), with the types and functions of `tokio::fs`. [`blocking`] has those of `std::fs`. This needs
//! the feature `io`, and `type Disk = sim::fs::Drive;`.
//!
//! ```
//! use sim::fs::{self, File}; // In production: `tokio::fs`.
//!
//! /// Replaces a file, so that a crash leaves the old bytes or the new ones.
//! async fn replace(bytes: &[u8]) -> std::io::Result<()> {
//!     fs::write("/state.new", bytes).await?;
//!     File::open("/state.new").await?.sync_all().await?;
//!     fs::rename("/state.new", "/state").await?;
//!     File::open("/").await?.sync_all().await
//! }
//! ```
//!
//! Each node has its own files. At first there is only the empty directory `/`, which is also the working directory.
//!
//! # What a crash leaves
//!
//! The file system keeps the promises of POSIX, and no others. After a power failure:
//!
//! - Bytes that were not synced may be lost, torn or reordered, in sectors of 512 bytes. A file that was made longer may have gaps
//!   of zeros.
//! - A name that was created, renamed or removed may be as before, unless its directory was synced. That goes for the name of a
//!   new directory too. To sync a directory, open it as a [`File`].
//!
//! A killed process loses nothing, but what it did not sync is still not durable.
//!
//! With the classes `crash` and `lost_write`, up to half of the runs get further crashes during syncs. The class
//! `process_crash` comes with `crash`, and kills processes. Some kills wait for a write, and the others come at any time.
//!
//! # Time
//!
//! Syncs take the time of a write to the disk. Other operations take time if a
//! [fault](sim_engine::faults::Effect::DelayFiles) says so. As in tokio, such an operation happens even if its future
//! is dropped, and a write of a [`File`] is complete only after `flush`.
//!
//! Other tasks and crashes can come between the system calls of `write`, `copy`, `create_dir_all` and `remove_dir_all`.
//!
//! # Disks that fail
//!
//! Syncs can fail, and on a [full disk](sim_engine::faults::Effect::FillDisk) so can writes. As on Linux, the pages of
//! a sync that has failed with an I/O error stay readable, also after a restart, but no later sync stores them.
//!
//! In some runs, the power fails soon after a failed sync.
//!
//! After such an error, the program may panic at once, or return from [`run`](crate::Program::run) at any time. The node then restarts,
//! and the run goes on.
//!
//! The run still fails if the message of the panic names an unrelated bug. `sim/exec/README.md` says which messages do,
//! under "Aborts after a disk error".
//!
//! On a full disk, a write that makes a file longer can fail. As in tokio, the next `write` or `flush` returns that
//! error, and **`sync_all` does not**.
//!
//! # Limits
//!
//! - Files have no symbolic links, locks, times or permissions.
//! - Of the file operations, only writes and syncs get injected errors. Removing a file makes no room on a full disk.
//! - Sectors are written whole, so a record can be torn only in a file of more than 512 bytes.
//! - The model was compared with `tokio::fs` only on Linux, by `tests/programs/src/file_sequences.rs`.
//! - The exhaustive search, `explore`, refuses a program that uses files.
//!
//! # Panics
//!
//! Everything here panics outside the tasks of a node.

mod background;
pub mod blocking;
mod entries;
mod file;
mod options;
mod steps;
#[cfg(feature = "tokio")]
mod threads;

use std::io;
use std::path::{Path, PathBuf};

use self::background::operate;
pub use self::entries::{DirEntry, FileType, Metadata, ReadDir};
pub use self::file::File;
pub use self::options::OpenOptions;
#[cfg(feature = "tokio")]
pub use self::threads::{block_in_place, spawn_blocking};
pub use super::Drive;

/// `path` as the file system takes it.
pub(super) fn absolute(path: &Path) -> io::Result<String> {
    match path.to_str().ok_or(io::ErrorKind::InvalidFilename)?.replace(std::path::MAIN_SEPARATOR, "/") {
        path if path.is_empty() => Err(io::ErrorKind::NotFound.into()),
        path if path.contains('\0') => Err(io::Error::new(io::ErrorKind::InvalidInput, "a path contains a zero byte")),
        path if path.starts_with('/') => Ok(path),
        path => Ok(format!("/{path}")),
    }
}

fn joined(bufs: &[io::IoSlice<'_>]) -> Vec<u8> {
    bufs.iter().flat_map(|buf| buf.iter().copied()).collect()
}

/// Declares async functions that call those of [`blocking`].
macro_rules! async_forms {
    ($($name:ident($($argument:ident: $Bound:ty),*) -> $Output:ty;)*) => {$(
        #[doc = concat!("The async form of [`blocking::", stringify!($name), "`].")]
        pub async fn $name($($argument: impl AsRef<$Bound>),*) -> io::Result<$Output> {
            $(let $argument = $argument.as_ref().to_owned();)*
            operate(move || blocking::$name($($argument),*)).await
        }
    )*};
}

async_forms! {
    read(path: Path) -> Vec<u8>;
    read_to_string(path: Path) -> String;
    rename(from: Path, to: Path) -> ();
    hard_link(original: Path, link: Path) -> ();
    remove_file(path: Path) -> ();
    create_dir(path: Path) -> ();
    remove_dir(path: Path) -> ();
    metadata(path: Path) -> Metadata;
    canonicalize(path: Path) -> PathBuf;
}

/// The same for those that are several [steps].
macro_rules! async_steps {
    ($($name:ident($($argument:ident: $Bound:ty),*) -> $Output:ty;)*) => {$(
        #[doc = concat!("The async form of [`blocking::", stringify!($name), "`]. Other tasks and crashes can come between its system calls.")]
        pub async fn $name($($argument: impl AsRef<$Bound>),*) -> io::Result<$Output> {
            let steps = steps::$name($($argument.as_ref()),*);
            steps::operate_all(steps).await
        }
    )*};
}

async_steps! {
    write(path: Path, contents: [u8]) -> ();
    copy(from: Path, to: Path) -> u64;
    create_dir_all(path: Path) -> ();
    remove_dir_all(path: Path) -> ();
}

/// The async form of [`blocking::exists`].
pub async fn try_exists(path: impl AsRef<Path>) -> io::Result<bool> {
    let path = path.as_ref().to_owned();
    operate(move || blocking::exists(path)).await
}

/// The async form of [`blocking::read_dir`].
pub async fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    let path = path.as_ref().to_owned();
    operate(move || blocking::read_dir(path)).await.map(ReadDir)
}
