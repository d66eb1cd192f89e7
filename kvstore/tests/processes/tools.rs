//! What operators use every day: `kvstore local`, `admin status`, and the pages for monitoring.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use kvstore::client::Patience;

use super::cluster::{Cluster, SOON, Timing, is_within, until};
use super::ports::Ports;
use super::recovery::{last_words, start};
use super::redis::follower_and_leader;
use super::wire::Client;

#[test]
fn a_local_cluster_serves_clients_and_leaves_nothing_behind() {
    let pairs = std::iter::repeat_with(|| (Ports::free().clients, Ports::free().clients));
    let (port, second) = pairs.take(100).find(|(first, second)| first + 1 == *second).expect("two ports in a row");
    let mut command = Command::new(env!("CARGO_BIN_EXE_kvstore"));
    command.args(["local", "2", "--port", &port.to_string()]).stdout(Stdio::piped());
    let mut local = command.spawn().expect("the program");
    let lines = BufReader::new(local.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    let lines: Vec<String> = lines.take_while(|line| !line.contains("is ready")).collect();
    let replies = [port, second].map(|port| Client::at(port).ask("INCR n"));
    let again = command.output().expect("the program");
    assert!(Command::new("kill").args(["-INT", &local.id().to_string()]).status().expect("kill").success());
    assert!(local.wait().expect("a process").success());
    assert_eq!(replies, [":1", ":2"]);
    assert!(!again.status.success() && String::from_utf8_lossy(&again.stderr).contains("choose another --port"));
    let (_, folder) = lines.iter().find_map(|line| line.split_once(" are in ")).expect("the folder");
    assert!(!Path::new(folder).exists() && TcpStream::connect(("127.0.0.1", port)).is_err());
}

#[test]
#[ignore = "waits ten seconds"]
fn a_local_cluster_restarts_a_killed_server_after_10_s() {
    let port = Ports::free().clients;
    let mut command = Command::new(env!("CARGO_BIN_EXE_kvstore"));
    command.args(["local", "1", "--port", &port.to_string()]).stdout(Stdio::piped());
    let mut local = command.spawn().expect("the program");
    let mut lines = BufReader::new(local.stdout.take().expect("a pipe")).lines().map_while(Result::ok);
    let table: Vec<String> = lines.by_ref().take_while(|line| !line.contains("is ready")).collect();
    let row = table.iter().find(|line| line.contains(&format!(":{port}")));
    let server = row.and_then(|row| row.split_whitespace().last()).expect("a process id");
    let mut client = kvstore::client::Client::new(vec![format!("127.0.0.1:{port}")], 1, Patience::default());
    let written = client.command("put", &[b"k", b"1"]);

    let killed_at = Instant::now();
    let is_killed = Command::new("kill").args(["-KILL", server]).status().expect("kill").success();
    let is_up = || TcpStream::connect(("127.0.0.1", port)).is_ok();
    let is_back = is_within(SOON, || !is_up()) && is_within(SOON, is_up);
    let (downtime, read) = (killed_at.elapsed(), client.get(b"k"));
    assert!(Command::new("kill").args(["-INT", &local.id().to_string()]).status().expect("kill").success());
    let lines: Vec<String> = lines.collect();
    assert!(local.wait().expect("a process").success());
    assert!(is_killed && is_back && downtime >= Duration::from_secs(10), "{downtime:?}: {lines:?}");
    assert!(lines[0].ends_with("starts again in 10 s."), "{lines:?}");
    assert_eq!(read, Ok(Some(b"1".to_vec())), "{written:?}");
}

#[test]
fn admin_finds_all_members_from_one_and_sends_no_command_to_a_server_that_hangs() {
    // Behind proxies, the ports for operators cannot be computed from those for peers.
    let cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let (follower, leader) = follower_and_leader(&cluster);
    let hung = 6 - follower - leader;
    cluster.pause(hung);
    until("the table has all servers", || {
        let (is_done, table) = cluster.admin_at(&[follower], &["status", "--table"]);
        let role = |id: u64| table.lines().nth(id as usize).and_then(|line| line.split_whitespace().nth(2));
        is_done && [leader, follower, hung].map(role) == ["leader", "follower", "unreachable"].map(Some)
    });
    let (is_done, text) = cluster.admin_at(&[hung, follower], &["transfer", &follower.to_string()]);
    assert!(is_done, "{text}");
    cluster.resume(hung);
    assert_eq!(cluster.leader_of_all(), follower);
    assert!(!cluster.log(hung).contains("verb="));
    let all: serde_json::Value = serde_json::from_str(&cluster.admin(&["status", "--json"]).1).expect("JSON");
    assert_eq!(all[2]["status"]["id"], 3);
    assert!(cluster.admin(&["status"]).1.contains("\"role\": \"leader\""), "scripts get what they always got");
}

#[test]
fn admin_snapshot_fails_if_one_server_refuses() {
    let mut cluster = Cluster::without_proxies(&[1, 2], Timing::USUAL, &["--insecure"]);
    cluster.start_server(1);
    cluster.start_server_with(2, &["--secret-file", cluster.directory.join("secret").to_str().expect("text")]);
    until("both answer", || [1, 2].iter().all(|id| cluster.status(*id).is_some()));
    let (is_done, text) = cluster.admin(&["snapshot"]);
    assert!(!is_done && text.contains("begun") && text.contains("secret"), "{text}");
}

#[test]
fn a_port_that_another_server_needs_is_named() {
    let mut cluster = Cluster::without_proxies(&[1, 2], Timing::USUAL, &["--insecure"]);
    let (file, log) = (cluster.directory.join("peers-1.json"), cluster.directory.join("log-1"));
    let (old, new) = (cluster.ports(2).peers.to_string(), cluster.ports(1).clients.to_string());
    cluster.spawn_server(1, &["--insecure"], |command| {
        std::fs::write(&file, std::fs::read_to_string(&file)?.replace(&old, &new))?;
        command.stderr(std::fs::File::create(log)?).spawn()
    });
    let words = last_words(&mut cluster, 1);
    assert!(words.contains(&format!("clients on 127.0.0.1:{new}: server 2 listens for peers there")), "{words}");
}

#[test]
fn the_pages_answer_head_and_queries() {
    let cluster = start(&[1]);
    for page in ["/metrics?name=x", "/status?pretty"] {
        assert!(cluster.get(1, page).is_some_and(|body| body.contains("term")));
        let mut client = Client::at(cluster.ports(1).admin);
        client.0.write_all(format!("HEAD {page} HTTP/1.1\r\n\r\n").as_bytes()).expect("sent");
        let head = client.rest();
        assert!(
            head.starts_with("HTTP/1.1 200") && head.ends_with("\r\n\r\n") && !head.contains("length: 0"),
            "{head}"
        );
    }
}
