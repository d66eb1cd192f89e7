//! Reproduces the bugs of openraft 0.9 in `docs/findings/openraft.md` on tokio alone, without the simulator.
//! When a new version fixes one, its test fails.

#![allow(clippy::unwrap_used, reason = "a failure in the servers of a test fails the test")]

mod network;
mod server;

use std::collections::BTreeSet;
use std::io::Cursor;
use std::time::Duration;

use openraft::error::{Fatal, RaftError};
use openraft::raft::AppendEntriesRequest;
use openraft::testing::{blank_ent, log_id, membership_ent};
use openraft::{Entry, LogId, RaftSnapshotBuilder, Vote};

use network::Network;
use server::{Machine, Server};

openraft::declare_raft_types!(
    /// The state machine is the list of all values that were written.
    Plain:
        D = String,
        R = (),
        Node = (),
);

type Raft = openraft::Raft<Plain>;

/// Waits for longer than any lease or backoff. tokio's clock is paused, so this takes no time.
async fn settle() {
    tokio::time::sleep(Duration::from_secs(1)).await;
}

/// Starts `N` voters with ids from 1. The first leads, and all have applied the value `first`.
async fn cluster<const N: usize>() -> (Network, [Server; N], Vec<Raft>) {
    let (network, servers) = (Network::default(), [(); N].map(|()| Server::default()));
    let ids: Vec<u64> = (1..=N as u64).collect();
    let mut rafts = Vec::new();
    for (id, server) in ids.iter().zip(&servers) {
        rafts.push(network.start(*id, server).await.unwrap());
    }
    network.connect(1, &ids);
    rafts[0].initialize(BTreeSet::from_iter(ids)).await.unwrap();
    settle().await;
    rafts[0].client_write("first".to_owned()).await.unwrap();
    settle().await;
    (network, servers, rafts)
}

async fn elect(raft: &Raft) {
    for _ in 0..5 {
        settle().await;
        if raft.metrics().borrow().state.is_leader() {
            return;
        }
        raft.trigger().elect().await.unwrap();
    }
    panic!("the server has lost five elections");
}

/// Starts writes that get no answer.
async fn propose(leader: &Raft, values: &[&str]) {
    for value in values {
        drop(leader.client_write_ff((*value).to_owned()).await.unwrap());
    }
    settle().await;
}

/// The replication tasks of a deposed leader go on. They read its log after the next leader has rewritten it.
#[tokio::test(start_paused = true)]
async fn a_deposed_leader_corrupts_a_log_and_an_acknowledged_write_is_lost() {
    let (network, [_, two, three, _, _], rafts) = cluster().await;
    network.connect(1, &[2]);
    propose(&rafts[0], &["uncommitted 1", "uncommitted 2"]).await;
    // The leader tries again and again to send entry 5 to server 2.
    network.connect(3, &[4, 5]);
    propose(&rafts[0], &["uncommitted 3"]).await;
    // Half of the backoff, so that the retries of the two leaders alternate.
    tokio::time::sleep(Duration::from_millis(250)).await;

    elect(&rafts[2]).await;
    rafts[2].client_write("acknowledged".to_owned()).await.unwrap();
    rafts[2].client_write("last".to_owned()).await.unwrap();
    network.connect(3, &[1]);
    rafts[0].wait(None).applied_index(Some(5), "the log is rewritten").await.unwrap();

    // The next try succeeds, with the new entry 5. Now the log of server 2 looks up to date.
    network.connect(1, &[2]);
    settle().await;
    network.connect(2, &[4, 5]);
    elect(&rafts[1]).await;
    assert_eq!(three.disk().machine.values, ["first", "acknowledged", "last"]);
    assert_eq!(two.disk().machine.values, ["first", "uncommitted 1", "uncommitted 2", "last"]);
}

