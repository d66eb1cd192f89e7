//! The chain under `sim::Test`. To test your own service, copy this file to its `tests/seeds.rs`.

use axum_kv::{Client, Config};
use sim::{Nemesis, Test};

/// Two replicas, on the hosts `head` and `tail`. `replies_before_sync` switches the planted bug on.
fn chain(replies_before_sync: bool) -> Test {
    let config = move |next: Option<&str>| Config {
        listen: "0.0.0.0:3000".into(),
        next: next.map(String::from),
        directory: "/".into(),
        replies_before_sync,
    };
    Test::new()
        .host("head", move || axum_kv::serve(config(Some("tail:3000"))))
        .host("tail", move || axum_kv::serve(config(None)))
}

fn connect() -> Client {
    Client::new("head:3000", "tail:3000")
}

/// The seed draws the faults and the requests. The history must be linearizable.
#[test]
fn reads_return_the_newest_value() {
    chain(false)
        .faults(Nemesis::crashes())
        .workload(
            connect,
            async |client, key, value| client.put(key.parse()?, value.parse()?).await,
            async |client, key| client.get(key.parse()?).await.map(|value| value.map(|value| value.to_string())),
        )
        .check(200);
}

/// A script causes the fault. The seed still decides the latencies, and what the power failure leaves on the disk.
fn write_crash_and_read(chain: Test) -> Test {
    chain.client("app", async |faults| {
        connect().put(1, 7).await?;
        faults.crash("tail");
        faults.restart("tail").await;
        assert_eq!(connect().get(1).await?, Some(7), "an acknowledged write is lost");
        Ok(())
    })
}

#[test]
fn a_write_outlasts_a_power_failure() {
    write_crash_and_read(chain(false)).check(20);
}

/// Remove `should_panic` to see the report of a failing seed.
#[test]
#[should_panic(expected = "an acknowledged write is lost")]
fn the_planted_bug_loses_a_write() {
    sim::do_not_remember();
    write_crash_and_read(chain(true)).check(200);
}
