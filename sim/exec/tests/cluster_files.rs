//! What a user is told about a cluster file.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

const VALID: &str = r#"nodes = 3
command = "sleep 1000"
timeout = "200ms"

[workload]
protocol = "redis"
port = 6379
"#;

/// The file of the test that is running.
fn path() -> PathBuf {
    let test = std::thread::current().name().unwrap_or("test").replace("::", "-");
    Path::new(env!("CARGO_TARGET_TMPDIR")).join(test + ".toml")
}

/// What is wrong with a file, without the path that the message begins with.
fn problem_of(text: impl AsRef<[u8]>) -> Option<String> {
    fs::write(path(), text).expect("the folder of the tests is writable");
    let problem = sim_exec::scenario(path()).err()?;
    assert_eq!(problem.lines().count(), 1, "{problem}");
    Some(problem.strip_prefix(&format!("{}: ", path().display())).expect("it names the file").to_owned())
}

/// Checks that each text is refused with a message that begins as given.
#[track_caller]
fn assert_refused(cases: &[(String, &str)]) {
    let wrong = cases.iter().filter_map(|(text, expected)| {
        let problem = problem_of(text).unwrap_or_else(|| "no error".to_owned());
        (!problem.starts_with(expected)).then(|| format!("expected: {expected}\n   found: {problem}\n"))
    });
    let wrong: String = wrong.collect();
    assert!(wrong.is_empty(), "{wrong}");
}

fn replaced(old: &str, new: &str) -> String {
    assert!(VALID.contains(old), "{old}");
    VALID.replace(old, new)
}

fn at_top(lines: &str) -> String {
    format!("{lines}\n{VALID}")
}

fn in_workload(lines: &str) -> String {
    format!("{VALID}{lines}\n")
}

fn in_faults(lines: &str) -> String {
    format!("{VALID}[faults]\n{lines}\n")
}

fn planned(fields: &str) -> String {
    in_faults(&format!("planned = [{{ at = '1s', {fields} }}]"))
}

fn http(lines: &str) -> String {
    replaced("redis", "http") + lines
}

#[test]
fn a_mistake_of_syntax_or_type_names_its_line() {
    if !sim_exec::is_available() {
        return;
    }
    assert_refused(&[
        (replaced("\"200ms\"", "\"200ms"), "line 3: "),
        (replaced("\"200ms\"", "200"), "line 3: invalid type: integer `200`, expected a time such as \"500ms\""),
        (replaced("200ms", "soon"), "line 3: invalid value: string \"soon\", expected a time"),
        (replaced("= 3", "= '3'"), "line 1: invalid type"),
        (replaced("6379", "70000"), "line 7: invalid value"),
        (replaced("redis", "grpc"), "line 6: unknown variant `grpc`, expected one of `redis`"),
        (at_top("nodes = 5"), "line 2: duplicate key"),
        (in_faults("classes = ['fire']"), "line 9: unknown variant `fire`"),
    ]);
}

#[test]
fn an_unknown_or_missing_key_is_named() {
    if !sim_exec::is_available() {
        return;
    }
    assert_refused(&[
        (String::new(), "missing field `nodes`"),
        (replaced("timeout = \"200ms\"", ""), "missing field `timeout`"),
        (replaced("protocol = \"redis\"", ""), "line 5: missing field `protocol`"),
        (at_top("node = 3"), "line 1: unknown field `node`"),
        (in_workload("moves = true"), "line 8: unknown field `moves`"),
        (in_faults("class = []"), "line 9: unknown field `class`"),
    ]);
}

#[test]
fn the_keys_that_only_tapes_have_are_neither_accepted_nor_offered() {
    if !sim_exec::is_available() {
        return;
    }
    assert_refused(&[(at_top("dir = 'elsewhere'"), "dir: "), (at_top("programs = {}"), "programs: ")]);
    let problem = problem_of(at_top("node = 3")).expect("the key is unknown");
    assert!(problem.ends_with("`faults`, `without`") && !problem.contains("excuse_aborts"), "{problem}");
}

