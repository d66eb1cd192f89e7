//! A follower catches up by a snapshot: from a leader whose file is damaged, and between versions.

use std::fs::File;
use std::os::unix::fs::FileExt;

use super::cluster::{Cluster, Timing, until};
use super::mishaps::files;
use super::upgrade::old_program;
use super::wire::Client;

/// Stops a follower, and writes so much that it needs a snapshot. Returns the leader and that follower.
fn leave_behind(cluster: &mut Cluster, writes: usize, value: &[u8]) -> (u64, u64) {
    let leader = cluster.leader_of_all();
    let away = leader % 3 + 1;
    cluster.stop(away);
    let mut client = Client::connect(cluster, leader);
    for round in 0..writes / 20 {
        (0..20).for_each(|key| client.send(&[b"SET", format!("{} {key}", round % 2).as_bytes(), value]));
        client.expect_reply(&"+OK\r\n".repeat(20));
    }
    until("the leader has a snapshot of all writes", || {
        cluster.admin_at(&[leader], &["snapshot"]);
        let applied = cluster.status(leader).and_then(|status| status["applied"].as_u64()).unwrap_or(0);
        cluster.log(leader).contains(&format!("snapshot taken index={applied} "))
    });
    (leader, away)
}

fn assert_catches_up(cluster: &mut Cluster, away: u64) {
    cluster.start_server(away);
    until("it has all keys", || cluster.status(away).is_some_and(|status| status["keys"] == 40));
    until("it has restored a snapshot", || cluster.log(away).contains("restored from the leader's snapshot"));
}

#[test]
fn a_flipped_bit_in_the_leaders_snapshot_stops_nobody_and_the_file_is_replaced() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    let (leader, away) = leave_behind(&mut cluster, 400, &[b'v'; 50_000]);
    for name in files(&cluster, leader, "snapshot-") {
        // The leader may be removing an older one.
        let Ok(file) = File::options().write(true).open(cluster.data(leader).join(name)) else { continue };
        // The first MiB may wait in the queue for the follower already. The rest is read only when that has answered.
        file.write_all_at(b"w", file.metadata().expect("its size").len() * 99 / 100).expect("a write");
    }
    assert_catches_up(&mut cluster, away);
    until("the leader warns", || cluster.log(leader).contains("a snapshot is damaged, and is replaced"));
    cluster.stop(leader);
    cluster.start_server(leader);
    cluster.all_apply_the_same(&[1, 2, 3]);
}

#[test]
fn snapshots_go_from_older_servers_to_newer_ones_and_back() {
    let Some(old) = old_program("snapshots_go_from_older_servers") else { return };
    for is_leader_old in [true, false] {
        let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &["--insecure"]);
        let new = std::mem::replace(&mut cluster.program, old.clone());
        cluster.start_servers(&[1, 2, 3]);
        if !is_leader_old {
            // Server 1 leads in today's version, and 2 is left behind.
            cluster.all_apply_the_same(&[1, 2, 3]);
            cluster.stop(1);
            cluster.program = new.clone();
            cluster.start_server(1);
            cluster.admin_until(&["transfer", "1"], "1 leads", |cluster| cluster.leader() == 1);
        }
        let (_, away) = leave_behind(&mut cluster, 400, &[b'v'; 50_000]);
        cluster.program = if is_leader_old { new } else { old.clone() };
        assert_catches_up(&mut cluster, away);
    }
}
