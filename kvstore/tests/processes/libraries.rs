//! Client libraries run one script of everyday calls, before and after the leader is killed.
//!
//! `tests/libraries` has the script for Python and for Node, and `install.sh` there installs their libraries. Each script says
//! "done" after each round, and begins another for each line on its stdin.

use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use redis::cluster::ClusterClient;
use redis::{Commands, ConnectionLike, RedisResult};

use super::cluster::{Cluster, Timing, until};
use super::redis::follower_and_leader;

/// Runs the script once more on a client's open connection.
type Round = Box<dyn FnMut()>;

/// Connects clients to a follower: `connect` gets its port, the mode and the version of the protocol.
fn survives_changes_of_leader(connect: impl Fn(u16, &str, u8) -> Round) {
    for (flag, modes) in [("--forward", &["plain", "cluster"][..]), ("--no-forward", &["cluster"])] {
        let mut cluster = Cluster::start_with(3, Timing::USUAL, &["--insecure", flag]);
        let (follower, leader) = follower_and_leader(&cluster);
        let port = cluster.ports(follower).clients;
        let mut clients: Vec<Round> =
            modes.iter().flat_map(|mode| [2, 3].map(|version| connect(port, mode, version))).collect();
        let mut run_all = |when: &str| {
            println!("{flag}, {when}");
            clients.iter_mut().for_each(|round| round());
        };
        run_all("at first");
        let next = 6 - follower - leader;
        cluster.admin_until(&["transfer", &next.to_string()], "another one leads", |cluster| cluster.leader() == next);
        run_all("after a transfer");
        cluster.kill(next);
        run_all("after a kill");
    }
}

fn everyday_calls(redis: &mut impl ConnectionLike) -> RedisResult<()> {
    // A library reports the loss of its own connection, and an application tries again.
    until("a leader is found", || redis.del::<_, ()>(&["{t}a", "{t}b", "{t}n", "{t}lock"]).is_ok());
    let () = redis.mset(&[("{t}a", "1"), ("{t}b", "two\r\nlines")])?;
    assert_eq!(redis.mget(&["{t}b", "{t}n"]), Ok(("two\r\nlines".to_owned(), None::<String>)));
    assert_eq!((redis.set_nx("{t}a", 2)?, redis.set_nx("{t}lock", 2)?), (false, true));
    assert_eq!((redis.incr("{t}n", 5)?, redis.incr("{t}n", 0.5)?), (5, "5.5".to_owned()));
    let () = redis.set_ex("{t}lock", "mine", 1_000)?;
    assert!((900..=1_000).contains(&redis.ttl::<_, i64>("{t}lock")?));
    assert_eq!(
        (redis.persist("{t}lock")?, redis.strlen("{t}lock")?, redis.get_del("{t}lock")?),
        (true, 4, "mine".to_owned())
    );
    // The crate's blocking cluster client has no transactions.
    if redis.supports_pipelining() {
        assert_eq!(redis::pipe().atomic().incr("{t}a", 1).get("{t}a").query(redis), Ok((2, 2)));
    }
    assert_eq!(redis.keys("{t}[a]"), Ok(vec!["{t}a".to_owned()]));
    Ok(())
}

#[test]
fn the_redis_crate_works() {
    survives_changes_of_leader(|port, mode, version| {
        let url = format!("redis://127.0.0.1:{port}/?protocol=resp{version}");
        if mode == "plain" {
            let mut redis = redis::Client::open(url).and_then(|client| client.get_connection()).expect("a connection");
            return Box::new(move || everyday_calls(&mut redis).expect("plain mode"));
        }
        let mut redis = ClusterClient::new([url]).and_then(|client| client.get_connection()).expect("a connection");
        Box::new(move || everyday_calls(&mut redis).expect("cluster mode"))
    });
}

#[expect(clippy::zombie_processes, reason = "a script ends when its stdin closes")]
fn script_works(interpreter: &str, script: &str, library: &str) {
    let Some(installed) = std::env::var_os("KVSTORE_LIBRARIES") else {
        // Not by `eprintln!`, which only a failing test shows.
        let _ = writeln!(io::stderr(), "SKIPPED the test of {library}: see kvstore/tests/libraries/install.sh");
        return;
    };
    let installed = Path::new(&installed);
    survives_changes_of_leader(|port, mode, version| {
        let mut command = Command::new(interpreter);
        command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/libraries").join(script));
        command.args([&port.to_string(), mode, &version.to_string(), library]);
        command.env("PYTHONPATH", installed.join("python")).env("NODE_PATH", installed.join("node_modules"));
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the interpreter");
        let mut input = child.stdin.take().expect("a pipe");
        let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
        Box::new(move || {
            writeln!(input).expect("the script runs");
            assert_eq!(lines.next().and_then(Result::ok).as_deref(), Some("done"), "{:?}", command.get_args());
        })
    });
}

#[test]
fn redis_py_works() {
    script_works("python3", "everyday.py", "redis-py");
}

#[test]
fn node_redis_works() {
    script_works("node", "everyday.cjs", "node-redis");
}

#[test]
fn ioredis_works() {
    script_works("node", "everyday.cjs", "ioredis");
}