#[test]
fn a_mistake_about_the_servers_names_its_key() {
    if !sim_exec::is_available() {
        return;
    }
    assert_refused(&[
        (replaced("= 3", "= 0"), "nodes: 0 is not between 1 and "),
        (replaced("200ms", "1ms"), "timeout: 1ms is not between 10ms and 1m"),
        (replaced("sleep 1000", " "), "command: it is empty"),
        (replaced("1000", "'1000"), "command: a quotation mark is not closed"),
        (replaced("1000", "{adress}"), "command: there is no placeholder {adress}; there are {id}"),
        (replaced("sleep", "no-such-server"), "command: no-such-server is not in PATH"),
        (replaced("sleep", "./no-such-server"), "command: /"),
        (at_top("upgrade = 'no-such-server'"), "upgrade: no-such-server is not in PATH"),
        (at_top("cpus = 0"), "cpus: 0 is not between"),
        (at_top("peer = '{peers}'"), "peer: there is no placeholder {peers}"),
        (at_top("extra = { 4 = '--join' }"), "extra: \"4\" is not the id of a node"),
        (at_top("env = { 'A=B' = '' }"), "env: \"A=B\" cannot be set"),
        (at_top("env = { A = '{port}' }"), "env.A: there is no placeholder {port}"),
        (at_top("files = { '../up' = '' }"), "files: \"../up\" must be a plain path"),
        (at_top("share = ['no-such-folder']"), "share: no-such-folder does not exist"),
        (at_top("moves = true\nfiles = { conf = 'bind {address}' }"), "files: \"conf\" would keep an old address"),
        (at_top("moves = true\nfiles = { conf = '{peers}' }"), "files: \"conf\" would keep an old address"),
    ]);
}

#[test]
fn a_script_that_linux_cannot_execute_is_refused_with_the_reason() {
    if !sim_exec::is_available() {
        return;
    }
    let script = path().with_extension("sh");
    let problem_with = |text: &str| {
        fs::write(&script, text).expect("the folder of the tests is writable");
        fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).expect("the file is ours");
        problem_of(replaced("sleep", &script.display().to_string()))
    };
    for (text, reason) in [
        ("#!/no/such/sh -e\n", r#"its interpreter "/no/such/sh" does not exist"#),
        ("#!/bin/sh\r\n", "CRLF"),
        ("\u{feff}#!/bin/sh\n", "byte-order mark"),
        ("sleep 1000\n", "does not begin with #!"),
    ] {
        let problem = problem_with(text).unwrap_or_default();
        assert!(problem.starts_with("command: /") && problem.contains(reason), "{text:?}: {problem}");
    }
    assert_eq!(problem_with("#! /usr/bin/env\tsh\n"), None);
}

#[test]
fn a_mistake_about_roles_or_the_set_up_names_its_key() {
    if !sim_exec::is_available() {
        return;
    }
    let role = |lines: &str| format!("{}[[role]]\ncommand = 'sleep 1'\n{lines}\n", replaced("command", "# command"));
    assert_refused(&[
        (at_top("setup = ['mkdir a && mkdir b']"), "setup: && needs a shell"),
        (at_top("cluster_setup = ['no-such-tool']"), "cluster_setup: no-such-tool is not in PATH"),
        (at_top("ready = 3"), "line 1: invalid type: integer `3`, expected true, a command, or a table"),
        (at_top("ready_within = '1s'"), "ready_within: it has no effect"),
        (at_top("stop_signal = 'SIGSTOP'"), "stop_signal: \"SIGSTOP\" is no signal that ends"),
        (at_top("names = ['a', 'b']"), "names: there are 2, and 3 nodes need one each"),
        (at_top("names = ['a', 'b', 'A']"), "names: \"A\" is taken"),
        (in_workload("machines = 9"), "workload.machines: 9 is not between"),
        (in_workload("nodes = [4]"), "workload.nodes: 4 is not the id of a node"),
        (format!("{VALID}[[role]]\nname = 'a'\ncommand = 'sleep 1'"), "command: in a file with roles"),
        (role("name = 'a'\nnodes = [1, 2]"), "role.nodes: no role has the node 3"),
        (role("name = 'a'\nkill_after = '2h'"), "role.a.kill_after: 2h is not between"),
    ]);
}

#[test]
fn a_mistake_about_the_workload_names_its_key() {
    if !sim_exec::is_available() {
        return;
    }
    assert_refused(&[
        (replaced("port = 6379", ""), "workload.port: this protocol needs it"),
        (replaced("6379", "0"), "workload.port: 0 is not between 1 and 65535"),
        (replaced("redis", "maelstrom"), "workload.port: this protocol does not use it"),
        (replaced("redis\"\nport = 6379", "program\""), "workload.command: this protocol needs it"),
        (in_workload("clients = 0"), "workload.clients: 0 is not between"),
        (in_workload("keys = 0"), "workload.keys: 0 is not between"),
        (in_workload("operations = ['put']"), "workload.operations: without get and put"),
        (in_workload("operations = ['get', 'put', 'cas']"), "workload.cas: this protocol needs it"),
        (in_workload("put = 'SET {key} 1'"), "workload.put: it lacks {value}"),
        (in_workload("refusals = ['']"), "workload.refusals: an empty text"),
        (http(""), "workload.get: this protocol needs it"),
        (http("get = '/{key}'"), "workload.get: write a method, a path"),
        (http("value_at = 'value'"), "workload.value_at: a JSON pointer begins with a slash"),
    ]);
}

