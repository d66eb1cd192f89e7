//! Files that somebody deleted or copied in part, and backups that are restored beside a cluster that is in use.

use std::fs;

use super::cluster::{Cluster, Timing, until};
use super::recovery::{JOIN, assert_has, last_words, put, restore, start, take_snapshots};
use super::safety::assert_all_wait_for;

/// The names of a server's files that begin with `prefix`.
pub(super) fn files(cluster: &Cluster, id: u64, prefix: &str) -> Vec<String> {
    let entries = fs::read_dir(cluster.data(id)).expect("a directory");
    let names = entries.map(|entry| entry.expect("a file").file_name().into_string().expect("text"));
    names.filter(|name| name.starts_with(prefix)).collect()
}

#[test]
fn servers_whose_log_was_deleted_begin_no_new_cluster_and_their_snapshots_can_be_restored() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 50);
    cluster.all_apply_the_same(&[1, 2, 3]);
    take_snapshots(&cluster);
    cluster.stop_all();
    for id in [1, 2, 3] {
        for name in files(&cluster, id, "log-") {
            fs::remove_file(cluster.data(id).join(name)).expect("a file");
        }
    }
    cluster.start_servers(&[1, 2, 3]);
    for id in [1, 2, 3] {
        let words = last_words(&mut cluster, id);
        assert!(words.contains("the log is gone"), "{words}");
        assert!(!files(&cluster, id, "snapshot-").is_empty());
        cluster.kill(id);
    }
    let mut rescued = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
    let (is_done, text) = restore(&cluster.data(2), 1, &rescued.data(1));
    assert!(is_done && text.contains("50 keys") && text.contains("Warning: the log is gone"), "{text}");
    rescued.start_server(1);
    assert_has(&rescued, 50);
    rescued.stop_all();
}

#[test]
fn a_directory_that_was_copied_in_part_is_refused() {
    let mut cluster = start(&[1]);
    put(&cluster, 100);
    cluster.stop(1);
    let log = cluster.data(1).join("log-0000000001");
    let whole = fs::read(&log).expect("the log");
    fs::write(&log, &whole[..8_192]).expect("a file");
    cluster.start_server(1);
    let words = last_words(&mut cluster, 1);
    assert!(words.contains("the end of the log is missing"), "{words}");
    fs::write(&log, &whole).expect("a file");
    cluster.kill(1);
    cluster.start_server(1);
    assert_has(&cluster, 100);
    cluster.stop_all();
}

#[test]
fn a_backup_that_is_restored_at_an_address_of_a_cluster_in_use_does_not_answer_its_clients() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 20);
    let file = cluster.directory.join("backup");
    let (is_done, text) = cluster.admin(&["backup", file.to_str().expect("text")]);
    assert!(is_done, "{text}");
    put(&cluster, 30);
    cluster.stop(1);
    fs::remove_dir_all(cluster.data(1)).expect("its files");
    assert!(restore(&file, 1, &cluster.data(1)).0);
    cluster.start_server(1);
    let words = last_words(&mut cluster, 1);
    assert!(words.contains("'kvstore restore' has made") && words.contains("'kvstore admin replace 1'"), "{words}");
    cluster.kill(1);
    assert_has(&cluster, 30);

    // The advice works.
    fs::remove_dir_all(cluster.data(1)).expect("its files");
    let (is_done, text) = cluster.admin(&["replace", "1"]);
    assert!(is_done, "{text}");
    cluster.start_server(1);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop_all();
}

#[test]
fn a_backup_that_is_restored_on_every_server_makes_no_three_clusters() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 20);
    let file = cluster.directory.join("backup");
    assert!(cluster.admin(&["backup", file.to_str().expect("text")]).0);
    cluster.stop_all();
    for id in [1, 2, 3] {
        fs::remove_dir_all(cluster.data(id)).expect("its files");
        assert!(restore(&file, id, &cluster.data(id)).0);
    }
    cluster.start_servers(&[1, 2, 3]);
    // Two that meet may both stop before the third one looks for them.
    let mut up = vec![1, 2, 3];
    until("two stop", || {
        up.retain(|id| cluster.has_ended(*id).is_none());
        up.len() <= 1
    });
    let first = up.pop().unwrap_or(1);
    let others: Vec<u64> = [1, 2, 3].into_iter().filter(|id| *id != first).collect();
    for id in &others {
        let log = cluster.log(*id);
        assert!(log.contains("kvstore: ") && log.contains("Restore on one server only"), "{log}");
        fs::remove_dir_all(cluster.data(*id)).expect("its files");
    }
    cluster.kill(first);
    cluster.start_server(first);
    cluster.leader();
    for id in others {
        cluster.start_server_with(id, &JOIN);
        cluster.add_at(id, cluster.ports(id).peers);
    }
    cluster.all_apply_the_same(&[1, 2, 3]);
    assert_has(&cluster, 20);
    cluster.stop_all();
}

