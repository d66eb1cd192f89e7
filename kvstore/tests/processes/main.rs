//! Real servers in processes of their own, on loopback, while real clients run: killed, stopped, cut off and started again. What
//! the clients saw is given to the same checker as the simulator's histories.
//!
//! `cargo test -p kvstore --test processes -- --ignored` kills servers in ten rounds, and measures how soon writes go on.

#![expect(clippy::disallowed_methods, reason = "real processes on real clocks")]

mod addresses;
mod bounds;
mod cluster;
mod copies;
mod dead_connections;
mod deletions;
mod faults;
mod forwarding;
mod hostile;
mod libraries;
mod limits;
mod load;
mod locks;
mod log_output;
mod mailboxes;
mod mishaps;
mod operations;
mod passwords;
mod ports;
mod proxy;
mod readiness;
mod readme;
mod recovery;
mod redis;
mod reloading;
mod retries;
mod rounds;
mod safety;
mod same_as_redis;
mod scripts;
mod slow_links;
mod snapshots;
mod stored_data;
mod tls;
mod tools;
mod upgrade;
mod web;
mod wire;

use std::time::Duration;

use cluster::{Cluster, RESUMES_WITHIN};
use load::Load;

/// Kills the leader, and starts it again once writes go on: how long that took.
fn time_without_leader(cluster: &mut Cluster, load: &Load) -> Duration {
    let leader = cluster.leader();
    cluster.kill(leader);
    let resumed = load.time_until_more(20);
    println!("writes went on {resumed:?} after the leader, server {leader}, was killed");
    cluster.start_server(leader);
    load.wait_for(20);
    resumed
}

#[test]
fn what_is_acknowledged_outlives_a_kill_of_the_leader_a_pause_and_a_cut() {
    let mut cluster = Cluster::start(5);
    let load = Load::start(&cluster, 4, 1);
    load.wait_for(50);
    // A machine that is busy with something else may be late once or twice.
    let fastest = (0..3).map(|_| time_without_leader(&mut cluster, &load)).find(|resumed| *resumed <= RESUMES_WITHIN);
    assert!(fastest.is_some(), "three times no writes within {RESUMES_WITHIN:?}\n{}", cluster.all_logs());
    let paused = cluster.leader();
    cluster.pause(paused);
    load.wait_for(20);
    cluster.resume(paused);
    let cut = cluster.leader();
    cluster.cut_off(cut);
    load.wait_for(20);
    cluster.heal();
    load.wait_for(20);
    load.finish_and_check(&cluster);
    cluster.stop_all();
}

#[test]
fn all_servers_killed_at_once_lose_nothing() {
    let mut cluster = Cluster::start(3);
    let load = Load::start(&cluster, 3, 2);
    for _ in 0..2 {
        load.wait_for(40);
        for server in cluster.servers() {
            cluster.kill(server);
        }
        for server in cluster.servers() {
            cluster.start_server(server);
        }
    }
    load.wait_for(40);
    load.finish_and_check(&cluster);
    cluster.stop_all();
}
