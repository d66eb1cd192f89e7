//! Tells a later command whether somebody has edited a file. A hidden file in each folder of results has the checksums.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;
use std::sync::Mutex;

use super::text_file;
use super::whole::{Draft, behind_links, write};
use sim_engine::base::Fingerprint;

/// Each line has a file name and its checksum. While a file is replaced, it has two lines.
pub(crate) const FILE: &str = ".raft-sim-checksums";

/// [`write`] or [`replace`](super::whole::replace).
type Write = fn(&Path, &str) -> io::Result<()>;

/// The checksum of a file with this text.
#[must_use]
pub fn checksum(text: &str) -> u64 {
    Fingerprint::of(text)
}

/// True if the file or folder at `path` is as a command has written it.
pub(crate) fn is_unchanged(path: &Path) -> bool {
    let now = || if path.is_dir() { Some(of_tree(path)) } else { text_file::read(path).ok().map(|it| checksum(&it)) };
    let listed = listed(path);
    !listed.is_empty() && now().is_some_and(|now| listed.contains(&now))
}

/// True if `path` has a checksum, whether or not that still fits.
#[cfg(feature = "command-line")]
pub(crate) fn is_listed(path: &Path) -> bool {
    !listed(path).is_empty()
}

/// Writes a file and its checksum. An error names the file.
pub(crate) fn write_with(write: Write, file: &Path, text: &str) -> Result<(), String> {
    update(file, checksum(text), &mut || write(file, text)).map_err(|error| format!("{}: {error}", file.display()))
}

/// Replaces a file with a `text` that was made from its content. If that was edited, the file still counts as edited.
#[cfg(feature = "command-line")]
pub(crate) fn amend(file: &Path, text: &str) -> Result<(), String> {
    let (real, replace) = (behind_links(file), super::whole::replace);
    match is_unchanged(&real) {
        true => write_with(replace, &real, text),
        false => replace(file, text).map_err(|error| format!("{}: {error}", file.display())),
    }
}

/// Replaces `folder` with the one that `fill` writes, and writes its checksum.
pub(crate) fn write_tree(folder: &Path, fill: &mut dyn FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
    let (new, old) = (Draft::of(folder)?, Draft::of(folder)?);
    fill(new.path())?;
    let (checksum, mut new) = (of_tree(new.path()), Some(new));
    update(folder, checksum, &mut || {
        if folder.exists() {
            fs::rename(behind_links(folder), old.path())?;
        }
        new.take().map_or(Ok(()), Draft::publish)
    })
}

/// While `write` runs, the old and the new checksum both count. So however it ends, only an edit looks like one.
fn update(path: &Path, checksum: u64, write: &mut dyn FnMut() -> io::Result<()>) -> io::Result<()> {
    let mut both = listed(path);
    if !both.contains(&checksum) {
        both.push(checksum);
        list(path, &both)?;
    }
    write()?;
    if both.len() > 1 {
        // The file is written, and an old checksum that stays does no harm.
        let _ = list(path, &[checksum]);
    }
    Ok(())
}

/// The text of the list beside `path`, and the beginning of its lines about `path`.
fn read(path: &Path) -> (String, String) {
    let start = format!("{} ", path.file_name().unwrap_or_default().display());
    (text_file::read(&path.with_file_name(FILE)).unwrap_or_default(), start)
}

fn listed(path: &Path) -> Vec<u64> {
    let (all, start) = read(path);
    all.lines().filter_map(|line| line.strip_prefix(&start)?.parse().ok()).collect()
}

fn list(path: &Path, checksums: &[u64]) -> io::Result<()> {
    // The tests of one process share a folder.
    static WRITING: Mutex<()> = Mutex::new(());
    let _alone = WRITING.lock();
    let (all, start) = read(path);
    let others = all.lines().filter(|line| !line.starts_with(&start)).map(|line| format!("{line}\n"));
    let text: String = others.chain(checksums.iter().map(|checksum| format!("{start}{checksum}\n"))).collect();
    write(&path.with_file_name(FILE), &text)
}

/// The checksum of all files below `folder`. Servers preallocate huge files, so the time of the last change stands for
/// the end of a long one.
fn of_tree(folder: &Path) -> u64 {
    const BEGINNING_BYTES: u64 = 1 << 20;
    let of_entry = |entry: fs::DirEntry| {
        let mut beginning = Vec::new();
        let content = match entry.metadata() {
            Ok(found) if found.is_dir() => of_tree(&entry.path()),
            Ok(found) if found.is_file() => {
                let _ =
                    File::open(entry.path()).and_then(|file| file.take(BEGINNING_BYTES).read_to_end(&mut beginning));
                Fingerprint::of((found.len(), found.modified().ok().filter(|_| found.len() > BEGINNING_BYTES)))
            }
            _ => 0,
        };
        Fingerprint::of((entry.file_name(), content, beginning))
    };
    fs::read_dir(folder).into_iter().flatten().flatten().map(of_entry).fold(0, u64::wrapping_add)
}