/// Server 2 needs the vote of server 1, which has a longer log. That log makes server 1 a learner.
#[tokio::test(start_paused = true)]
async fn a_leader_that_demotes_itself_and_is_deposed_leaves_no_leader() {
    let (network, [one, two], rafts) = cluster().await;
    // The slow disk gives the test time to cut the link after the joint configuration.
    one.disk().is_slow = true;
    let leader = rafts[0].clone();
    tokio::spawn(async move { leader.change_membership([2], true).await });
    rafts[1].wait(None).log_index(Some(3), "the joint configuration").await.unwrap();
    network.connect(1, &[]);
    rafts[0].wait(None).log_index(Some(4), "the final configuration").await.unwrap();
    rafts.iter().for_each(|raft| raft.runtime_config().elect(true));
    settle().await;

    network.connect_all();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert!(rafts.iter().all(|raft| !raft.metrics().borrow().state.is_leader()));
    assert!(rafts[1].metrics().borrow().current_term > 20, "server 2 campaigns again and again");
    assert_eq!((one.disk().log.len(), two.disk().log.len()), (5, 4));
}

/// A replication task ends when it sees a higher vote. The leader asks it for a snapshot before it learns of that.
#[tokio::test(start_paused = true)]
async fn a_deposed_leader_stops_with_a_storage_error() {
    let (network, [one, _, _], rafts) = cluster().await;
    let leader = &rafts[0];
    network.lose_entries(&[3]);
    let last = leader.client_write("second".to_owned()).await.unwrap().log_id;
    leader.trigger().snapshot().await.unwrap();
    leader.wait(None).snapshot(last, "the snapshot").await.unwrap();
    leader.trigger().purge_log(last.index).await.unwrap();
    rafts[2].trigger().elect().await.unwrap();

    // While the leader waits for its disk, the request to server 3 times out, and a heartbeat gets the higher vote.
    one.disk().is_slow = true;
    let _ = leader.client_write("third".to_owned()).await;
    settle().await;
    let error = leader.metrics().borrow().running_state.clone().unwrap_err().to_string();
    assert!(error.contains("replication channel closed"), "{error}");
}

/// The leader tells its followers of a commit before it saves the commit index.
#[tokio::test(start_paused = true)]
async fn a_restarted_leader_misses_a_write_that_its_followers_have_applied() {
    let (network, [one, two, _], rafts) = cluster().await;
    one.disk().loses_power = true;
    rafts[0].client_write("second".to_owned()).await.unwrap_err();
    assert_eq!(two.disk().machine.values, ["first", "second"]);

    network.lose_entries(&[2, 3]);
    network.start(1, &one).await.unwrap().ensure_linearizable().await.unwrap();
    assert_eq!(one.disk().machine.values, ["first"]);
}

/// The log store has the default `save_committed`, and the state machine is durable only in its snapshots.
#[tokio::test(start_paused = true)]
async fn a_restarted_leader_without_a_commit_index_misses_an_acknowledged_write() {
    let (network, [one, _, _], rafts) = cluster().await;
    let snapshot = one.disk().machine.clone();
    rafts[0].client_write("acknowledged".to_owned()).await.unwrap();
    rafts[0].shutdown().await.unwrap();
    one.disk().committed = None;
    one.disk().machine = snapshot;

    network.lose_entries(&[2, 3]);
    network.start(1, &one).await.unwrap().ensure_linearizable().await.unwrap();
    assert_eq!(one.disk().machine.values, ["first"]);
}

/// Figure 8 of the Raft paper: an entry that one server has truncated can still be committed.
#[tokio::test(start_paused = true)]
async fn a_write_that_gets_forward_to_leader_takes_effect() {
    let (network, [_, two, _, _, _], rafts) = cluster().await;
    network.connect(1, &[2]);
    let first = rafts[0].clone();
    let write = tokio::spawn(async move { first.client_write("redirected".to_owned()).await });
    settle().await;

    // Server 3 wins, and its first entry reaches only server 1.
    network.connect(3, &[4, 5]);
    network.lose_entries(&[4, 5]);
    elect(&rafts[2]).await;
    network.connect(3, &[1]);
    assert_eq!(write.await.unwrap().unwrap_err().forward_to_leader().unwrap().leader_id, Some(3));

    network.connect(2, &[4, 5]);
    elect(&rafts[1]).await;
    assert_eq!(two.disk().machine.values, ["first", "redirected"]);
}

