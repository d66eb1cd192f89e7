//! Errors about files.

use std::fmt::Display;
use std::path::Path;

/// Returns a function that makes an error message about `path`.
pub(super) fn at<E: Display>(path: &Path) -> impl Fn(E) -> String {
    move |error| format!("{}: {error}", path.display())
}
