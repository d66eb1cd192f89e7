//! Saves the data of a server whose files were deleted while it ran.
//!
//! The same clean-up may have hit all servers. Then their memory has the last copy of the data.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raft_core::NodeId;

use crate::storage::Backup;

/// The command that deleted the files gets this long to finish. Otherwise it could delete the backup too.
const PAUSE: Duration = Duration::from_secs(1);

/// Writes `backup` into the data directory, or into the nearest folder above it that can take it. Returns the line with which
/// the server stops. `loss` says what happened to the files.
#[expect(clippy::disallowed_methods, reason = "a real disk")]
pub(super) fn rescue(own: NodeId, directory: &Path, backup: &Backup, loss: &str) -> String {
    std::thread::sleep(PAUSE);
    let (term, index) = (backup.last.term.0, backup.last.index.0);
    let name = format!("rescue-server-{own}-term-{term}-entry-{index}{}", suffix(directory));
    let otherwise = match folders(directory).iter().find_map(|folder| store(folder, &name, backup).ok()) {
        Some(file) => format!(
            "Its data is saved in {0}: if a majority has lost files, 'kvstore restore --from {0}' makes a new cluster",
            file.display()
        ),
        None => "Its data could not be saved: take a backup of the other servers now".to_owned(),
    };
    format!(
        "{}: {loss} while the server ran. {otherwise}. If the files were only moved, put them back. If the other servers still \
         have a leader, run 'kvstore admin replace {own}', and start the server on a new directory",
        directory.display()
    )
}

/// The latest backup that a server on `directory` has left.
pub(super) fn find(directory: &Path) -> Option<PathBuf> {
    let suffix = suffix(directory);
    let position = |entry: &fs::DirEntry| {
        let name = entry.file_name().into_string().ok()?;
        let (_, rest) = name.strip_prefix("rescue-server-")?.strip_suffix(&suffix)?.split_once("-term-")?;
        let (term, index) = rest.split_once("-entry-")?;
        Some((term.parse::<u64>().ok()?, index.parse::<u64>().ok()?))
    };
    let entries = folders(directory).into_iter().flat_map(fs::read_dir).flatten().flatten();
    entries.filter_map(|entry| Some((position(&entry)?, entry.path()))).max().map(|(_, path)| path)
}

/// Names the rescued backup of `directory`, if any, before `problem`. The usual advice would miss or delete that file.
pub(super) fn mention(directory: &Path, problem: &str) -> String {
    let Some(file) = find(directory) else { return problem.to_owned() };
    format!(
        "this server saved its data in {0} when its files vanished. Keep that file: if a majority has lost files, 'kvstore restore \
         --from {0}' brings the data back. Otherwise: {problem}",
        file.display()
    )
}

fn absolute(directory: &Path) -> PathBuf {
    std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned()).components().collect()
}

/// Where a backup may go, the best place first.
fn folders(directory: &Path) -> Vec<PathBuf> {
    absolute(directory).ancestors().map(Path::to_owned).chain([std::env::temp_dir()]).collect()
}

/// The end of a backup's name. It tells data directories apart that have the same parent.
fn suffix(directory: &Path) -> String {
    format!("-{:08x}.backup", crate::checksum(absolute(directory).as_os_str().as_encoded_bytes()) as u32)
}

/// Whether the whole directory is gone, or is just being deleted.
#[expect(clippy::disallowed_methods, reason = "a real disk")]
pub(super) fn is_gone(directory: &Path) -> bool {
    if directory.exists() {
        std::thread::sleep(PAUSE / 5);
    }
    !directory.exists()
}

/// Writes a new file that only its owner can read: the folder may be open to more users than the data directory was.
fn store(folder: &Path, name: &str, backup: &Backup) -> io::Result<PathBuf> {
    let path = folder.join(name);
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
    if let Err(error) = backup.write(|piece| file.write_all(piece)).and_then(|()| file.sync_all()) {
        fs::remove_file(&path)?;
        return Err(error);
    }
    File::open(folder)?.sync_all()?;
    Ok(path)
}
