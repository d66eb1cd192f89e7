//! An empty server remembers that a peer has refused it.
//!
//! A supervisor starts such servers again and again. Without the note, one whose peers file names only itself would
//! begin a new cluster as soon as that peer is down.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use tracing::warn;

use crate::storage::private;

const FILE: &str = "refused";

/// Notes why the server stops. The first reason stays.
pub(super) fn store(directory: &Path, reason: &str) {
    let path = directory.join(FILE);
    let write = |mut file: File| file.write_all(reason.as_bytes()).and_then(|()| file.sync_all());
    if !path.exists()
        && let Err(error) = private::create(&path).and_then(write).and_then(|()| File::open(directory)?.sync_all())
    {
        warn!(%error, "cannot store {}", path.display());
    }
}

/// Why the server must stop again, unless it finds a leader.
pub(super) fn load(directory: &Path) -> Option<String> {
    let path = directory.join(FILE);
    let reason = fs::read_to_string(&path).ok()?;
    Some(format!(
        "an earlier start was refused: {reason}. To begin a new cluster all the same, delete {}",
        path.display()
    ))
}

/// The server has found its cluster.
pub(super) fn remove(directory: &Path) {
    // Usually there is none. One that stays does no harm, since only empty servers read it.
    let _ = fs::remove_file(directory.join(FILE));
}
