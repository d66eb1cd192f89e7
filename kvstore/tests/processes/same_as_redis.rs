//! Compares replies with those of a real Redis, byte for byte.

use std::io::{self, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use super::cluster::{Cluster, Timing, until};
use super::ports::Ports;
use super::redis::follower_and_leader;
use super::wire::Client;

struct Redis(Child);

impl Redis {
    /// `None` unless Redis 7.0 is installed. Other versions word some errors differently.
    fn start(port: u16, cluster: &Cluster) -> Option<Self> {
        let version = Command::new("redis-server").arg("--version").output().ok()?.stdout;
        String::from_utf8_lossy(&version).find("v=7.0.")?;
        let mut command = Command::new("redis-server");
        command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", "", "--databases", "1"]);
        let redis = Self(command.current_dir(&cluster.directory).stdout(Stdio::null()).spawn().ok()?);
        until("Redis listens", || TcpStream::connect(("127.0.0.1", port)).is_ok());
        Some(redis)
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn replies(port: u16, version: u8, is_pipelined: bool, lines: &[&str]) -> Vec<String> {
    let mut client = Client::at(port);
    assert!(client.ask(&format!("HELLO {version}")).contains(&format!("proto|:{version}|")));
    assert_eq!(client.ask("FLUSHALL"), "+OK");
    if is_pipelined {
        client.0.write_all((lines.join("\r\n") + "\r\n").as_bytes()).expect("sent");
    }
    lines.iter().map(|line| if is_pipelined { client.reply() } else { client.ask(line) }).collect()
}

#[test]
fn leader_and_follower_reply_as_redis_does_in_both_protocols() {
    let cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let redis_port = Ports::free().clients;
    let Some(_redis) = Redis::start(redis_port, &cluster) else {
        // Not by `eprintln!`, which only a failing test shows.
        let _ = writeln!(io::stderr(), "SKIPPED the comparison with Redis: redis-server 7.0 is not installed");
        return;
    };
    let (follower, leader) = follower_and_leader(&cluster);
    let lines = include_str!("../data/same_as_redis.txt").lines();
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    for (id, version, is_pipelined) in
        [(leader, 2, false), (follower, 3, false), (follower, 2, true), (leader, 3, true)]
    {
        let [ours, theirs] =
            [cluster.ports(id).clients, redis_port].map(|port| replies(port, version, is_pipelined, &lines));
        let all = lines.iter().zip(ours.iter().zip(&theirs));
        let differences: Vec<_> = all.filter(|(_, (ours, theirs))| ours != theirs).collect();
        assert!(differences.is_empty(), "RESP{version}, kvstore and Redis: {differences:#?}");
    }
    let names = "EVAL \"local all = '' for name in pairs(redis) do all = all .. ' ' .. name end return all\" 0";
    let [ours, theirs] = [cluster.ports(leader).clients, redis_port].map(|port| Client::at(port).ask(names));
    let manual = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/REDIS.md")).expect("a file");
    for missing in theirs.split(' ').skip(1).filter(|name| ours.split(' ').all(|ours| ours != *name)) {
        assert!(manual.contains(&format!("`redis.{missing}`")), "the differences lack redis.{missing}");
    }
    // After these, the connection closes.
    let counts = ["*x", "*01", "*4000000000", "*-3\r\nQUIT", "*0\r\nQUIT"];
    let lengths = ["*1\r\n$x", "*1\r\n$-1", "*1\r\n$1900000000", "*1\r\nzzz", "*2\r\n$1\r\na\r\n:1"];
    for line in ["QUIT", "ECHO \"open", "ECHO 'a'b"].into_iter().chain(counts).chain(lengths) {
        let [ours, theirs] = [cluster.ports(follower).clients, redis_port].map(|port| {
            let mut client = Client::at(port);
            (client.ask(line), client.rest())
        });
        assert_eq!(ours, theirs, "{line}");
    }
    println!("{} commands have the same replies", lines.len());
}

#[test]
fn conditional_writes_reply_as_redis_8_does() {
    let cluster = super::recovery::start(&[1]);
    let lines = include_str!("../data/same_as_redis_8.txt").lines().filter_map(|line| line.split_once('\t'));
    let (commands, expected): (Vec<&str>, Vec<&str>) = lines.unzip();
    assert_eq!(replies(cluster.ports(1).clients, 2, false, &commands), expected);
}
