//! Disks that fill up. The cluster of these tests fails as soon as a disk overflows.

use std::sync::atomic::{AtomicUsize, Ordering};

use super::test_cluster::{Cluster, MIB};

const VALUE_BYTES: usize = 100_000;

/// A cluster with disks of these sizes in MiB, whose first server leads.
fn with_disks(sizes: &[u64]) -> Cluster {
    let mut cluster = Cluster::start(&vec![0; sizes.len()], false);
    cluster.servers.iter_mut().zip(sizes).for_each(|(server, size)| server.disk_bytes = Some(size * MIB));
    cluster.make_leader(0);
    cluster
}

fn set(cluster: &mut Cluster, key: usize) -> String {
    cluster.ask(&format!("SET {key} {}", "x".repeat(VALUE_BYTES)))
}

/// Writes new keys until one is refused. Returns their number, and the refusal.
fn fill(cluster: &mut Cluster) -> (usize, String) {
    (0..).map(|key| (key, set(cluster, key))).find(|(_, reply)| reply != "OK").expect("an end")
}

#[test]
fn a_full_disk_refuses_growth_and_takes_writes_again_after_deletions() {
    let mut cluster = with_disks(&[12]);
    let (count, refusal) = fill(&mut cluster);
    assert!(count >= 35 && refusal.starts_with("the disk is full on server 1"), "{count}: {refusal}");
    assert!(cluster.ask("SETRANGE sparse 4000000 x").starts_with("the disk is full"));
    assert_eq!(cluster.ask("STRLEN 0"), VALUE_BYTES.to_string());
    cluster.restart_all(0);
    assert_eq!(cluster.ask("EXPIRE 0 0"), "1");
    (1..count / 2).for_each(|key| assert_eq!(cluster.ask(&format!("DEL {key}")), "1"));
    assert_eq!(set(&mut cluster, 0), "OK");
    assert_eq!(cluster.ask("FLUSHALL"), "OK");
    assert!(fill(&mut cluster).0 >= count - 5);
}

#[test]
fn overwrites_and_deletions_never_fill_a_disk() {
    let mut cluster = with_disks(&[8]);
    (0..100).for_each(|round| assert_eq!(set(&mut cluster, round % 8), "OK", "{round}"));
    fill(&mut cluster);
    let missing = format!("DEL {}", "k".repeat(50_000));
    (0..200).for_each(|_| assert_eq!(cluster.ask(&missing), "0"));
}

#[test]
fn a_leader_with_a_large_disk_protects_its_followers() {
    let (_, refusal) = fill(&mut with_disks(&[1_000, 8, 9]));
    assert!(refusal.starts_with("the disk is full on server 2"), "{refusal}");
}

#[test]
fn a_server_with_the_only_small_disk_stops_no_write_and_catches_up_after_deletions() {
    let mut cluster = with_disks(&[8, 1_000, 1_000]);
    let mut keys = 0..;
    while cluster.leader() == 0 {
        assert_eq!(set(&mut cluster, keys.next().expect("a key")), "OK");
    }
    keys.take(100).for_each(|key| assert_eq!(set(&mut cluster, key), "OK"));
    assert!(cluster.servers[0].replica.is_paused());
    cluster.ask("FLUSHALL");
    cluster.ask("SET last 1");
    cluster.pass_ms(5_000);
    assert!(cluster.servers[0].replica.machine().get(b"last").is_some() && !cluster.servers[0].replica.is_paused());
}

#[test]
fn a_rejected_write_gives_its_room_back() {
    let mut cluster = with_disks(&[8, 8, 8]);
    cluster.servers[2].is_up = false;
    // Until its last report of room no longer counts.
    cluster.pass_ms(6_000);
    for round in 0..10 {
        // The leader rejects each attempt of the client until this transfer has timed out.
        cluster.begin_transfer(2);
        assert_eq!(set(&mut cluster, 0), "OK", "{round}");
    }
}

#[test]
fn a_follower_that_is_down_takes_no_room_from_writes() {
    let count = |down_from| {
        let mut cluster = with_disks(&[40, 40, 40]);
        // A refusal may only mean that a snapshot is under way.
        let mut is_taken = |key: &usize| {
            cluster.servers[2].is_up = *key < down_from;
            cluster.pass_ms(if *key == down_from + 15 { 6_000 } else { 0 });
            set(&mut cluster, *key) == "OK" || {
                cluster.pass_ms(1_000);
                set(&mut cluster, *key) == "OK"
            }
        };
        (0..).take_while(|key| is_taken(key)).count()
    };
    let all_up = count(1_000);
    for down_from in [0, 32, 60, 80] {
        let one_down = count(down_from);
        assert!(one_down + 15 >= all_up, "down from {down_from}: {one_down} writes in place of {all_up}");
    }
}

#[test]
fn flushed_keys_are_not_freed_by_the_replica() {
    static DISCARDED: AtomicUsize = AtomicUsize::new(0);
    let mut cluster = with_disks(&[12]);
    cluster.servers[0].replica.discard_with(|_| _ = DISCARDED.fetch_add(1, Ordering::Relaxed));
    for (line, count) in [("SET a 1", 0), ("FLUSHALL", 1), ("FLUSHDB ASYNC", 2)] {
        cluster.ask(line);
        assert_eq!(DISCARDED.load(Ordering::Relaxed), count, "{line}");
    }
}
