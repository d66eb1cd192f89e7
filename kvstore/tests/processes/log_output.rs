//! A server goes on when its log output is closed, full or on a full disk, and `kvstore` ends in order when its own output is.

use std::fs::File;
use std::io::{PipeReader, Read, Write};
use std::process::{Command, Output, Stdio};
use std::thread;

use super::cluster::{Cluster, Timing, until};
use super::load::Load;
use super::wire::Client;

/// A pipe whose reader is gone.
fn closed_pipe() -> Stdio {
    std::io::pipe().expect("a pipe").1.into()
}

/// A pipe that is full for as long as its reader lives: the reader does not read, and a thread fills every gap.
fn full_pipe() -> (PipeReader, Stdio) {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    let mut filler = writer.try_clone().expect("a pipe");
    thread::spawn(move || while filler.write_all(&[b'x'; 4096]).is_ok() {});
    (reader, writer.into())
}

fn full_disk() -> Stdio {
    File::options().write(true).open("/dev/full").expect("Linux has it").into()
}

/// The same command with stderr closed from the beginning.
fn without_stderr(command: &Command) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", "exec \"$@\" 2>&-", "sh"]).arg(command.get_program()).args(command.get_args());
    shell
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn servers_go_on_without_a_log_output_that_works() {
    let mut cluster = Cluster::start_with(4, Timing::STEADY, &["--insecure"]);
    let load = Load::start(&cluster, 2, 8);
    let (_reader, full) = full_pipe();
    let mut outputs = vec![Some(closed_pipe()), Some(full), Some(full_disk()), None];
    for id in cluster.servers() {
        load.wait_for(5);
        cluster.kill(id);
        cluster.spawn_server(id, &["--insecure"], |command| match outputs.remove(0) {
            Some(output) => command.stderr(output).spawn(),
            None => without_stderr(command).stdin(Stdio::null()).stdout(Stdio::null()).spawn(),
        });
        load.wait_for(5);
    }
    // Each change of the leader is logged by the threads that replicate.
    for id in cluster.servers() {
        cluster.admin_until(&["transfer", &id.to_string()], "it leads", |cluster| {
            cluster.status(id).is_some_and(|status| status["role"] == "leader")
        });
        load.wait_for(5);
    }
    for id in [1, 3] {
        let dropped = cluster.metric(id, "kvstore_log_lines_dropped_total");
        assert!(dropped > Some(0), "server {id}: {dropped:?}");
    }
    load.finish_and_check(&cluster);
    cluster.stop_all();
}

