//! Lists the files in folders, and finds those that are rotated parts of one log.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use regex_lite::Regex;
use walkdir::{DirEntry, WalkDir};

use sim_engine::base::{sorting, visible};

/// A date, perhaps with a time, as logrotate, lumberjack and the kubelet add it.
const DATE: &str = r"[-._]20\d\d-?[01]\d-?[0-3]\d(?:[-T_]?\d\d(?:[-:.]?\d\d){0,2}(?:\.\d{3})?)?";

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
    fn new(path: PathBuf, is_found: bool) -> Self {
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

/// A file is a rotated part of another if its name has a further date or number. `.gz` does not count.
fn joined(files: Vec<File>) -> Vec<Log> {
    let date = Regex::new(DATE).expect("the pattern is valid");
    let unpacked = |file: &File| file.name.strip_suffix(".gz").unwrap_or(&file.name).to_owned();
    let mut names = BTreeSet::new();
    names.extend(files.iter().map(unpacked));
    let (mut places, mut logs) = (BTreeMap::new(), Vec::new());
    for file in files {
        let name = unpacked(&file);
        let last_part = name.rfind(['/', '\\']).unwrap_or(0);
        let dated = date.find_at(&name, last_part).map(|it| ([&name[..it.start()], &name[it.end()..]].concat(), 0));
        let numbered = name.rsplit_once('.').and_then(|(stem, end)| Some((stem.to_owned(), !end.parse::<u32>().ok()?)));
        let rotated = dated.into_iter().chain(numbered).find(|(newest, _)| names.contains(newest));
        // Dates rise and numbers fall towards the newest part.
        let (newest, rank) = rotated.map_or((name, u64::MAX), |(newest, rank)| (newest, rank.into()));
        let place = *places.entry(newest).or_insert(logs.len());
        logs.resize_with(logs.len().max(place + 1), Vec::new);
        logs[place].push((rank, file));
    }
    let sorted = |mut parts: Vec<(u64, File)>| {
        sorting::sort_by_key(&mut parts, |(rank, file)| (*rank, !file.name.ends_with(".gz"), Arc::clone(&file.name)));
        Log { parts: parts.into_iter().map(|(_, file)| file).collect() }
    };
    logs.into_iter().map(sorted).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_parts_are_one_log_from_the_oldest_on() {
        for (names, logs) in [
            ("a.log a.log.1 a.log.10.gz a.log.2.gz b.log", "a.log.10.gz a.log.2.gz a.log.1 a.log; b.log"),
            ("a.log a.log.gz a.log-20270104 a.log-20261231.gz", "a.log-20261231.gz a.log-20270104 a.log.gz a.log"),
            ("a.log a-2027-01-04T10-00-00.000.log", "a-2027-01-04T10-00-00.000.log a.log"),
            ("0.log 0.log.20270104-120000.gz", "0.log.20270104-120000.gz 0.log"),
            ("node.1 node.2 a-20270104.log a-20270105.log", "node.1; node.2; a-20270104.log; a-20270105.log"),
            ("x-20270104/a.log x/a.log", "x-20270104/a.log; x/a.log"),
        ] {
            let all = joined(names.split(' ').map(|name| File::new(name.into(), false)).collect());
            let shown = |log: &Log| log.parts.iter().map(|file| &*file.name).collect::<Vec<_>>().join(" ");
            assert_eq!(all.iter().map(shown).collect::<Vec<_>>().join("; "), logs);
        }
    }
}
