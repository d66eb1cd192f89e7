//! Writes files so that a kill or a power failure leaves no half of one.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

/// Returns a function that makes an error message about `path`.
pub(super) fn at<E: Display>(path: &Path) -> impl Fn(E) -> String {
    move |error| format!("{}: {error}", path.display())
}

/// Replaces the file at `path`. A reader finds the old content or the new one. Creates the folder if necessary.
pub(super) fn replace(path: &Path, content: &str) -> Result<(), String> {
    // The user may have a file such as `tape.tmp`.
    let temporary = path.with_file_name(format!(".{}.raft-sim.tmp", path.file_name().unwrap_or_default().display()));
    let write = || {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let mut file = File::create(&temporary)?;
        file.write_all(content.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)
    };
    write().map_err(|error| {
        let _ = fs::remove_file(&temporary);
        format!("cannot write {}: {error}", path.display())
    })
}