#[test]
fn a_mistake_about_guarantees_operations_or_checks_names_its_key() {
    assert_refused(&[
        (in_workload("kind = 'bag'"), "workload.kind: there is no workload 'bag'; there are register, set"),
        (in_workload("kind = 'set'"), "workload.kind: only a register can do without"),
        (in_workload("promises = ['fencing']"), "workload.promises: register has no guarantee 'fencing'"),
        (
            in_workload("promises = ['eventual', 'linearizable']"),
            "workload.promises: linearizable contradicts eventual",
        ),
        (in_workload("watch = true"), "workload.watch: only a log"),
        (in_workload("concurrent = true"), "workload.concurrent: this protocol does not use it"),
        (in_workload("[[operation]]\ncommand = 'true'\nevery = '0s'"), "operation.every: 0s is not between"),
        (in_workload("[[check]]\ncommand = 'true'\nnodes = [9]"), "check.nodes: 9 is not the id"),
        (in_workload("[[check]]\ncommand = 'no-such-program'"), "check.command: no-such-program is not in PATH"),
    ]);
}

#[test]
fn a_mistake_about_headers_bodies_or_requests_names_its_key() {
    let web = |lines: &str| http(&format!("get = 'GET /{{key}}'\nput = 'PUT /{{key}} {{value}}'\n{lines}"));
    assert_refused(&[
        (in_workload("headers = { A = 'b' }"), "workload.headers: this protocol does not use it"),
        (web("headers = { 'A B' = 'c' }"), "workload.headers: \"A B\" is no name of a header"),
        (web("headers = { A = \"b\\nC: d\" }"), "workload.headers.A: its value must be one line"),
        (web("bodies = { missing = ['a'], error = ['a'] }"), "workload.bodies: \"a\" is there twice"),
        (web("[[check]]\nexpect = 'a'"), "check: it needs either a command or a request"),
        (web("[[check]]\ncommand = 'true'\nexpect = 'a'"), "check: only a request has expect"),
        (web("[[operation]]\nrequest = '/a'"), "operation.request: write a method"),
        (web("[[operation]]\nrequest = 'GET http://n9/a'"), "operation.request: \"n9\" is no machine"),
        (at_top("ready = { request = 'GET /a' }"), "ready.request: the workload has no port for HTTP"),
        (at_top("leader = { request = 'GET http://n1/', expects = 'a' }"), "line 1: unknown field `expects`"),
    ]);
}

#[test]
fn a_mistake_about_the_faults_names_its_key() {
    if !sim_exec::is_available() {
        return;
    }
    assert_refused(&[
        (in_faults("classes = ['lying_sync']"), "faults.classes: lying_sync does not apply to real servers"),
        (in_faults("classes = ['ring']").replace("= 3", "= 2"), "faults.classes: ring needs at least"),
        (in_faults("duration = '2h'"), "faults.duration: 2h is not between"),
        (planned("class = 'loss', for = '1s'"), "faults.planned: loss cannot be planned"),
        (planned("class = 'crash', for = '1s', nodes = [4]"), "faults.planned: 4 is not the id of a node"),
    ]);
}

#[test]
fn a_setting_that_would_test_nothing_is_refused() {
    if !sim_exec::is_available() {
        return;
    }
    let beside = |text: String| text.replace("port =", "machines = 0\nport =");
    assert_refused(&[
        (format!("upgrade = 'sleep 1'\n{}", in_faults("classes = ['crash']")), "upgrade: it would never run"),
        (format!("moves = true\n{}", in_faults("classes = ['process_crash']")), "moves: no machine would move"),
        (planned("class = 'crash', for = '1s', nodes = []"), "faults.planned: the list of nodes is empty"),
        (beside(planned("class = 'partition', for = '1s', nodes = [1, 2, 3]")), "faults.planned: a partition needs"),
        (beside(planned("class = 'partition', for = '1s'").replace("= 3", "= 1")), "faults.planned: a partition needs"),
    ]);
}

