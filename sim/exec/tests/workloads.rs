//! The workloads of `sim` on a real server, the user's own operations and checks, and assertions.

use sim::Scenario;
use sim::campaign::never_met;
use sim::run::run_seed;
use sim_exec::Server;

use crate::c_program::CProgram;
use crate::servers::{assert_clean, assert_found, assert_never_passes, edited, folder, run_command};

const CALLS: &str = "tests/servers/calls.toml";
const SET: &str = "kind = \"set\"";
const FORGETS: (&str, &str) = ("--appendonly yes", "--appendonly no");

/// Redis passes with its log, and fails without it.
fn assert_needs_its_log(lines: &str) {
    if !sim_exec::is_available() {
        return;
    }
    let report = run_seed(&edited(CALLS, &[(SET, lines)]), 1).expect("the plan is valid");
    assert!(report.failure.is_none() && report.totals.operations > 10, "{report:?}");
    assert_found(&edited(CALLS, &[(SET, lines), FORGETS]), "workload");
}

#[test]
fn a_set_is_checked() {
    assert_needs_its_log("kind = 'Set'\npromises = ['eventual']");
}

#[test]
fn a_log_is_checked_by_polls_and_by_watches() {
    assert_needs_its_log("kind = 'log'");
    assert_needs_its_log("kind = 'log'\nwatch = true");
}

#[test]
fn a_queue_is_checked() {
    assert_needs_its_log("kind = 'queue'");
}

#[test]
fn transactions_are_checked_with_several_calls_open() {
    assert_needs_its_log("kind = 'list-append'\nconcurrent = true");
}

#[test]
fn fencing_tokens_are_checked() {
    assert_needs_its_log("kind = 'lock'\npromises = ['mutual-exclusion', 'fencing']");
}

