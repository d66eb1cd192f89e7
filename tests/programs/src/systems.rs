//! Systems of many hosts with roles, under the faults of the seed.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use proptest::prelude::*;
use sim::net::UdpSocket;
use sim::workload::{Action, Guarantee, Reply, Workload};
use sim::{Nemesis, Test};

use crate::store::{ask, failure_of, get, put, serve, serve_requests};

/// A proxy asks one of three metadata servers which of five stores has a key.
fn sharded(syncs_rename: bool) -> Test {
    let route = async |request: String| {
        let key = request.split('=').next().unwrap_or_default();
        let (first, second, third) = (ask("meta-1", key), ask("meta-2", key), ask("meta-3", key));
        let store = tokio::select! {
            Ok(store) = first => store,
            Ok(store) = second => store,
            Ok(store) = third => store,
            else => return Err(io::Error::other("no metadata server replies")),
        };
        ask(&store, &request).await
    };
    let store_of = async |key: String| Ok(format!("store-{}", 1 + 2 * key.parse::<u8>().unwrap() % 5));
    Test::new()
        .host("proxy", move || serve_requests(route))
        .hosts("meta", 3, move |_| serve_requests(store_of))
        .hosts("store", 5, move |_| serve(syncs_rename))
        .faults(Nemesis::crashes())
        .timeout(Duration::from_millis(400))
        .workload(
            || "proxy",
            async |host, key, value| put(host, &key, &value).await,
            async |host, key| get(host, &key).await.map(|value| Some(value).filter(|value| !value.is_empty())),
        )
}

#[test]
fn a_store_behind_a_proxy_that_loses_a_rename_is_found_unless_it_is_spared() {
    assert!(sharded(true).check(6).totals.operations > 100);
    let scenario = sharded(false).scenario("hosts");
    let failure = (0..200).find_map(|seed| sim::run::run_seed(&scenario, seed).unwrap().failure).expect("a failure");
    assert_eq!(failure.checker, "linearizability");
    sharded(false).spare("store").check(6);
}

/// Each of `count` hosts sends the set of hosts that it knows to the next one, ten times a second. The set has `bits` bits.
fn ring(count: u8, bits: u8) -> Test {
    let member = async move |number: u8| -> io::Result<()> {
        let (socket, known) =
            (UdpSocket::bind("0.0.0.0:7").await?, Arc::new(AtomicU64::new(1 << ((number - 1) % bits))));
        let shown = Arc::clone(&known);
        tokio::spawn(serve_requests(move |_| std::future::ready(Ok(shown.load(Relaxed).count_ones().to_string()))));
        let (mut ticks, mut bytes) = (tokio::time::interval(Duration::from_millis(100)), [0; 8]);
        let next = format!("member-{}:7", number % count + 1);
        loop {
            tokio::select! {
                _ = ticks.tick() => socket.send_to(&known.load(Relaxed).to_le_bytes(), &next).await.map(drop)?,
                _ = socket.recv(&mut bytes) => known.store(known.load(Relaxed) | u64::from_le_bytes(bytes), Relaxed),
            }
        }
    };
    Test::new().hosts("member", count, member).faults(Nemesis::crashes()).eventually("all-known", async move || {
        let known = ask("member-1", "").await?;
        if known == count.to_string() { Ok(()) } else { Err(format!("member-1 knows {known} of {count}"))? }
    })
}

#[test]
fn a_condition_must_hold_after_the_faults() {
    assert_eq!(ring(63, 64).check(1).totals.recoveries, 1);
    ring(8, 8).check(4);
    failure_of(&ring(9, 8), 1, &["all-known: member-1 knows 8 of 9", "to 0 faults"]);
}

#[test]
fn a_fault_on_a_group_is_shrunk_to_the_host_that_matters() {
    let forgets = async |number: u8| -> io::Result<()> {
        let is_restart = sim::fs::try_exists("started").await?;
        sim::fs::File::create("started").await?;
        sim::fs::File::open("/").await?.sync_all().await?;
        assert!(!is_restart || number != 29, "it cannot restart");
        std::future::pending().await
    };
    let test = Test::new().hosts("store", 30, forgets).eventually("nothing", async || Ok(()));
    let test = test.faults(Nemesis::plain(&[sim::FaultClass::Crash]));
    failure_of(&test, 50, &["store-29: panic: it cannot restart", "steps to 1 in", " of {store-29}, down"]);
}

#[test]
fn at_most_a_minority_restarts_if_the_majority_is_spared() {
    static STARTS: [AtomicU8; 5] = [const { AtomicU8::new(0) }; 5];
    let counts = async |number: u8| -> io::Result<()> {
        STARTS[usize::from(number) - 1].fetch_add(1, Relaxed);
        Ok(())
    };
    let test = Test::new().hosts("meta", 5, counts).eventually("nothing", async || Ok(()));
    let scenario = test.faults(Nemesis::crashes()).spare_majority("meta").scenario("hosts");
    let restarted = |seed| {
        sim::run::run_plan::<sim::program::Process<sim::script::System>>(&scenario.plan(seed), seed).unwrap();
        STARTS.iter().filter(|starts| starts.swap(0, Relaxed) > 1).count()
    };
    assert_eq!((0..30).map(restarted).max(), Some(2));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn proptest_chooses_the_size_and_the_seed(count in 2..12_u8, seed: u64) {
        let plan = ring(count, 64).scenario("ring").plan(seed);
        sim::strategies::check_plan::<sim::program::Process<sim::script::System>>(&plan, seed)?;
    }
}

#[expect(dead_code, reason = "it would read the arguments of the test harness, so it is only compiled")]
fn main() -> std::process::ExitCode {
    sim::command_line([ring(8, 64).scenario("eight")])
}

/// One store, whose clients must read their own writes.
fn with_sessions(syncs_rename: bool) -> Test {
    Test::new()
        .host("db", move || serve(syncs_rename))
        .faults(Nemesis::crashes())
        .timeout(Duration::from_millis(400))
        .calls(
            Workload::register().promises(Guarantee::ReadYourWrites),
            || AtomicU64::new(0),
            async |last_client, call| {
                let client = u64::from(call.client) + 1;
                assert!([0, client].contains(&last_client.swap(client, Relaxed)), "two clients share one value");
                match call.action {
                    Action::Put { key, value } => {
                        put("db", &key.to_string(), &value.to_string()).await.map(|()| Reply::Done)
                    }
                    Action::Get { key } => {
                        get("db", &key.to_string()).await.map(|value| Reply::Value(value.parse().ok()))
                    }
                    _ => unreachable!(),
                }
            },
        )
}

#[test]
fn a_workload_of_calls_finds_a_store_that_loses_a_rename() {
    assert!(with_sessions(true).check(6).totals.operations > 100);
    let scenario = with_sessions(false).scenario("hosts");
    let failure = (0..200).find_map(|seed| sim::run::run_seed(&scenario, seed).unwrap().failure).expect("a failure");
    assert_eq!(failure.checker, "workload", "{failure:?}");
}