/// Servers 1 and 2 begin a cluster of three. The peers files of the others name two servers more.
#[test]
fn only_members_join_a_new_cluster_whatever_their_peers_files_say() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3, 4, 5], Timing::USUAL, &["--insecure"]);
    for id in [1, 2] {
        cluster.named_for.insert(id, vec![1, 2, 3]);
    }
    cluster.found(&[1, 2]);
    put(&cluster, 10);
    // The log tells it who the members are.
    cluster.start_server(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.start_servers(&[4, 5]);
    for id in [4, 5] {
        let words = last_words(&mut cluster, id);
        assert!(!words.contains("removed") && (words.contains("differ") || words.contains("admin add")), "{words}");
    }
    assert_has(&cluster, 10);
    cluster.stop_all();
}

/// Server 3 is in both groups, and each group could elect a leader.
#[test]
fn two_groups_that_are_started_first_with_different_peers_files_make_no_two_clusters() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3, 4, 5], Timing::USUAL, &["--insecure"]);
    for id in 1..=5 {
        cluster.named_for.insert(id, if id < 3 { vec![1, 2, 3] } else { vec![3, 4, 5] });
    }
    cluster.start_servers(&[1, 2, 3, 4, 5]);
    until("a server stops", || (1..=3).any(|id| cluster.log(id).contains("the peers files differ")));
    std::thread::sleep(Timing::USUAL.longest_election() * 5);
    let leads = |id: &u64| cluster.status(*id).is_some_and(|status| status["role"] == "leader");
    let leaders: Vec<u64> = (1..=5).filter(leads).collect();
    assert!(leaders.len() < 2, "{leaders:?}: {}", cluster.all_logs());
}

#[test]
fn a_server_without_a_leader_says_which_servers_are_missing() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.found(&[1, 2]);
    cluster.stop(2);
    until("server 1 names the others", || cluster.log(1).contains("not connected to this server: 2, 3"));
    cluster.start_server(2);
    cluster.leader();
    let ports = cluster.add_ports(4);
    let (is_done, text) = cluster.admin(&["add", "4", &format!("127.0.0.1:{}", ports.peers)]);
    assert!(is_done && text.contains("server 4 has not connected"), "{text}");
    cluster.stop_all();
}

#[test]
fn a_damaged_registry_is_named_with_what_to_do() {
    let mut cluster = start(&[1]);
    cluster.stop(1);
    fs::write(cluster.data(1).join("server.json"), "{\"format\": 2").expect("a file");
    cluster.start_server(1);
    let words = last_words(&mut cluster, 1);
    assert!(words.contains("server.json: the file is damaged") && words.contains("kvstore restore"), "{words}");
}

#[test]
fn empty_servers_that_were_refused_begin_no_cluster_while_the_one_with_data_is_down() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 5);
    for id in [1, 2] {
        cluster.stop(id);
        fs::remove_dir_all(cluster.data(id)).expect("its files");
    }
    cluster.start_servers(&[1, 2]);
    for id in [1, 2] {
        assert!(last_words(&mut cluster, id).contains("is empty"));
    }
    cluster.kill(3);
    cluster.start_servers(&[1, 2]);
    assert_all_wait_for(&cluster, &[1, 2], "an earlier start was refused");
    // The advice for an operator who wants a new cluster works.
    for id in [1, 2] {
        cluster.stop(id);
        fs::remove_dir_all(cluster.data(id)).expect("its files");
    }
    cluster.found(&[1, 2]);
    assert_has(&cluster, 0);
}

#[test]
fn a_mistyped_add_does_not_stop_the_server_of_another_cluster() {
    let (cluster, mut other) = (start(&[1, 2]), start(&[4]));
    cluster.add_at(4, other.ports(4).peers);
    until("it has refused twice", || other.metric(4, "kvstore_connections_refused_total") > Some(1));
    put(&other, 3);
    other.stop(4);
}
