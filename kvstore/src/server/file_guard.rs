//! Notices files that somebody deletes, moves or overwrites while the server runs.
//!
//! Writes to an open file succeed after its name is gone, and so does `fdatasync`. Without these checks, a server would
//! acknowledge writes that its next start cannot find.

use std::collections::BTreeSet;
use std::io;

use crate::storage::{Batch, DirectoryReader, FileName, FileOperation, Files};

/// How many bytes of each write to the log are read again. The first sector of a write has the number of its batch.
const SAMPLE_BYTES: usize = 512;

/// What the data directory must contain. All checks return one line that names the file at fault.
#[derive(Debug)]
pub(super) struct FileGuard {
    directory: DirectoryReader,
    /// The files that were seen in the directory, and that the server has not removed.
    expected: BTreeSet<FileName>,
    last_write: Option<Sample>,
}

/// The first bytes of a write to the log.
#[derive(Debug)]
struct Sample {
    file: FileName,
    offset: u64,
    bytes: Vec<u8>,
}

impl FileGuard {
    pub(super) fn new(directory: DirectoryReader) -> Self {
        let expected = directory.list().unwrap_or_default().into_iter().collect();
        Self { directory, expected, last_write: None }
    }

    /// Checks that a batch and the write before it can be read under their files' names. The disk thread calls this when the
    /// batch is durable, before it tells the replica.
    pub(super) fn check_batch(&mut self, batch: &Batch) -> Result<(), String> {
        for operation in batch.files.iter().chain(&batch.log).chain(&batch.cleanup) {
            match operation {
                FileOperation::Create { file, .. } | FileOperation::Write { file, .. } => self.expected.insert(*file),
                FileOperation::Remove { file } => self.expected.remove(file),
            };
        }
        self.check_last_write()?;
        if let Some(FileOperation::Write { file, offset, data }) = batch.log.last() {
            let bytes = data[..data.len().min(SAMPLE_BYTES)].to_vec();
            self.last_write = Some(Sample { file: *file, offset: *offset, bytes });
        }
        self.check_last_write()
    }

    /// Checks that all files are still there.
    pub(super) fn check_all(&mut self) -> Result<(), String> {
        let Some(found) = unless_gone("the directory", self.directory.list())? else { return Ok(()) };
        let found: BTreeSet<FileName> = found.into_iter().collect();
        if let Some(missing) = self.expected.difference(&found).next() {
            return Err(format!("{missing} was deleted or moved"));
        }
        self.expected = found;
        self.check_last_write()
    }

    fn check_last_write(&self) -> Result<(), String> {
        let sample = self.last_write.as_ref().filter(|sample| self.expected.contains(&sample.file));
        let Some(Sample { file, offset, bytes }) = sample else { return Ok(()) };
        let mut found = [0; SAMPLE_BYTES];
        match unless_gone(file, self.directory.read(*file, *offset, &mut found[..bytes.len()]))? {
            Some(count) if count == 0 || found[..count] != bytes[..count] => Err(format!("{file} was overwritten")),
            _ => Ok(()),
        }
    }
}

/// Fails if `result` says that `name` does not exist. Other errors, such as too many open files, prove no loss: they give `None`.
fn unless_gone<T>(name: impl std::fmt::Display, result: io::Result<T>) -> Result<Option<T>, String> {
    match result {
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Err(format!("{name} was deleted or moved"))
        }
        result => Ok(result.ok()),
    }
}
