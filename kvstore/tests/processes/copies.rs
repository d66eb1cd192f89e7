//! Data directories that come to the wrong place: of another cluster, or of a backup that is tried out beside the
//! original.

use std::fs;
use std::path::Path;
use std::time::Duration;

use kvstore::client::{Client, Patience};

use super::cluster::{Cluster, SOON, Timing, is_within};
use super::recovery::{restore, until_equal};
use super::safety::{assert_all_wait_for, put_back};

fn start(ids: &[u64]) -> Cluster {
    let mut cluster = Cluster::without_proxies(ids, Timing::USUAL, &["--insecure"]);
    cluster.start_servers(ids);
    cluster.all_apply_the_same(ids);
    cluster
}

fn put(cluster: &Cluster, prefix: &str, count: u64) {
    let mut client = cluster.client();
    for number in 0..count {
        client.command("put", &[format!("{prefix}:{number}").as_bytes(), b"1"]).expect("a write");
    }
}

/// The lines that end the log of a server that must not go on.
fn last_words(cluster: &Cluster, id: u64) -> Vec<String> {
    cluster.log(id).lines().filter(|line| line.starts_with("kvstore: ")).map(str::to_owned).collect()
}

/// Starts a server of production on the directory that a server of staging had under the same id.
fn mixes_up_directories(writes_to_production: u64, writes_to_staging: u64) {
    let (mut production, mut staging) = (start(&[1, 2, 3]), start(&[1, 2, 3]));
    if writes_to_staging > writes_to_production {
        // Its term is later too.
        staging.stop_all();
        staging.start_servers(&[1, 2, 3]);
    }
    put(&production, "production", writes_to_production);
    put(&staging, "staging", writes_to_staging);
    production.stop(1);
    staging.stop(1);
    fs::remove_dir_all(production.data(1)).expect("its files");
    fs::rename(staging.data(1), production.data(1)).expect("a directory");
    production.start_server(1);

    let mut code = None;
    let has_ended = is_within(SOON, || {
        code = production.has_ended(1);
        code.is_some()
    });
    assert!(has_ended, "server 1 goes on with staging's data\n{}", production.all_logs());
    let words = last_words(&production, 1);
    assert!(code == Some(Some(1)) && words.len() == 1 && words[0].contains("another cluster"), "{code:?}: {words:?}");
    assert!(!super::safety::is_marked(&production, 1), "the directory is right for its own cluster");
    production.forget(1);
    let mut client = production.client();
    for number in 0..writes_to_production {
        let key = format!("production:{number}");
        assert_eq!(client.get(key.as_bytes()).expect("a read").as_deref(), Some(&b"1"[..]), "{key}");
    }
    assert_eq!(client.raw(&[b"DBSIZE"]).expect("a read"), writes_to_production.to_string());
    // Servers 2 and 3 stop as they should: nothing has ended them before.
    production.stop_all();
    staging.stop_all();
}

#[test]
fn the_longer_log_of_another_cluster_is_refused() {
    mixes_up_directories(30, 100);
}

#[test]
fn the_shorter_log_of_another_cluster_is_refused() {
    mixes_up_directories(100, 30);
}

pub(super) fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).expect("a directory");
    for entry in fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("a file");
        fs::copy(entry.path(), to.join(entry.file_name())).expect("a file");
    }
}

#[test]
fn a_backup_that_is_tried_out_never_reaches_the_original() {
    let mut production = start(&[1, 2, 3]);
    // The log names the address of a server that was added.
    production.add_ports(4);
    production.start_server_with(4, &["--insecure", "--join"]);
    production.add_at(4, production.ports(4).peers);
    production.all_apply_the_same(&[1, 2, 3, 4]);
    production.remove(3);
    assert_eq!(production.wait_for_end(3), Some(0));
    production.forget(3);
    put(&production, "k", 30);
    production.stop_all();
    let ids = [1, 2, 4];
    let mut drill = Cluster::without_proxies(&ids, Timing::USUAL, &["--insecure"]);
    ids.iter().for_each(|id| copy_directory(&production.data(*id), &drill.data(*id)));
    production.start_servers(&ids);
    production.all_apply_the_same(&ids);
    drill.start_servers(&ids);

    // Server 4, whose old address is in the log, should lead the copy. Where the copy has stopped, this fails.
    drill.admin(&["--wait", "5", "transfer", "4"]);
    let written = drill.client().command("put", &[b"drill", b"1"]);
    if written.is_ok() {
        // Each client asks another server first, which may send it to the leader.
        for name in 0..6 {
            let mut client = Client::new(drill.addresses(), name, Patience::default());
            client.command("append", &[b"drill", b"1"]).expect("the copy has taken a write before");
        }
    }
    let size = production.client().raw(&[b"DBSIZE"]);
    assert_eq!(size.as_deref(), Ok("30"), "the copy's clients write to production\n{}", drill.all_logs());
    production.all_apply_the_same(&ids);
    match written {
        Ok(_) => {
            for (key, value) in [("drill", "1111111"), ("k:29", "1")] {
                let found = drill.client().get(key.as_bytes());
                assert_eq!(found, Ok(Some(value.into())), "the copy's clients do not reach it\n{}", drill.all_logs());
            }
            drill.stop_all();
        }
        Err(failure) => {
            for id in ids {
                assert_eq!(drill.wait_for_end(id), Some(1), "{failure}, and it goes on\n{}", drill.all_logs());
                assert_eq!(last_words(&drill, id).len(), 1, "{}", drill.log(id));
            }
        }
    }
    production.stop_all();
}

