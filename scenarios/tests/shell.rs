//! Runs the program from a shell, in a folder of its own.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

pub(crate) fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

/// Runs a line of a shell in `here`, in which `raft-sim` stands for the program.
pub(crate) fn shell(here: &Path, line: &str) -> Output {
    let line = line.replace("raft-sim", &format!("'{}'", env!("CARGO_BIN_EXE_scenarios")));
    let mut command = Command::new("bash");
    command.args(["-o", "pipefail", "-c", &line]).current_dir(here);
    for name in ["RAFT_SIM_SEED", "RAFT_SIM_SEEDS", "RAFT_SIM_ARTIFACTS", "CARGO_MANIFEST_DIR"] {
        command.env_remove(name);
    }
    command.output().expect("a shell")
}

pub(crate) fn words(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
