//! SIGTERM and SIGHUP.

use crate::shell::{folder, shell, words};

/// Waits until the process `$id` has a handler for SIGTERM, which is signal 15.
const WAIT: &str = "until ! kill -0 $id || (( 0x$(sed -n 's/^SigCgt:\\s*//p' /proc/$id/status) & 1 << 14 )); \
                    do sleep 0.05; done; sleep 0.3";
const CAMPAIGN: &str = "raft-sim fuzz --count 1000000000 --jobs 1 --time 60s";

#[test]
fn sigterm_ends_a_campaign_with_its_summary_and_sighup_under_nohup_does_not() {
    let line = format!(
        "nohup {CAMPAIGN} & id=$!; {WAIT}; kill -HUP $id; sleep 1; kill -TERM $id && echo it went on; wait $id"
    );
    let output = shell(&folder("sigterm"), &line);
    let text = words(&output.stdout);
    assert!(output.status.code() == Some(6) && text.contains("it went on") && text.contains("interrupted"), "{text}");
}

#[test]
fn every_format_says_that_a_signal_has_cut_a_campaign_short_unless_it_is_endless() {
    let here = folder("cut-short");
    let stopped = |command: &str| {
        let output = shell(&here, &format!("{command} --json & id=$!; {WAIT}; kill -TERM $id; wait $id"));
        (output.status.code(), serde_json::from_slice::<serde_json::Value>(&output.stdout).expect("JSON"))
    };
    let (code, json) = stopped(&format!("{CAMPAIGN} --out a"));
    assert!(
        code == Some(6) && json["verdict"] == "inconclusive" && json["gaps"][0]["cause"] == "interrupted",
        "{json}"
    );
    assert!(shell(&here, "grep 'INCOMPLETE: a signal' a/index.html").status.success());
    let (code, json) = stopped("raft-sim fuzz --forever --jobs 1 --time 60s --out b");
    assert!(code == Some(0) && json["verdict"] == "passed", "{json}");
}

#[test]
fn sigterm_ends_every_command_as_process_1() {
    let (here, unshare) = (folder("process-1"), "unshare --map-root-user --pid --fork --kill-child");
    if !shell(&here, &format!("{unshare} true")).status.success() {
        return eprintln!("not tested: this user cannot create a PID namespace");
    }
    // Nobody writes to the pipe, so `replay` waits for its tape.
    let waiting = "raft-sim replay --tape pipe".to_owned();
    let shard = format!("{CAMPAIGN} --shard 0/2 --out a");
    for (command, file, code) in [(shard, "a/shard-0-of-2/progress.json", 6), (waiting, "pipe", 143)] {
        let line = format!(
            "mkfifo pipe; timeout -s KILL 90 {unshare} {command} & \
             id=$!; for level in 1 2; do parent=$id; id=; while [ -z \"$id\" ] && kill -0 $parent; \
             do sleep 0.05; read id < /proc/$parent/task/$parent/children; done; done; \
             until [ -e {file} ] || ! kill -0 $id; do sleep 0.05; done; {WAIT}; kill -TERM $id; wait $!"
        );
        let output = shell(&here, &line);
        assert_eq!(output.status.code(), Some(code), "{}", words(&output.stderr));
    }
}

#[test]
fn a_campaign_that_is_killed_before_it_has_shrunk_its_failures_leaves_its_results() {
    // The campaign blocks at the second pipe, since nobody reads it.
    let line = "run=a/kvstore-go-swarm-0x26; mkdir -p $run; mkfifo $run/report.txt $run/timeline.txt; \
        raft-sim fuzz --subject kvstore-go --seeds 38..39 --jobs 1 --out a & \
        timeout 300 cat $run/report.txt; kill -KILL $!; \
        grep 'two leaders' a/campaign.json && grep 'two leaders' a/index.html";
    let output = shell(&folder("killed-while-shrinking"), line);
    assert!(output.status.success(), "{}", words(&output.stderr));
}
