//! `raft-sim check`, and the histories that `replay` writes for it.

use std::fs;

use crate::shell::{folder, shell, words};

const WRITE_SKEW: &str = "; Both read both lists.
[{:type :invoke, :process 0, :f :txn, :value [[:r :x nil] [:append :y 1]]}
 {:type :invoke, :process 1, :f :txn, :value [[:r :y nil] [:append :x 2]]}
 {:type :info, :process :nemesis, :f :start, :value {\"n1\" #{1.5 \"n2\"}}}
 {:type :ok, :process 0, :f :txn, :value [[:r :x nil] [:append :y 1]]}
 #jepsen.history.Op{:type :ok, :process 1, :f :txn, :value [[:r :y []] [:append :x 2]]}
 {:type :invoke, :process 1, :f :txn, :value [[:r :x nil]]}
 {:type :ok, :process 1, :f :txn, :value [[:r :x [2]]]}]";

const LOSS: &str = r#"{"type": "invoke", "process": 0, "f": "add", "value": 1, "time": 1000000}
{"type": "ok", "process": 0, "f": "add", "value": 1, "time": 5000000}
{"type": "invoke", "process": 0, "f": "read"}
{"type": "ok", "process": 0, "f": "read", "value": []}
"#;

/// The exit code of `check` for a file with this text, and all that it prints.
pub(crate) fn check(text: &str, options: &str) -> (i32, String) {
    let here = folder(&std::thread::current().name().unwrap_or("check").replace("::", "-"));
    fs::write(here.join("history"), text).expect("the folder is writable");
    let output = shell(&here, &format!("raft-sim check history --workload {options}"));
    (output.status.code().expect("it exits"), words(&output.stdout) + &words(&output.stderr))
}

#[test]
fn write_skew_breaks_serializability_but_not_snapshot_isolation() {
    let (code, report) = check(WRITE_SKEW, "list-append --promises serializable");
    assert!(code == 1 && report.starts_with("G2: "), "{report}");
    assert!(report.contains("┌─▶ T1 process 0 (line 2): read x [], append 1 to y"), "{report}");
    assert_eq!(check(WRITE_SKEW, "List_Append --promises Snapshot-Isolation").0, 0);
}

#[test]
fn a_loss_is_reported_with_its_time_also_from_a_windows_file() {
    let (code, report) = check(&format!("\u{feff}{}", LOSS.replace('\n', "\r\n")), "set");
    assert!(code == 1 && report.contains("1, acknowledged at 5 ms to process 0 (line 1)"), "{report}");
    let document: serde_json::Value = serde_json::from_str(&check(LOSS, "set --json").1).expect("it is JSON");
    assert!(document["verdict"] == "invalid" && document["anomalies"]["lost"] == 1, "{document}");
}

#[test]
fn a_history_that_shows_nothing_is_unknown() {
    let twice = LOSS.replace("\"read\"}", "\"add\", \"value\": 1}").replace("\"read\", \"value\": []", "\"add\"");
    for (text, reason) in
        [("", "no write"), (&LOSS.replacen("\"ok\"", "\"info\"", 1), "no write"), (&twice, "unique values")]
    {
        let (code, report) = check(text, "set");
        assert!(code == 6 && report.contains(reason), "{report}");
    }
}

/// A history from its entries, each with the process, the type and the other members. They are separated by `;`.
pub(crate) fn history(entries: &str) -> String {
    let entry = |entry: &str| {
        let [process, kind, rest] = entry.trim().splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{entry}") };
        format!("{{:process {process} :type :{kind} {rest}}}\n")
    };
    entries.split(';').map(entry).collect()
}

#[test]
fn histories_that_come_close_to_valid_ones_do_not_pass() {
    let enqueued = "0 invoke :f :enqueue :value 1; 0 ok :f :enqueue; 0 invoke :f :enqueue :value 2; 0 ok :f :enqueue; \
                    0 invoke :f :dequeue; 0 ok :value 1";
    let added = "0 invoke :f :add :value 1; 0 ok :f :add; 0 invoke :f :read; 0 ok :value [1]; 0 invoke :f :add :value 2; 0 ok :f :add";
    for (workload, code, entries) in [
        // A dequeue excuses nothing once its outcome is known.
        (
            "queue",
            1,
            format!(
                "{enqueued}; 1 invoke :f :dequeue; 0 invoke :f :drain; 0 ok :f :drain :value []; 1 fail :f :dequeue"
            ),
        ),
        ("queue", 6, format!("{enqueued}; 0 invoke :f :drain; 0 info :f :drain")),
        ("queue", 6, format!("{enqueued}; 1 invoke :f :dequeue; 0 invoke :f :drain; 0 ok :f :drain :value []")),
        ("set", 6, format!("{added}; 0 invoke :f :read :final? true; 0 fail :f :read")),
        ("set", 6, added.to_owned()),
        (
            "set",
            1,
            "0 invoke :f :add :value [:a :b]; 0 ok :f :add; 0 invoke :f :read; 0 ok :value [[\"a, b\"]]".to_owned(),
        ),
        (
            "register --promises eventual",
            6,
            "0 invoke :f :put :value [:a 1]; 0 ok :f :put; 0 invoke :f :put :value [:b 2]; 0 ok :f :put; \
             0 invoke :f :get :key :a :final true; 0 ok :value 1; 0 invoke :f :get :key :b :final true; 0 info :f :get"
                .to_owned(),
        ),
        // The second entry came after one that is not truncated.
        (
            "log --promises truncation",
            1,
            "0 invoke :f :append :value 1; 0 ok :f :append; 0 invoke :f :append :value 2; 0 ok :f :append; \
             0 invoke :f :poll :from 0 :final true; 0 ok :value [{:truncated 5} {:position 5 :value 1}]; \
             0 invoke :f :poll :from 6 :final true; 0 ok :value []"
                .to_owned(),
        ),
        (
            "set --promises eventual",
            1,
            format!(
                "{added}; 0 invoke :f :read :final? true; 0 ok :value [1]; 1 invoke :f :read :final? true; 1 ok :value [1 2]"
            ),
        ),
        (
            "lock",
            1,
            "0 invoke :f :acquire :owner :a; 0 ok :f :acquire; 0 invoke :f :release :owner :a; 0 ok :f :release; \
             0 invoke :f :acquire :owner :a; 0 ok :f :acquire; 1 invoke :f :acquire :owner :b; 1 ok :f :acquire"
                .to_owned(),
        ),
        (
            "list-append --promises read-committed",
            1,
            "0 invoke :value [[:append 0 1]]; 0 info :f :txn; 1 invoke :value [[:r 0 nil]]; 1 ok :value [[:r 0 [1]]]; \
             1 invoke :value [[:r 0 nil]] :final true; 1 ok :value [[:r 0 []]]"
                .to_owned(),
        ),
        (
            "register",
            1,
            "0 invoke :f :put :key 1 :value 7; 0 ok :f :put; 0 invoke :f :get :key 2; 0 ok :value 7".to_owned(),
        ),
    ] {
        let (found, report) = check(&history(&entries), workload);
        assert_eq!(found, code, "{entries}\n{report}");
    }
}

/// Each case has the options, the exit code, a part of the output, and the entries.
pub(crate) fn assert_cases(cases: &[(&str, i32, &str, &str)]) {
    for (options, code, part, entries) in cases {
        let (found, report) = check(&history(entries), options);
        assert!(found == *code && report.contains(part), "{options}: {entries}\nexit code {found}\n{report}");
    }
}

#[test]
fn a_lock_that_has_one_holder_orders_the_tokens_of_waiting_clients() {
    let waits = "1 invoke :f :acquire; 0 invoke :f :acquire; 0 ok :value 4; 0 invoke :f :release; \
                 0 ok :f :release; 1 ok :value 3";
    assert_cases(&[
        ("lock --promises mutual-exclusion,fencing", 1, "stale-token", waits),
        // The first grant may have expired before its reply arrived.
        ("lock --promises fencing", 0, "", waits),
    ]);
}

#[test]
fn grants_that_a_late_release_or_a_reentrant_lock_explains_are_unknown() {
    let granted = "0 invoke :f :acquire; 0 ok :value 1";
    let late = format!("0 invoke :f :release; 0 info :f :release; {granted}; 1 invoke :f :acquire; 1 ok :value 2");
    assert_cases(&[
        ("lock", 6, "a late release", &late),
        ("lock", 1, "two-holders", &late.replace("info", "ok")),
        ("lock", 6, "reentrant", &format!("{granted}; {granted}")),
        ("lock --promises fencing", 6, "reentrant", &format!("{granted}; {granted}")),
    ]);
}

#[test]
fn each_final_reader_of_a_log_must_reach_its_end() {
    let appended = "0 invoke :f :append :value 7; 0 ok :position 0; 0 invoke :f :append :value 8; 0 ok :f :append";
    let poll = |process, from, events: &str| {
        format!("{process} invoke :f :poll :from {from} :final true; {process} ok :value [{events}]")
    };
    let (first, second) = ("{:position 0 :value 7}", "{:position 1 :value 8}");
    let lags = format!("{}; {}", poll(1, 0, first), poll(1, 1, ""));
    let reads_all = |process| format!("{}; {}", poll(process, 0, &format!("{first} {second}")), poll(process, 2, ""));
    let one_by_one = [poll(1, 0, first), poll(2, 1, ""), poll(3, 1, second), poll(4, 2, "")].join("; ");
    let late_copy = "3 invoke :f :poll :from 2; 3 ok :value [{:position 2 :value 7}]";
    assert_cases(&[
        ("log", 1, "lost", &format!("{appended}; {lags}; {}", reads_all(2))),
        ("log", 0, "", &format!("{appended}; {lags}; {}", reads_all(1))),
        (
            "log",
            6,
            "further polls",
            &format!("{appended}; {lags}; 1 invoke :f :poll :from 1 :final true; {}", reads_all(2)),
        ),
        // As a run writes it.
        ("log", 0, "", &format!("{appended}; {one_by_one}")),
        // Nobody has looked at the positions in between.
        ("log", 6, "never read", &format!("{appended}; {}; {}", poll(1, 0, first), poll(1, 5, ""))),
        ("log --promises at-least-once", 0, "", &format!("{appended}; {}; {late_copy}", reads_all(1))),
    ]);
}

#[test]
fn a_queue_needs_a_drain_after_its_last_message() {
    let first = "0 invoke :f :enqueue :value 1; 0 ok :f :enqueue; 0 invoke :f :dequeue; 0 ok :value 1";
    let (second, drain) = ("0 invoke :f :enqueue :value 2; 0 ok :f :enqueue", "1 invoke :f :drain; 1 ok :value []");
    let emptied = "1 invoke :f :dequeue :final true; 1 ok :value nil";
    assert_cases(&[
        ("queue", 6, "after the drain", &format!("{first}; {drain}; {second}")),
        ("queue", 0, "", &format!("{first}; {emptied}; {second}")),
        (
            "queue",
            6,
            "after the drain",
            &format!("{first}; {emptied}; {second}; 0 invoke :f :dequeue; 0 ok :value nil"),
        ),
        ("queue", 1, "lost", &format!("{first}; 2 invoke :f :drain; {second}; {drain}; 2 ok :value []")),
        // A drain that never ends may have taken both.
        (
            "queue",
            6,
            "missing",
            &format!("{first}; {second}; {}; 2 invoke :f :drain; {drain}", second.replace('2', "3")),
        ),
    ]);
}

#[test]
fn stale_reads_show_no_loss_and_no_convergence_without_a_final_read() {
    let written = "0 invoke :f :put :value [:a 1]; 0 ok :f :put; 0 invoke :f :put :value [:b 2]; 0 ok :f :put; \
                   0 invoke :f :get :key :a; 0 ok :value 1";
    let added = "0 invoke :f :add :value 1; 0 ok :f :add; 0 invoke :f :read; 0 ok :value [1]; \
                 1 invoke :f :read; 1 ok :value []";
    assert_cases(&[
        ("register --promises eventual", 6, "no read of a is marked as final", written),
        ("register --promises eventual", 6, "no read of b is marked as final", &format!("{written} :final true")),
        ("register --promises read-your-writes", 0, "losses were not checked", written),
        ("set --promises eventual", 1, "lost", added),
        ("set --promises eventual", 6, "no final read", &format!("{added} :final false")),
        ("set --promises eventual", 6, "no final read", &format!("{added}; 0 invoke :f :add :value 2; 0 ok :f :add")),
    ]);
}

#[test]
fn an_earlier_read_of_a_set_does_not_replace_a_last_one_that_has_failed() {
    let added = "0 invoke :f :add :value 1; 0 ok :f :add; 0 invoke :f :add :value 2; 0 ok :f :add";
    let doubt = "the last read, by process 2 (line 7), has not succeeded";
    for end in ["; 2 info :f :read", "; 2 fail :f :read", ""] {
        let after = |read| format!("{added}; 1 invoke :f :read; 1 ok :value {read}; 2 invoke :f :read{end}");
        let during = |read| format!("{added}; 1 invoke :f :read; 2 invoke :f :read; 1 ok :value {read}{end}");
        assert_cases(&[
            ("set --promises eventual", 6, doubt, &after("[1]")),
            ("set --promises eventual", 6, doubt, &after("[1 2]")),
            ("set", 6, doubt, &after("[1 2]")),
            ("set", 1, "stale: ", &after("[1]")),
            ("set --promises eventual", 1, "lost: ", &during("[1]")),
            ("set --promises eventual", 0, "", &during("[1 2]")),
        ]);
    }
}

#[test]
fn an_earlier_final_read_does_not_cover_the_writes_before_one_that_has_failed() {
    for (workload, write, read, result) in [
        ("register --promises eventual", ":f :write :value X", ":f :read", "1"),
        ("set --promises eventual", ":f :add :value X", ":f :read", "[1]"),
        ("log", ":f :append :value X", ":f :poll :from 0", "[{:position 0 :value 1}]"),
        ("list-append --promises serializable", ":value [[:append 0 X]]", ":value [[:r 0 nil]]", "[[:r 0 [1]]]"),
    ] {
        let [first, second] = ["1", "2"].map(|value| format!("0 invoke {write}; 0 ok {write}").replace('X', value));
        let checked = format!("{first}; 1 invoke {read} :final true; 1 ok :value {result}");
        let failed = format!("2 invoke {read} :final true; 2 fail {read}");
        assert_cases(&[
            (workload, 6, "has succeeded after the last writes", &format!("{checked}; {second}; {failed}")),
            (workload, 0, "", &format!("{checked}; {failed}; {second}")),
        ]);
    }
}

#[test]
fn a_stale_final_read_does_not_replace_its_retry() {
    for (workload, write, read, stale, fresh) in [
        ("register --promises eventual", ":f :write :value 1", ":f :read", "nil", "1"),
        ("set --promises eventual", ":f :add :value 1", ":f :read", "[]", "[1]"),
        (
            "list-append --promises serializable",
            ":value [[:append 0 1]]",
            ":value [[:r 0 nil]]",
            "[[:r 0 []]]",
            "[[:r 0 [1]]]",
        ),
    ] {
        let retried = |result, process| {
            format!(
                "0 invoke {write}; 0 ok {write}; 1 invoke {read} :final true; 1 ok :value {result}; \
                 {process} invoke {read} :final true; {process} info {read}"
            )
        };
        assert_cases(&[
            (workload, 6, "its retry by process 1", &retried(stale, 1)),
            (workload, 1, "lost", &retried(stale, 2)),
            (workload, 0, "", &retried(fresh, 1)),
        ]);
    }
}

#[test]
fn an_earlier_drain_does_not_replace_one_that_has_failed() {
    let first = "0 invoke :f :enqueue :value 1; 0 ok :f :enqueue; 0 invoke :f :dequeue; 0 ok :value 1";
    let (second, drain) = ("0 invoke :f :enqueue :value 2; 0 ok :f :enqueue", "1 invoke :f :drain; 1 ok :value []");
    let emptied = "1 invoke :f :dequeue :final true; 1 ok :value nil";
    let fails = |process| format!("{process} invoke :f :drain; {process} fail :f :drain");
    assert_cases(&[
        ("queue", 6, "further dequeues", &format!("{first}; {second}; {drain}; {}", fails(1))),
        ("queue", 1, "lost", &format!("{first}; {second}; {drain}; {}", fails(2))),
        ("queue", 0, "", &format!("{first}; {drain}; {}", fails(1))),
        ("queue", 6, "after the drain", &format!("{first}; {emptied}; {second}; {}", fails(2))),
    ]);
}

#[test]
fn a_loss_says_so_if_another_final_read_has_the_value() {
    let entry = "[{:position 0 :value 1}]";
    for (workload, write, read, has, lacks) in [
        ("register --promises eventual", ":f :write :value 1", ":f :read", "1", "nil"),
        ("set --promises eventual", ":f :add :value 1", ":f :read", "[1]", "[]"),
        ("log", ":f :append :value 1", ":f :poll :from 0", entry, "[]"),
        (
            "list-append --promises serializable",
            ":value [[:append 0 1]]",
            ":value [[:r 0]]",
            "[[:r 0 [1]]]",
            "[[:r 0]]",
        ),
    ] {
        let report = |is_final: bool| {
            let entries = format!(
                "0 invoke {write}; 0 ok {write}; 1 invoke {read} :final {is_final}; 1 ok :value {has}; \
                 2 invoke {read} :final true; 2 ok :value {lacks}"
            );
            let (code, report) = check(&history(&entries), workload);
            assert!(code == 1 && report.starts_with("lost: values that were acknowledged or read"), "{report}");
            report
        };
        let remark = "a replica may be stale: process 2 (line 5) lacks it, but process 1 (line 3) has it";
        assert!(report(true).contains(remark), "{}", report(true));
        // A fault after the first read may have lost the value.
        assert!(!report(false).contains("replica"), "{}", report(false));
    }
    let overwritten = "0 invoke :f :write :value 1; 0 ok :f :write; 0 invoke :f :write :value 2; 0 ok :f :write; \
                       1 invoke :f :read :final true; 1 ok :value 2; 2 invoke :f :read :final true; 2 ok :value 1";
    let (_, report) = check(&history(overwritten), "register --promises eventual");
    assert!(report.contains("process 2 (line 7) lacks it, but process 1 (line 5) has it"), "{report}");
    let unmarked = "0 invoke :f :add :value 1; 0 ok :f :add; 1 invoke :f :read; 1 ok :value [1]; \
                    2 invoke :f :read; 2 ok :value []";
    assert!(check(&history(unmarked), "set --promises eventual").1.contains("a replica may be stale"));
    assert!(!check(&history(&unmarked.replace("; 2 ", "; 1 ")), "set --promises eventual").1.contains("replica"));
}

#[test]
fn no_level_allows_a_read_of_an_append_that_begins_later() {
    let early = "0 invoke :value [[:r 0 nil]]; 0 ok :value [[:r 0 [1]]]; 1 invoke :value [[:append 0 1]]; \
                 1 ok :value [[:append 0 1]]";
    assert_cases(&[("list-append --promises read-committed", 1, "whose append begins later", early)]);
}

#[test]
fn a_value_that_nobody_wrote_is_unexpected_even_if_another_is_written_twice() {
    for (workload, write, read, result) in [
        ("register --promises eventual", ":f :write :value X", ":f :read", "X"),
        ("set", ":f :add :value X", ":f :read", "[X]"),
        ("queue", ":f :enqueue :value X", ":f :dequeue", "X"),
        ("log", ":f :append :value X", ":f :poll :from 0", "[{:position 0 :value X}]"),
        ("list-append", ":value [[:append 0 X]]", ":value [[:r 0 nil]]", "[[:r 0 [X]]]"),
    ] {
        let call = |value, end| format!("0 invoke {write}; 0 {end} {write}").replace('X', value);
        let written = [call("1", "ok"), call("1", "ok"), call("2", "fail"), call("3", "info")].join("; ");
        let reads = |value| format!("{written}; 1 invoke {read}; 1 ok :value {result}").replace('X', value);
        assert_cases(&[
            (workload, 1, "process 1 (line 9) gets 9", &reads("9")),
            (workload, 1, "unexpected", &reads("2")),
            (workload, 6, "unique values", &reads("1")),
            (workload, 6, "unique values", &reads("3")),
        ]);
    }
    let swap = "0 invoke :f :write :value 1; 0 ok :f :write; 0 invoke :f :cas :value [9 2]; 0 ok :f :cas";
    assert_cases(&[
        ("register --promises eventual", 1, "unexpected", swap),
        ("register --promises eventual --initial 9", 6, "unique values", swap),
    ]);
}

#[test]
fn bad_input_names_its_line() {
    let deep = |open: &str| format!("\n{open} {}", "[".repeat(100_000) + &"]".repeat(100_000) + "}");
    for (text, problem) in [
        (&LOSS.replace("[]", "[}")[..], "line 4: "),
        (&LOSS.replace("[]", "7"), "line 4: the value of a read must be a list"),
        (&LOSS.replace("\"read\"", "\"get\""), "line 3: in this workload, \"f\" is add or read"),
        (&LOSS.replacen("\"ok\"", "\"invoke\"", 1), "line 2: process 0 begins a call, but that of line 1"),
        (&LOSS[..LOSS.len() - 9], "line 4: the file ends"),
        (&format!("[{LOSS}"), "line 5: the file ends without ]"),
        ("{:type :ok,\n :process 0 ]", "line 2: ] closes nothing"),
        (&LOSS.replace("1, \"time\": 5", "2, \"time\": 5"), "line 2: this result has the value 2"),
        (&LOSS.replace("[]", "[18446744073709551617]"), "line 4: a number of more than 64 bits"),
        (&LOSS.replace("\"time\"", "\"key\""), "line 2: this is a second key"),
        ("hello", "line 1: expected an entry"),
        (&deep("{\"value\":"), "line 2: values are nested more than 127 deep"),
        (&deep("{:value"), "line 2: values are nested more than 127 deep"),
    ] {
        let (code, error) = check(text, "set");
        assert!(
            code == 2 && error.lines().count() == 1 && error.contains(&format!("history: {problem}")),
            "{problem}: {error}"
        );
    }
    assert!(
        check(LOSS, "set --promises fencing")
            .1
            .contains("set has no guarantee 'fencing'; it has linearizable, eventual")
    );
}

#[test]
fn the_history_of_a_run_can_be_checked() {
    let line = "raft-sim replay 3 --history run.json >/dev/null && raft-sim check run.json --workload register";
    let output = shell(&folder("history-of-a-run"), line);
    assert!(output.status.success(), "{}{}", words(&output.stdout), words(&output.stderr));
}

#[test]
fn a_register_that_is_read_only_before_its_writes_has_no_verdict() {
    let call = |f, value| {
        ["invoke", "ok"].map(|kind| format!("{{:type :{kind} :process 0 :f :{f} :value {value}}}\n")).concat()
    };
    let early = call("read", "nil") + &call("write", "1");
    assert_eq!([check(&early, "register").0, check(&(early.clone() + &call("read", "1")), "register").0], [6, 0]);
}
