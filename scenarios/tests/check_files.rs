//! `raft-sim check` reads histories as people save them, and refuses what is ambiguous.

use std::fs;

use crate::check::{assert_cases, check, history};
use crate::shell::{folder, shell, words};

const VALID: &str = "0 invoke :f :write :value 1; 0 ok :f :write; 1 invoke :f :read; 1 ok :value 1";

#[test]
fn what_clojure_prints_may_stand_in_and_between_entries() {
    let nemesis =
        r#"{:process :nemesis :type :info :value [-0.5M 3N ##NaN 1/2 #"a\d" "\u00e9" \] #object[A 0xff "a"]]}"#;
    let entries = history(VALID);
    for text in [
        format!("{nemesis}\n{entries}"),
        format!("#_[1] [#_ #_ 1 2 {entries} #_{{:type :ok}}]\n#_ x ; the end"),
        entries.replace(":value 1}", ":value 1N}").replace('\n', "\n\u{feff}"),
        entries.replace(":process", "\"process\"").replace(":type", "\"type\""),
        entries.replacen(":value 1", ":value #{:a :b}", 1).replace(":value 1", ":value #{:b :a}"),
    ] {
        assert_eq!(check(&text, "register").0, 0, "{text}");
    }
    let (code, error) = check(&entries.replace(":type :ok", ":type :ok :type :fail"), "register");
    assert!(code == 2 && error.contains("line 2: this entry has \"type\" twice"), "{error}");
}

#[test]
fn a_history_may_be_compressed_or_piped() {
    let here = folder("compressed-history");
    fs::write(here.join("h"), history(VALID)).expect("the folder is writable");
    for (line, code, part) in [
        ("raft-sim check - <h", 0, "operations: 2"),
        ("gzip <h >h.gz && raft-sim check h.gz", 0, "operations: 2"),
        ("(head -2 h | gzip; tail -2 h | gzip) | raft-sim check -", 0, "operations: 2"),
        ("head -c 30 h.gz | raft-sim check -", 2, "standard input: gzip: "),
        (r"printf '\xfd7zXZ\0\0\x04' | raft-sim check -", 2, "standard input: it is compressed or binary"),
        ("gzip <h.gz | raft-sim check -", 2, "standard input: it is compressed or binary"),
        ("tar czf h.tgz h && raft-sim check h.tgz", 2, "h.tgz: it is compressed or binary"),
    ] {
        let output = shell(&here, &format!("{line} --workload register"));
        let text = words(&output.stdout) + &words(&output.stderr);
        assert!(output.status.code() == Some(code) && text.contains(part), "{line}: {text}");
    }
}

/// The calls of one key, in which `<` and `>` enclose each value. The history is valid, unless `bad` replaces `good`.
struct OfOneKey {
    workload: &'static str,
    entries: &'static str,
    good: &'static str,
    bad: &'static str,
}

const WORKLOADS: [OfOneKey; 6] = [
    OfOneKey {
        workload: "register",
        entries: "0 invoke :f :write <1>; 0 ok <1>; 0 invoke :f :cas <[1 2]>; 0 ok <[1 2]>; \
                  0 invoke :f :read <nil>; 0 ok <2>",
        good: "<2>",
        bad: "<1>",
    },
    OfOneKey {
        workload: "set",
        entries: "0 invoke :f :add <1>; 0 ok <1>; 0 invoke :f :read <nil>; 0 ok <#{1}>",
        good: "#{1}",
        bad: "#{}",
    },
    OfOneKey {
        workload: "log",
        entries: "0 invoke :f :append <1>; 0 ok :position 3 <1>; 0 invoke :f :poll :from 0 <nil>; \
                  0 ok <[{:position 3 :value 1}]>",
        good: "{:position 3",
        bad: "{:position 4",
    },
    OfOneKey {
        workload: "queue",
        entries: "0 invoke :f :enqueue <1>; 0 ok <1>; 0 invoke :f :drain <nil>; 0 ok <[1]>",
        good: "[1]",
        bad: "[]",
    },
    OfOneKey {
        workload: "list-append",
        entries: "0 invoke <[[:append 0 1]]>; 0 ok <[[:append 0 1]]>; 0 invoke <[[:r 0 nil] [:r 1 nil]]>; \
                  0 ok <[[:r 0 [1]] [:r 1 nil]]>",
        good: "[1]",
        bad: "[]",
    },
    OfOneKey {
        workload: "lock --promises mutual-exclusion,fencing",
        entries: "0 invoke :f :acquire <nil>; 0 ok <1>; 0 invoke :f :release <nil>; 0 ok <nil>; \
                  1 invoke :f :acquire <nil>; 1 ok <2>",
        good: "<2>",
        bad: "<1>",
    },
];

