//! Data directories that an older build has written: `tests/data/README.md` says how.

use std::fs;
use std::process::Command;
use std::time::Duration;

use super::cluster::{Cluster, Timing};
use super::recovery::{last_words, restore};

/// Starts servers on a copy of the directories in an archive, at addresses that differ from those in the stored log. All that
/// was acknowledged must be there, also after a write and another start.
fn opens_whole(archive: &str) {
    opens_whole_after(archive, |_, _| {});
}

/// The same, after `prepare` has done something to the cluster with these servers.
fn opens_whole_after(archive: &str, prepare: impl FnOnce(&mut Cluster, &[u64])) {
    let mut cluster = Cluster::without_proxies(&[], Timing::USUAL, &["--insecure"]);
    unpack_into(&cluster, archive);
    let ids: Vec<u64> = (1..=4).filter(|id| cluster.data(*id).exists()).collect();
    for id in &ids {
        cluster.add_ports(*id);
    }
    let read = |name| fs::read_to_string(cluster.directory.join(name)).unwrap_or_default();
    let (acknowledged, sessions) = (read("acknowledged"), read("sessions"));
    prepare(&mut cluster, &ids);

    cluster.start_servers(&ids);
    cluster.all_apply_the_same(&ids);
    for command in sessions.lines() {
        // It has been carried out, so it must have no effect now.
        let words: Vec<&[u8]> = ["KV.DO"].into_iter().chain(command.split(' ')).map(str::as_bytes).collect();
        cluster.client().raw(&words).unwrap_or_else(|failure| panic!("{command}: {failure}"));
    }
    has_all(&cluster, &acknowledged);
    cluster.client().command("put", &[b"new", b"1"]).expect("a write");

    ids.iter().for_each(|id| cluster.kill(*id));
    cluster.start_servers(&ids);
    cluster.all_apply_the_same(&ids);
    has_all(&cluster, &acknowledged);
    has_all(&cluster, "new 1");

    // The others reach a server that starts alone, although the log may name another address of it.
    let last = ids[ids.len() - 1];
    cluster.kill(last);
    cluster.start_server(last);
    cluster.all_apply_the_same(&ids);
    cluster.stop_all();
}

pub(super) fn unpack_into(cluster: &Cluster, archive: &str) {
    let path = format!("{}/tests/data/{archive}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let unpacked = Command::new("tar").args(["-xzf", &path, "-C"]).arg(&cluster.directory).status().expect("tar");
    assert!(unpacked.success());
}

fn has_all(cluster: &Cluster, acknowledged: &str) {
    let mut client = cluster.client();
    for line in acknowledged.lines() {
        // A key without a value was deleted.
        let (key, value) = line.split_once(' ').map_or((line, None), |(key, value)| (key, Some(value)));
        let found = client.get(key.as_bytes()).unwrap_or_else(|failure| panic!("{key}: {failure}"));
        assert!(found.as_deref() == value.map(str::as_bytes), "{key} has another value\n{}", cluster.all_logs());
    }
}

#[test]
fn a_stopped_cluster_opens_whole() {
    opens_whole("stopped");
}

#[test]
fn a_migration_that_kills_cut_off_is_done_again() {
    opens_whole_after("snapshot", |cluster, ids| {
        for pause_ms in [2, 5, 10, 20, 40] {
            cluster.start_servers(ids);
            std::thread::sleep(Duration::from_millis(pause_ms));
            ids.iter().for_each(|id| cluster.kill(*id));
        }
        // A kill in the middle of a write leaves this.
        for id in ids {
            fs::write(cluster.data(*id).join("server.json.new"), "{\n  \"format\": 2,").expect("a file");
        }
    });
}

#[test]
fn a_cluster_killed_under_load_opens_whole() {
    opens_whole("killed");
}

#[test]
fn a_cluster_with_an_added_server_opens_whole() {
    opens_whole("added");
}

#[test]
fn a_cluster_grown_from_one_server_opens_whole() {
    opens_whole("grown");
}

#[test]
fn a_cluster_without_its_removed_server_opens_whole() {
    opens_whole("removed");
}

#[test]
fn a_cluster_with_a_replaced_server_opens_whole() {
    opens_whole("replaced");
}

#[test]
fn a_cluster_with_a_moved_server_opens_whole() {
    opens_whole("moved");
}

#[test]
fn a_cluster_with_a_corrected_address_opens_whole() {
    opens_whole("corrected");
}

#[test]
fn a_snapshot_with_a_log_and_sessions_opens_whole() {
    opens_whole("snapshot");
}

#[test]
fn a_log_without_its_first_file_opens_whole() {
    opens_whole("compacted");
}

#[test]
fn values_larger_than_a_file_of_the_log_open_whole() {
    opens_whole("large");
}

#[test]
fn a_server_that_is_alone_opens_whole() {
    opens_whole("alone");
}

#[test]
fn a_cluster_that_was_never_written_to_starts() {
    opens_whole("idle");
}

#[test]
fn servers_that_never_had_a_leader_start() {
    opens_whole("started");
}

#[test]
fn directories_of_formats_2_and_3_open_whole() {
    opens_whole("format2");
    opens_whole("format3");
}

#[test]
fn directories_with_scripts_and_a_password_open_whole() {
    opens_whole("format4");
}

#[test]
fn directories_with_pipelined_scripts_and_their_deadlines_open_whole() {
    opens_whole("format4-c365e2cb");
}

#[test]
fn directories_with_absolute_deadlines_open_whole() {
    opens_whole("format5");
}

#[test]
fn directories_with_a_lineage_open_whole() {
    opens_whole("format6");
}

#[test]
fn a_directory_that_is_marked_as_out_of_date_stays_refused_and_is_restored_whole() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    unpack_into(&cluster, "marked");
    let acknowledged = fs::read_to_string(cluster.directory.join("acknowledged")).expect("a file");
    cluster.start_servers(&[1, 2, 3]);
    assert!(last_words(&mut cluster, 2).contains("as an earlier start has shown"));
    has_all(&cluster, &acknowledged);

    let mut restored = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
    let (is_done, text) = restore(&cluster.data(2), 1, &restored.data(1));
    assert!(is_done && text.contains("out of date"), "{text}");
    restored.start_server(1);
    has_all(&restored, &acknowledged);
}

#[test]
fn stored_backups_are_restored_whole() {
    backup_is_restored_whole("format4");
    backup_is_restored_whole("format4-c365e2cb");
    backup_is_restored_whole("format5");
    backup_is_restored_whole("format6");
}

fn backup_is_restored_whole(archive: &str) {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
    unpack_into(&cluster, archive);
    fs::remove_dir_all(cluster.data(1)).expect("a directory");
    let (is_done, text) = restore(&cluster.directory.join("backup"), 1, &cluster.data(1));
    assert!(is_done, "{text}");

    cluster.start_server(1);
    cluster.all_apply_the_same(&[1]);
    has_all(&cluster, &fs::read_to_string(cluster.directory.join("acknowledged")).expect("a file"));
    cluster.stop_all();
}