/// Server 1 has run alone at first, and its peers file still names nobody else.
#[test]
fn a_server_that_has_lost_its_data_founds_no_second_cluster_beside_its_own() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.named_for.insert(1, vec![1]);
    cluster.start_server(1);
    for id in [2, 3] {
        // A new server may know nobody either.
        cluster.named_for.insert(id, vec![id]);
        cluster.start_server_with(id, &["--insecure", "--join"]);
        cluster.add_at(id, cluster.ports(id).peers);
    }
    cluster.all_apply_the_same(&[1, 2, 3]);
    put(&cluster, "k", 10);
    cluster.stop(1);
    fs::remove_dir_all(cluster.data(1)).expect("its files");
    cluster.start_server(1);
    let mut lost = Client::new(vec![format!("127.0.0.1:{}", cluster.ports(1).clients)], 9, Patience::default());
    while cluster.has_ended(1).is_none() {
        let answer = lost.raw(&[b"SET", b"lost", b"1"]);
        assert!(!answer.as_ref().is_ok_and(|answer| answer == "OK"), "it takes writes\n{}", cluster.log(1));
        std::thread::sleep(Duration::from_millis(20));
    }
    let words = last_words(&cluster, 1);
    assert!(words.len() == 1 && words[0].contains("empty"), "{words:?}");
    cluster.forget(1);
    assert_eq!(cluster.client().raw(&[b"DBSIZE"]).as_deref(), Ok("10"));
}

/// All servers were copied, and the copies have taken writes. No server can know which of the two sides is wanted.
#[test]
fn a_directory_with_the_writes_of_a_drill_stops_the_cluster_and_both_sides_can_be_restored() {
    let ids = [1, 2, 3];
    let mut production = start(&ids);
    put(&production, "k", 10);
    production.stop_all();
    let mut drill = Cluster::without_proxies(&ids, Timing::USUAL, &["--insecure"]);
    ids.iter().for_each(|id| copy_directory(&production.data(*id), &drill.data(*id)));
    drill.start_servers(&[1, 2]);
    put(&drill, "drill", 20);
    until_equal(&drill, &[1, 2]);
    drill.stop_all();

    production.start_servers(&[1, 3]);
    put(&production, "production", 5);
    until_equal(&production, &[1, 3]);
    put_back(&production, 2, &drill.data(2));
    production.start_server(2);
    assert_all_wait_for(&production, &[1, 3], "the directory of server 2 has committed writes");
    production.stop_all();
    assert_restores(&production, 2, "30 keys");
    assert_restores(&production, 1, "15 keys");
}

fn assert_restores(cluster: &Cluster, id: u64, keys: &str) {
    let (is_done, text) = restore(&cluster.data(id), 1, &cluster.data(id).with_extension("restored"));
    assert!(is_done && text.contains(keys) && !text.contains("Warning"), "{text}");
}

/// Server 3 is put back on a copy that was made while it ran. Server 2, which was down since before that, cannot know.
#[test]
fn a_leader_that_an_old_copy_has_elected_stops_answering_when_it_meets_the_lost_writes() {
    let ids = [1, 2, 3];
    let mut cluster = start(&ids);
    put(&cluster, "before", 10);
    cluster.all_apply_the_same(&ids);
    cluster.stop(2);
    let copy = cluster.data(3).with_extension("copy");
    copy_directory(&cluster.data(3), &copy);
    put(&cluster, "after", 20);
    until_equal(&cluster, &[1, 3]);
    cluster.kill(3);
    cluster.kill(1);
    put_back(&cluster, 3, &copy);
    cluster.start_servers(&[2, 3]);
    put(&cluster, "later", 5);

    cluster.start_server(1);
    assert_all_wait_for(&cluster, &[2, 3], "'kvstore restore --from' the directory of server 1");
    // The two remember it.
    cluster.stop_all();
    cluster.start_servers(&[2, 3]);
    assert_all_wait_for(&cluster, &[2, 3], "the directory of server 1 has committed writes");
    assert_restores(&cluster, 1, "30 keys");
}
