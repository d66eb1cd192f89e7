//! What must hold with default settings: no cluster on old or lost volumes, and no stranger among the clients.

use std::fs;
use std::process::Command;

use super::cluster::{Cluster, SOON, Timing, is_within, until};
use super::copies::copy_directory;
use super::dead_connections::has_namespaces;
use super::recovery::{JOIN, assert_has, grow, last_words, put, restore, start};
use super::wire::Client;

/// Whether the directory of a server says that it is out of date.
pub(super) fn is_marked(cluster: &Cluster, id: u64) -> bool {
    fs::read_to_string(cluster.data(id).join("server.json")).expect("a file").contains("is_out_of_date")
}

pub(super) fn put_back(cluster: &Cluster, id: u64, copy: &std::path::Path) {
    fs::remove_dir_all(cluster.data(id)).expect("its files");
    fs::rename(copy, cluster.data(id)).expect("a directory");
}

fn assert_nobody_leads(cluster: &Cluster, ids: &[u64]) {
    let leads = |id: &u64| cluster.status(*id).is_some_and(|status| status["role"] == "leader");
    assert!(!is_within(5 * Timing::USUAL.longest_election(), || ids.iter().any(leads)), "{}", cluster.all_logs());
}

/// These servers say in their status what they wait for, none leads, and clients and `admin status` get the same words.
pub(super) fn assert_all_wait_for(cluster: &Cluster, ids: &[u64], words: &str) {
    let says = |id: &u64| cluster.status(*id).is_some_and(|status| status["waits_for"].to_string().contains(words));
    assert!(is_within(SOON, || ids.iter().all(says)), "not all wait for '{words}'\n{}", cluster.all_logs());
    assert_nobody_leads(cluster, ids);
    let reply = Client::connect(cluster, ids[0]).ask("SET k 1");
    assert!(reply.starts_with("-CLUSTERDOWN") && reply.contains(words), "{reply}");
    let (_, table) = cluster.admin_at(ids, &["status"]);
    assert!(table.contains(words), "{table}");
}

#[test]
fn an_old_copy_that_was_refused_once_forms_no_majority_with_a_server_that_was_away() {
    let mut cluster = start(&[1, 2, 3]);
    cluster.stop(3);
    cluster.stop(2);
    let copy = cluster.directory.join("copy");
    copy_directory(&cluster.data(2), &copy);
    cluster.start_server(2);
    put(&cluster, 20);
    cluster.stop(2);
    put_back(&cluster, 2, &copy);
    cluster.start_server(2);
    assert!(last_words(&mut cluster, 2).contains("as server 1 has shown"));

    cluster.stop(1);
    cluster.start_servers(&[2, 3]);
    let words = last_words(&mut cluster, 2);
    assert!(words.contains("an earlier start") && words.contains("'kvstore admin replace 2'"), "{words}");
    assert!(fs::read_to_string(cluster.data(2).join("server.json")).expect("a file").contains("\"format\": 6"));
    let (is_done, text) = restore(&cluster.data(2), 1, &copy);
    assert!(is_done && text.contains("Warning: this directory is out of date"), "{text}");

    cluster.start_server(1);
    assert_has(&cluster, 20);
    cluster.admin_until(&["replace", "2"], "it is added again", |cluster| {
        cluster.status(cluster.leader()).is_some_and(|status| status["members"][1]["role"] != "voter")
    });
    fs::remove_dir_all(cluster.data(2)).expect("its files");
    cluster.start_server_with(2, &JOIN);
    cluster.all_apply_the_same(&[1, 2, 3]);
}

#[test]
fn a_young_copy_is_out_of_date_once_the_leader_shows_what_it_has_acknowledged() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::STEADY, &["--insecure"]);
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    let (id, copy) = (cluster.leader_of_all() % 3 + 1, cluster.directory.join("copy"));
    until("it has its first snapshot", || cluster.log(id).contains("snapshot taken"));
    cluster.pause(id);
    copy_directory(&cluster.data(id), &copy);
    cluster.resume(id);
    put(&cluster, 20);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.kill(id);
    put_back(&cluster, id, &copy);
    cluster.start_server(id);
    assert!(last_words(&mut cluster, id).contains("has seen a later state") && is_marked(&cluster, id));
}

