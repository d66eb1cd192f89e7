//! Writes files atomically, so that a kill or a power failure never leaves a partial file.

use std::fmt::Display;
use std::path::Path;

use crate::support::outputs;

/// Returns a function that makes an error message about `path`.
pub(super) fn at<E: Display>(path: &Path) -> impl Fn(E) -> String {
    move |error| format!("{}: {error}", path.display())
}

/// Replaces the file at `path`. A reader finds the old content or the new one. Creates the folder if necessary.
pub(super) fn replace(path: &Path, content: &str) -> Result<(), String> {
    outputs::replace(path, content).map_err(|error| format!("cannot write {}: {error}", path.display()))
}
