//! Brings the journal's file into a state on which redb can rely, whatever has ended the process before this one.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use raft_core::driver::Error;
use redb::Database;

/// Afterwards `file` is a database, and all that can be read of it is durable. Returns a lock, which keeps other
/// processes out until it is dropped.
pub fn prepare(file: &Path) -> Result<File, Error> {
    let lock = File::create(file.with_extension("lock"))?;
    lock.try_lock().map_err(|error| format!("another process may be using it: {error}"))?;
    match write_again(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => create(file)?,
        result => result?,
    }
    file.canonicalize()?.ancestors().skip(1).try_for_each(sync_folder)?;
    Ok(lock)
}

/// redb refuses a file whose creation was interrupted, so the file gets its name last.
fn create(file: &Path) -> Result<(), Error> {
    let new = file.with_extension("new");
    File::create(&new)?;
    // Closing it writes too, and reports no error.
    drop(Database::create(&new)?);
    write_again(&new)?;
    Ok(fs::rename(new, file)?)
}

/// After a failed sync, Linux keeps the pages in its cache, but no later sync writes them. A commit that builds on them
/// would not survive a power failure. The bytes stay the same, so a crash in this function does no harm.
fn write_again(file: &Path) -> io::Result<()> {
    let mut output = File::options().write(true).open(file)?;
    // `io::copy` may let the file system share blocks, and write nothing.
    output.write_all(&fs::read(file)?)?;
    output.sync_all()
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    match File::open(folder).and_then(|folder| folder.sync_all()) {
        // It is not ours, or its file system has no such call.
        Err(error) if matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::InvalidInput) => Ok(()),
        result => result,
    }
}
