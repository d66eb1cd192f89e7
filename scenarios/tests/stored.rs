//! The command opens the histories, campaign folders and shards in `tests/stored`.

#[path = "../../tests/stored/campaigns.rs"]
mod campaigns;
#[path = "../../tests/stored/files.rs"]
mod files;

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use self::campaigns::{copies, document, list, pretend_other_plans, run};
use crate::shell::words;

const OF_SERVERS: bool = false;

fn can_run() -> bool {
    true
}

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(arguments).env_clear();
    command
}

/// A copy of two shards, each with a failure of its own.
fn failing_shards() -> PathBuf {
    copies("shards").into_iter().find(|folder| folder.ends_with("56930f9f/shards/failing")).expect("it is stored")
}

#[test]
fn shards_of_other_plans_are_not_merged_with_each_other() {
    let here = failing_shards();
    pretend_other_plans(&here.join("out/shard-1-of-2"));
    let output = run(&here, "merge out");
    assert_eq!(output.status.code(), Some(2));
    assert!(words(&output.stderr).contains("it has other plans"), "{output:?}");
}

#[test]
fn a_failure_of_other_plans_names_its_program_and_is_never_called_fixed() {
    let here = failing_shards();
    pretend_other_plans(&here);
    let output = run(&here, "merge out --out report");
    assert_eq!(output.status.code(), Some(1));
    assert!(words(&output.stdout).contains("41294 ms, with the program of the shards: "), "{output:?}");
    // A run of one node cannot have two leaders.
    let found = document(&here, "fuzz --subject kvstore-go --nodes 1 --count 1 --no-shrink --against report");
    let earlier = list(&found["ways"]).iter().find(|way| way["checker"] == "election_safety").expect("it is listed");
    assert_eq!(earlier["state"], "inconclusive", "{found}");
}

fn numbers(text: &str) -> Vec<&str> {
    text.split(|letter: char| !letter.is_ascii_digit()).filter(|part| !part.is_empty()).collect()
}

/// Each line of `NAME.expected` has the options of `check`, the verdict, the anomalies and the last line of the report.
#[test]
fn stored_histories_have_their_verdicts_and_counts() {
    for file in files::of_kind("histories") {
        let (folder, name) = (file.parent().expect("a folder"), file.file_name().expect("a name").display());
        let lines = fs::read_to_string(file.with_extension("expected")).unwrap_or_default();
        assert!(!lines.is_empty(), "{name} needs a file with what is expected");
        for line in lines.lines() {
            let [options, verdict, anomalies, counts] = line.split(" | ").collect::<Vec<_>>()[..] else {
                panic!("{name}: {line}")
            };
            let found = document(folder, &format!("check {name} {options}"));
            let last_line = found["report"].as_str().and_then(|report| report.lines().last()).expect("a report");
            assert_eq!(found["verdict"], verdict, "{name} {options}");
            assert_eq!(found["anomalies"], anomalies.parse::<Value>().expect("JSON"), "{name} {options}");
            assert_eq!(numbers(last_line), numbers(counts), "{name} {options}: {last_line}");
        }
    }
}
