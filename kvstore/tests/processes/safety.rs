//! What must hold with default settings: no cluster on old or lost volumes, and no stranger among the clients.

use std::fs;
use std::process::Command;

use super::cluster::{Cluster, Timing, is_within, until};
use super::copies::copy_directory;
use super::dead_connections::has_namespaces;
use super::recovery::{JOIN, assert_has, last_words, put, restore, start};
use super::wire::Client;

/// Whether the directory of a server says that it is out of date.
pub(super) fn is_marked(cluster: &Cluster, id: u64) -> bool {
    fs::read_to_string(cluster.data(id).join("server.json")).expect("a file").contains("is_out_of_date")
}

fn put_back(cluster: &Cluster, id: u64, copy: &std::path::Path) {
    fs::remove_dir_all(cluster.data(id)).expect("its files");
    fs::rename(copy, cluster.data(id)).expect("a directory");
}

fn assert_nobody_leads(cluster: &Cluster, ids: &[u64]) {
    let leads = |id: &u64| cluster.status(*id).is_some_and(|status| status["role"] == "leader");
    assert!(!is_within(5 * Timing::USUAL.longest_election(), || ids.iter().any(leads)), "{}", cluster.all_logs());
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
    assert!(fs::read_to_string(cluster.data(2).join("server.json")).expect("a file").contains("\"format\": 5"));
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
fn a_copy_that_is_too_young_for_its_count_is_out_of_date_once_the_leader_shows_what_it_has_acknowledged() {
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

#[test]
fn the_directory_from_before_a_replacement_is_out_of_date() {
    let mut cluster = start(&[1, 2, 3]);
    cluster.stop(3);
    let old = cluster.directory.join("old");
    fs::rename(cluster.data(3), &old).expect("a directory");
    until("it is replaced", || cluster.admin(&["replace", "3"]).0);
    // Its second start tells the others where it has joined.
    for _ in 0..2 {
        cluster.start_server_with(3, &JOIN);
        cluster.all_apply_the_same(&[1, 2, 3]);
        cluster.stop(3);
    }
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
