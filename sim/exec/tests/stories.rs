//! What the report of a failure tells first.

use std::fs;

use sim::Scenario;
use sim::shrink::{Shrinking, shrink_seed, write_folder};
use sim_exec::Server;

use crate::servers::{assert_found, edited, folder};

/// The report of a failing seed that is not shrunk, with each sequence of spaces and line breaks as one space.
fn report_of(scenario: &Scenario<Server>, seed: u64) -> String {
    let how = Shrinking { may_go_on: &|| false, ..Shrinking::usual() };
    let shrunk = shrink_seed(scenario, seed, &how).expect("the plan is valid").expect("the seed fails");
    let out = folder().join("failure");
    write_folder::<Server>(&out, &shrunk, "").expect("the folder is writable");
    let report = fs::read_to_string(out.join("report.txt")).expect("the folder has a report");
    report.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
pub(crate) fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is not in its place in: {text}")).1;
    }
}

#[test]
fn the_story_of_a_failed_check_has_the_operation_and_the_power_failure() {
    if !sim_exec::is_available() {
        return;
    }
    let tables = r#"
        [[operation]]
        command = 'sh -c "true"'
        every = '100ms'
        [[check]]
        command = 'sh -c "echo the cause; echo a hint; exit 3"'
        [faults]
        warm_up = '100ms'
        runs = 'dense'
        duration = '1s'
        classes = ['crash']
        [workload]
        machines = 1"#;
    let report = report_of(&edited("tests/servers/deployed.toml", &[("[workload]", tables)]), 1);
    assert!(report.contains("exit code 3 its last lines: | the cause | a hint"), "{report}");
    assert!(!report.contains("last news"), "{report}");
    let last_row = "the run fails in liveness: the cluster does not recover from the faults: on n1, the command `sh -c";
    for part in ["/sh -c true", "FAULT power failure of {n1}", "n1: the command `sh -c", last_row] {
        assert_in_order(&report, &["failure summary", part]);
    }
    assert!(!report.contains("promise"), "{report}");
}

/// The report of a Redis that forgets everything in a power failure, with these edits of its workload and its client.
fn forgetful(edits: &[(&str, &str)]) -> String {
    let scenario = edited("tests/servers/calls.toml", &[edits, &[("--appendonly yes", "--appendonly no")]].concat());
    report_of(&scenario, assert_found(&scenario, "workload").0)
}

#[test]
fn a_story_has_the_notes_of_the_client_program() {
    if !sim_exec::is_available() {
        return;
    }
    let add =
        (r#"{"type": "ok", **perform"#, r#"{"type": "ok", "note": f"sent\udcff\n{call.get('value')}", **perform"#);
    let report = forgetful(&[add]);
    let (_, rest) = report.split_once(": Add { value: ").expect("the story has the lost element");
    let value = rest.split(' ').next().unwrap_or_default();
    assert!(rest.starts_with(&format!("{value} }} ─▶ done (the client notes: sent? {value})")), "{report}");
}

#[test]
fn in_a_story_each_read_of_a_transaction_has_its_list() {
    if !sim_exec::is_available() {
        return;
    }
    let report = forgetful(&[("kind = \"set\"", "kind = 'list-append'")]);
    let story = report.split("FAILED").find(|part| part.contains("failure summary")).expect("the report has a story");
    assert_in_order(story, &["✗", ": Transaction ", "read k", " [", "─▶ done", "(`replay --trace full`"]);
}

#[test]
fn the_story_says_how_a_value_is_damaged() {
    if !sim_exec::is_available() {
        return;
    }
    let edits = [("py plain", "py cuts-values"), ("port = 80", "port = 80\nvalue_bytes = 50")];
    let scenario = edited("tests/servers/deployed.toml", &edits);
    let report = report_of(&scenario, assert_found(&scenario, "linearizability").0);
    let story = [
        "failure summary",
        "a read finds a value of 30 bytes that no client wrote. It begins like <",
        ">, which has 50",
    ];
    assert_in_order(&report, &story);
}

#[test]
fn a_story_has_a_failed_sync_and_a_rare_line_although_many_faults_follow() {
    if !sim_exec::is_available() {
        return;
    }
    let script = "if [ -e log ]; then echo the log has a hole; sleep 3; exit 1; fi\n\
        seq 3000 > log; sleep 0.2; sync log; sleep 0.3; seq 3000 >> log; sync log; sleep 9";
    let faults = [("io_error", 150), ("crash", 700)].into_iter().chain((5..12).map(|step| ("pause", 200 * step)));
    let planned: String =
        faults.map(|(class, ms)| format!("{{ class = '{class}', at = '{ms}ms', for = '150ms' }},")).collect();
    let (command, planned) = (
        format!("files.script = '''{script}'''\ncommand = 'sh script'\n#"),
        format!("classes = []\nplanned = [{planned}]"),
    );
    let report =
        report_of(&edited("tests/servers/deployed.toml", &[("command =", &command), ("classes = []", &planned)]), 1);
    let lost = "n1: the power failure has lost writes whose sync had failed, in /data/log, between bytes 0 and 12288";
    let story =
        ["Of 9 faults", "FAULT", "n1: a sync fails", "FAULT power failure", lost, "| n1: the log has a hole", "✗"];
    assert_in_order(&report, &story);
    assert!(!report.contains("unsynced"), "{report}");
}

#[test]
fn the_story_of_an_anomaly_has_no_fault_that_came_after_it() {
    if !sim_exec::is_available() {
        return;
    }
    let faults = "[faults]\nclasses = []\nwarm_up = '0s'\nduration = '2s'\nplanned = [\
        { class = 'crash', at = '500ms', for = '10ms' }, { class = 'clock_forward', at = '1900ms', for = '1s' }]\n[workload]";
    let report = forgetful(&[("kind = \"set\"", "kind = 'log'"), ("[workload]", faults)]);
    assert_in_order(&report, &["One fault is injected", "FAULT power failure", "✗"]);
}

#[test]
fn a_run_ends_soon_after_its_history_has_gone_wrong() {
    if !sim_exec::is_available() {
        return;
    }
    let faults = "[faults]\nclasses = []\nwarm_up = '0s'\nduration = '600s'\n\
                  planned = [{ class = 'crash', at = '2s', for = '10ms' }]\n[workload]";
    let edits = [("--appendonly yes", "--appendonly no"), ("[workload]", faults)];
    let scenario = edited("../../examples/real-servers/redis.toml", &edits);
    let report = sim::run_seed(&scenario, assert_found(&scenario, "linearizability").0).expect("the plan is valid");
    let (violation, end) = (report.failure.expect("it fails again").event, report.totals.events);
    assert!(end < 2 * violation.max(500), "{violation} and {end}");
}
