//! A test still plays the failures that a release has remembered for it.

#[path = "../../../tests/stored/files.rs"]
mod files;

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use sim::Nemesis;
use sim::raft::scenario;

use super::Server;
use super::bug::ALL;

/// The variable that names the bug of [`users_test`]. Each stored tape has the name of its bug.
const BUG: &str = "STORED_BUG";

#[test]
#[ignore = "the test below runs it"]
fn users_test() {
    let Some(name) = env::var_os(BUG) else { return };
    let bug = ALL.iter().position(|bug| name == *format!("{bug:?}")).expect("the name of a bug");
    sim::check(&scenario::<Server>(Nemesis::raft(), bug), 1);
}

#[test]
fn remembered_tapes_are_played_and_find_their_bugs() {
    for tape in files::of_kind("remembered") {
        let users_crate = Path::new(env!("CARGO_TARGET_TMPDIR")).join("stored-remembered");
        let folder = users_crate.join("raft-sim-failures/main/full_raft-stored-users_test");
        let _ = fs::remove_dir_all(&users_crate);
        fs::create_dir_all(&folder).expect("a folder");
        fs::copy(&tape, folder.join("of-a-release.json")).expect("a copy");

        let mut test = Command::new(env::current_exe().expect("this program"));
        test.args(["--exact", "full_raft::stored::users_test", "--ignored"]);
        test.env_clear().env(BUG, tape.file_stem().expect("a name"));
        test.env("CARGO_MANIFEST_DIR", &users_crate).env("RAFT_SIM_ARTIFACTS", users_crate.join("target"));
        let output = test.output().expect("it runs");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        // The report of a failure names the file only if its run has failed again.
        assert!(!output.status.success() && text.contains("of-a-release.json"), "{}: {text}", tape.display());
    }
}
