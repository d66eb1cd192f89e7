//! The part of the build scripts of `kvstore` and `raft-sim` that finds the text for `--version`.

use std::path::Path;
use std::process::Command;

/// Sets `FULL_VERSION` for the compiler: the version, and the commit if `wants_commit` and if it is known.
pub(crate) fn set(wants_commit: bool) {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = wants_commit.then(commit).flatten().map_or(String::new(), |commit| format!(" ({commit})"));
    println!("cargo::rustc-env=FULL_VERSION={}{commit}", env!("CARGO_PKG_VERSION"));
}

/// `.ci/release` writes the file `COMMIT`. In a clone, this is the commit that is checked out, despite any edits.
fn commit() -> Option<String> {
    if let Ok(commit) = std::fs::read_to_string("COMMIT") {
        return Some(commit.trim().to_owned());
    }
    // An exported copy may lie inside another repository.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    let moves_of_head = git(&["rev-parse", "--git-path", "logs/HEAD"]).filter(|path| Path::new(path).exists());
    moves_of_head.inspect(|path| println!("cargo::rerun-if-changed={path}"));
    git(&["rev-parse", "--short=12", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