#[test]
fn each_workload_may_have_independent_keys() {
    for OfOneKey { workload, entries, good, bad } in WORKLOADS {
        for (before, after) in [(":value [KEY ", "]"), (":key KEY :value ", "")] {
            let on = |key, entries: &str| entries.replace('<', &before.replace("KEY", key)).replace('>', after);
            let [valid, invalid] =
                [good, bad].map(|last| format!("{}; {}", on("5", entries), on(":b", &entries.replace(good, last))));
            assert_cases(&[(workload, 0, "", &valid), (workload, 1, " b", &invalid)]);
        }
    }
}

#[test]
fn a_key_without_a_verdict_makes_the_history_unknown_unless_it_has_no_write() {
    let first = "0 invoke :f :add :value [0 1]; 0 ok :f :add; 0 invoke :f :read :value [0 nil]; 0 ok :value [0 [1]]";
    assert_cases(&[
        ("set", 6, "key 1: ", &format!("{first}; 0 invoke :f :add :value [1 1]; 0 ok :f :add")),
        ("set", 0, "1 without a write", &format!("{first}; 0 invoke :f :add :value [1 1]; 0 fail :f :add")),
    ]);
}

#[test]
fn the_messages_of_a_drain_that_was_cut_short_count() {
    let drains = |first: &str, second: &str| {
        let sent = "0 invoke :f :enqueue :value 1; 0 ok :f :enqueue; 0 invoke :f :enqueue :value 2; 0 ok :f :enqueue";
        format!("{sent}; 1 invoke :f :drain; 1 info :f :drain :value {first}; 2 invoke :f :drain; 2 ok :value {second}")
    };
    assert_cases(&[
        ("queue", 0, "2 delivered", &drains("[1]", "[2]")),
        ("queue", 1, "duplicated", &drains("[1]", "[1 2]")),
        ("queue", 1, "unexpected", &drains("[9]", "[1 2]")),
        ("queue", 6, "missing", &drains("[1]", "[]")),
    ]);
}

#[test]
fn the_name_of_a_lock_in_the_value_of_a_call_is_refused() {
    let two = "0 invoke :f :acquire :value :a; 0 ok :f :acquire; 1 invoke :f :acquire :value :b; 1 ok :f :acquire";
    assert_cases(&[
        ("lock", 2, "line 3: this call has the value", two),
        ("lock", 0, "", &two.replace(":value", ":key")),
        ("lock --pairs values", 1, "two-holders", two),
    ]);
}

#[test]
fn an_entry_may_be_repeated_but_its_first_copy_comes_before_those_of_later_appends() {
    let with = |entries: &str| {
        let appends = "0 invoke :f :append :value 2; 0 ok :f :append; 0 invoke :f :append :value 1; 0 ok :f :append";
        format!("{appends}; 1 invoke :f :poll :from 0; 1 ok :value [{entries}]")
    };
    let in_order = with("{:position 1 :value 2} {:position 2 :value 1} {:position 3 :value 2}");
    assert_cases(&[
        ("log --promises at-least-once", 0, "", &in_order),
        ("log --promises at-least-once", 1, "reordered", &with("{:position 1 :value 1} {:position 2 :value 2}")),
    ]);
}

#[test]
fn a_pair_that_may_be_a_value_or_have_a_key_is_refused() {
    let written = "0 invoke :f :write :value [1 :a]; 0 ok :f :write; 0 invoke :f :write :value [2 :b]; 0 ok :f :write";
    let [stale, lost] = ["[1 :a]", "nil"].map(|value| format!("{written}; 1 invoke :f :read; 1 ok :value {value}"));
    let set = "0 invoke :f :add :value [0 1]; 0 ok :f :add; 0 invoke :f :read; 0 ok :value [0 #{1}]";
    let locks =
        "0 invoke :f :acquire :value [1 :a]; 0 ok :f :acquire; 1 invoke :f :acquire :value [2 :b]; 1 ok :f :acquire";
    assert_cases(&[
        ("register", 2, "line 6: this result may be [key, value] or a value", &stale),
        ("register --pairs keys", 0, "", &stale),
        ("register --pairs values", 1, "", &stale),
        ("register", 2, "line 5: this call names no key", &lost),
        ("register --pairs values", 1, "", &lost),
        ("register", 0, "", &format!("{stale}; 1 invoke :f :read; 1 ok :value [3 nil]")),
        ("register", 2, "line 3: this call has no \"key\"", &VALID.replacen(":value", ":key 3 :value", 1)),
        ("set", 2, "line 4: [0, [1]] may be [key, value]", set),
        ("set --pairs keys", 0, "", set),
        ("lock", 2, "line 1: [1, a] may be [key, value]", locks),
        ("lock --pairs keys", 0, "", locks),
        ("lock --pairs values", 1, "", locks),
    ]);
}

