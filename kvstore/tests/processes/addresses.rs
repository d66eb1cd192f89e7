//! Servers that move, wrong addresses that are corrected, and clusters that grew one server at a time.

use super::cluster::{Cluster, Timing};
use super::ports::Ports;

const JOIN: [&str; 2] = ["--insecure", "--join"];

/// Three servers, and a fourth that waits to be added.
fn three_and_a_new_one() -> Cluster {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    cluster.leader();
    cluster.add_ports(4);
    cluster.start_server_with(4, &JOIN);
    put(&cluster, "a");
    cluster
}

fn put(cluster: &Cluster, key: &str) {
    cluster.client().command("put", &[key.as_bytes(), b"1"]).expect("a write");
}

fn has(cluster: &Cluster, key: &str) -> bool {
    cluster.client().get(key.as_bytes()).expect("a read").is_some()
}

#[test]
fn a_server_that_is_added_again_is_reached_at_its_new_address() {
    let mut cluster = three_and_a_new_one();
    let nobody = Ports::free();
    cluster.add_at(4, nobody.peers);
    cluster.remove(4);
    cluster.add_at(4, cluster.ports(4).peers);
    cluster.all_apply_the_same(&[1, 2, 3, 4]);
    cluster.stop_all();
}

#[test]
fn admin_move_corrects_the_address_of_an_added_server() {
    let mut cluster = three_and_a_new_one();
    let nobody = Ports::free();
    cluster.add_at(4, nobody.peers);
    let (is_done, text) = cluster.admin(&["move", "4", &format!("127.0.0.1:{}", cluster.ports(4).peers)]);
    assert!(is_done, "{text}");
    cluster.all_apply_the_same(&[1, 2, 3, 4]);
    cluster.stop_all();
}

#[test]
fn ids_and_addresses_that_no_server_can_have_are_refused_and_change_nothing() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    let members = || cluster.status(cluster.leader()).expect("a status")["members"].clone();
    let before = members();
    let of_server_2 = format!("127.0.0.1:{}", cluster.ports(2).peers);
    let free = format!("127.0.0.1:{}", Ports::free().peers);
    let (no_server_0, in_use) = ("ids begin at 1", format!("{of_server_2} is the address of server 2"));
    for (arguments, expected) in [
        (&["add", "0", &free][..], no_server_0),
        (&["add", "--learner", "0", &free], no_server_0),
        (&["promote", "0"], no_server_0),
        (&["replace", "0", &free], no_server_0),
        (&["remove", "0"], no_server_0),
        (&["add", "4", &of_server_2], &in_use),
        (&["add", "--learner", "4", &of_server_2], &in_use),
        (&["move", "3", &of_server_2], &in_use),
        (&["replace", "3", &of_server_2], &in_use),
        (&["replace", "3", "nowhere"], "an address is HOST:PORT"),
        (&["promote", "4"], "server 4 is no member"),
        (&["add", "3", &free], "server 3 is a member already, and runs at"),
    ] {
        let (is_done, text) = cluster.admin(arguments);
        assert!(!is_done && text.contains(expected) && text.lines().count() == 1, "{arguments:?}: {text}");
        assert_eq!(members(), before, "{arguments:?}");
    }
    let (is_done, text) = cluster.admin(&["move", "2", &of_server_2]);
    assert!(is_done, "its own address: {text}");
    cluster.stop_all();
}

#[test]
fn admin_move_tells_a_running_cluster_where_a_server_is_now() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop(3);
    let ports = cluster.change_ports(3);
    cluster.start_server(3);
    let (is_done, text) = cluster.admin(&["move", "3", &format!("127.0.0.1:{}", ports.peers)]);
    assert!(is_done, "{text}");
    put(&cluster, "a");
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop_all();
}

#[test]
fn admin_finds_a_leader_that_its_command_line_does_not_name() {
    let mut cluster = three_and_a_new_one();
    cluster.add_at(4, cluster.ports(4).peers);
    cluster.all_apply_the_same(&[1, 2, 3, 4]);
    cluster.admin_until(&["transfer", "4"], "server 4 leads", |cluster| cluster.leader() == 4);
    let (is_done, text) = cluster.admin_at(&[1, 2, 3], &["transfer", "1"]);
    assert!(is_done, "{text}");
    cluster.stop_all();
}

#[test]
fn an_added_server_moves_with_the_peers_files_of_all() {
    let mut cluster = Cluster::without_proxies(&[1, 2], Timing::USUAL, &["--insecure"]);
    cluster.start_servers(&[1, 2]);
    cluster.leader();
    cluster.add_ports(4);
    cluster.start_server_with(4, &JOIN);
    cluster.add_at(4, cluster.ports(4).peers);
    cluster.all_apply_the_same(&[1, 2, 4]);
    cluster.stop_all();
    cluster.change_ports(4);
    cluster.start_servers(&[1, 2, 4]);
    put(&cluster, "a");
    cluster.all_apply_the_same(&[1, 2, 4]);
    // The others do not start again this time.
    cluster.stop(4);
    cluster.start_server(4);
    put(&cluster, "b");
    cluster.all_apply_the_same(&[1, 2, 4]);
    cluster.stop_all();
}

#[test]
fn a_cluster_that_grew_server_by_server_comes_back_after_a_full_restart() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    // Each file names the servers that there were when its server was set up.
    cluster.named_for = (1..=3).map(|id| (id, (1..=id).collect())).collect();
    cluster.start_server(1);
    for id in 2..=3 {
        cluster.start_server_with(id, &JOIN);
        cluster.add_at(id, cluster.ports(id).peers);
        cluster.all_apply_the_same(&(1..=id).collect::<Vec<_>>());
    }
    put(&cluster, "a");
    cluster.stop_all();
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    assert!(has(&cluster, "a"));
    cluster.stop_all();
}

/// The peers files are right all the time, so they need not be changed.
#[test]
fn a_mistyped_move_does_not_keep_a_cluster_from_starting() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    put(&cluster, "k");
    for id in ["1", "2"] {
        // The ports of no server.
        let (is_done, text) = cluster.admin(&["move", id, &format!("127.0.0.1:{id}")]);
        assert!(is_done && text.contains("nothing answers at"), "{text}");
    }
    cluster.stop_all();
    cluster.start_servers(&[1, 2]);
    assert!(has(&cluster, "k"));
    cluster.stop_all();
}

#[test]
fn a_server_whose_peers_file_exchanges_two_addresses_says_so() {
    let mut cluster = super::recovery::start(&[1, 2, 3]);
    cluster.stop(3);
    let (file, log) = (cluster.directory.join("peers-3.json"), cluster.directory.join("log-3"));
    cluster.spawn_server(3, &["--insecure"], |command| {
        let text = std::fs::read_to_string(&file)?;
        std::fs::write(&file, text.replace(":1,", ":x,").replace(":2,", ":1,").replace(":x,", ":2,"))?;
        command.stderr(std::fs::File::create(log)?).spawn()
    });
    super::cluster::until("it names the mistake", || {
        cluster.log(3).contains("this is the address of server 2. Correct")
    });
    cluster.stop(3);
    cluster.start_server(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
}
