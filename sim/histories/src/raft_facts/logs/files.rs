//! Lists the files in folders.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use walkdir::{DirEntry, WalkDir};

use super::rotation::joined;
use sim_engine::base::visible;

pub(super) struct File {
    pub(super) path: PathBuf,
    /// For reports.
    pub(super) name: Arc<str>,
    /// True if it was found in a folder, so that it may be no log.
    pub(super) is_found: bool,
}

/// A file and its rotated parts, from the oldest to the newest.
pub(super) struct Log {
    pub(super) parts: Vec<File>,
}

impl Log {
    pub(super) fn name(&self) -> &str {
        self.parts.last().map_or("", |file| &file.name)
    }
}

impl File {
    pub(super) fn new(path: PathBuf, is_found: bool) -> Self {
        let name =
            if path == Path::new("-") { "standard input".into() } else { visible(&path.to_string_lossy()).into() };
        Self { path, name, is_found }
    }
}

/// Also returns the links in folders that lead to nothing that is read, each with the reason.
pub(super) fn list(paths: &[PathBuf]) -> Result<(Vec<Log>, Vec<String>), String> {
    let (mut files, mut links, mut seen) = (Vec::new(), Vec::new(), BTreeSet::new());
    for path in paths {
        let mut found = Vec::new();
        match path.is_dir() && path != Path::new("-") {
            true => add_files_in(path, &mut found, &mut links)?,
            false => found.push(File::new(path.clone(), false)),
        }
        if found.is_empty() {
            return Err(format!("{}: the folder has no file", File::new(path.clone(), false).name));
        }
        for file in found {
            match seen.insert(file.path.canonicalize().unwrap_or_else(|_| file.path.clone())) {
                true => files.push(file),
                false if file.is_found => {}
                false => return Err(format!("{}: it is named twice", file.name)),
            }
        }
    }
    let named: Vec<PathBuf> = paths.iter().filter_map(|path| path.canonicalize().ok()).collect();
    let unread = |link: File| match link.path.canonicalize() {
        Ok(target) if !target.is_dir() || named.iter().any(|path| target.starts_with(path)) => None,
        Ok(_) => Some(format!("{} (it is a link to a folder; name it too)", link.name)),
        Err(_) => Some(format!("{} (it is a link to nothing)", link.name)),
    };
    Ok((joined(files), links.into_iter().filter_map(unread).collect()))
}

/// Leaves out hidden files, and Jepsen's binary record of a test. Links that lead to no file go to `links`.
fn add_files_in(folder: &Path, all: &mut Vec<File>, links: &mut Vec<File>) -> Result<(), String> {
    let is_visible = |entry: &DirEntry| !entry.file_name().as_encoded_bytes().starts_with(b".");
    for entry in WalkDir::new(folder).min_depth(1).sort_by_file_name().into_iter().filter_entry(is_visible) {
        match entry.map_err(|error| visible(&error.to_string()))?.into_path() {
            path if path.extension().is_some_and(|extension| extension == "jepsen") => {}
            path if path.is_file() => all.push(File::new(path, true)),
            path if path.is_symlink() => links.push(File::new(path, true)),
            _ => {}
        }
    }
    Ok(())
}