#[test]
fn registers_may_have_an_initial_value() {
    let zero = format!("2 invoke :f :read; 2 ok :value 0; {VALID}");
    let stale = format!("{zero}; 2 invoke :f :read :final true; 2 ok :value 0");
    assert_cases(&[
        ("register", 1, "add --initial 0: no anomaly is left", &zero),
        ("register --promises monotonic-reads", 1, "add --initial 0", &zero),
        ("register", 1, "add --initial 0", "0 invoke :f :cas :value [0 1]; 0 ok :f :cas"),
        ("register", 1, "add --initial 0: this read fits", &stale),
        ("register --initial 0", 0, "", &zero),
        ("register --initial -1", 0, "", &zero.replace(":value 0", ":value -1")),
        ("register --initial '\"\"'", 0, "", &zero.replace(":value 0", ":value \"\"")),
        ("register --initial 0", 1, "line 7", &stale),
        ("register --initial 0 --promises eventual", 1, "k0 has its initial value", &stale),
        ("register --initial 1 --promises eventual", 6, "unique values", VALID),
        ("set --initial 0", 2, "--initial is for the workload register", VALID),
    ]);
    // A stale read of a value that was written has another cause.
    let overwritten = format!("{VALID}; 0 invoke :f :write :value 2; 0 ok :f :write; 1 invoke :f :read; 1 ok :value 1");
    for options in ["register", "register --promises eventual"] {
        let (code, report) = check(&history(&format!("{overwritten} :final true")), options);
        assert!(code == 1 && !report.contains("hint"), "{report}");
    }
}

/// Gives each entry its time.
fn timed(entries: &str, times: &[&str]) -> String {
    let entries = entries.split(';').zip(times).map(|(entry, time)| format!("{entry} :time {time}"));
    entries.collect::<Vec<_>>().join(";")
}

#[test]
fn times_may_step_back_a_little_but_not_over_the_calls_of_a_client() {
    let overlapping = "0 invoke :f :write :value 1; 1 invoke :f :read; 0 ok :f :write; 1 ok :value 1";
    let late = format!("{VALID}; 2 invoke :f :read; 2 ok :value 1");
    let refusal = "line 3: the time goes back behind that of line 2";
    assert_cases(&[
        ("register", 0, "", &timed(VALID, &["1000", "2000", "1900", "3000"])),
        ("register", 0, "", &timed(overlapping, &["1000", "900", "3000", "2800"])),
        ("register", 2, refusal, &timed(VALID, &["30", "40", "10", "20"])),
        ("register", 2, refusal, &timed(VALID, &["1.25", "1.5", "0.75", "1"])),
        ("register", 2, refusal, &timed(VALID, &["1", "10", "2", "11"])),
        // The step is short for this history, but longer than a whole call.
        ("register", 2, refusal, &timed(&late, &["30", "40", "10", "20", "9000", "9010"])),
        (
            "register",
            2,
            "line 2: the time goes back",
            &timed(overlapping, &["2000000000", "0", "9000000000", "9000000001"]),
        ),
        ("register", 0, "", &timed(&VALID.replace("; 1 ", "; 0 "), &["30", "40", "10", "20"])),
    ]);
}

/// A valid history of 30 s, and then `last`, whose entries have the times `seconds`.
fn after_slow_connection(last: &str, seconds: &[u64]) -> String {
    let overlapping = "0 invoke :f :write :value 1; 1 invoke :f :read; 0 ok :f :write; 1 ok :value 1";
    let times: Vec<String> = [0, 1, 2, 30].iter().chain(seconds).map(|second| format!("{second}000000001")).collect();
    timed(&format!("{overlapping}; {last}"), &times.iter().map(|time| time.trim_start_matches('0')).collect::<Vec<_>>())
}

