//! `raft-sim check --raft` reads the forms in which runners, CI services, collectors and loggers write lines. It
//! guesses neither the server nor the test of a line in a form that it does not know.

use std::fs;

use crate::check_logs::{expect, expect_of_folders};
use crate::shell::{folder, shell, words};

/// The facts of a cluster that `leader` leads in term 1.
fn cluster(leader: u8) -> String {
    format!("<leader server={leader} term=1>; <follower server=3 term=1 leader={leader}>")
}

/// Puts `prefix` before each of `lines`.
fn behind(prefix: &str, lines: &str) -> String {
    format!("{prefix}{}", lines.replace("; ", &format!("; {prefix}")))
}

/// `output` gives a runner's lines for two tests. Two leaders must fail only within one test.
fn expect_tests_apart(test: &str, output: &dyn Fn(&str, &str) -> String) {
    let (one, other) = (cluster(1), cluster(2));
    let [apart, within] = [&one, &format!("{one}; {other}")].map(|first| format!("x: {}", output(first, &other)));
    expect_of_folders(test, "facts", &[(&[&apart], 0, "in 2 tests"), (&[&within], 1, "two leaders")]);
}

/// A split vote and an election, and two leaders of a term. `#` in `form` stands for the server, and `%` for the fact.
fn healthy_and_broken(form: &str) -> [String; 2] {
    let line = |(server, fact): &(&str, &str)| form.replace('#', server).replace('%', &format!("<{fact}>"));
    let votes = [("1", "voted term=1 for=a"), ("2", "voted term=1 for=b"), ("1", "leader term=2")];
    [&votes[..], &[("1", "leader term=2"), ("2", "leader term=2")]]
        .map(|facts| facts.iter().map(line).collect::<Vec<_>>().join("; "))
}

/// The check of `lines` must be incomplete, and end with `code` once it has the pattern that it has advised.
fn expect_advice_to_decide(test: &str, library: &str, lines: &str, code: i32) {
    let here = folder(test);
    let text = lines.replace("; ", "\n").replace('<', "raft-fact: ").replace('>', " :end") + "\n";
    fs::write(here.join("x"), text).expect("the folder is writable");
    let output = shell(&here, &format!("raft-sim check --raft {library} x"));
    let text = words(&output.stdout).replace('\n', " ");
    let advice = text.split("--pattern '").nth(1).and_then(|rest| rest.split('\'').next());
    let (Some(6), Some(pattern)) = (output.status.code(), advice) else { panic!("{lines}: {text}") };
    expect(&here, &format!("raft-sim check --raft {library} x --pattern '{pattern}'"), code, "");
}

#[test]
fn the_tests_of_pytest_may_be_in_any_class() {
    for heading in ["test_raft.py::RaftTests::test_# ", "raft.py::A::B::test_#[3] ", "___ RaftTests.test_# ___; "] {
        let [a, b] = ["a", "b"].map(|name| heading.replace('#', name));
        expect_tests_apart("forms-pytest", &|one, other| format!("{a}{one}; PASSED; {b}{other}"));
    }
}

