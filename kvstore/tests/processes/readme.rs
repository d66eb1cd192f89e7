//! The first commands of the README, pasted as they are printed there.

use std::fs;
use std::io::{self, Write};
use std::process::{Command, Stdio};

use super::ports::Ports;

#[test]
fn the_first_commands_of_the_readme_work_when_they_are_pasted() {
    if Command::new("redis-cli").arg("--version").stdout(Stdio::null()).status().is_err() {
        // Not by `eprintln!`, which only a failing test shows.
        let _ = writeln!(io::stderr(), "SKIPPED the test of the README's first commands: redis-cli is not installed");
        return;
    }
    let temporary = tempfile::tempdir().expect("a directory");
    let directory = temporary.path();
    fs::create_dir_all(directory.join("kvstore/examples")).expect("a directory");
    fs::create_dir_all(directory.join("bin")).expect("a directory");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_kvstore"), directory.join("bin/kvstore")).expect("a link");

    let readme = include_str!("../../README.md");
    let block = readme.split("```").nth(1).and_then(|block| block.strip_prefix("text\n")).expect("commands");
    let (installs, commands) = block.split_once('\n').expect("several lines");
    assert!(installs.starts_with("cargo install"), "{installs}");
    let (mut peers, mut commands) = (include_str!("../../examples/peers.json").to_owned(), commands.to_owned());
    for printed in 8_002..=8_006 {
        let ports = Ports::free();
        peers = peers.replace(&format!(":{printed}\""), &format!(":{}\"", ports.peers));
        commands = commands.replace(&format!("-p {}", printed + 1_000), &format!("-p {}", ports.clients));
    }
    fs::write(directory.join("kvstore/examples/peers.json"), peers).expect("a file");
    fs::write(directory.join("kvstore/examples/raft_conf.json"), include_str!("../../examples/raft_conf.json"))
        .expect("a file");
    // Each server must be a job of its own, so that the end of the script ends it.
    let script = format!("trap 'kill $(jobs -p); wait' EXIT\nPATH=$PWD/bin:$PATH\n{commands}");
    let output = Command::new("bash").args(["-c", &script]).current_dir(directory).output().expect("bash");
    let said = String::from_utf8_lossy(&output.stdout);
    for expected in ["OK", "Done"] {
        let log = String::from_utf8_lossy(&output.stderr);
        assert!(said.lines().any(|line| line == expected), "no {expected}: {said}\n{commands}\n{log}");
    }
}