#[test]
fn a_call_without_an_effect_may_have_an_early_time() {
    let refusal = "line 5: the time goes back behind that of line 4";
    let write = |end: &str| after_slow_connection(&format!("2 invoke :f :write :value 2{end}"), &[25, 31]);
    let then_joined = "2 invoke :f :read; 2 fail :f :read; 2 invoke :f :read; 2 ok :value 1";
    assert_cases(&[
        ("register", 0, "", &write("; 2 fail :f :write")),
        ("register", 0, "", &after_slow_connection("2 invoke :f :read; 2 fail :f :read", &[25, 25])),
        ("register", 0, "", &after_slow_connection("2 invoke :f :read; 2 info :f :read", &[25, 31])),
        ("register", 0, "", &after_slow_connection("2 invoke :f :read", &[25])),
        ("register", 2, refusal, &write("; 2 ok :f :write")),
        ("register", 2, refusal, &write("; 2 info :f :write")),
        ("register", 2, refusal, &write("")),
        ("register", 2, "line 7: the time goes back", &after_slow_connection(then_joined, &[5, 6, 7, 8])),
    ]);
}

#[test]
fn in_a_numbered_file_any_call_may_have_an_early_time_but_no_result() {
    let numbered = |entries: String, period: usize| {
        let entries = entries.split(';').enumerate().map(|(index, entry)| format!("{entry} :index {}", index % period));
        entries.collect::<Vec<_>>().join(";")
    };
    let write = |end| after_slow_connection("2 invoke :f :write :value 2; 2 ok :f :write", &[25, end]);
    assert_cases(&[
        ("register", 0, "", &numbered(write(31), 6)),
        ("register", 2, "line 6: the time goes back", &numbered(write(26), 6)),
        // Each log has its own numbers.
        ("register", 2, "line 5: the time goes back", &numbered(write(31), 4)),
        // Each call was written at its end.
        ("register", 2, "line 3: the time goes back", &numbered(timed(VALID, &["1", "10", "2", "11"]), 4)),
    ]);
}

#[test]
fn an_info_that_ends_no_call_is_a_remark() {
    assert_cases(&[
        ("register", 0, "", &format!("7 info :f :started; nil info :f :started; {VALID}; 1 info :f :read")),
        ("register", 0, "", &VALID.replacen("; ", "; 0 info :f :reconnected; ", 1)),
        (
            "register",
            1,
            "the info of line 1 ends no call",
            "0 info :f :write :value 1; 1 invoke :f :read; 1 ok :value 1",
        ),
    ]);
}

#[test]
fn entries_that_share_a_line_are_named_by_their_numbers() {
    let text =
        history("0 invoke :f :acquire; 0 ok :f :acquire; 1 invoke :f :acquire; 1 ok :f :acquire").replace('\n', " ");
    let report = check(&text, "lock").1;
    assert!(
        report.contains("process 0 (line 1, entry 1)") && report.contains("process 1 (line 1, entry 3)"),
        "{report}"
    );
    let error = check(&format!("{text} {{:process 1 :type :ok}}"), "lock").1;
    assert!(error.contains("line 1, entry 5: process 1 has no call"), "{error}");
}

#[test]
fn a_workload_that_is_lacking_is_named() {
    let bank = "0 invoke :f :read; 0 ok :value {0 5, 1 5}; 0 invoke :f :transfer :value {:from 0 :to 1 :amount 1}";
    let counter = "0 invoke :f :add :value 1; 0 ok :f :add; 0 invoke :f :read; 0 ok :value 1";
    for (name, entries) in [
        ("bank", bank),
        ("counter", counter),
        ("rw-register", "0 invoke :f :txn :value [[:r 1 nil] [:w 1 2]]"),
        ("rw-register", "0 invoke :f :write :value [[:w 1 2]]; 1 invoke :f :read :value [[:r 1 nil] [:r 2 nil]]"),
        ("kafka", "0 invoke :f :poll :value [[:poll]]; 1 invoke :f :send :value [[:send 1 2]]"),
        ("broadcast", "0 invoke :f :broadcast :value 1"),
    ] {
        let part = format!("the workload {name} is not supported");
        for workload in [name, "register", "set", "log", "list-append"] {
            assert_cases(&[(workload, 2, &part, entries)]);
        }
    }
    assert_cases(&[
        ("queue", 2, "Try --workload register", VALID),
        ("cas-register", 2, "here its name is register", VALID),
    ]);
}

#[test]
fn levels_have_the_names_of_elle_too() {
    let stale = "0 invoke :value [[:append 0 1]]; 0 ok :value [[:append 0 1]]; 1 invoke :value [[:r 0 nil]]; \
                 1 ok :value [[:r 0 []]]; \
                 1 invoke :value [[:r 0 nil]]; 1 ok :value [[:r 0 [1]]]";
    assert_cases(&[
        ("list-append --promises strong-serializable", 1, "(strict-serializable)", stale),
        ("list-append --promises :PL-3", 0, "(serializable)", stale),
        ("list-append --promises read-uncommitted", 2, "Elle's level read-uncommitted is not supported", stale),
    ]);
}
