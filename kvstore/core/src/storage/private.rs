//! Makes files and directories that only their owner can read, whatever the umask is.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// Opens a file for writing, and makes it if it does not exist.
pub fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)
}

/// Makes an empty file. An existing one is replaced and not truncated, because it would keep its mode.
pub fn create(path: &Path) -> io::Result<File> {
    remove(path)?;
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)
}

/// Removes a file, if it exists.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

pub(super) fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().mode(0o700).create(path)
}

/// Takes all rights of others away from a file. It stays as it is if it belongs to somebody else, or is gone.
pub(super) fn close_to_others(path: &Path) {
    if let Some(mode) = fs::metadata(path).ok().map(|data| data.permissions().mode()).filter(|mode| mode & 0o077 != 0) {
        let _ = fs::set_permissions(path, fs::Permissions::from_mode(mode & !0o077));
    }
}
