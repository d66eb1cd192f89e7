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
//! A [killed process](crate::FaultClass::ProcessCrash) loses nothing, but what it did not sync is still not durable.
//!
//! # Disks that fail
//!
//! Only syncs take time, and only syncs fail. As on Linux, the pages of a sync that has failed with an I/O error stay readable, also
//! after a restart, but no later sync stores them. If the
//! program panics or returns an error as soon as it learns of the failure, the node restarts later, and the run goes on. A
//! [blocking] sync that fails stops the node in the same way.
//!
//! # Panics
//!
//! Everything here panics outside the tasks of a node.

pub mod blocking;
mod entries;
mod file;
mod options;

use std::future::poll_fn;
use std::io;
use std::path::{Path, PathBuf};
use std::task::{Context, Poll};

pub use self::entries::{DirEntry, FileType, Metadata, ReadDir};
pub use self::file::File;
pub use self::options::OpenOptions;
use super::{NEEDS_DRIVE, Running};
use crate::program::busy::Turn;
pub use crate::program::io::drive::Drive;
use crate::program::tokio::operation;

/// Runs code that makes [blocking] calls. It has the signature of `tokio::task::spawn_blocking`, and needs the feature `tokio`. See
/// [`Node::spawn_blocking`](crate::program::Node::spawn_blocking).
#[cfg(feature = "tokio")]
#[track_caller]
pub fn spawn_blocking<R: Send + 'static>(f: impl FnOnce() -> R + Send + 'static) -> tokio::task::JoinHandle<R> {
    tokio::spawn(crate::program::Executor::current().spawn_blocking(f))
}

/// `path` as the file system takes it.
pub(super) fn absolute(path: &Path) -> io::Result<String> {
    match path.to_str().ok_or(io::ErrorKind::InvalidFilename)?.replace(std::path::MAIN_SEPARATOR, "/") {
        path if path.is_empty() => Err(io::ErrorKind::NotFound.into()),
        path if path.starts_with('/') => Ok(path),
        path => Ok(format!("/{path}")),
    }
}

/// Lets other tasks run before an operation, as they do while tokio carries it out on another thread.
#[derive(Debug, Default)]
struct Pause {
    has_yielded: bool,
}

impl Pause {
    fn poll(&mut self, context: &Context<'_>) -> Poll<()> {
        operation(context, || self.poll_yield(context))
    }

    /// Pending at most once for each operation.
    fn poll_yield(&mut self, context: &Context<'_>) -> Poll<()> {
        if std::mem::take(&mut self.has_yielded) {
            return Poll::Ready(());
        }
        self.has_yielded = Running::node(NEEDS_DRIVE).is_ok_and(|running| running.io().files().takes_yield());
        if self.has_yielded {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        Poll::Ready(())
    }
}

async fn pause() {
    let mut pause = Pause::default();
    poll_fn(|context| pause.poll(context)).await;
    Turn::wait().await;
}

/// Declares async functions that call those of [`blocking`].
macro_rules! async_forms {
    ($($name:ident($($argument:ident: $Bound:ty),*) -> $Output:ty;)*) => {$(
        #[doc = concat!("The async form of [`blocking::", stringify!($name), "`].")]
        pub async fn $name($($argument: impl AsRef<$Bound>),*) -> io::Result<$Output> {
            pause().await;
            blocking::$name($($argument),*)
        }
    )*};
}

async_forms! {
    read(path: Path) -> Vec<u8>;
    read_to_string(path: Path) -> String;
    write(path: Path, contents: [u8]) -> ();
    copy(from: Path, to: Path) -> u64;
    rename(from: Path, to: Path) -> ();
    hard_link(original: Path, link: Path) -> ();
    remove_file(path: Path) -> ();
    create_dir(path: Path) -> ();
    create_dir_all(path: Path) -> ();
    remove_dir(path: Path) -> ();
    remove_dir_all(path: Path) -> ();
    metadata(path: Path) -> Metadata;
    canonicalize(path: Path) -> PathBuf;
}

/// The async form of [`blocking::exists`].
pub async fn try_exists(path: impl AsRef<Path>) -> io::Result<bool> {
    pause().await;
    blocking::exists(path)
}

/// The async form of [`blocking::read_dir`].
pub async fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    pause().await;
    blocking::read_dir(path).map(ReadDir)
}
