//! Runs `raft-sim` with tapes and with the folders of campaigns.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::{Value, json};

/// A tape of the workspace. The bug that it was recorded with is not in the code, so the run is clean.
const KEPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/tapes/E3-counts-replies.json");

fn raft_sim(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_scenarios"));
    command.args(arguments).env_remove("RAFT_SIM_SEED").env_remove("RAFT_SIM_SEEDS");
    command.output().expect("the command starts")
}

/// Runs a command that must fail with exit code 2, print nothing on stdout and one line on stderr. Returns that line.
fn complaint(arguments: &[&str]) -> String {
    let output = raft_sim(arguments);
    let text = String::from_utf8(output.stderr).expect("text");
    assert_eq!((output.status.code(), output.stdout.len()), (Some(2), 0), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
    text
}

/// A path in the folder for temporary files.
fn place(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name)
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

/// The tape `json` with another value at `pointer`.
fn edited(json: &str, pointer: &str, value: impl Into<Value>) -> String {
    let mut tape: Value = serde_json::from_str(json).expect("JSON");
    *tape.pointer_mut(pointer).expect("a value") = value.into();
    tape.to_string()
}

#[test]
fn huge_files_and_huge_numbers_of_heartbeats_are_refused() {
    let path = place("huge.json");
    fs::File::create(&path).and_then(|file| file.set_len(200_000_000)).expect("the test's folder can be written to");
    for arguments in [["replay", "--tape", text(&path)], ["fuzz", "--conf", text(&path)]] {
        assert!(complaint(&arguments).contains("too large"));
    }
    fs::write(&path, r#"{"EToutStart":1800000,"EToutEnd":3600000,"HTout":1}"#).expect("it was written before");
    assert!(complaint(&["fuzz", "--conf", text(&path)]).contains("3600000 heartbeats"));
}

#[test]
fn replay_tells_of_a_tape_that_passes_by_accident() {
    let (folder, path) = (place("accident"), place("accident.json"));
    let is_shrunk = |seed: &u64| {
        raft_sim(&["shrink", &seed.to_string(), "--subject", "kvstore-go", "--out", text(&folder)]).status.code()
            == Some(1)
    };
    (0..20).find(is_shrunk).expect("most seeds fail");
    let test = fs::read_to_string(folder.join("test.rs")).expect("a test");
    assert!(test.contains("check_tape::<scenarios::subjects::kvstore_go::KvstoreGo>"), "{test}");
    let tape = fs::read_to_string(folder.join("tape.json")).expect("a tape");
    let report: Value = serde_json::from_slice(&fs::read(folder.join("report.json")).expect("a report")).expect("JSON");
    let before_ns = report["failure"]["virtual_ms"].as_u64().expect("a time") * 1_000_000 - 1;
    let tape = tape.replace("\"decisions\": {", "\"decisions\": {\"disk n1 #99\": 1,");
    fs::write(&path, edited(&tape, "/plan/duration_ns", before_ns)).expect("the test's folder can be written to");
    let output = raft_sim(&["replay", "--tape", text(&path)]);
    let (out, warnings) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(out.contains("the bug has only moved") && !out.contains("Nothing was violated"), "{out}{warnings}");
    assert!(warnings.contains("a nearby run fails") && warnings.contains("no longer fits"), "{warnings}");
    assert_eq!(output.status.code(), Some(0));
}

#[test]
fn a_bad_tape_is_reported_in_one_line_with_its_field() {
    let good = fs::read_to_string(KEPT).expect("a tape");
    let with = |from: &str, to: &str| {
        assert!(good.contains(from), "{from}");
        good.replacen(from, to, 1)
    };
    let bad = [
        ("truncated", good[..good.len() / 2].to_owned(), "EOF"),
        ("empty", String::new(), "EOF"),
        ("version", with("\"version\": 1", "\"version\": 99"), "version: it is 99"),
        ("subject", with("\"raft-core\"", "\"paxos\""), "paxos"),
        ("nodes", with("\"nodes\": ", "\"nodes\": 9"), "nodes"),
        ("node", with("\"timer n4 #1\"", "\"timer n9 #1\""), "timer n9 #1"),
        ("unknown-field", with("\"seed\"", "\"sead\""), "sead"),
        ("misspelled", with("\"loss_ppm\"", "\"stale_pmm\": 1, \"loss_ppm\""), "nearest known one is `stale_ppm`"),
        ("setting", with("\"promotes\"", "\"sesions\": true, \"promotes\""), "nearest known one is `sessions`"),
        ("timeout", edited(&good, "/plan/settings/election_timeout_ms/1", 1_u64 << 63), "election timeouts"),
        ("duration", edited(&edited(&good, "/otherwise", "seed"), "/plan/duration_ns", 10_u64.pow(15)), "duration_ns"),
    ];
    for (name, content, names) in bad {
        let path = place(&format!("bad-{name}.json"));
        fs::write(&path, content).expect("the test's folder can be written to");
        for line in [complaint(&["replay", "--tape", text(&path)]), complaint(&["shrink", text(&path)])] {
            assert!(line.contains(names) && line.contains(text(&path)), "{line}");
        }
    }
    let nowhere = complaint(&["replay", "--tape", text(&place("nowhere.json"))]);
    assert!(nowhere.contains("nowhere.json"), "{nowhere}");
}

/// Replays [`KEPT`] with one fault, and returns the hash of the run and the warnings.
fn replay_with(fault: &Value) -> (Value, String) {
    let path = place(&format!("fault-{:x}.json", sim::engine::Fingerprint::of(fault.to_string())));
    let faults = json!([{ "at_ns": 1, "fault": fault }]);
    fs::write(&path, edited(&fs::read_to_string(KEPT).expect("a tape"), "/plan/faults", faults)).expect("a file");
    let output = raft_sim(&["replay", "--json", text(&path)]);
    let warnings = String::from_utf8_lossy(&output.stderr).into_owned();
    (serde_json::from_slice::<Value>(&output.stdout).expect(&warnings)["trace_hash"].clone(), warnings)
}

#[test]
fn a_tape_may_name_its_nodes() {
    let crash = |nodes: Value| replay_with(&json!({ "crash": { "nodes": nodes, "down_ns": 9 } })).0;
    assert_eq!(crash(json!(["n1", "n3"])), crash(json!(5)));
    assert_ne!(crash(json!(["n1", "n3"])), crash(json!(["n1"])));
    let step = |hosts: Value| replay_with(&json!({ "step": { "hosts": hosts, "effect": "crash" } })).0;
    assert_eq!(step(json!(["n3"])), step(json!([2])));
}

#[test]
fn the_target_of_a_request_may_be_a_name() {
    let read = |target: &str| {
        let decision = format!("\"decisions\": {{\"target c1 #1\": {target},");
        let tape = fs::read_to_string(KEPT).expect("a tape").replace("\"decisions\": {", &decision);
        sim::tape::Tape::read::<scenarios::subjects::raft_core_subject::RaftCore>(&tape).map(|tape| tape.decisions)
    };
    assert_eq!(read("\"n2\"").expect("a name"), read("2").expect("a number"));
    assert!(read("\"c2\"").is_err_and(|error| error.to_string().contains("target c1 #1")));
}

#[test]
fn a_fault_on_a_node_that_does_not_exist_gets_a_warning() {
    for (fault, is_absent) in [
        (json!({ "crash": { "nodes": 64, "down_ns": 9 } }), true),
        (json!({ "one_way_partition": { "from": ["n1"], "to": ["n2", "n7"], "for_ns": 9 } }), true),
        (json!({ "cut": { "shape": "link", "deaf": [["n7"], 0, 0, 0, 0, 0, 0], "for_ns": 9 } }), true),
        (json!({ "cut": { "shape": "link", "deaf": [["n2"], 0, 0, 0, 0, 0, 0], "for_ns": 9 } }), false),
        (json!({ "partition": { "side": ["n2"], "for_ns": 9 } }), false),
    ] {
        let (_, warnings) = replay_with(&fault);
        assert_eq!(warnings.contains("plan.faults[0]: there is no n"), is_absent, "{fault}: {warnings}");
        assert_eq!(warnings.contains("there is no n7"), is_absent, "{fault}: {warnings}");
    }
}

#[test]
fn a_clean_tape_can_be_replayed_and_not_shrunk() {
    let output = raft_sim(&["replay", "--tape", KEPT]);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(complaint(&["shrink", KEPT]).contains("does not fail"));
    assert!(complaint(&["shrink", "0x1"]).contains("does not fail"));
    assert!(complaint(&["shrink", "no-such-tape"]).contains("no-such-tape"));
}

#[test]
fn a_tape_that_a_windows_program_has_saved_is_the_same_run() {
    let run = |tape: &str| {
        let output = raft_sim(&["replay", "--json", "--tape", tape]);
        let run: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("no run: {}", String::from_utf8_lossy(&output.stderr)));
        run["trace_hash"].clone()
    };
    let good = fs::read_to_string(KEPT).expect("a tape");
    let saved = format!("\u{feff}{}", good.replace('\n', "\r\n"));
    let utf16: Vec<u8> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (name, content) in [("utf-8.json", saved.as_bytes()), ("utf-16.json", &utf16)] {
        let path = place(name);
        fs::write(&path, content).expect("the test's folder can be written to");
        assert_eq!(run(text(&path)), run(KEPT), "{name}");
    }
    // A test includes the tape as text, with the mark.
    assert_eq!(sim::tape::label(&saved).expect("a tape").subject, "raft-core");
}

#[test]
fn a_campaign_can_be_compared_with_the_folder_of_an_earlier_one() {
    let folder = place("campaign");
    let first = raft_sim(&["fuzz", "--count", "3", "--jobs", "1", "--out", text(&folder)]);
    assert_eq!(first.status.code(), Some(0), "{}", String::from_utf8_lossy(&first.stderr));
    let campaign = fs::read_to_string(folder.join("campaign.json")).expect("a campaign");
    let campaign: Value = serde_json::from_str(&campaign).expect("json");
    assert_eq!((&campaign["runs"], &campaign["ways"]), (&3.into(), &Value::Array(Vec::new())));
    let second = raft_sim(&["fuzz", "--count", "3", "--jobs", "1", "--against", text(&folder)]);
    assert_eq!(second.status.code(), Some(0), "{}", String::from_utf8_lossy(&second.stderr));
}

#[test]
fn a_wrong_earlier_campaign_is_refused_before_the_next_one_starts() {
    // If the folder were read only after the campaign, this would take hours.
    let against = |folder: &Path, scenario: &str| {
        complaint(&["fuzz", "--count", "100000000", "--scenario", scenario, "--against", text(folder)])
    };
    assert!(against(&place("no-campaign"), "swarm").contains("campaign.json"));
    let broken = place("broken-campaign");
    fs::create_dir_all(&broken).expect("a folder");
    fs::write(broken.join("campaign.json"), "{").expect("a file");
    assert!(against(&broken, "swarm").contains("EOF"));
    let other = place("other-campaign");
    raft_sim(&["fuzz", "--count", "1", "--jobs", "1", "--out", text(&other)]);
    assert!(against(&other, "elections").contains("of raft-core in the scenario swarm"));
}

#[test]
fn a_tape_of_growing_memory_gets_no_warning_with_the_counting_allocator() {
    let (path, tape) = (place("growth.json"), fs::read_to_string(KEPT).expect("a tape"));
    let tape = edited(&tape, "/expects", "growth: the memory of n# does not level off");
    fs::write(&path, tape).expect("the test's folder can be written to");
    let output = raft_sim(&["replay", "--tape", text(&path)]);
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && !warnings.contains("CountingAllocator"), "{warnings}");
}
