//! A limit of the machine makes a command slower, or ends it with an error. It is never a failure of the subject.

use std::fs;
use std::path::PathBuf;

use crate::shell::{folder, shell, words};

/// Room for the program, but not for 80,000 records and their list.
const CAP: &str = "ulimit -v 200000 -c 0";

/// A folder with `tape.json`, a run without faults that has about 680 events in each of its `seconds`.
fn with_tape(name: &str, seconds: u64) -> PathBuf {
    let tape = format!(
        r#"{{"version": 5, "subject": "raft-core", "scenario": "swarm", "seed": "0x1", "expects": "clean",
        "otherwise": "seed", "decisions": {{}}, "plan": {{"nodes": 5, "members": 31, "duration_ns": {seconds}000000000,
        "steps": [], "operations": [], "recovery": null,
        "settings": {{"election_timeout_ms": [193, 442], "heartbeat_ms": 64, "pre_vote": 127, "check_quorum": 127,
            "lease_clock_drift_ppm": 0, "preferred": 0, "forward_reads": true, "append": [2, 200], "in_flight": [8, 1],
            "max_uncommitted_bytes": 300, "snapshots": [5, 50], "snapshot_bytes": [7, 126, 133], "promotes": true,
            "keys": 11, "reads": false}},
        "network": {{"latency_ns": [300000, 5000000], "loss_ppm": 0, "duplication_ppm": 0, "reordering_ppm": 0,
            "reordering_ns": 0}},
        "disk": {{"write_ns": [0, 0], "loses": false, "tears": false}}, "clock_drift_ppm": [0, 0, 0, 0, 0],
        "clients": {{"closed": {{"count": 5, "think_ns": [12000000, 98000000], "timeout_ns": 1300000000}}}}}}}}"#
    );
    let here = folder(name);
    fs::write(here.join("tape.json"), tape).expect("a file");
    here
}

/// Runs `line`, and returns all that it prints.
#[track_caller]
fn run(here: &std::path::Path, line: &str, code: i32) -> String {
    let output = shell(here, line);
    let text = words(&output.stdout) + &words(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{line}: {text}");
    text
}

#[test]
fn a_short_timeline_and_a_history_need_no_memory_for_the_other_events() {
    let here = with_tape("limits-long", 130);
    let text = run(&here, &format!("{CAP}; raft-sim replay tape.json --history history.json"), 0);
    assert!(text.contains("LEADER") && text.contains("Nothing was violated"), "{text}");
}

#[test]
fn a_timeline_from_few_records_equals_that_from_all() {
    let here = with_tape("limits-equal", 90);
    for run_name in ["tape.json", "tape.json --until 85s"] {
        // A page needs all records.
        let line = format!("raft-sim replay {run_name}");
        assert_eq!(run(&here, &line, 0), run(&here, &format!("{line} --html /dev/null"), 0));
    }
}

#[test]
fn an_output_that_does_not_fit_into_memory_is_an_error_of_the_command() {
    let text = run(&with_tape("limits-page", 130), &format!("{CAP}; raft-sim replay tape.json --html run.html"), 2);
    assert!(text.contains("memory") && !text.contains("fails"), "{text}");
}

#[test]
fn a_long_run_has_a_result_even_if_only_its_records_fit_into_memory() {
    let here = with_tape("limits-result", 380);
    let text = run(&here, "ulimit -v 300000 -c 0; raft-sim replay tape.json --trace json", 2);
    assert!(text.contains("Nothing was violated") && text.contains("memory"), "{text}");
}

#[test]
fn a_failure_is_shown_without_its_slice_if_the_records_do_not_fit() {
    let here = with_tape("limits-failing", 380);
    // No cluster recovers so fast.
    let recovery = r#""recovery": {"election_timeout_ns": [1000, 2000], "catch_up_ns": 0, "outside": []}"#;
    run(&here, &format!(r#"sed -i 's/"recovery": null/{recovery}/' tape.json"#), 0);
    let text = run(&here, "ulimit -v 800000 -c 0; raft-sim replay tape.json", 3);
    assert!(["too little memory", "THE FAULTS END", "FAILED: "].iter().all(|part| text.contains(part)), "{text}");
}

#[test]
fn a_campaign_with_more_jobs_than_there_is_room_for_has_the_same_hash() {
    let here = folder("limits-jobs");
    let hash = |limit: &str, jobs| {
        let text = run(&here, &format!("{limit}; raft-sim fuzz --scenario intro --count 64 --jobs {jobs}"), 0);
        text.lines().find(|line| line.contains("trace hash")).expect("a hash").to_owned()
    };
    let expected = hash(":", 1);
    // With such stacks, only the threads that handle signals can start, or a few more.
    for stack_mib in [2, 100, 250] {
        let limit = format!("ulimit -v 2000000 -c 0; export RUST_MIN_STACK={}", stack_mib << 20);
        assert_eq!(hash(&limit, 1000), expected, "{limit}");
    }
}

#[test]
fn commands_do_their_work_without_any_further_thread() {
    let (here, limit) = (folder("limits-threads"), "ulimit -v 2000000 -c 0; export RUST_MIN_STACK=500000000");
    run(&here, &format!("{limit}; raft-sim explore --depth 5 --jobs 64"), 0);
    for command in ["shrink --shrink-time 1s --out a", "explain --time 1s"] {
        run(&here, &format!("{limit}; raft-sim {command} 38 --subject kvstore-go --jobs 64"), 1);
    }
}