/// The next heartbeat would come too late for a follower that ends at once.
#[test]
fn a_follower_that_is_stopped_together_with_its_leader_records_the_last_commit() {
    let mut cluster = Cluster::without_proxies(&[1, 2], Timing::STEADY, &["--insecure"]);
    for _ in 0..3 {
        cluster.start_servers(&[1, 2]);
        let mut client = Client::connect(&cluster, cluster.leader_of_all());
        until("a write", || client.ask("SET k 1") == "+OK");
        let pids = [1, 2].map(|id| cluster.pid(id).to_string());
        assert!(Command::new("kill").args(pids).status().expect("kill").success());
        assert_eq!([1, 2].map(|id| cluster.wait_for_end(id)), [Some(0); 2]);
        let [one, other] = [1, 2].map(|id| fs::read(cluster.data(id).join("committed")).expect("a file"));
        assert_eq!(one, other, "{}", cluster.all_logs());
    }
}

#[test]
fn servers_say_that_a_majority_has_lost_its_data() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 20);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop_all();
    for id in [2, 3] {
        fs::remove_dir_all(cluster.data(id)).expect("its files");
        cluster.start_server_with(id, &JOIN);
    }
    cluster.start_server(1);
    assert_all_wait_for(&cluster, &[1, 2, 3], "If a majority has lost its data, 'kvstore restore");
    assert!(cluster.status(1).expect("a status")["committed"].as_u64() > Some(20));
}

#[test]
fn the_directory_from_before_a_replacement_is_out_of_date() {
    let mut cluster = start(&[1, 2, 3]);
    cluster.stop(3);
    let old = cluster.directory.join("old");
    fs::rename(cluster.data(3), &old).expect("a directory");
    until("it is replaced", || cluster.admin(&["replace", "3"]).0);
    cluster.start_server_with(3, &JOIN);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop(3);
    put_back(&cluster, 3, &old);
    cluster.start_server(3);
    assert!(last_words(&mut cluster, 3).contains("a later state of server 3") && is_marked(&cluster, 3));
}

#[test]
fn two_servers_without_their_volumes_wait_for_the_third() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 20);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.pause(3);
    for id in [1, 2] {
        cluster.kill(id);
        fs::remove_dir_all(cluster.data(id)).expect("its files");
    }
    cluster.start_servers(&[1, 2]);
    assert_nobody_leads(&cluster, &[1, 2]);
    let says = |text: &str| text.contains("waits for these servers: 3.") && text.contains("'kvstore admin found'");
    until("it says why", || says(&cluster.log(1)) && cluster.get(1, "/readyz").is_some_and(|page| says(&page)));
    cluster.resume(3);
    for id in [1, 2] {
        assert!(last_words(&mut cluster, id).contains("is empty"));
    }

    // They have been refused, so not even an operator founds a cluster with them.
    cluster.pause(3);
    cluster.start_servers(&[1, 2]);
    let (is_done, text) = cluster.admin_at(&[1, 2], &["found"]);
    assert!(!is_done && text.contains("an earlier start was refused"), "{text}");
}

/// Server 4 has all data, and is away while the founders start without theirs.
fn lose_founders(cluster: &mut Cluster) {
    put(cluster, 20);
    cluster.all_apply_the_same(&[1, 2, 3, 4]);
    cluster.stop_all();
    for id in [1, 2, 3] {
        fs::remove_dir_all(cluster.data(id)).expect("its files");
        cluster.named_for.insert(id, vec![1, 2, 3]);
    }
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    put(cluster, 3);
    cluster.start_server(4);
    assert_all_wait_for(cluster, &[1, 2, 3], "server 4 has the writes of an older cluster");
}

