//! Every command that `main` has for free works, and each command that it prints works as it is printed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const PROTOCOL: &str = env!("CARGO_BIN_EXE_own-protocol");
/// The protocol with the mistake.
const HASTY: &str = env!("CARGO_BIN_EXE_hasty");

fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn run(program: &str, line: &str, here: &Path) -> (Option<i32>, String) {
    // With this variable, the program would name `cargo run` in the commands that it prints.
    let mut command = Command::new(program);
    command.args(line.split_whitespace()).env_remove("CARGO_MANIFEST_DIR").current_dir(here);
    let Output { status, stdout, stderr } = command.output().expect("it starts");
    (status.code(), String::from_utf8_lossy(&stdout).into_owned() + &String::from_utf8_lossy(&stderr))
}

#[test]
fn a_clean_campaign_says_which_checkers_judged_and_what_the_others_need() {
    let here = folder("clean");
    let (code, text) = run(PROTOCOL, "fuzz --count 100", &here);
    assert!(code == Some(0) && text.contains("Nothing was violated"), "{text}");
    assert!(text.contains("checkers were active") && text.contains("Subject::access and outcome"), "{text}");
    assert!(!text.contains("observe") && !text.contains("elections"), "it is no Raft: {text}");
    for line in ["replay 7", "explain 7", "list", "explore --depth 4"] {
        let (code, text) = run(PROTOCOL, line, &here);
        assert_eq!(code, Some(0), "{line}: {text}");
    }
}

#[test]
fn the_commands_that_a_failing_campaign_prints_work_as_they_are_printed() {
    let here = folder("failing");
    let (code, text) = run(HASTY, "fuzz --count 300", &here);
    assert!(code == Some(1) && text.contains("decided (safety)"), "{text}");
    let replays: Vec<&str> =
        text.lines().filter_map(|line| line.split_once(HASTY)).map(|(_, line)| line.trim()).collect();
    assert!(replays.len() > 1, "{text}");
    for line in replays {
        // The last one stands for all folders.
        let line = line.replace("FOLDER", &first_folder(&here));
        let (code, text) = run(HASTY, &line, &here);
        assert!(code == Some(1) && text.contains("FAILED"), "{line}: {text}");
        let next = text.lines().filter_map(|line| line.split_once(HASTY)).map(|(_, line)| line.trim().to_owned());
        for line in next.collect::<Vec<_>>() {
            let (code, text) = run(HASTY, &line, &here);
            assert_eq!(code, Some(1), "{line}: {text}");
        }
    }
    let report = fs::read_to_string(here.join(first_folder(&here)).join("report.txt")).expect("a report");
    assert!(report.lines().all(|line| line.len() < 300), "{report}");
    // People share the report, so it names the program by a relative path.
    let command = report.lines().find_map(|line| line.strip_prefix("shrunk ")).expect("a command");
    let Output { stdout, .. } =
        Command::new("sh").args(["-c", command]).current_dir(&here).output().expect("it starts");
    assert!(String::from_utf8_lossy(&stdout).contains("FAILED") && !report.contains(HASTY), "{report}");
}

/// The folder of the first failing run, as the program names it.
fn first_folder(here: &Path) -> String {
    let mut folders = fs::read_dir(here.join("target/raft-sim")).expect("a folder of failing runs");
    let folder = folders.next().expect("a failing run").expect("a folder");
    format!("target/raft-sim/{}", folder.file_name().to_string_lossy())
}
