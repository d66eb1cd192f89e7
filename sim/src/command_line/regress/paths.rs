//! Finds the tapes in the folders that the user names.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::base::{sort_by_key, text_file};
use crate::command_line::files::at;
use crate::shrink::folder::{DISKS, ORIGINAL_TAPE, TAPE};
use crate::tape::MOST_BYTES;

/// The files among `paths`, and the tapes in and below the folders among them.
///
/// # Errors
/// If a folder cannot be read, or has no tape.
pub(in crate::command_line) fn tapes_in(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut tapes = Vec::new();
    for path in paths {
        let before = tapes.len();
        if path.is_dir() {
            add_folder(path, &mut tapes)?;
        } else {
            tapes.push(path.clone());
        }
        if tapes.len() == before {
            return Err(format!("{}: there is no tape in this folder, so nothing would be tested", path.display()));
        }
    }
    Ok(tapes)
}

fn add_folder(folder: &Path, tapes: &mut Vec<PathBuf>) -> Result<(), String> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        paths.push(entry.map_err(at(folder))?.path());
    }
    sort_by_key(&mut paths, Clone::clone);
    // In the folder of a failing run, the shrunk tape stands for the original one.
    if folder.join(TAPE).exists() {
        paths.retain(|path| !path.ends_with(ORIGINAL_TAPE) && !path.ends_with(DISKS));
    }
    for path in paths {
        if path.is_dir() && !path.is_symlink() {
            add_folder(&path, tapes)?;
        } else if path.extension().is_some_and(|end| end.eq_ignore_ascii_case("json")) && !is_other_json(&path) {
            tapes.push(path);
        }
    }
    Ok(())
}

/// False for a damaged file, which must be reported: it may be a tape.
fn is_other_json(file: &Path) -> bool {
    let text = text_file::read_at_most(file, MOST_BYTES).unwrap_or_default();
    serde_json::from_str::<Value>(&text).is_ok_and(|json| json.get("expects").or(json.get("plan")).is_none())
}