#[test]
fn founders_without_their_volumes_stop_answering_when_a_later_server_returns_until_an_operator_wants_them() {
    let mut cluster = start(&[1, 2, 3]);
    let port = cluster.add_ports(4).peers;
    cluster.start_server_with(4, &JOIN);
    cluster.add_at(4, port);
    lose_founders(&mut cluster);
    cluster.kill(4);
    cluster.forget(4);
    assert!(cluster.admin(&["found"]).0);
    assert_has(&cluster, 3);
}

#[test]
fn a_cluster_that_was_restored_and_has_grown_is_the_older_one_too() {
    let mut original = start(&[1]);
    original.stop(1);
    let mut cluster = Cluster::without_proxies(&[1, 2, 3, 4], Timing::USUAL, &["--insecure"]);
    assert!(restore(&original.data(1), 1, &cluster.data(1)).0);
    grow(&mut cluster, 1, &[2, 3, 4]);
    lose_founders(&mut cluster);
    cluster.stop_all();
    let (is_done, text) = restore(&cluster.data(4), 4, &cluster.directory.join("new"));
    assert!(is_done && text.contains("20 keys"), "{text}");
}

#[test]
fn an_operator_founds_a_cluster_without_a_founder_which_may_come_later() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.found(&[1, 2]);
    put(&cluster, 20);
    cluster.stop_all();
    cluster.start_servers(&[1, 2]);
    assert_has(&cluster, 20);
    cluster.start_server(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
}

/// What `kvstore client` says to a server with these options, from another address than the server's.
fn ask_from_elsewhere(options: &str, client_options: &str) -> String {
    let cluster = Cluster::without_proxies(&[], Timing::QUICK, &[]);
    fs::write(cluster.directory.join("peers"), r#"{"Peers":[{"P_id":1,"Host":"tcp://192.0.2.1:8000"}]}"#)
        .expect("a file");
    let script = format!(
        "ip link set lo up && ip address add 192.0.2.2/32 dev lo && ip route add local 192.0.2.1 dev lo src 192.0.2.2 || exit
        \"$0\" serve --id 1 --peers peers --conf conf.json --data data --secret-file secret {options} 2>log &
        \"$0\" admin --peers peers --wait 100 ready >/dev/null && \"$0\" client --peers peers {client_options} insert 1 a 2>&1
        kill $!; wait"
    );
    let mut command = Command::new("unshare");
    command.args(["-r", "-n", "sh", "-c", &script]).arg(&cluster.program).current_dir(&cluster.directory);
    let output = command.output().expect("unshare");
    (String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr)).into_owned()
}

#[test]
fn a_client_on_another_machine_needs_a_password_or_an_open_port() {
    if !has_namespaces("a_client_on_another_machine") {
        return;
    }
    let refusal = ask_from_elsewhere("", "");
    assert!(
        ["--password-file", "--tls-auth-clients", "--open-to-all"].iter().all(|it| refusal.contains(it)),
        "{refusal}"
    );
    assert_eq!(ask_from_elsewhere("--open-to-all", ""), "Done\n");
    assert_eq!(ask_from_elsewhere("--password-file secret", "--password-file secret"), "Done\n");
}

#[test]
fn pipelined_writes_of_large_values_share_entries() {
    let cluster = start(&[1]);
    let last = || cluster.status(1).and_then(|status| status["last"].as_u64()).expect("a status");
    let (mut client, value) = (Client::connect(&cluster, 1), vec![b'v'; 100_000]);
    for options in [&[][..], &[&b"EX"[..], b"1000"]] {
        let before = last();
        (0..200).for_each(|_| client.send(&[&[&b"SET"[..], b"k", &value], options].concat()));
        client.expect_reply(&"+OK\r\n".repeat(200));
        assert!(last() - before <= 100, "{} entries", last() - before);
    }
}
