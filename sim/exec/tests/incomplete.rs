//! A campaign that has checked less than it seems is no pass, and says what to change.

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::servers::{folder, run_command};

const REDIS: &str = "protocol = 'redis', port = 6379";

/// Servers that run `script`, and then become Redis. Only the first gets requests.
fn describe(keys: &str, script: &str, workload: &str) {
    let command = format!("command = '''sh -c '{script}; exec redis-server --protected-mode no' '''");
    let text = format!(
        "nodes = 2\ntimeout = '100ms'\nworkload = {{ served_by = 'first', {workload} }}\n\
         faults = {{ classes = [], runs = 'light', warm_up = '100ms', duration = '1s', recovery = '2s' }}\n\
         {keys}\n{command}"
    );
    fs::create_dir_all(folder()).and_then(|()| fs::write(folder().join("cluster.toml"), text)).expect("it is writable");
}

/// Why a test of two seeds does not pass, with single spaces. Empty if it does.
fn complaint() -> String {
    let scenario = sim_exec::scenario(folder().join("cluster.toml")).expect("the file is valid");
    // The request after the faults may be of the kind that always fails.
    let scenario = scenario.without(&["liveness"]);
    let Err(panic) = catch_unwind(AssertUnwindSafe(|| sim::check(&scenario, 2))) else { return String::new() };
    panic.downcast::<String>().expect("it panics with a text").split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn assert_incomplete(part: &str) {
    let text = complaint();
    assert!(text.contains(part), "{text}");
    let fuzz =
        |seeds| run_command(&format!("fuzz --cluster @cluster.toml --without liveness --jobs 1 --seeds {seeds}"));
    assert_eq!(fuzz("0..2"), 6.into());
    assert_eq!(fuzz("1..2"), 0.into(), "a replay demands nothing");
}

#[test]
fn each_kind_of_operation_must_succeed() {
    if !sim_exec::is_available() {
        return;
    }
    describe("", "true", &format!("{REDIS}, delete = 'DEL {{key}}'"));
    assert_eq!(complaint(), "");
    for (keys, kind) in [
        ("cas = 'TYPO {key} {expected} {value}'", "cas"),
        ("delete = 'TYPO {key}'", "delete"),
        ("put = 'TYPO {key} {value}', delete = 'DEL {key}'", "put"),
    ] {
        describe("", "true", &format!("{REDIS}, {keys}"));
        assert_incomplete(&format!("never met a successful {kind} of the workload"));
    }
}

/// A client with a set of its own. With the argument `asks`, it also pings its server.
const CLIENT: &str = "
import json, socket, sys
values = []
for call in map(json.loads, sys.stdin):
    if 'asks' in sys.argv:
        with socket.socket() as server:
            if server.connect_ex((sys.argv[1], 6379)) == 0:
                server.sendall(b'PING\\n'), server.recv(7)
    values += [call['value']] if call['f'] == 'add' else []
    print(json.dumps({'id': call['id'], 'type': 'ok', 'value': values}), flush=True)
";

#[test]
fn a_client_program_must_reach_a_server() {
    if !sim_exec::is_available() {
        return;
    }
    for machines in [0, 1] {
        let with = |argument: &str| {
            let command = format!("command = '/usr/bin/python3 -S {{dir}}/client.py {{server}} {argument}'");
            let workload = format!("protocol = 'program', kind = 'set', concurrent = true, {command}");
            describe("", "true", &format!("{workload}, machines = {machines}"));
            fs::write(folder().join("client.py"), CLIENT).expect("it is writable");
        };
        with("asks");
        assert_eq!(complaint(), "");
        with("");
        assert_incomplete("never met a client program that reaches a server");
    }
}

#[test]
fn a_server_must_state_facts_if_its_peers_state_those_that_each_has() {
    if !sim_exec::is_available() {
        return;
    }
    let first = |facts: &str| format!("[ {{id}} = 1 ] && printf \"raft-fact: %s :end\\n\" {facts}");
    let (leads, applies) = ("\"leader term=1\"", "\"leader term=1\" \"applied index=1\"");
    describe("raft = 'facts'", &first(applies), REDIS);
    assert_incomplete("no fact of Raft came from n2,");
    describe("raft = 'facts'", &first(leads), REDIS);
    assert_eq!(complaint(), "");
    let proxy = "[[role]]\nname = 'proxy'\ncommand = 'sleep 1000'\n[[role]]\nname = 'raft'\nnodes = [1]";
    describe(&format!("raft = 'facts'\n{proxy}"), &first(applies), REDIS);
    assert_eq!(complaint(), "");
}

#[test]
fn whole_facts_must_be_readable_and_patterns_must_match() {
    if !sim_exec::is_available() {
        return;
    }
    let leads = "echo raft-fact: leader term={id} :end";
    for (keys, script, part) in [
        ("raft = 'facts'", "echo raft-fact: applied index=1 hash=a :end", "has no field `hash`"),
        ("raft = 'facts'", "echo raft-fact: applied index=1", "no fact `applied` was checked"),
        (r"raft.patterns.applied = ['a (?<index>\d+)', 'b (?<index>\d+)']", "echo a 1", "pattern for applied, `b "),
    ] {
        describe(keys, &format!("{leads}; {script}"), REDIS);
        assert_incomplete(part);
    }
}
