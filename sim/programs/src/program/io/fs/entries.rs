//! File metadata and directory listings.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

use super::{absolute, blocking};
use crate::os::{self, FileKind};
use crate::program::io::{NEEDS_DRIVE, Running};
use sim_engine::base::{Fingerprint, sort_by_key};

/// A simulated `std::fs::Metadata`.
#[derive(Clone, Debug)]
pub struct Metadata(pub(super) os::Metadata);

/// A simulated `std::fs::FileType`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileType(FileKind);

#[expect(clippy::len_without_is_empty, reason = "as in the standard library")]
impl Metadata {
    /// The size of the file in bytes.
    #[must_use]
    pub fn len(&self) -> u64 {
        self.0.length
    }

    /// Whether it is a file or a directory.
    #[must_use]
    pub fn file_type(&self) -> FileType {
        FileType(self.0.kind)
    }

    /// True for a regular file.
    #[must_use]
    pub fn is_file(&self) -> bool {
        self.file_type().is_file()
    }

    /// True for a directory.
    #[must_use]
    pub fn is_dir(&self) -> bool {
        self.file_type().is_dir()
    }
}

impl FileType {
    /// True for a regular file.
    #[must_use]
    pub fn is_file(&self) -> bool {
        self.0 == FileKind::File
    }

    /// True for a directory.
    #[must_use]
    pub fn is_dir(&self) -> bool {
        self.0 == FileKind::Directory
    }
}

/// A simulated `std::fs::ReadDir`. It has the names that the directory had when it was opened.
#[derive(Debug)]
pub struct BlockingReadDir(std::vec::IntoIter<BlockingDirEntry>);

/// A simulated `std::fs::DirEntry`.
#[derive(Debug)]
pub struct BlockingDirEntry {
    path: PathBuf,
    name: String,
    kind: FileKind,
}

impl BlockingReadDir {
    pub(super) fn of(path: &Path) -> io::Result<Self> {
        let running = Running::node(NEEDS_DRIVE)?;
        let files = running.io().files();
        let system = files.system();
        let names = system.entries(system.find(&absolute(path)?, true)?)?;
        let entry = |(name, inode): (&String, &u64)| BlockingDirEntry {
            path: path.join(name),
            name: name.clone(),
            kind: system.metadata(*inode).kind,
        };
        let mut entries: Vec<BlockingDirEntry> = names.iter().map(entry).collect();
        sort_by_key(&mut entries, |entry| Fingerprint::of((files.order, &entry.name)));
        Ok(Self(entries.into_iter()))
    }
}

impl Iterator for BlockingReadDir {
    type Item = io::Result<BlockingDirEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next().map(Ok)
    }
}

impl BlockingDirEntry {
    /// The path of the directory, joined with the name.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.path.clone()
    }

    /// The name in the directory.
    #[must_use]
    pub fn file_name(&self) -> OsString {
        self.name.clone().into()
    }

    /// Whether it is a file or a directory. This never fails.
    pub fn file_type(&self) -> io::Result<FileType> {
        Ok(FileType(self.kind))
    }

    /// Its kind and its length now. This fails if the name was removed.
    pub fn metadata(&self) -> io::Result<Metadata> {
        blocking::metadata(&self.path)
    }
}

/// A simulated `tokio::fs::ReadDir`.
#[derive(Debug)]
pub struct ReadDir(pub(super) BlockingReadDir);

/// A simulated `tokio::fs::DirEntry`.
#[derive(Debug)]
pub struct DirEntry(BlockingDirEntry);

impl ReadDir {
    /// The next entry, or `None` after the last. This never fails.
    pub async fn next_entry(&mut self) -> io::Result<Option<DirEntry>> {
        Ok(self.0.next().transpose()?.map(DirEntry))
    }
}

impl DirEntry {
    /// The path of the directory, joined with the name.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.0.path()
    }

    /// The name in the directory.
    #[must_use]
    pub fn file_name(&self) -> OsString {
        self.0.file_name()
    }

    /// Whether it is a file or a directory. This never fails.
    pub async fn file_type(&self) -> io::Result<FileType> {
        self.0.file_type()
    }

    /// Its kind and its length now. This fails if the name was removed.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        super::metadata(&self.0.path).await
    }
}
