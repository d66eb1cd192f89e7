//! Client libraries run one script of everyday calls, before and after the leader is killed.
//!
//! `tests/libraries` has the script for Python and for Node, and `install.sh` there installs their libraries. Each script says
//! "done" after each round, and begins another for each line on its stdin.

use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use redis::cluster::ClusterClient;
use redis::{AsyncCommands, RedisResult};

use super::cluster::{Cluster, PATIENCE, Timing, until};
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
        // Cluster clients may stay with the first leader while it forwards. So that one is killed.
        for next in [6 - follower - leader, leader] {
            cluster
                .admin_until(&["transfer", &next.to_string()], "another one leads", |cluster| cluster.leader() == next);
            run_all("after a transfer");
        }
        cluster.kill(leader);
        run_all("after a kill");
    }
}

async fn everyday_calls(redis: &mut impl AsyncCommands) -> RedisResult<()> {
    let () = redis.mset(&[("{t}a", "1"), ("{t}b", "two\r\nlines")]).await?;
    assert_eq!(redis.mget(&["{t}b", "{t}n"]).await, Ok(("two\r\nlines".to_owned(), None::<String>)));
    assert_eq!((redis.set_nx("{t}a", 2).await?, redis.set_nx("{t}lock", 2).await?), (false, true));
    assert_eq!((redis.incr("{t}n", 5).await?, redis.incr("{t}n", 0.5).await?), (5, "5.5".to_owned()));
    let () = redis.set_ex("{t}lock", "mine", 1_000).await?;
    assert!((900..=1_000).contains(&redis.ttl::<_, i64>("{t}lock").await?));
    assert_eq!((redis.persist("{t}lock").await?, redis.strlen("{t}lock").await?), (true, 4));
    assert_eq!(redis.get_del("{t}lock").await, Ok("mine".to_owned()));
    assert_eq!(redis::pipe().atomic().incr("{t}a", 1).get("{t}a").query_async(redis).await, Ok((2, 2)));
    assert_eq!(redis.keys("{t}[a]").await, Ok(vec!["{t}a".to_owned()]));
    Ok(())
}

fn rounds_on(connect: impl Future<Output = RedisResult<impl AsyncCommands + 'static>>) -> Round {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
    let mut redis = runtime.block_on(connect).expect("a connection");
    Box::new(move || {
        // A library reports the loss of its own connection, and an application tries again.
        until("a leader is found", || {
            runtime.block_on(redis.del::<_, ()>(&["{t}a", "{t}b", "{t}n", "{t}lock"])).is_ok()
        });
        runtime.block_on(everyday_calls(&mut redis)).expect("everyday calls");
    })
}

#[test]
fn the_redis_crate_works() {
    survives_changes_of_leader(|port, mode, version| {
        let url = format!("redis://127.0.0.1:{port}/?protocol=resp{version}");
        if mode == "plain" {
            // The default of half a second is too short for a busy machine.
            let config = redis::AsyncConnectionConfig::new().set_response_timeout(Some(PATIENCE));
            return rounds_on(
                redis::Client::open(url).expect("an address").get_multiplexed_async_connection_with_config(&config),
            );
        }
        rounds_on(
            ClusterClient::builder([url])
                .response_timeout(PATIENCE)
                .build()
                .expect("an address")
                .get_async_connection(),
        )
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
