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
    let name = format!("rescue-server-{own}-term-{}-entry-{}.backup", backup.last.term.0, backup.last.index.0);
    let bytes = backup.encode();
    let absolute = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    let mut folders = absolute.ancestors().map(Path::to_owned).chain([std::env::temp_dir()]);
    let otherwise = match folders.find_map(|folder| store(&folder, &name, &bytes).ok()) {
        Some(file) => format!(
            "Its data is saved in {0}: if a majority has lost files, 'kvstore restore --from {0}' makes a new cluster",
            file.display()
        ),
        None => "Its data could not be saved: take a backup of the other servers now".to_owned(),
    };
    format!(
        "{}: {loss} while the server ran. {otherwise}. If the files were only moved, put them back. If the other servers still \
         have a leader, empty the directory and run 'kvstore admin replace {own}'",
        directory.display()
    )
}

/// Writes a new file that only its owner can read: the folder may be open to more users than the data directory was.
fn store(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<PathBuf> {
    let path = folder.join(name);
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
    if let Err(error) = file.write_all(bytes).and_then(|()| file.sync_all()) {
        fs::remove_file(&path)?;
        return Err(error);
    }
    File::open(folder)?.sync_all()?;
    Ok(path)
}
