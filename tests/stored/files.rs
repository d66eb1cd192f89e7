//! Finds the stored files. The tests of several packages include this file.

use std::fs;
use std::path::{Path, PathBuf};

/// The folder `tests/stored`.
pub(crate) fn root() -> PathBuf {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().map(|folder| folder.join("tests/stored"));
    folders.find(|folder| folder.join("files.rs").exists()).expect("the tests run in a clone of the repository")
}

/// The files and folders in `folder`, in the order of their names. Empty if it does not exist.
pub(crate) fn entries(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.expect("an entry").path()).collect();
    paths.sort();
    paths
}

/// What the folders `COMMIT/KIND` of all releases contain, without the files `NAME.expected`.
pub(crate) fn of_kind(kind: &str) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = entries(&root()).iter().flat_map(|release| entries(&release.join(kind))).collect();
    paths.retain(|path| path.extension().is_none_or(|end| end != "expected"));
    assert!(!paths.is_empty(), "no release has {kind}");
    paths
}
