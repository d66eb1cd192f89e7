//! Finds the tapes in the folders that the user names.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::analysis::shrink::folder::{DISKS, ORIGINAL_TAPE, TAPE};
use crate::command_line::files::at;
use crate::stored::tape::MAX_BYTES;
use crate::support::text_file;
use sim_engine::base::sort_by_key;

/// The files among `paths`, and the tapes in and below the folders among them.
///
/// # Errors
/// If a folder cannot be read, or has no tape.
pub(in crate::command_line) fn tapes_in(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut tapes = Vec::new();
    for path in paths {
        let before = tapes.len();
        if path.is_dir() {
            add_folder(path, &mut Vec::new(), &mut tapes)?;
        } else {
            tapes.push(path.clone());
        }
        if tapes.len() == before {
            return Err(format!("{}: there is no tape in this folder, so nothing would be tested", path.display()));
        }
    }
    Ok(tapes)
}

fn add_folder(folder: &Path, visited: &mut Vec<PathBuf>, tapes: &mut Vec<PathBuf>) -> Result<(), String> {
    // Links may form a loop.
    let real = folder.canonicalize().map_err(at(folder))?;
    if visited.contains(&real) {
        return Ok(());
    }
    visited.push(real);
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder).map_err(at(folder))? {
        paths.push(entry.map_err(at(folder))?.path());
    }
    sort_by_key(&mut paths, Clone::clone);
    // In the folder of a failing run, the shrunk tape stands for the original one, if both have the same failure.
    if let Some(shrunk) = read_json(&folder.join(TAPE)) {
        let is_same = |path: &Path| read_json(path).is_some_and(|original| original["expects"] == shrunk["expects"]);
        paths.retain(|path| !(path.ends_with(DISKS) || path.ends_with(ORIGINAL_TAPE) && is_same(path)));
    }
    for path in paths {
        if path.is_dir() {
            add_folder(&path, visited, tapes)?;
        } else if is_json(&path) && !is_other_json(&path) {
            tapes.push(path);
        }
    }
    Ok(())
}

/// False for a damaged file, which must be reported: it may be a tape.
fn is_other_json(file: &Path) -> bool {
    read_json(file).is_some_and(|json| json.get("expects").or(json.get("plan")).is_none())
}

pub(super) fn is_json(file: &Path) -> bool {
    file.extension().is_some_and(|end| end.eq_ignore_ascii_case("json"))
}

fn read_json(file: &Path) -> Option<Value> {
    serde_json::from_str(&text_file::read_at_most(file, MAX_BYTES).ok()?).ok()
}
