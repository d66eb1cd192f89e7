//! `kvstore restore`: a new cluster from a backup, or from the directory of a server whose cluster is lost.

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::link::nonce;
use super::{commit_file, registry_file, rescue};
use crate::registry::{ClusterId, DirectoryId, Registry};
use crate::storage::{Backup, Directory, FileName, is_temporary, owner, private, recover};

/// Segments of the log that is read or made here. The server goes on with its own setting.
const SEGMENT_BYTES: u64 = 1 << 20;

/// A data directory has a file of this name until it is complete.
const MARKER: &str = "restoring";

/// What a new cluster begins with.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Restored {
    /// The identity of the new cluster.
    pub cluster: ClusterId,
    /// How many keys it has.
    pub keys: usize,
    /// The last entry of the old log that its state contains. The new log begins far behind it.
    pub index: u64,
    /// The term of that entry.
    pub term: u64,
    /// What the source had lost. `None` for a whole one.
    pub missing: Option<String>,
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, keys, index, term, missing } = self;
        write!(f, "{keys} keys, up to entry {index} of term {term}, in the new cluster {cluster}")?;
        match missing {
            Some(missing) => write!(f, "\nWarning: {missing}. All that came after entry {index} is lost"),
            None => Ok(()),
        }
    }
}

/// Makes the data directory `to` for `server`, the first of a new cluster, from `from`: a backup file, or the data directory of a
/// stopped server. `from` stays as it is. `to` may exist if it is empty. If this is cut off, no server starts on `to`, and the next
/// call for `to` starts over.
///
/// # Errors
/// In one line: why `from` cannot be read, or `to` cannot be made.
pub fn restore(from: &Path, server: u64, to: &Path) -> Result<Restored, String> {
    if from.is_dir() {
        check_complete(from)?;
    }
    let (backup, missing) =
        read(from).map_err(|problem| rescue::mention(from, &format!("{}: {problem}", from.display())))?;
    let is_later = |file: &PathBuf| read(file).is_ok_and(|(saved, _)| saved.last.index > backup.last.index);
    if let Some(file) = rescue::find(from).filter(|file| missing.is_some() && is_later(file)) {
        return Err(format!(
            "{}: files are missing, but its server saved later data: restore from {}",
            from.display(),
            file.display()
        ));
    }
    let restored = write(backup, server, to).map_err(|problem| format!("{}: {problem}", to.display()))?;
    Ok(Restored { missing, ..restored })
}

/// Reads the state in `from`, and says what is missing there.
fn read(from: &Path) -> Result<(Backup, Option<String>), String> {
    let text = |error: io::Error| error.to_string();
    if fs::metadata(from).map_err(text)?.is_file() {
        let backup = Backup::decode(&fs::read(from).map_err(text)?).map_err(|problem| problem.to_string())?;
        return Ok((backup, None));
    }
    if !["lock", "server.json"].iter().any(|name| from.join(name).exists()) {
        return Err("this is neither a backup nor the data directory of a server".to_owned());
    }
    let (directory, _lock) = Directory::open_to_read(from).map_err(text)?;
    let Some(owner) = owner(&directory).map_err(|problem| problem.to_string())? else {
        let latest = Backup::of_latest_snapshot(&directory).map_err(|problem| problem.to_string())?;
        let backup = latest.ok_or("the directory has neither a log nor a snapshot")?;
        return Ok((backup, Some("the log is gone, and this is the state of the latest snapshot".to_owned())));
    };
    let recovered = recover(&directory, owner, SEGMENT_BYTES).map_err(|problem| problem.to_string())?;
    // A damaged registry does not keep the data from being rescued.
    let registry = registry_file::load(from, owner).ok().flatten();
    let missing = registry.and_then(|registry| match registry.is_out_of_date() {
        true => Some("this directory is out of date, and its cluster may have later writes".to_owned()),
        false => registry.check_log(recovered.has_data(), recovered.batches()).err(),
    });
    let backup = Backup::of(recovered);
    let lacked = commit_file::load(from).filter(|mark| mark.index > backup.last.index.0);
    let lacked = lacked.map(|mark| format!("the end of the log is missing: entry {} was committed", mark.index));
    Ok((backup, missing.or(lacked)))
}

fn write(backup: Backup, server: u64, to: &Path) -> Result<Restored, String> {
    let text = |error: io::Error| error.to_string();
    // Nothing may be created in a directory that is refused.
    leftovers(to)?;
    let mut directory = Directory::open(to).map_err(text)?;
    // A server may have used it until it was locked.
    let leftovers = leftovers(to)?;
    let marker = to.join(MARKER);
    let sync = || File::open(to).and_then(|directory| directory.sync_all()).map_err(text);
    private::create(&marker).map_err(text)?;
    sync()?;
    for leftover in leftovers {
        fs::remove_file(leftover).map_err(text)?;
    }
    let cluster = ClusterId(u64::from_le_bytes(nonce()?));
    let restored = Restored {
        cluster,
        keys: backup.machine.len(),
        index: backup.last.index.0,
        term: backup.last.term.0,
        missing: None,
    };
    let founding = backup.found(server, cluster, SEGMENT_BYTES).map_err(|problem| problem.to_string())?;
    let first_index = founding.file.snapshot().map_or(0, |snapshot| snapshot.last.index.0);
    directory.reader().write_beside(founding.file, &founding.snapshot).map_err(text)?;
    directory.carry_out(&founding.log).map_err(text)?;
    let registry = Registry::restored(server, DirectoryId(u64::from_le_bytes(nonce()?)), cluster, first_index);
    registry_file::store(to, &registry).map_err(text)?;
    fs::remove_file(&marker).map_err(text)?;
    sync()?;
    Ok(restored)
}

/// The files that a restore which was cut off left in `to`. Empty if `to` does not exist.
///
/// # Errors
/// If there is anything that no restore has made.
fn leftovers(to: &Path) -> Result<Vec<PathBuf>, String> {
    let text = |error: io::Error| error.to_string();
    let entries = match fs::read_dir(to) {
        Ok(entries) => entries.collect::<io::Result<Vec<_>>>().map_err(text)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error.to_string()),
    };
    let is_cut_off = entries.iter().any(|entry| entry.file_name() == MARKER);
    let mut leftovers = Vec::new();
    for entry in entries {
        let name = entry.file_name();
        let name = name.to_str().unwrap_or_default();
        // The lock is made before the marker, and a new file system has a directory for lost files.
        if matches!(name, MARKER | "lock" | "lost+found") {
            continue;
        }
        let is_of_restore =
            matches!(name, "server.json" | "server.json.new") || is_temporary(name) || FileName::parse(name).is_some();
        if !is_cut_off || !is_of_restore {
            return Err("the directory is not empty".to_owned());
        }
        leftovers.push(entry.path());
    }
    Ok(leftovers)
}

/// Checks that no restore into `directory` was cut off.
///
/// # Errors
/// In one line: what to do if one was.
pub(super) fn check_complete(directory: &Path) -> Result<(), String> {
    match directory.join(MARKER).try_exists() {
        Ok(false) => Ok(()),
        Ok(true) => Err(format!(
            "{}: 'kvstore restore' into this directory did not complete: run it again",
            directory.display()
        )),
        Err(error) => Err(format!("{}: {error}", directory.display())),
    }
}
