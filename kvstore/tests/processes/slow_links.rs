//! Links on which one message takes longer than an election timeout.

use super::cluster::{Cluster, Timing};
use super::wire::Client;

#[test]
#[ignore = "waits for ten seconds"]
fn a_large_value_on_slow_links_costs_no_election() {
    let mut cluster = Cluster::start_with(3, Timing::STEADY, &["--insecure"]);
    let leader = cluster.leader_of_all();
    let mut client = Client::connect(&cluster, leader);
    client.expect(&[b"SET", b"small", b"v"], "+OK\r\n");
    cluster.kill(leader % 3 + 1);
    let term = || cluster.status(leader).expect("it runs")["term"].clone();
    let before = term();
    cluster.limit_bandwidth(100_000);
    client.expect(&[b"SET", b"large", &vec![b'v'; 550_000]], "+OK\r\n");
    assert_eq!(term(), before, "{}", cluster.all_logs());
}
