//! The steps that the documentation of `Config` gives to change timeouts in a running cluster. These clusters have no
//! pre-votes, so a follower that times out deposes its leader.

use std::time::Duration;

use raft_core::Config;

use crate::by_hand::cluster::Cluster;

/// Sets the election timeouts to `factor` times the default.
fn timeouts(factor: u32) -> impl Fn(&mut Config) {
    move |config| config.election_timeout = factor * Duration::from_millis(150)..factor * Duration::from_millis(300)
}

/// Sets the heartbeat interval to `factor` times the default.
fn heartbeats(factor: u32) -> impl Fn(&mut Config) {
    move |config| config.heartbeat_interval = factor * Duration::from_millis(50)
}

/// Three servers whose timeouts and heartbeat intervals are `factor` times the default.
fn cluster(factor: u32) -> Cluster {
    let cluster = Cluster::of(3).configured(|config| config.check_quorum = true);
    cluster.configured(timeouts(factor)).configured(heartbeats(factor))
}

/// Whether `id` can take over, and then keeps its term and commits a write after each pause.
fn leads_steadily(cluster: &mut Cluster, id: u64) -> bool {
    let Some(&leader) = cluster.leaders().first() else { return false };
    cluster.transfer_leadership(leader, id);
    cluster.settle();
    let (term, applied) = (cluster.term(id), cluster.applied(id).len());
    for command in 0..3 {
        cluster.run_for_ms(1_100);
        cluster.propose(id, command);
        cluster.settle();
    }
    (cluster.leaders(), cluster.term(id), cluster.applied(id).len()) == (vec![id], term, applied + 3)
}

/// Makes `change` on one server after the other. Returns whether each server could lead after each restart.
fn works_during(cluster: &mut Cluster, change: impl Fn(&mut Config)) -> bool {
    (1..=3).all(|id| {
        cluster.configure(id, &change);
        cluster.run_for_ms(6_000);
        (1..=3).all(|leader| leads_steadily(cluster, leader))
    })
}

#[test]
fn a_cluster_keeps_working_while_timeouts_and_then_heartbeat_intervals_are_raised_tenfold() {
    let mut cluster = cluster(1);
    assert!(works_during(&mut cluster, timeouts(10)));
    assert!(works_during(&mut cluster, heartbeats(10)));
}

#[test]
fn a_cluster_keeps_working_while_heartbeat_intervals_and_then_timeouts_are_lowered_tenfold() {
    let mut cluster = cluster(10);
    assert!(works_during(&mut cluster, heartbeats(1)));
    assert!(works_during(&mut cluster, timeouts(1)));
}

#[test]
fn leaders_are_deposed_if_both_steps_are_made_at_once() {
    for (from, to) in [(1, 10), (10, 1)] {
        let both = |config: &mut Config| {
            timeouts(to)(config);
            heartbeats(to)(config);
        };
        assert!(!works_during(&mut cluster(from), both), "{from} to {to}");
    }
}