#[test]
fn equal_tests_of_two_go_packages_are_two_tests() {
    for start in [r#"{"Time":"2027-01-04T12:00:00Z","#, "{"] {
        let event =
            |package: &str, action: &str| format!(r#"{start}"Action":"{action}","Package":"{package}","Test":"TestA""#);
        let output = |package, lines: &str| {
            behind(&format!(r#"{},"Output":""#, event(package, "output")), &lines.replace('>', r#">\n"}"#))
        };
        expect_tests_apart("forms-go", &|one, other| {
            format!("{}}}; {}}}; {}; {}", event("a", "run"), event("b", "run"), output("a", one), output("b", other))
        });
    }
}

#[test]
fn the_tests_of_google_test_may_share_the_cluster_of_their_suite() {
    let lines = format!("x: {}; [ RUN      ] Raft.A; {}; [       OK ] Raft.A (1 ms)", cluster(1), cluster(2));
    expect_of_folders("forms-gtest", "facts", &[(&[&lines], 6, "--pattern 'new-cluster=")]);
}

#[test]
fn the_advice_for_a_word_in_brackets_does_not_split_a_test_at_the_same_word_elsewhere() {
    let (one, other) = (cluster(1), cluster(2));
    for word in ["OK", "FAILED"] {
        let apart = format!("{one}; [       {word} ] Raft.A (1 ms); {other}");
        expect_advice_to_decide("forms-brackets", "facts", &apart, 0);
        let within = format!("{apart}; [       {word} ] Raft.B; {one}; the reply is {word}; {other}");
        expect_advice_to_decide("forms-brackets", "facts", &within, 1);
    }
}

#[test]
fn a_subtest_of_go_may_share_the_cluster_of_its_parent() {
    let (one, other) = (cluster(1), cluster(2));
    let shared = format!("=== RUN   TestA; {one}; === RUN   TestA/b/c; {other}");
    expect_advice_to_decide("forms-subtests", "facts", &shared, 0);
    let parallel = format!("=== RUN   TestA; {one}; === RUN   TestA/b; === RUN   TestA/c; {other}; === CONT  TestA/b");
    expect_advice_to_decide("forms-subtests", "facts", &format!("{parallel}; {one}"), 0);
    expect_advice_to_decide("forms-subtests", "facts", &format!("{shared}; {one}"), 1);
    let rows: &[(&[&str], _, _)] = &[
        (&[&format!("x: {shared}")], 6, "x:4 begins a subtest"),
        (&[&format!("x: === RUN   TestA; {one}; {other}; === RUN   TestA/b; {one}")], 1, "two leaders"),
        (&[&format!("x: === RUN   TestA; === RUN   TestA/b; {one}; === RUN   TestA/c; {other}")], 0, "in 2 tests"),
    ];
    expect_of_folders("forms-subtests", "facts", rows);
}

#[test]
fn two_processes_in_syslog_are_one_server_unless_they_take_turns() {
    let [healthy, broken] = healthy_and_broken("Jan  4 12:00:00 box raftd[10#]: %");
    let elsewhere = "Jan  4 12:00:00 other raftd[101]: <voted term=1 for=c>";
    expect_advice_to_decide("forms-processes", "facts", &format!("{healthy}; {elsewhere}"), 0);
    expect_advice_to_decide("forms-processes", "facts", &format!("{healthy}; {broken}"), 1);
    let restarted = healthy.rsplit_once("; ").expect("it has three lines").0;
    let files = [&*format!("x: {restarted}"), "y: <follower term=2>"];
    expect_of_folders("forms-processes", "facts", &[(&files, 1, "after voting for a")]);
}

const STAMPS: [&str; 6] = [
    "2027-01-04T12:00:00.1234567Z ",
    "2027-01-04T12:00:00.123456Z 01O ",
    "checks\tRun cargo test\t2027-01-04T12:00:00.1234567Z ",
    "[2027-01-04T12:00:00.123Z] ",
    "12:00:00  ",
    "2027-01-04T12:00:00.1Z stdout F ",
];

#[test]
fn the_stamps_of_ci_services_hide_no_test_and_no_server() {
    for stamp in STAMPS {
        expect_tests_apart("forms-stamps", &|one, other| {
            behind(stamp, &format!("running 2 tests; ---- a stdout ----; {one}; ---- b stdout ----; {other}"))
        });
        let [healthy, broken] = healthy_and_broken(&format!("{stamp}db#-1  | %")).map(|lines| format!("x: {lines}"));
        expect_of_folders("forms-stamps", "facts", &[(&[&healthy], 0, ""), (&[&broken], 1, "db1-1 and db2-1")]);
    }
    let job = |name: &str, lines: &str| behind(&STAMPS[2].replace("checks", name), lines);
    expect_tests_apart("forms-stamps", &|one, other| format!("{}; {}", job("linux", one), job("macos", other)));
}

#[test]
fn syslog_the_journal_and_grep_tell_servers_apart() {
    for form in [
        "Jan  4 12:00:00 n# raftd: %",
        "janv. 04 12:00:00 n# raftd[12]: %",
        "Mon 2027-01-04 12:00:00 UTC box raftd@#.service[1#]: %",
        "logs/n#.log:12:00:00 %",
        "n#/raft.log:7:%",
    ] {
        let [healthy, broken] = healthy_and_broken(form).map(|lines| format!("x: {lines}"));
        expect_of_folders("forms-syslog", "facts", &[(&[&healthy], 0, "2 servers"), (&[&broken], 1, "two leaders")]);
    }
    let joined = r"for n in 1 2; do echo raft-fact: leader term=1 :end >n$n; done; tail -n+1 n1 n2";
    expect(&folder("forms-syslog"), &format!("({joined}) | raft-sim check --raft facts -"), 1, "term 1: n1 and n2");
}

#[test]
fn the_files_of_one_server_are_one_log() {
    let (pod, cri) = ("pods/default_db-#_5d1e7c0a-93b2-4f6e-8a41-c7d09e3b6f2#/raft", STAMPS[5]);
    for (place, older, newer, prefix, code) in [
        (pod, "9.log", "10.log", "", 1),
        ("db-#", "0.log", "1.log", cri, 1),
        (pod, "0.log.20270108-090000", "1.log", "", 1),
        ("db-#", "0.log.20270108-090000", "1.log", cri, 1),
        ("n#", "@400000006b5c0f1a2b3c4d5e.s", "current", "", 1),
        ("n#", "@400000006b5c0f1a2b3c4d5e.u", "@400000006b5c0f1b00000000.s", "", 1),
        ("n#", "consul-1799064000123456789.log", "consul.log", "", 1),
        ("n#", "raft.log.2027-01-04", "raft.log.2027-01-05", "", 1),
        ("n#", "raft.log-20270104-1799064000", "raft.log", "", 1),
        ("n#", "raft.1.log", "raft.log", "", 6),
        ("n#", "0.log", "1.log", "", 6),
        ("n#", "first", "second", "", 6),
        ("n#", "archive/raft.log.1", "raft.log", "", 6),
        ("n#", "20270108-090000/raft.log", "20270108-091000/raft.log", "", 6),
    ] {
        let file =
            |server, name, vote| format!("{}/{name}: {prefix}<voted term=4 for={vote}>", place.replace('#', server));
        let files = [file("1", older, "b"), file("1", newer, "c"), file("2", newer, "b")];
        let part = if code == 1 { "votes for c in term 4, after voting for b" } else { "may be parts of one" };
        expect_of_folders("forms-files", "facts", &[(&files.each_ref().map(String::as_str), code, part)]);
    }
}

#[test]
fn no_name_of_an_older_part_hides_a_second_vote() {
    let syslog = |host: &str| format!("Jan  4 12:00:00 {host} raftd: ");
    for (prefixes, fields) in [
        ([String::new(), String::new()], ["", ""]),
        ([String::new(), String::new()], [" server=a", " server=a"]),
        ([String::new(), String::new()], ["", " server=a"]),
        ([syslog("n1"), syslog("n2")], ["", ""]),
    ] {
        for (suffix, code) in [("-20270104-1799064000", 1), (".crashed", 6), ("_04.01.2027", 6)] {
            let [own, others] = &prefixes;
            let files = [
                format!("raft.log{suffix}: {own}<voted term=4 for=b{}>", fields[0]),
                format!("raft.log: {own}<voted term=4 for=c{}>", fields[1]),
                format!("other: {others}<leader term=4 server=b>"),
            ];
            expect_of_folders("forms-suffixes", "facts", &[(&files.each_ref().map(String::as_str), code, "")]);
        }
    }
}

#[test]
fn a_compressed_file_of_the_kubelet_needs_no_newer_part() {
    let line = |vote| format!("echo {}raft-fact: voted term=4 for={vote} :end", STAMPS[5]);
    let files = format!("{} | gzip >0.log.20270108-090000.gz; {} >1.log", line("b"), line("c"));
    expect(&folder("forms-kubelet"), &format!("{files}; raft-sim check --raft facts ."), 1, "after voting for b");
}

#[test]
fn a_pod_with_a_new_uid_may_be_the_same_server() {
    let file = |pod: &str, uid: u8, restarts: u8, vote: &str| {
        format!("ns_{pod}_5d1e7c0a-93b2-4f6e-8a41-c7d09e3b6f2{uid}/raft/{restarts}.log: <voted term=4 for={vote}>")
    };
    let first = file("db-0", 1, 3, "b");
    let rows: &[(&[&str], _, _)] = &[
        (&[&first, &file("db-0", 2, 0, "c")], 6, "may be parts of one"),
        (&[&first, &file("db-1", 2, 0, "c")], 0, "2 servers"),
    ];
    expect_of_folders("forms-uid", "facts", rows);
}

#[test]
fn the_pattern_for_a_column_finds_all_its_servers() {
    for form in [
        "170000000#,node#,\"%\"",
        "2027-01-08T09:00:0#Z,node#,%",
        "2027-01-08 09:00:0#.123,node#,\"%\"",
        "2027-01-08 09:00:0#,12#,node#,42,%",
        "2027-01-08 09:00:0#,#,%",
        "\"09:00:0#\",\"INFO\",\"node#\",\"%\"",
        "09:00:0#;node#;%",
        "09:00:0#|node#|INFO|%",
    ] {
        let [healthy, broken] = healthy_and_broken(form);
        let third = form.replace('#', "3").replace("INFO", "WARN").replace('%', "<voted term=1 for=c>");
        expect_advice_to_decide("forms-columns", "facts", &format!("{healthy}; {third}"), 0);
        expect_advice_to_decide("forms-columns", "facts", &broken, 1);
        let twice = third.replace("for=c", "for=d");
        expect_advice_to_decide("forms-columns", "facts", &format!("{healthy}; {third}; {twice}"), 1);
    }
}

#[test]
fn a_repeated_heading_of_vitest_continues_its_test() {
    let output = |stream: &str, test: &str, fact: &str| {
        format!("{stream} | raft.spec.ts > raft > {test}\nraft-fact: {fact} term=1 :end\n\n")
    };
    for (test, code, part) in [("a", 1, "two leaders"), ("b", 0, "in 2 tests")] {
        let here = folder("forms-vitest");
        let outputs = [
            output("stdout", "a", "leader server=1"),
            output("stdout", "a", "follower server=3"),
            output("stderr", test, "leader server=2"),
        ];
        fs::write(here.join("x"), outputs.concat()).expect("the folder is writable");
        expect(&here, "raft-sim check --raft facts x", code, part);
    }
}

#[test]
fn the_wins_of_hashicorp_are_read_with_any_logger() {
    for line in [
        "[INFO]  raft: election won: node_id=a term=3 tally=2",
        "INFO election won term=3 tally=2",
        "INF election won last-term=1 tally=2 term=3",
        "INFO\telection won\t{\"term\": 3, \"tally\": 2}",
    ] {
        let files = [format!("a: {line}"), format!("b: {line}")];
        expect_of_folders("forms-hclog", "hashicorp", &[(&[&files[0], &files[1]], 1, "two leaders in term 3")]);
    }
}

#[test]
fn a_candidate_of_hashicorp_that_leads_has_the_win_of_its_term() {
    let state = |server: u8, state: &str| format!("entering {state} state: node=\"Node at 10.0.0.{server}:1 [X]\"");
    let campaigns = |server, term: u8| format!("{} term={term}", state(server, "candidate"));
    let wins = |server, term: u8| format!("election won: term={term} tally=2; {}", state(server, "leader"));
    let file = |term| format!("x: {}; {}; {}; {}", campaigns(1, 3), campaigns(2, term), wins(1, 3), wins(2, term));
    let unclaimed = format!("x: {}; {}; {}", campaigns(1, 3), campaigns(2, 2), wins(2, 3));
    let rows: &[(&[&str], _, _)] = &[
        (&[&file(3)], 1, "two leaders in term 3: 10.0.0.1:1 and 10.0.0.2:1"),
        (&[&file(4)], 0, "2 terms with a leader"),
        (
            &[
                "x: 10:01 election won: term=3 tally=2; 10:02 election won: term=3 tally=2",
                "y: election won: term=4 tally=2",
            ],
            6,
            "both win term 3",
        ),
        (&[&unclaimed], 6, "may be of any server"),
    ];
    expect_of_folders("forms-claims", "hashicorp", rows);
}

#[test]
fn the_headings_of_slog_name_the_server_and_the_test() {
    let leads = |server: u8| format!(" raft_id: {server};   Jan 04 12:00:00.123 INFO became leader at term 2, term: 2");
    let follows = " raft_id: 3;   Jan 04 12:00:00.123 INFO became follower at term 2, term: 2";
    let one = format!("case: a; {}; {}", leads(1), leads(2));
    let two = format!("x: case: a; {}; {follows}; case: b; {}; {follows}", leads(1), leads(2));
    let rows: &[(&[&str], _, _)] = &[
        (&[&format!("x: {one}")], 1, "two leaders in term 2: 1 and 2"),
        (&[&format!("x: {}", behind(STAMPS[1], &one))], 1, "two leaders in term 2: 1 and 2"),
        (&[&two], 0, "in 2 tests"),
        (&[&format!("x: {}", one.replace(";   ", "; "))], 6, "of one server"),
    ];
    expect_of_folders("forms-slog", "raft-rs", rows);
}

#[test]
fn an_unknown_prefix_gets_the_pattern_for_its_servers() {
    for form in [
        "[n#] %",
        "12:00:0#,12# INFO (node #) %",
        r#"{"ts":1.#,"msg":"%","host":"10.0.0.#"}"#,
        "box raftd.# %",
        "#|raft | %",
    ] {
        let [healthy, broken] = healthy_and_broken(form);
        expect_advice_to_decide("forms-unknown-prefix", "facts", &healthy, 0);
        expect_advice_to_decide("forms-unknown-prefix", "facts", &broken, 1);
    }
    let [healthy, broken] = healthy_and_broken("[n#] %").map(|lines| format!("x: {lines}"));
    let other = "y: <follower term=2>";
    let votes = |one: &str, other: &str| format!("x: {one} <voted term=1 for=a>; {other} <voted term=1 for=b>");
    let rows: &[(&[&str], _, _)] = &[
        (&[&healthy, other], 6, "--pattern 'server="),
        (&[&votes("alpha |", "beta |"), other], 6, "--pattern 'server="),
        (&[&broken, other], 6, "--pattern 'server="),
        (&[&votes("12:00:01.5 INFO raft.go:12:", "12:00:02.7 WARN vote.go:80:")], 1, "one_vote"),
        (&[&votes("[pool-1-thread-2] 4711 campaign", "[pool-1-thread-3] 4790 grant"), other], 1, "one_vote"),
        (&["x: [n1] <applied index=1 digest=a>; [n2] <applied index=1 digest=b>"], 1, "state_machine_safety"),
    ];
    expect_of_folders("forms-unknown-prefix", "facts", rows);
}

#[test]
fn an_unknown_runner_gets_the_pattern_for_its_tests() {
    let (one, other) = (cluster(1), cluster(2));
    for heading in [
        "[ RUN      ] Raft.Elects",
        "Test (2A): election ...",
        "RaftTest: elects()",
        "### elects",
        "[gw0] PASSED a/test_raft.py::elects",
        "    Start 1: elects",
        "  ✓ a",
    ] {
        let apart = format!("{heading}; {one}; {heading}; {other}");
        expect_advice_to_decide("forms-unknown-runner", "facts", &apart, 0);
        expect_advice_to_decide("forms-unknown-runner", "facts", &format!("{apart}; {one}"), 1);
    }
    for (first, second) in [("INFO [test_a] ", "INFO [test_b] "), ("1: ", "2: "), ("[elects] ", "[restarts] ")] {
        let labelled = format!("{}; {}", behind(first, &one), behind(second, &other));
        expect_advice_to_decide("forms-unknown-runner", "facts", &labelled, 0);
    }
    let rows: &[(&[&str], _, _)] = &[
        (&[&format!("x: running 2 tests; {one}; {other}")], 6, "--pattern 'new-cluster="),
        (&[&format!("x: {one}; {other}; ok  \traft\t1.5s")], 6, "--pattern 'new-cluster="),
        (
            &["x: [a] <leader server=1 term=1>; [a] <follower server=1 term=2>; [b] <leader server=2 term=1>"],
            1,
            "two leaders",
        ),
        (&[&format!("x: {one}; {other}; PASS")], 6, "x:5 tells of several"),
        (&[&format!("x: {one}; {other}; # tests 2")], 6, "x:5 tells of several"),
        (&[&format!("x: {one}; {other}; Tests run: 2, Failures: 0")], 6, "x:5 tells of several"),
        (&[&format!("x: running 1 test; {one}; {other}")], 1, "two leaders"),
        (&[&format!("x: {one}; raft_test.go:12: the latest of test-db in /tmp/TestA; {other}")], 1, "two leaders"),
        (&[&format!("x: === RUN A; {one}; ### partition; {other}")], 1, "two leaders"),
        (&["x: db-1 | <leader term=1>; db-2 | ### starts; db-2 | <leader term=1>"], 1, "two leaders"),
    ];
    expect_of_folders("forms-unknown-runner", "facts", rows);
}

#[test]
fn the_groups_of_a_library_are_known_or_get_their_pattern() {
    let leads = |server: u8, fields: &str| format!("INFO {server} became leader at term 2 {fields}");
    let file =
        |one, other| format!("{}; {}; {}", leads(1, one), leads(3, other), leads(2, one).replace("term 2", "term 3"));
    let rows: &[(&[&str], _, _)] = &[
        (&[&format!("x: {}", file("channel=red node=1", "channel=blue node=3"))], 0, "3 terms with a leader"),
        (&[&format!("x: {}", file("channel=red node=1", "channel=red node=3"))], 1, "two leaders"),
        (&[&format!("x: {}", file("shard=7 zone=a", "shard=7 zone=b"))], 1, "two leaders"),
    ];
    expect_of_folders("forms-groups", "etcd", rows);
    for (one, other) in [("shard=7", "shard=8"), (r#"{"raft_group_id": "a"}"#, r#"{"raft_group_id": "b"}"#)] {
        expect_advice_to_decide("forms-groups", "etcd", &file(one, other), 0);
    }
}

/// Each server has a file, whose lines are in `form`. `#` stands for the group, and `%` for the message.
fn check_groups(test: &str, form: &str, files: &[(&str, &str)], options: &str) -> (Option<i32>, String) {
    let here = folder(test);
    for (number, (group, message)) in files.iter().enumerate() {
        let line = form.replace('#', group).replace('%', message).replace('<', "raft-fact: ").replace('>', " :end");
        fs::write(here.join(format!("file{number}")), line + "\n").expect("the folder is writable");
    }
    let output = shell(&here, &format!("raft-sim check . {options}"));
    (output.status.code(), words(&output.stdout).replace('\n', " "))
}

#[test]
fn any_word_may_name_a_group_and_both_advised_patterns_decide() {
    let own = r"--pattern 'follower=sees (?<leader>\w+) in term (?<term>\d+)'";
    for (options, message) in [
        (own, "sees n$ in term 3"),
        ("--raft etcd", "a$ became leader at term 3"),
        ("--raft facts", "<leader server=x$ term=3>"),
    ] {
        let [one, two, three] = ["1", "2", "3"].map(|server| message.replace('$', server));
        for (form, names) in [
            ("10:00:01 queue '#' on host '/': %", ["red", "blue", "red-2"]),
            ("10:00:01 queue 'q' on host '/#': %", ["red", "blue", "green"]),
            ("10:00:01 INFO [#] %", ["red", "blue", "green"]),
            ("10:00:01 % table=#", ["3", "11899496", "5"]),
            ("10:00:01 [n1,s1,#] %", ["r12/1", "r13/2", "r14/1"]),
            ("10:00:01 [#] %", ["00001:00002", "00002:00002", "00003:00002"]),
            ("10:00:01 topic=# %", ["s1", "term", "s2"]),
            ("10:00:01 topic=# partition=0 %", ["orders", "users", "carts"]),
            ("10:00:01 id=# %", ["red", "blue", "green"]),
            ("10:00:01 файл '#': %", ["красный", "синий", "белый"]),
            ("10:00:01 #-FollowerState: %", ["s1@group-AB", "s2@group-CD", "s3@group-EF"]),
            (r##"{"tenant":"#","msg":"%"}"##, ["t1", "t2", "t3"]),
        ] {
            let apart = [(names[0], &*one), (names[1], &two), (names[2], &three)];
            let (code, text) = check_groups("forms-any-group", form, &apart, options);
            let advice = text.split("--pattern '").skip(1).filter_map(|rest| rest.split('\'').next());
            let advice: Vec<_> = advice.map(|pattern| format!("{options} --pattern '{pattern}'")).collect();
            let (Some(6), [if_apart, if_one]) = (code, &advice[..]) else { panic!("{form} {one}: {text}") };
            let together = [apart[0], apart[1], (names[1], &three)];
            let codes = [(&apart, if_apart), (&together, if_apart), (&apart, if_one)];
            let codes =
                codes.map(|(files, options)| check_groups("forms-any-group", form, files, options).0 == Some(1));
            assert_eq!(codes, [false, true, true], "{form} {one}: {text}");
        }
    }
}

#[test]
fn a_group_may_have_no_name_or_two_and_may_follow_its_server() {
    let wins = ["a1 became leader at term 3", "b2 became leader at term 3"];
    for (words, code, part) in [
        (["meta", ""], 6, "only one has `meta`"),
        (["topic=a partition=0", "topic=a partition=1"], 6, r"\btopic\W+(?<group>[\w.:/@-]*\w\W+partition"),
        (["[yrzKKRBu - S-R3F]", "[cnrtt3eg - _meta_]"], 6, "one has `S-R3F` and the other `_meta_`"),
        (["s1@group-AB:", "s2@group-AB:"], 1, "two leaders"),
    ] {
        let files = [(words[0], wins[0]), (words[1], wins[1])];
        let (found, text) = check_groups("forms-group-names", "10:00:01 # %", &files, "--raft etcd");
        assert!(found == Some(code) && text.contains(part), "{words:?}: {text}");
    }
}

#[test]
fn a_name_with_more_words_may_be_of_the_same_server() {
    for name in ["raft-crashed.log", "raft.Jan04.log", "raft-before-restart.log", "crashed-raft.log"] {
        let files = [&format!("{name}: <voted term=3 for=n2>"), "raft.log: <voted term=3 for=n3>"];
        expect_of_folders("forms-more-words", "facts", &[(&files, 6, "may be parts of one server's log")]);
    }
}

#[test]
fn the_usual_words_of_loggers_and_servers_name_no_group() {
    let wins = ["a1 became leader at term 3", "b2 became leader at term 3"];
    let named = ["raft.node: c3 elected leader a1 at term 3", wins[1]];
    for (form, words) in [
        ("raft2027/01/0# 12:00:00 INFO: %", ["4", "5"]),
        ("# 12:00:00 %", ["Jan 31", "Feb 1"]),
        ("Jan  4 12:00:00 #: %", ["alpha etcd[12]", "beta etcd[345]"]),
        ("# | %", ["alpha-1", "beta-1"]),
        ("I0104 12:00:00.5 # raft.go:12] %", ["4711", "815"]),
        ("[#] %", ["node-1", "node-2"]),
        ("[#] %", ["10.0.0.1:70", "10.0.0.2:70"]),
        ("[pool-1-thread-#] %", ["1", "2"]),
        (r#"{"caller":"raft.go:#","msg":"%","pod":"x#","request_id":"r#"}"#, ["12", "70"]),
        (r##"{"log":"%\n","stream":"#"}"##, ["stdout", "stderr"]),
    ] {
        for messages in [wins, named] {
            let (code, text) = check_groups(
                "forms-no-group",
                form,
                &[(words[0], messages[0]), (words[1], messages[1])],
                "--raft etcd",
            );
            assert_eq!(code, Some(1), "{form}: {text}");
        }
    }
}
