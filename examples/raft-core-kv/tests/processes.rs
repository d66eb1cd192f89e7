//! The real service: three processes on loopback, under kills and bad input.

#![expect(clippy::disallowed_methods, reason = "real processes on real clocks")]

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Lines, Write};
use std::net::{TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{self, Child, ChildStdout, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use raft_core::{Message, NodeId, Term, TimeoutNow};
use raft_core_kv::Put;

struct Cluster {
    supervisor: Child,
    output: Lines<BufReader<ChildStdout>>,
    folder: PathBuf,
    port: u16,
    /// The process of each server.
    processes: BTreeMap<u16, String>,
}

impl Cluster {
    fn start() -> Self {
        static TRIED: AtomicU16 = AtomicU16::new(0);
        // Below the ports that the system hands out to clients.
        let next = || 20_000 + (process::id() as u16 % 1_000 + TRIED.fetch_add(1, Relaxed)) * 6;
        let is_free = |first: &u16| (*first..first + 6).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok());
        let port = std::iter::repeat_with(next).find(is_free).unwrap();
        let folder = env::temp_dir().join(format!("raft-core-kv-{}-{port}", process::id()));
        let mut command = Command::new(env!("CARGO_BIN_EXE_raft-core-kv"));
        let mut supervisor = command.arg(&folder).arg(port.to_string()).stdout(Stdio::piped()).spawn().unwrap();
        let output = BufReader::new(supervisor.stdout.take().unwrap()).lines();
        let mut cluster = Self { supervisor, output, folder, port, processes: BTreeMap::new() };
        (0..3).for_each(|_| cluster.await_start());
        cluster
    }

    fn await_start(&mut self) {
        let line = self.output.next().expect("the supervisor runs").unwrap();
        let words: Vec<&str> = line.split([' ', ',']).collect();
        self.processes.insert(words[1].parse().unwrap(), words[4].to_owned());
    }

    /// Returns once the supervisor has started them again.
    fn kill(&mut self, servers: &[u16]) {
        let processes: Vec<&str> = servers.iter().map(|id| self.processes[id].as_str()).collect();
        assert!(
            Command::new("sh").args(["-c", &format!("kill -9 {}", processes.join(" "))]).status().unwrap().success()
        );
        servers.iter().for_each(|_| self.await_start());
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        let _ = self.supervisor.kill().and_then(|()| self.supervisor.wait());
        // The servers share its output, which so ends with the last of them.
        self.output.by_ref().for_each(drop);
        let _ = fs::remove_dir_all(&self.folder);
    }
}

/// Sends `lines`, and returns a reply for each. `None` if the server is down.
fn ask(port: u16, lines: &str) -> Option<Vec<String>> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
    stream.set_read_timeout(Some(Duration::from_secs(20))).and(stream.write_all(lines.as_bytes())).ok()?;
    let mut replies = BufReader::new(stream).lines();
    lines.lines().map(|_| replies.next()?.ok()).collect()
}

/// Asks the `ports` in turn until one carries out all `lines`.
fn insist(ports: std::ops::Range<u16>, lines: &str) -> Vec<String> {
    let is_done = |reply: &String| !["leader", "retry", "unknown"].iter().any(|word| reply.starts_with(word));
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(120) {
        if let Some(replies) = ports.clone().find_map(|port| ask(port, lines).filter(|all| all.iter().all(is_done))) {
            return replies;
        }
        thread::sleep(Duration::from_millis(50));
    }
    panic!("no server has carried out {lines:.40}");
}

#[test]
fn no_acknowledged_write_is_lost_through_kills() {
    let mut cluster = Cluster::start();
    let (port, keys, is_over) = (cluster.port, AtomicU64::new(0), AtomicBool::new(false));
    let put_keys = || {
        while !is_over.load(Relaxed) && keys.load(Relaxed) < 20_000 {
            let key = keys.fetch_add(1, Relaxed);
            assert_eq!(insist(port..port + 3, &format!("put {key} {}\n", key * 7)), ["ok"]);
            thread::sleep(Duration::from_millis(5));
        }
    };
    thread::scope(|scope| {
        (0..8).for_each(|_| _ = scope.spawn(put_keys));
        for servers in [&[1][..], &[2], &[3], &[1, 2, 3]] {
            let (before, begun) = (keys.load(Relaxed), Instant::now());
            while keys.load(Relaxed) < before + 100 && begun.elapsed() < Duration::from_secs(30) {
                thread::sleep(Duration::from_millis(10));
            }
            cluster.kill(servers);
        }
        is_over.store(true, Relaxed);
    });
    cluster.kill(&[1, 2, 3]);
    let keys: Vec<u64> = (0..keys.into_inner()).collect();
    assert!(keys.len() >= 400, "only {} writes", keys.len());
    for (part, server) in keys.chunks(100).zip((port..port + 3).cycle()) {
        let values = insist(server..server + 1, &part.iter().map(|key| format!("get {key}\n")).collect::<String>());
        assert_eq!(values, part.iter().map(|key| (key * 7).to_string()).collect::<Vec<_>>());
    }
}

#[test]
fn bad_messages_and_requests_stop_no_server() {
    let cluster = Cluster::start();
    let port = cluster.port;
    assert_eq!(insist(port..port + 3, "PUT 1 2\r\nget 1\nget 2\n"), ["ok", "2", "none"]);
    let frame = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
    // No server has the term 0, and none sends itself a message.
    let invalid = postcard::to_vec(&(NodeId(1), Message::<Put>::TimeoutNow(TimeoutNow { term: Term(0) }))).unwrap();
    for server in port..port + 3 {
        assert_eq!(insist(server..server + 1, "get 1\n"), ["2"]);
        let mut peer = TcpStream::connect(("127.0.0.1", server + 3)).unwrap();
        peer.write_all(&[frame(b"nonsense"), frame(&invalid), vec![0xff; 4]].concat()).unwrap();
        assert_eq!(BufReader::new(peer).lines().count(), 0, "a frame that is too long ends the connection");
        for request in ["put 1\n", "get -1\n", "\n", &format!("put 1 {}\n", "3".repeat(300))] {
            assert!(ask(server, request).unwrap()[0].starts_with("error: "), "{request}");
        }
        assert_eq!(insist(server..server + 1, "get 1\n"), ["2"]);
    }
}

#[test]
fn a_bad_command_line_gets_one_error_that_names_the_mistake() {
    for (arguments, mistake) in [
        ("0", "the port is '0'"),
        ("127.0.0.1:1,127.0.0.1:2", "must have three addresses"),
        ("127.0.0.1:1,127.0.0.1:2,127.0.0.1", "the address is '127.0.0.1'"),
        ("127.0.0.1:1,127.0.0.1:2,127.0.0.1:65533", "the address is '127.0.0.1:65533'"),
        ("127.0.0.1:1,127.0.0.1:2,127.0.0.1:4", "127.0.0.1:4 is used twice"),
        ("--id 4", "the id is '4'"),
        ("--id", "--id needs a value"),
        ("--facts", "unknown option '--facts'"),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raft-core-kv"));
        // No server could start in this folder, which is a file.
        let output = command.arg("Cargo.toml").args(arguments.split(' ')).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.lines().count() == 1 && error.contains(mistake), "{error}");
    }
}