#[tokio::test(start_paused = true)]
async fn a_crash_while_a_snapshot_is_installed_loses_the_log_too() {
    let (network, [mut one, two, _], rafts) = cluster().await;
    network.connect(1, &[3]);
    let last = rafts[0].client_write("second".to_owned()).await.unwrap().log_id;

    // The test carries the leader's snapshot to server 2.
    let (vote, snapshot) = (rafts[0].metrics().borrow().vote, one.build_snapshot().await.unwrap());
    two.disk().loses_power = true;
    rafts[1].install_full_snapshot(vote, snapshot).await.unwrap_err();
    assert_eq!(two.disk().purged, Some(last));

    // With a durable state machine, the server stops at its first commit. A debug build panics before that.
    let restarted = network.start(2, &two).await.unwrap();
    network.connect(1, &[2, 3]);
    rafts[0].client_write("third".to_owned()).await.unwrap();
    settle().await;
    assert!(restarted.is_initialized().await.is_err());
    assert_eq!(two.disk().machine.values, ["first"]);

    // With one in memory, it does not start.
    two.disk().machine = Machine::default();
    let error = network.start(2, &two).await.err().unwrap().to_string();
    assert!(error.contains("Failed to get log entries"), "{error}");
}

/// A leader that has removed itself steps down only at its next tick.
#[tokio::test(start_paused = true)]
#[cfg_attr(not(debug_assertions), ignore = "the assertion is only in debug builds")]
async fn a_removed_leader_that_changes_the_members_fails_an_assertion() {
    let (_network, [_, _, _], rafts) = cluster().await;
    rafts[0].change_membership([2, 3], false).await.unwrap();
    assert_eq!(rafts[0].add_learner(4, (), false).await.unwrap_err(), RaftError::Fatal(Fatal::Panicked));
}

/// A request of the leader with `vote` that continues the log after the value `first`.
fn append(vote: Vote<u64>, entries: Vec<Entry<Plain>>, commit: u64) -> AppendEntriesRequest<Plain> {
    AppendEntriesRequest {
        vote,
        prev_log_id: Some(log_id(1, 1, 2)),
        entries,
        leader_commit: Some(log_id(1, 1, commit)),
    }
}

/// Gives `follower` a snapshot up to `last` from a leader of term 3, and returns the error.
async fn install(follower: &Raft, leader: &mut Server, last: LogId<u64>) -> Fatal<u64> {
    let mut snapshot = leader.build_snapshot().await.unwrap();
    snapshot.meta.last_log_id = Some(last);
    follower.install_full_snapshot(Vote::new_committed(3, 1), snapshot).await.unwrap_err()
}

/// The follower's last entry is uncommitted, and has a higher term than the last one of the snapshot.
#[tokio::test(start_paused = true)]
#[cfg_attr(not(debug_assertions), ignore = "the assertion is only in debug builds")]
async fn a_snapshot_of_an_older_term_fails_an_assertion() {
    let (network, [mut one, _, _], rafts) = cluster().await;
    network.connect(1, &[]);
    rafts[1].append_entries(append(Vote::new_committed(2, 3), vec![blank_ent(2, 3, 3)], 2)).await.unwrap();
    assert_eq!(install(&rafts[1], &mut one, log_id(1, 1, 4)).await, Fatal::Panicked);
}

/// A follower that finds a conflict with a snapshot truncates its log at its commit index, which a restart has set back.
#[tokio::test(start_paused = true)]
#[cfg_attr(not(debug_assertions), ignore = "the assertion is only in debug builds")]
async fn a_snapshot_that_truncates_a_committed_configuration_fails_an_assertion() {
    let (network, [mut one, two, _], rafts) = cluster().await;
    network.connect(1, &[]);
    let joint = membership_ent(1, 1, 3, vec![[1, 2, 3].into(), [1, 2].into()]);
    let entries = vec![joint, membership_ent(1, 1, 4, vec![[1, 2].into()]), blank_ent(1, 1, 5)];
    two.disk().loses_power = true;
    rafts[1].append_entries(append(Vote::new_committed(1, 1), entries, 3)).await.unwrap();
    rafts[1].shutdown().await.unwrap();
    let restarted = network.start(2, &two).await.unwrap();
    assert_eq!(install(&restarted, &mut one, log_id(3, 1, 5)).await, Fatal::Panicked);
}
