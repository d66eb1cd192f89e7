//! Plain Redis clients at any server, while the leader changes.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use super::cluster::{Cluster, Timing, until};
use super::recovery::{start, take_snapshots};
use super::redis::follower_and_leader;
use super::wire::Client;

#[test]
fn a_follower_knows_the_result_of_each_write_although_the_leader_is_killed() {
    let mut cluster = start(&[1, 2, 3]);
    let (follower, leader) = follower_and_leader(&cluster);
    let (done, stops) = (&AtomicU64::new(0), &AtomicBool::new(false));
    std::thread::scope(|scope| {
        for key in 0..8 {
            let mut client = Client::connect(&cluster, follower);
            scope.spawn(move || {
                let mut count = 0;
                while !stops.load(Ordering::Relaxed) {
                    // On a busy machine the election may take too long. This error says that nothing was done.
                    let reply = client.ask(&format!("INCR {key}"));
                    if !reply.starts_with("-CLUSTERDOWN") {
                        count += 1;
                        assert_eq!(reply, format!(":{count}"));
                        done.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
        let goes_on = || {
            let before = done.load(Ordering::Relaxed);
            super::cluster::is_within(super::cluster::SOON, || done.load(Ordering::Relaxed) > before + 200)
        };
        let before = goes_on();
        cluster.kill(leader);
        let after = goes_on();
        stops.store(true, Ordering::Relaxed);
        assert!(before && after, "{}", cluster.all_logs());
    });
}

#[test]
fn a_watch_outlives_the_leader_and_large_results_come_from_the_followers_log() {
    let mut cluster = start(&[1, 2, 3]);
    let (follower, leader) = follower_and_leader(&cluster);
    let (mut lucky, mut late) = (Client::connect(&cluster, follower), Client::connect(&cluster, follower));
    let large = "x".repeat(100_000);
    lucky.expect(&[b"SET", b"k", large.as_bytes()], "+OK\r\n");
    for client in [&mut lucky, &mut late] {
        assert_eq!(["WATCH k", "MULTI", "GETDEL k"].map(|line| client.ask(line)), ["+OK", "+OK", "+QUEUED"]);
    }
    cluster.kill(leader);
    cluster.leader_of_all();
    assert!(lucky.ask("EXEC") == format!("*1|$100000|{large}"));
    assert_eq!(late.ask("EXEC"), "*-1");
}

#[test]
fn scans_and_deadlines_outlive_a_restart_of_all_servers() {
    let mut cluster = start(&[1, 2, 3]);
    let mut client = Client::connect(&cluster, 1);
    let keys: BTreeSet<String> = (0..300).map(|number| format!("key{number}")).collect();
    assert_eq!(client.ask(&keys.iter().fold("MSET".to_owned(), |line, key| format!("{line} {key} 1"))), "+OK");
    assert_eq!(["SET short 1 PX 1500", "SET long 1 EXAT 32503680000"].map(|line| client.ask(line)), ["+OK"; 2]);
    let (mut cursor, mut found) = ("0".to_owned(), Vec::new());
    for page in 0.. {
        if page == 2 {
            take_snapshots(&cluster);
            cluster.stop_all();
            cluster.start_servers(&[1, 2, 3]);
            cluster.leader_of_all();
        }
        let reply = Client::connect(&cluster, 1 + page % 3).ask(&format!("SCAN {cursor} COUNT 40"));
        cursor = reply.split('|').nth(2).expect("a cursor").to_owned();
        found.extend(reply.split('|').filter(|word| word.starts_with("key")).map(str::to_owned));
        if cursor == "0" {
            break;
        }
    }
    found.sort_unstable();
    assert_eq!(found, Vec::from_iter(keys));
    // No client writes or reads meanwhile.
    until("a key has expired", || {
        [1, 2, 3].iter().all(|id| cluster.status(*id).is_some_and(|status| status["keys"] == 301))
    });
    assert_eq!(Client::connect(&cluster, 2).ask("EXPIRETIME long"), ":32503680000");
}

#[test]
fn a_new_cluster_takes_all_commands_before_its_last_server_has_started() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.found(&[1, 2]);
    cluster.leader_of_all();
    assert_eq!([1, 2].map(|id| Client::connect(&cluster, id).ask("INCR n")), [":1", ":2"]);
    cluster.start_server(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
}

#[test]
fn redirects_and_slots_name_the_announced_address() {
    let flags = ["--insecure", "--no-forward", "--announce", "localhost"];
    let cluster = Cluster::start_with(3, Timing::STEADY, &flags);
    let (follower, leader) = follower_and_leader(&cluster);
    let (mut client, port) = (Client::connect(&cluster, follower), cluster.ports(leader).clients);
    assert_eq!(client.ask("INCR n"), format!("-MOVED 0 localhost:{port}"));
    let slots = client.ask("CLUSTER SLOTS");
    assert!(slots.contains(&format!("|:0|:16383|*4|$9|localhost|:{port}|")), "{slots}");
    assert!(client.ask("CLUSTER NODES").contains(&format!("localhost:{port}@0 master")));
    assert_eq!(client.ask("CLUSTER KEYSLOT {foo}bar"), ":12182");
}