#[test]
fn what_is_no_text_file_is_refused() {
    if !sim_exec::is_available() {
        return;
    }
    assert!(problem_of(b"\xff\xfen\0").is_some_and(|problem| problem.contains("UTF-8")));
    let problem = |path| sim_exec::scenario(path).expect_err("it is no cluster file");
    assert!(problem("no-such.toml").starts_with("no-such.toml: No such file"));
    assert!(problem("tests").starts_with("tests: a cluster file is a regular file"));
}

#[test]
fn a_byte_order_mark_and_crlf_are_accepted() {
    if !sim_exec::is_available() {
        return;
    }
    let as_on_windows = |text: String| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    assert_eq!(problem_of(as_on_windows(replaced("\"sleep 1000\"", "'''\nsleep\n1000\n'''"))), None);
    assert_refused(&[(as_on_windows(replaced("200ms", "soon")), "line 3: ")]);
}

#[test]
fn names_of_choices_are_accepted_in_any_letter_case() {
    if !sim_exec::is_available() {
        return;
    }
    let rest = "operations = ['GET', 'Put']\nserved_by = 'Leader'\n[faults]\nclasses = ['Crash', 'DISK_FULL']\n\
                without = ['CRASH']\n[[faults.planned]]\nclass = 'Pause'\nat = '1s'\nfor = '1s'";
    assert_eq!(problem_of(format!("file_system = 'POSIX'\n{}{rest}", replaced("redis", "Redis"))), None);
    assert_eq!(sim_exec::scenario(path()).expect("it is valid").faults, [sim::FaultClass::DiskFull]);
}

#[test]
fn the_keys_for_dense_runs_are_checked() {
    assert_refused(&[
        (in_faults("runs = 'thick'"), "line 9: unknown variant `thick`, expected one of `mixed`, `dense`, `light`"),
        (in_workload("read_percent = 100"), "workload.read_percent: 100 is not between 1 and 99"),
        (in_workload("read_percent = 9\npromises = ['monotonic-reads']"), "workload.read_percent: only a linearizable"),
        (in_workload("hot_keys = 9"), "workload.hot_keys: 9 is not between 1 and 8"),
        (in_workload("hot_keys = 1\npromises = ['monotonic-reads']"), "workload.hot_keys: only a linearizable"),
        (in_workload("value_bytes = 20\nmost_value_bytes = 10"), "workload.most_value_bytes: 10 is not between 20 and"),
        (
            in_faults("classes = ['bit_rot']").replace("nodes = 3", "nodes = 2"),
            "faults.classes: bit_rot needs at least 3",
        ),
        (at_top("leader = 'true'") + "[faults]\nruns = 'light'", "leader: only dense runs aim at it"),
        (in_faults("runs = 'dense'\nclasses = ['ambush']"), "faults.classes: only light runs have ambush"),
        (in_faults("requests = 5"), "faults.requests: 5 is not between 100 and 1000000"),
        (in_faults("runs = 'light'\nrequests = 500"), "faults.requests: only dense runs have bursts"),
        (at_top("leader = 'no-such-program'"), "leader: "),
    ]);
}

#[test]
fn mistakes_in_a_suite_are_named() {
    let choosing = |lines: &str| replaced("1000", "{size}") + "[choices]\n" + lines;
    let second =
        |lines: &str| replaced("[workload]", "[[workload]]\nname = 'a'") + "[[workload]]\nprotocol = 'redis'\n" + lines;
    assert_refused(&[
        (choosing("size = []"), "choices.size: it needs 1 to 64 alternatives"),
        (choosing("size = [1, '{port}']"), "command: there is no placeholder {port}"),
        (choosing("size = [1, '{size}']"), "choices.size: an alternative cannot contain the choice {size}"),
        (choosing("size = [1]\nother = [1, 2]"), "choices.other: no command, variable or file has the placeholder"),
        (choosing("size = [1]\nid = [1]"), "choices: the placeholder {id} is taken"),
        (choosing("size-2 = [1]"), "choices: the name \"size-2\" may have only letters and _"),
        (replaced("sleep", "{tool}") + "[choices]\ntool = ['sleep', 'absent']", "command: absent is not in PATH"),
        (second("port = 1"), "workload.name: in a file with several workloads, each needs a name"),
        (second("port = 1\nname = 'A'"), "workload.name: \"A\" is taken"),
        (second("name = 'b'"), "workload.port: this protocol needs it (in the workload b)"),
        (in_workload("[[check]]\ncommand = 'true'\nworkloads = ['b']"), "check.workloads: no workload has the name"),
        (in_workload("delete = 'DEL k'"), "workload.delete: it lacks {key}"),
        (in_workload("delete = 'DEL {key}'\npromises = ['eventual']"), "workload.operations: delete needs a linear"),
    ]);
}