#[test]
fn a_built_in_client_checks_session_guarantees() {
    let lines = (r#"protocol = "program""#, "protocol = 'redis'\nport = 6379");
    let edits = [(SET, "promises = ['read-your-writes']"), lines, ("command = \"/usr/bin/python3", "# \""), FORGETS];
    if sim_exec::is_available() {
        assert_clean(&edited(CALLS, &edits[..3]));
        assert_found(&edited(CALLS, &edits), "workload");
    }
}

#[test]
fn a_transaction_that_fails_wrongly_is_found_in_a_session_too() {
    let level = (SET, "kind = 'list-append'\npromises = ['strong-session-serializable']");
    let lies = ("{\"type\": \"ok\", **perform", "{\"type\": \"ok\" if call[\"id\"] % 5 else \"fail\", **perform");
    if sim_exec::is_available() {
        assert_never_passes(&edited(CALLS, &[level, lies]), "workload", "G1a: ");
    }
}

#[test]
fn a_server_that_delivers_nothing_of_its_log_is_found() {
    let one_log = ("(sys.argv[1], 6379)", "(\"n1\", 6379)");
    let stuck = ("entries(call[\"from\"])}", "entries(call[\"from\"]) if sys.argv[1] == \"n1\" else []}");
    if sim_exec::is_available() {
        let edits = [(SET, "kind = 'log'"), ("nodes = 1", "nodes = 2"), one_log, stuck];
        assert_never_passes(&edited(CALLS, &edits), "workload", "lost: ");
    }
}

#[test]
fn a_result_of_the_wrong_shape_is_reported() {
    if sim_exec::is_available() {
        assert_never_passes(&edited(CALLS, &[("SMEMBERS set", "SCARD set")]), "crash", "must be a list");
    }
}

/// The set, with these further tables.
fn with_tables(tables: &str) -> Scenario<Server> {
    edited(CALLS, &[("[workload]", &format!("{tables}\n[workload]"))])
}

#[test]
fn operations_run_during_the_faults_and_checks_after_them() {
    if !sim_exec::is_available() {
        return;
    }
    let operation = "[[operation]]\ncommand = 'touch /tmp/done'\nevery = '100ms'";
    let check = "[[check]]\ncommand = 'ls /tmp/done'";
    assert_clean(&with_tables(&format!("{operation}\n{check}")));
    assert_never_passes(&with_tables(check), "liveness", "`ls /tmp/done` of [[check]] has ended with");
}

#[test]
fn an_operation_that_never_succeeds_is_named() {
    if !sim_exec::is_available() {
        return;
    }
    let scenario = with_tables("[[operation]]\ncommand = 'sleep 1000'\nwithin = '300ms'");
    assert_eq!(never_met(&scenario, &assert_clean(&scenario)), ["a success of the operation `sleep 1000`"]);
}

/// An operation that states assertions: each with its type, `hit`, `must_hit` and `condition`.
fn asserting(assertions: &[(&str, bool, bool, bool)]) -> Scenario<Server> {
    let line = |(number, (kind, hit, must_hit, condition)): (usize, &(&str, bool, bool, bool))| {
        let members =
            format!(r#""assert_type": "{kind}", "hit": {hit}, "must_hit": {must_hit}, "condition": {condition}"#);
        format!(r#"{{"antithesis_assert": {{"id": "a{number}", "message": "a{number}", {members}, "details": [7]}}}}"#)
    };
    let lines: Vec<String> = assertions.iter().enumerate().map(line).collect();
    let command = "sh -c 'cat lines > $ANTITHESIS_SDK_LOCAL_OUTPUT'";
    with_tables(&format!(
        "[files]\nlines = '''{}\n'''\n[[operation]]\ncommand = \"{command}\"\nevery = '100ms'",
        lines.join("\n")
    ))
}

#[test]
fn assertions_in_the_format_of_antithesis_fail_a_run_or_a_campaign() {
    if !sim_exec::is_available() {
        return;
    }
    assert_never_passes(&asserting(&[("always", true, true, false)]), "assertions", "\"a0\" is false\ndetails: [7]");
    assert_never_passes(&asserting(&[("reachability", true, false, false)]), "assertions", "must be unreachable");
    let met = [("always", true, true, true), ("sometimes", true, true, true), ("always", false, false, false)];
    let unmet = [("always", false, true, false), ("sometimes", true, true, false)];
    let scenario = asserting(&[&met[..], &unmet].concat());
    assert_eq!(never_met(&scenario, &assert_clean(&scenario)), ["the assertion \"a3\"", "the assertion \"a4\""]);
}

#[test]
fn the_tape_of_a_false_assertion_is_inconclusive_once_that_is_not_reached() {
    if !sim_exec::is_available() {
        return;
    }
    for (hit, must_hit, code) in [(true, true, 0), (true, false, 0), (false, true, 6)] {
        let plan = asserting(&[("always", hit, must_hit, true)]).plan(0);
        let (scenario, expects) = ("cluster".to_owned(), "assertions: n#: the assertion \"a#\" is false".to_owned());
        let json =
            sim::tape::Tape { scenario, seed: 0, expects, plan, decisions: Default::default() }.write::<Server>();
        let json = json.replacen('{', r#"{"variations": {"tried": 1000, "failed": 1000},"#, 1);
        std::fs::write(folder().join("tape.json"), json).expect("the folder is writable");
        assert_eq!(run_command("regress @tape.json --budget 3"), code.into(), "{hit}, {must_hit}");
    }
}

#[test]
fn an_assertion_needs_no_newline() {
    let members = r#""assert_type": "always", "message": "m", "hit": true, "must_hit": true, "condition": false"#;
    let line = format!(r#"{{"antithesis_assert": {{{members}}}}}"#);
    let file = format!("[files]\nline = '{line}'\n[workload]");
    let server = ("\"redis-server ", "\"sh -c 'cat line > $ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 1000' ");
    if sim_exec::is_available() {
        assert_never_passes(&edited(CALLS, &[server, ("[workload]", &file)]), "assertions", "\"m\" is false");
    }
}

#[test]
fn an_assertion_that_stdio_would_buffer_fails_the_run() {
    if !sim_exec::is_available() {
        return;
    }
    let failure = CProgram::compile("simulated/asserting.c").simulate_once("", "", 1).failure;
    assert!(failure.starts_with("assertions: n1: the assertion \"buffered\" is false"), "{failure}");
}

#[test]
fn a_tape_that_ends_before_the_final_reads_can_show_a_fix() {
    if !sim_exec::is_available() {
        return;
    }
    let plan = edited(CALLS, &[]).plan(1);
    let plan =
        sim::plan::Plan { bursts: Vec::new(), steps: Vec::new(), recovery: None, duration_ns: 1_000_000, ..plan };
    let (scenario, expects) = ("cluster".to_owned(), "workload: stale".to_owned());
    let tape = sim::tape::Tape { scenario, seed: 1, expects, plan, decisions: Default::default() };
    let mut json: serde_json::Value = serde_json::from_str(&tape.write::<Server>()).expect("a tape is JSON");
    json["variations"] = serde_json::json!({"tried": 10, "failed": 10});
    std::fs::write(folder().join("tape.json"), json.to_string()).expect("the folder is writable");
    assert_eq!(run_command("regress @tape.json --budget 6 --jobs 1"), std::process::ExitCode::SUCCESS);
}
