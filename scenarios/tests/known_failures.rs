//! Campaigns of a protocol with bugs that somebody already knows: `--known` and `--without`.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::Value;

/// A campaign that fails in several ways: the Go program has many bugs.
const FAILING: &str = "fuzz --subject kvstore-go --count 30 --no-shrink";

fn raft_sim(line: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(line.split_whitespace()).env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS");
    command.output().expect("the command starts")
}

fn text(output: &Output) -> &str {
    std::str::from_utf8(&output.stdout).expect("text")
}

fn json(line: &str) -> Value {
    serde_json::from_slice(&raft_sim(&format!("{line} --json")).stdout).expect("one JSON document")
}

/// The signatures of a campaign's failures, one for each failing run.
fn signatures(document: &Value) -> Vec<String> {
    let failures = document["failures"].as_array().expect("a list");
    failures.iter().map(|failure| failure["signature"].as_str().expect("a signature").to_owned()).collect()
}

fn file(name: &str, content: &str) -> PathBuf {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    fs::write(&path, content).expect("the test's folder can be written to");
    path
}

#[test]
fn a_campaign_whose_failures_are_all_known_succeeds() {
    let failed = raft_sim(FAILING);
    assert_eq!(failed.status.code(), Some(1));
    // The list at the end of the output is a file for --known as it is, also if an editor adds a mark and CRLF.
    let (_, list) = text(&failed).split_once("Distinct failures").expect("the list");
    let list = list.lines().skip(1).take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\r\n");
    let known = file("all.txt", &format!("\u{feff}# Seen before\r\n{list}\r\n"));
    let passed = raft_sim(&format!("{FAILING} --known {}", known.display()));
    assert_eq!(passed.status.code(), Some(0), "{}", text(&passed));
    assert!(text(&passed).contains("ended in a known failure"), "{}", text(&passed));
    let document = json(&format!("{FAILING} --known {}", known.display()));
    assert_eq!(
        (signatures(&document).len(), &document["known_failures"]),
        (0, &json(FAILING)["failures"].as_array().expect("a list").len().into())
    );
}

#[test]
fn a_failure_that_is_not_known_still_fails_the_campaign() {
    let all = signatures(&json(FAILING));
    let known = file("first.txt", &all[0]);
    let run = format!("{FAILING} --known {}", known.display());
    assert_eq!(raft_sim(&run).status.code(), Some(1));
    let others: Vec<String> = all.iter().filter(|signature| **signature != all[0]).cloned().collect();
    assert!(!others.is_empty() && signatures(&json(&run)) == others);
}

#[test]
fn the_folder_of_a_campaign_names_its_failures_for_the_next_one() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("known-campaign");
    assert_eq!(raft_sim(&format!("{FAILING} --out {}", folder.display())).status.code(), Some(1));
    assert_eq!(raft_sim(&format!("{FAILING} --known {}", folder.display())).status.code(), Some(0));
}

#[test]
fn a_file_that_lists_no_failures_is_refused_with_its_line() {
    let wrong = file("wrong.txt", "# Seen before\nit broke\n");
    let refused = raft_sim(&format!("{FAILING} --known {}", wrong.display()));
    let complaint = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!((refused.status.code(), complaint.lines().count()), (Some(2), 1), "{complaint}");
    assert!(complaint.contains("wrong.txt: line 2"), "{complaint}");
}

#[test]
fn a_checker_that_is_switched_off_reports_nothing_and_the_run_goes_on() {
    let failure = &json(FAILING)["failures"][0];
    let (seed, checker) = (failure["seed"].as_u64().expect("a seed"), failure["checker"].as_str().expect("a checker"));
    let run = format!("replay {seed} --subject kvstore-go");
    let later = json(&format!("{run} --without {checker}"));
    assert_ne!(later["failure"]["checker"], failure["checker"]);
    assert!(later["events"].as_u64() > json(&run)["events"].as_u64());
    let refused = raft_sim(&format!("{run} --without nothing"));
    let complaint = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert!(refused.status.code() == Some(2) && complaint.contains("nothing"), "{complaint}");
}

#[test]
fn a_failure_that_was_fixed_is_not_known_any_more() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("known-fixed");
    // The edit below would outlast the next campaign.
    let _ = fs::remove_dir_all(&folder);
    assert_eq!(raft_sim(&format!("{FAILING} --out {}", folder.display())).status.code(), Some(1));
    let path = folder.join("campaign.json");
    let campaign = fs::read_to_string(&path).expect("a campaign");
    fs::write(&path, campaign.replace("\"new\"", "\"fixed\"")).expect("a file");
    let regressed = raft_sim(&format!("{FAILING} --known {0} --against {0}", folder.display()));
    assert!(regressed.status.code() == Some(1) && text(&regressed).contains("regressed"), "{}", text(&regressed));
}

#[test]
fn the_next_folder_lists_known_failures_too_and_calls_none_of_them_fixed() {
    let first = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("known-first");
    let next = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("known-next");
    raft_sim(&format!("{FAILING} --out {}", first.display()));
    let line = format!("{FAILING} --known {0} --against {0} --out {1}", first.display(), next.display());
    let output = raft_sim(&line);
    assert!(output.status.code() == Some(0) && !text(&output).contains("fixed"), "{}", text(&output));
    assert_eq!(raft_sim(&format!("{FAILING} --known {}", next.display())).status.code(), Some(0));
}
