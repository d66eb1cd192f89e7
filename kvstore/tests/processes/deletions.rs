//! Files that somebody deletes, moves or overwrites while their servers run.

use std::fs;
use std::path::Path;

use super::cluster::{Cluster, Timing, until};
use super::mishaps::files;
use super::recovery::{assert_has, last_words, put, restore, start, take_snapshots};

/// Checks that server `id` stops because of `loss`, and that the backup which it names has `keys` keys.
fn assert_rescued(cluster: &mut Cluster, id: u64, loss: &str, keys: u64) {
    let words = last_words(cluster, id);
    assert!(words.contains(loss), "{words}");
    let file = words.split("--from ").nth(1).and_then(|rest| rest.split('\'').next()).expect("a backup");
    let rescued = Cluster::without_proxies(&[1], Timing::USUAL, &[]);
    let (is_done, text) = restore(Path::new(file), 1, &rescued.data(1));
    assert!(is_done && text.contains(&format!(" {keys} keys")), "{text}");
}

#[test]
fn servers_whose_files_are_all_lost_stop_and_save_their_data() {
    let mut cluster = start(&[1, 2, 3]);
    let log = |id| cluster.data(id).join("log-0000000001");
    let old_copy = fs::read(log(3)).expect("the log");
    put(&cluster, 30);
    cluster.all_apply_the_same(&[1, 2, 3]);
    fs::remove_file(log(1)).expect("the log");
    until("the directory is gone", || fs::remove_dir_all(cluster.data(2)).is_ok());
    fs::write(log(3), old_copy).expect("the log");
    assert_rescued(&mut cluster, 1, "log-0000000001 was deleted or moved", 30);
    assert_rescued(&mut cluster, 2, "was deleted or moved", 30);
    assert_rescued(&mut cluster, 3, "log-0000000001 was overwritten", 30);
}

#[test]
fn no_write_is_acknowledged_after_the_directory_was_moved_and_it_works_once_it_is_back() {
    let mut cluster = start(&[1]);
    put(&cluster, 10);
    let client = redis::Client::open(format!("redis://{}", cluster.addresses()[0])).expect("an address");
    let mut connection = client.get_connection().expect("a server");
    let elsewhere = cluster.directory.join("elsewhere");
    fs::rename(cluster.data(1), &elsewhere).expect("the directory");
    assert!(redis::cmd("SET").arg(0).arg("late").exec(&mut connection).is_err());
    assert_rescued(&mut cluster, 1, "was deleted or moved", 10);
    fs::rename(&elsewhere, cluster.data(1)).expect("the directory");
    cluster.start_server(1);
    assert_has(&cluster, 10);
}

#[test]
fn a_deleted_snapshot_stops_its_server_and_a_deleted_spare_file_does_not() {
    let mut cluster = start(&[1]);
    until("the spare file is deleted", || fs::remove_file(cluster.data(1).join("spare")).is_ok());
    cluster.client().command("put", &[b"a", &vec![b'x'; 600_000]]).expect("a write");
    cluster.client().command("put", &[b"b", &vec![b'x'; 600_000]]).expect("a write to the next log file");
    take_snapshots(&cluster);
    put(&cluster, 3);
    fs::remove_file(cluster.data(1).join(&files(&cluster, 1, "snapshot-")[0])).expect("the snapshot");
    assert_rescued(&mut cluster, 1, "snapshot-", 5);
}
