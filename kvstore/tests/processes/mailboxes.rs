//! The mailboxes of `go_api`, on three servers in this process.

use std::fs;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use kvstore::go_api::{Committed, Delivered, LogEntry, Raft};

use super::cluster::{Cluster, SOON, Timing, is_within, until};

/// The servers, and the place of their leader. The cluster only has their folder and their ports.
fn start(cluster: &Cluster) -> (Vec<Raft>, usize) {
    let host = |id| format!(r#"{{"P_id":{id},"Host":"tcp://127.0.0.1:{}"}}"#, cluster.ports(id).peers);
    let (peers, conf) = (cluster.directory.join("peers.json"), cluster.directory.join("conf.json"));
    fs::write(&peers, format!(r#"{{"Peers":[{}]}}"#, [1, 2, 3].map(host).join(","))).expect("a file");
    let server = |id| Raft::new(id, 2, &peers, &conf).expect("valid files").keep_in(&cluster.data(id));
    let mut servers = Vec::from([1, 2, 3].map(server));
    servers.iter_mut().for_each(|server| server.start().expect("a start"));
    until("one leads", || servers.iter().any(Raft::is_leader));
    let leader = servers.iter().position(Raft::is_leader).expect("a steady leader");
    (servers, leader)
}

/// Sends all `entries` at once, and returns their answers.
fn replicate(leader: &Raft, entries: &[LogEntry]) -> Vec<String> {
    entries.iter().for_each(|entry| leader.outbox(entry.clone()).expect("a command"));
    let answer = |sent: &LogEntry| match leader.inbox().recv_timeout(SOON) {
        Ok(Delivered::Replicated { entry, answer }) if entry == *sent => answer,
        other => panic!("{other:?} for {sent:?}"),
    };
    entries.iter().map(answer).collect()
}

fn entry(index: i64, data: &str) -> LogEntry {
    LogEntry { index, data: data.to_owned() }
}

fn next(committed: &Receiver<Committed>) -> Committed {
    committed.recv_timeout(SOON).expect("the server runs")
}

#[test]
fn commands_take_effect_in_the_order_of_the_outbox_and_a_follower_receives_them_so() {
    let cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &[]);
    let (mut servers, leader) = start(&cluster);
    let follower = (leader + 1) % 3;
    let committed = servers[follower].committed().expect("it runs");
    assert!(matches!(next(&committed), Committed::Map { map, .. } if map.is_empty()));
    // These are more than the queue of a subscriber holds.
    let entries: Vec<LogEntry> = (0..2_500).flat_map(|key| [entry(key, "insert|x"), entry(key, "delete|")]).collect();
    assert!(replicate(&servers[leader], &entries).chunks(2).all(|answers| answers == ["Done", "Deleted"]));
    assert!(servers[leader].map().is_empty());
    for sent in entries {
        assert!(matches!(next(&committed), Committed::Command { entry, .. } if entry == sent), "{sent:?}");
    }
    assert!(servers[follower].inbox().try_recv().is_err(), "the inbox has only a server's own commands");
    servers[follower].quit();
    assert!(committed.recv().is_err() && servers[follower].committed().is_err());
}

#[test]
fn a_receiver_that_a_snapshot_overtakes_gets_the_map_and_then_the_later_commands() {
    let cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &[]);
    let (servers, leader) = start(&cluster);
    let (leader, mut count) = (&servers[leader], 6_000);
    let committed = leader.committed().expect("it runs");
    // The queue holds the small commands. The large ones then push the rest out of the log.
    let first_large = count - 40;
    let value = |key| format!("insert|{}", "v".repeat(if key < first_large { 1 } else { 100_000 }));
    replicate(leader, &(0..count).map(|key| entry(key, &value(key))).collect::<Vec<_>>());
    let is_compacted = || {
        leader.discard_up_to(u64::MAX);
        leader.log().len() < 40
    };
    // A snapshot leaves the entries that a slow follower still needs, and the next snapshot needs a new entry.
    until("the log is compacted", || {
        is_within(Duration::from_secs(5), is_compacted) || {
            replicate(leader, &[entry(count, &value(count))]);
            count += 1;
            false
        }
    });
    let (mut keys, mut maps) = (0, 0);
    while keys < count {
        match next(&committed) {
            Committed::Map { map, .. } => (keys, maps) = (map.len() as i64, maps + 1),
            Committed::Command { entry, .. } if entry.index == keys => keys += 1,
            other => panic!("{other:?} after {keys} keys"),
        }
    }
    replicate(leader, &[entry(0, "delete|")]);
    assert!(maps > 1 && matches!(next(&committed), Committed::Command { entry, .. } if entry.data == "delete|"));
}

#[test]
fn after_quit_each_accepted_command_has_one_outcome() {
    let cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &[]);
    let (mut servers, leader) = start(&cluster);
    // Without its followers, it commits none of them.
    let mut leader = servers.swap_remove(leader);
    drop(servers);
    (0..10_000).for_each(|key| leader.outbox(entry(key, "insert|x")).expect("a command"));
    leader.quit();
    let key = |outcome| match outcome {
        Delivered::Failed { entry, .. } | Delivered::Refused { entry, .. } => entry.index,
        other => panic!("{other:?}"),
    };
    assert!(leader.inbox().try_iter().map(key).eq(0..10_000));
}

#[test]
fn only_a_bounded_number_of_bytes_waits_for_a_receiver() {
    let cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &[]);
    let (servers, leader) = start(&cluster);
    let (leader, large) = (&servers[leader], [entry(1, &format!("update|{}", "v".repeat(500_000)))]);
    let committed = leader.committed().expect("it runs");
    assert!(matches!(next(&committed), Committed::Map { .. }));
    (0..50).for_each(|_| drop(replicate(leader, &large)));
    drop(servers);
    // 34 reach 16 MiB.
    assert!((1..=9 + 34).contains(&committed.iter().count()));
}
