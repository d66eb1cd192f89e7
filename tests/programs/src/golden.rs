//! The trace hashes of a few runs of `sim::Test`, with tokio, sockets and files. CONTRIBUTING.md says when they change.

use std::time::Duration;

use sim::{FaultClass, Nemesis, Test};

use crate::store::{ask, get, put, serve, serve_requests};

const SEEDS: u64 = 4;

/// One line for each seed. It ends with the checker that has failed the run, if any.
fn hashes(name: &str, test: &Test) -> String {
    let scenario = test.scenario("hosts");
    let line = |seed| {
        let report = sim::run::run_seed(&scenario, seed).expect("a valid plan");
        let checker = report.failure.map_or(String::new(), |failure| format!("  {}", failure.checker));
        format!("{name:<12} seed {seed}  {:016x}  {:>6} events{checker}\n", report.trace_hash, report.totals.events)
    };
    (0..SEEDS).map(line).collect()
}

/// With `hermetic`, tokio can have worker threads. Runs then differ, so that build has its own files.
fn assert_golden(name: &str, table: &str) {
    let suffix = if cfg!(feature = "hermetic") { "_hermetic" } else { "" };
    insta::assert_snapshot!(format!("{name}{suffix}"), table);
}

/// Adds clients that read and write registers at the host `front`.
fn with_workload(test: Test, nemesis: Nemesis) -> Test {
    test.faults(nemesis).timeout(Duration::from_millis(400)).workload(
        || "front",
        async |host, key, value| put(host, &key, &value).await,
        async |host, key| get(host, &key).await.map(|value| Some(value).filter(|value| !value.is_empty())),
    )
}

#[test]
fn trace_hashes_of_a_test_with_files() {
    let store = |syncs_rename| Test::new().host("front", move || serve(syncs_rename));
    let mut bad_disks = Nemesis::crashes();
    bad_disks.faults.extend([FaultClass::ProcessCrash, FaultClass::IoError, FaultClass::DiskFull]);
    let scripted = store(true).client("script", async |faults| {
        put("front", "key", "value").await?;
        faults.crash("front");
        faults.restart("front").await;
        assert_eq!(get("front", "key").await?, "value");
        Ok(())
    });
    let table = [
        hashes("crashes", &with_workload(store(true), Nemesis::crashes())),
        hashes("bad disks", &with_workload(store(true), bad_disks)),
        hashes("with a bug", &with_workload(store(false), Nemesis::crashes())),
        hashes("script", &scripted),
    ];
    assert_golden("trace_hashes_of_a_test_with_files", &table.concat());
}

/// Faults are drawn in another way for more than seven hosts.
#[test]
fn trace_hashes_of_twelve_hosts() {
    let route = async |request: String| {
        let key: u8 = request.split('=').next().unwrap_or_default().parse().expect("a number");
        ask(&format!("relay-{}", 1 + key % 3), &request).await
    };
    let relay = |number: u8| {
        serve_requests(move |request: String| async move { ask(&format!("store-{}", 3 * number - 1), &request).await })
    };
    let hosts =
        Test::new()
            .host("front", move || serve_requests(route))
            .hosts("relay", 3, relay)
            .hosts("store", 8, |_| serve(true));
    let table = [
        hashes("crashes", &with_workload(hosts.clone(), Nemesis::crashes())),
        hashes("network", &with_workload(hosts.clone(), Nemesis::network())),
        hashes("spared", &with_workload(hosts.spare("front").spare_majority("store"), Nemesis::crashes())),
    ];
    assert_golden("trace_hashes_of_twelve_hosts", &table.concat());
}