#[test]
fn a_reader_of_the_log_that_ends_later_is_not_missed() {
    let mut cluster = Cluster::start(1);
    cluster.kill(1);
    let (mut reader, writer) = std::io::pipe().expect("a pipe");
    cluster.spawn_server(1, &["--insecure"], |command| command.stderr(writer).spawn());
    let mut some = [0; 100];
    reader.read_exact(&mut some).expect("the log");
    drop(reader);
    let load = Load::start(&cluster, 1, 9);
    load.wait_for(5);
    // The thread that replicates logs each snapshot. The server may take one by itself, and ignores requests meanwhile.
    until("two snapshots", || cluster.admin(&["snapshot"]).0 && cluster.metric(1, "kvstore_snapshots_total") > Some(1));
    load.wait_for(5);
    load.finish_and_check(&cluster);
    cluster.stop_all();
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn the_reason_why_a_server_ends_is_the_last_line_of_its_log() {
    let mut cluster = Cluster::start(1);
    cluster.kill(1);
    let port = cluster.ports(1).clients;
    let _taken = std::net::TcpListener::bind(("127.0.0.1", port)).expect("nobody has it now");
    let (mut reader, writer) = std::io::pipe().expect("a pipe");
    cluster.spawn_server(1, &["--insecure"], |command| command.stderr(writer).spawn());
    let mut log = String::new();
    reader.read_to_string(&mut log).expect("the log");
    assert_eq!(cluster.wait_for_end(1), Some(1));
    assert!(log.lines().last().is_some_and(|last| last.starts_with("kvstore: cannot listen for clients")), "{log}");

    let (_reader, full) = full_pipe();
    for output in [closed_pipe(), full, full_disk()] {
        cluster.spawn_server(1, &["--insecure"], |command| command.stderr(output).spawn());
        assert_eq!(cluster.wait_for_end(1), Some(1));
    }
    cluster.spawn_server(1, &["--insecure"], |command| without_stderr(command).spawn());
    assert_eq!(cluster.wait_for_end(1), Some(1));
    // Options that make no sense.
    let (_reader, full) = full_pipe();
    for output in [closed_pipe(), full, full_disk()] {
        cluster.spawn_server(1, &["--insecure", "--unheard-of"], |command| command.stderr(output).spawn());
        assert_eq!(cluster.wait_for_end(1), Some(2));
    }
}

fn kvstore(arguments: &[&str], stdout: Stdio) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kvstore"));
    command
        .args(arguments)
        .stdout(stdout)
        .stderr(Stdio::piped())
        .spawn()
        .expect("the program")
        .wait_with_output()
        .expect("its end")
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /dev/full")]
fn commands_end_well_when_nobody_reads_what_they_print() {
    let mut cluster = Cluster::start(1);
    let ports = cluster.ports(1);
    let (clients, admin) = (format!("127.0.0.1:{}", ports.clients), format!("127.0.0.1:{}", ports.admin));
    let commands: [&[&str]; 6] = [
        &["--help"],
        &["completions", "bash"],
        &["client", "--servers", &clients, "insert", "1", "hello"],
        &["client", "--servers", &clients, "get", "1"],
        &["admin", "--servers", &admin, "status"],
        &["admin", "--servers", &admin, "snapshot"],
    ];
    for command in commands {
        let output = kvstore(command, closed_pipe());
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(0) && errors.is_empty(), "{command:?}: {:?} {errors}", output.status);
        let output = kvstore(command, full_disk());
        let errors = String::from_utf8_lossy(&output.stderr);
        let is_told = errors.starts_with("kvstore: cannot write to stdout: ") && errors.lines().count() == 1;
        assert!(output.status.code() == Some(1) && is_told, "{command:?}: {:?} {errors}", output.status);
    }
    cluster.stop_all();
}

#[test]
fn kvstore_log_chooses_what_is_logged() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::QUICK, &[]);
    for (filter, has_info, has_debug) in
        [(None, true, false), (Some("debug"), true, true), (Some("warn"), false, false)]
    {
        cluster.kill(1);
        let log = File::create(cluster.directory.join("log-1")).expect("a file");
        cluster.spawn_server(1, &["--insecure"], |command| {
            command.env_remove("KVSTORE_LOG").envs(filter.map(|filter| ("KVSTORE_LOG", filter))).stderr(log).spawn()
        });
        until("it listens", || cluster.is_up(1));
        let mut client = Client::connect(&cluster, 1);
        until("a script logs", || client.ask("EVAL \"redis.log(redis.LOG_WARNING, 'hello') return 1\" 0") == ":1");
        // This causes a warning. Lines keep their order, so all earlier ones are written before it.
        client.ask("*x");
        until("it warns", || cluster.log(1).contains("client's connection closed"));
        let log = cluster.log(1);
        assert_eq!(
            (log.contains("listening"), log.contains("a script logs")),
            (has_info, has_debug),
            "{filter:?}: {log}"
        );
        assert!(!log.contains("raft-fact"), "{filter:?}: {log}");
    }
}

#[test]
fn raft_facts_are_logged_on_request() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::QUICK, &[]);
    let log = File::create(cluster.directory.join("log-1")).expect("a file");
    cluster.spawn_server(1, &["--insecure", "--raft-facts"], |command| command.stderr(log).spawn());
    for fact in ["follower term=0", "leader term=1", "appended index=1", "committed", "applied index=1"] {
        until(fact, || cluster.log(1).contains(&format!("raft-fact: {fact} ")));
    }
}
