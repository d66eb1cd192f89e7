//! What operators do after a loss: lost and copied directories, removed servers, backups, and clusters without a
//! majority.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::process::{Command, Stdio};

use super::cluster::{Cluster, SOON, Timing, is_within, until};

pub(super) const JOIN: [&str; 2] = ["--insecure", "--join"];

pub(super) fn start(ids: &[u64]) -> Cluster {
    let mut cluster = Cluster::without_proxies(ids, Timing::USUAL, &["--insecure"]);
    cluster.start_servers(ids);
    cluster.all_apply_the_same(ids);
    until("the cluster has an identity", || ids.iter().all(|id| identity(&cluster, *id).is_some()));
    until("all have their first snapshot", || ids.iter().all(|id| cluster.log(*id).contains("snapshot taken")));
    cluster
}

/// Has all servers take a snapshot, and waits until it has replaced their earlier one.
pub(super) fn take_snapshots(cluster: &Cluster) {
    for id in cluster.servers() {
        until("it has the snapshot", || {
            cluster.admin_at(&[id], &["snapshot"]);
            let applied = cluster.status(id).and_then(|status| status["applied"].as_u64()).unwrap_or(0);
            matches!(&super::mishaps::files(cluster, id, "snapshot-")[..], [name] if name.contains(&format!("-{applied:020}-")))
        });
    }
}

fn identity(cluster: &Cluster, id: u64) -> Option<String> {
    cluster.status(id)?["cluster"].as_str().map(str::to_owned)
}

pub(super) fn put(cluster: &Cluster, count: u64) {
    let mut client = cluster.client();
    for number in 0..count {
        client.command("put", &[number.to_string().as_bytes(), b"1"]).expect("a write");
    }
}

pub(super) fn assert_has(cluster: &Cluster, count: u64) {
    assert_eq!(cluster.client().raw(&[b"DBSIZE"]).expect("a read"), count.to_string());
}

/// The line that ends the log of a server that must not go on.
pub(super) fn last_words(cluster: &mut Cluster, id: u64) -> String {
    let code = cluster.wait_for_end(id);
    let log = cluster.log(id);
    let words: Vec<&str> = log.lines().filter(|line| line.starts_with("kvstore: ")).collect();
    assert!(code == Some(1) && !words.is_empty(), "{code:?}: {log}");
    words[words.len() - 1].to_owned()
}

/// Waits until these servers, of which one leads, have applied the same, whatever other members there are.
pub(super) fn until_equal(cluster: &Cluster, ids: &[u64]) {
    until("they apply the same", || {
        let seen: Vec<_> = ids.iter().filter_map(|id| cluster.status(*id)).collect();
        let leader = seen.iter().find(|status| status["role"] == "leader");
        let is_equal = |leader: &serde_json::Value| seen.iter().all(|status| status["history"] == leader["history"]);
        seen.len() == ids.len() && leader.is_some_and(is_equal)
    });
}

#[test]
fn an_empty_directory_is_refused_until_an_operator_says_that_the_data_is_lost() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 20);
    cluster.stop(3);
    fs::remove_dir_all(cluster.data(3)).expect("its files");
    // With and without --join, so that nobody gets around it by trying.
    for flags in [&["--insecure"][..], &JOIN] {
        cluster.start_server_with(3, flags);
        let words = last_words(&mut cluster, 3);
        assert!(words.contains("is empty") && words.contains("kvstore admin replace 3"), "{words}");
    }
    let (is_done, text) = cluster.admin(&["replace", "3"]);
    assert!(is_done, "{text}");
    cluster.start_server_with(3, &JOIN);
    cluster.all_apply_the_same(&[1, 2, 3]);
    until("it votes", || {
        let status = cluster.status(1).unwrap_or_default();
        status["members"].as_array().is_some_and(|members| members.iter().all(|member| member["role"] == "voter"))
    });
    assert_has(&cluster, 20);
    cluster.stop_all();
}

#[test]
fn a_server_that_was_down_while_others_moved_and_were_replaced_works_with_them() {
    let mut cluster = start(&[1, 2, 3, 4, 5]);
    put(&cluster, 20);
    cluster.stop(5);
    // Server 3 loses its data, and server 2 moves.
    cluster.stop(3);
    fs::remove_dir_all(cluster.data(3)).expect("its files");
    let (is_done, text) = cluster.admin(&["replace", "3"]);
    assert!(is_done, "{text}");
    cluster.start_server_with(3, &JOIN);
    until_equal(&cluster, &[1, 2, 3, 4]);
    cluster.stop(2);
    let new = cluster.change_ports(2);
    cluster.start_server(2);
    let (is_done, text) = cluster.admin(&["move", "2", &format!("127.0.0.1:{}", new.peers)]);
    assert!(is_done, "{text}");
    until_equal(&cluster, &[1, 2, 3, 4]);
    cluster.stop(1);
    cluster.stop(4);
    // Without server 5, which knows nothing of all this, there is no quorum.
    // Its peers file does not help it.
    cluster.named_for.insert(5, vec![5]);
    cluster.start_server(5);
    until_equal(&cluster, &[2, 3, 5]);
    put(&cluster, 30);
    cluster.start_servers(&[1, 4]);
    cluster.all_apply_the_same(&[1, 2, 3, 4, 5]);
    assert_has(&cluster, 30);
    cluster.stop_all();
}

#[test]
fn a_removal_that_would_stop_the_cluster_is_refused() {
    let mut cluster = start(&[1, 2, 3]);
    let leader = cluster.leader_of_all();
    let others: Vec<u64> = [1, 2, 3].into_iter().filter(|id| *id != leader).collect();
    let (is_done, text) = cluster.admin(&["replace", &others[0].to_string()]);
    assert!(!is_done && text.contains("stop it first"), "{text}");
    cluster.kill(others[1]);
    for verb in ["remove", "replace"] {
        let (is_done, text) = cluster.admin(&[verb, &others[0].to_string()]);
        assert!(!is_done, "{verb}: {text}");
    }
    put(&cluster, 10);
    let (is_done, text) = cluster.admin(&["remove", &others[1].to_string()]);
    assert!(is_done, "{text}");
    cluster.stop_all();
}

#[test]
fn a_copy_that_is_started_beside_the_original_stops() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 20);
    let copy = cluster.directory.join("copy");
    let is_copied = Command::new("cp").arg("-r").args([cluster.data(1), copy.clone()]).status().expect("cp");
    assert!(is_copied.success());
    // The copy listens on ports of its own, and knows where the others are.
    let own = super::ports::Ports::free().peers;
    let peer = |id: u64, port: u16| format!("{{\"P_id\":{id},\"Host\":\"tcp://127.0.0.1:{port}\"}}");
    let others = [peer(1, own), peer(2, cluster.ports(2).peers), peer(3, cluster.ports(3).peers)];
    let peers = cluster.directory.join("peers-of-copy.json");
    fs::write(&peers, format!("{{\"Peers\":[{}]}}", others.join(","))).expect("a file");
    let started = Command::new(env!("CARGO_BIN_EXE_kvstore"))
        .args(["serve", "--id", "1", "--insecure", "--peers"])
        .arg(peers)
        .arg("--conf")
        .arg(cluster.directory.join("conf.json"))
        .arg("--data")
        .arg(copy)
        .stdin(Stdio::null())
        .stderr(Stdio::piped())
        .spawn();
    let mut copy = started.expect("the program");
    // Until the next write, it has all that the original has.
    put(&cluster, 21);
    let has_ended = is_within(SOON, || copy.try_wait().expect("a process").is_some());
    copy.kill().expect("a process");
    let output = copy.wait_with_output().expect("a process");
    let log = String::from_utf8_lossy(&output.stderr);
    let words = log.lines().last().unwrap_or_default();
    assert!(has_ended && output.status.code() == Some(1) && words.contains("is a copy or an old backup"), "{log}");
    put(&cluster, 30);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop_all();
}

#[test]
fn an_old_backup_of_one_server_is_refused() {
    let mut cluster = start(&[1, 2, 3]);
    cluster.stop(3);
    let backup = cluster.directory.join("backup");
    let copy = |from: &std::path::Path, to: &std::path::Path| {
        assert!(Command::new("cp").arg("-r").args([from, to]).status().expect("cp").success());
    };
    copy(&cluster.data(3), &backup);
    for _ in 0..2 {
        cluster.start_server(3);
        put(&cluster, 20);
        cluster.all_apply_the_same(&[1, 2, 3]);
        cluster.stop(3);
    }
    fs::remove_dir_all(cluster.data(3)).expect("its files");
    copy(&backup, &cluster.data(3));
    cluster.start_server(3);
    let words = last_words(&mut cluster, 3);
    assert!(words.contains("is a copy or an old backup"), "{words}");
    cluster.stop_all();
}

#[test]
fn a_removed_server_says_so_when_it_is_started_again() {
    let mut cluster = start(&[1, 2, 3, 4, 5]);
    cluster.remove(5);
    assert_eq!(cluster.wait_for_end(5), Some(0), "{}", cluster.log(5));
    // Server 4 is down while it is removed, and hears of it from the others.
    cluster.stop(4);
    cluster.remove(4);
    cluster.all_apply_the_same(&[1, 2, 3]);
    for id in [5, 4] {
        cluster.start_server(id);
        let words = last_words(&mut cluster, id);
        assert!(words.contains(&format!("server {id} was removed")), "{words}");
    }
    cluster.stop_all();
}

pub(super) fn restore(from: &std::path::Path, id: u64, to: &std::path::Path) -> (bool, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kvstore"));
    command.arg("restore").arg("--from").arg(from).args(["--id", &id.to_string()]).arg("--data").arg(to);
    let output = command.output().expect("the program");
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    (output.status.success(), text.into_owned())
}

/// Adds servers on empty directories to the cluster that `first` has founded.
pub(super) fn grow(cluster: &mut Cluster, first: u64, others: &[u64]) {
    cluster.start_server(first);
    cluster.leader();
    for id in others {
        cluster.start_server_with(*id, &JOIN);
        cluster.add_at(*id, cluster.ports(*id).peers);
    }
    cluster.all_apply_the_same(&[&[first], others].concat());
}

/// Opens as many sessions as the logs of two clusters may be apart, and returns their names.
fn open_sessions(cluster: &Cluster) -> Vec<String> {
    let mut client = cluster.client();
    (0..200).map(|_| client.raw(&[b"KV.SESSION", b"7", b"60000"]).expect("a session")).collect()
}

#[test]
fn a_backup_of_a_running_cluster_makes_a_cluster_of_its_own() {
    let mut original = start(&[1, 2, 3]);
    put(&original, 50);
    let file = original.directory.join("backup");
    let (is_done, text) = original.admin(&["backup", file.to_str().expect("text")]);
    assert!(is_done, "{text}");
    assert!(!original.admin(&["backup", file.to_str().expect("text")]).0, "it would replace a backup");
    put(&original, 60);

    let mut copy = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    let (is_done, text) = restore(&file, 1, &copy.data(1));
    assert!(is_done && text.contains("50 keys"), "{text}");
    let (is_done, text) = restore(&file, 1, &copy.data(1));
    assert!(!is_done && text.contains("not empty"), "{text}");
    grow(&mut copy, 1, &[2, 3]);
    assert_has(&copy, 50);
    assert_has(&original, 60);
    assert_ne!(identity(&copy, 1), identity(&original, 1));
    let (old, new) = (open_sessions(&original), open_sessions(&copy));
    assert!(old.iter().all(|session| !new.contains(session)), "{old:?} {new:?}");

    // The restored cluster can be restored in its turn.
    let again = copy.directory.join("again");
    let (is_done, text) = copy.admin(&["backup", again.to_str().expect("text")]);
    assert!(is_done, "{text}");
    copy.stop_all();
    let mut copy = Cluster::without_proxies(&[1, 2], Timing::USUAL, &["--insecure"]);
    let (is_done, text) = restore(&again, 1, &copy.data(1));
    assert!(is_done && text.contains("50 keys"), "{text}");
    grow(&mut copy, 1, &[2]);
    assert_has(&copy, 50);
    copy.stop_all();
    original.stop_all();
}

#[test]
fn empty_servers_that_forget_to_join_do_not_hide_what_was_restored() {
    let mut original = start(&[1, 2, 3]);
    put(&original, 50);
    original.stop_all();
    let mut copy = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    let (is_done, text) = restore(&original.data(3), 1, &copy.data(1));
    assert!(is_done, "{text}");
    copy.start_servers(&[1, 2, 3]);
    for id in [2, 3] {
        let words = last_words(&mut copy, id);
        assert!(words.contains("start it with --join"), "{words}");
    }
    assert_has(&copy, 50);
    copy.stop_all();
}

#[test]
fn a_server_that_was_first_started_under_the_wrong_id_can_be_corrected() {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    cluster.found(&[1, 2]);
    let (is_done, text) = cluster.serve_in_directory_of(3, 2);
    assert!(!is_done, "{text}");
    cluster.start_server(3);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop_all();
}

#[test]
fn a_restore_fills_an_empty_directory_in_place_and_starts_over_after_it_was_cut_off() {
    let mut cluster = start(&[1]);
    put(&cluster, 20);
    let file = cluster.directory.join("backup");
    let (is_done, text) = cluster.admin(&["backup", file.to_str().expect("text")]);
    assert!(is_done, "{text}");
    cluster.stop(1);

    // A mount point cannot be replaced, and a new file system has this directory. Shells complete the slash.
    let new = cluster.directory.join("new");
    fs::create_dir_all(new.join("lost+found")).expect("a directory");
    let inode = |path: &std::path::Path| fs::metadata(path).expect("a directory").ino();
    let mount_point = inode(&new);
    let (is_done, text) = restore(&file, 1, &new.join(""));
    assert!(is_done && text.contains("20 keys"), "{text}");
    assert_eq!(inode(&new), mount_point);

    // A kill can come before any of the files is whole.
    fs::write(new.join("log-0000000001"), "half").expect("a file");
    fs::write(new.join("restoring"), "").expect("a file");
    fs::remove_dir_all(cluster.data(1)).expect("its files");
    fs::rename(&new, cluster.data(1)).expect("a directory");
    cluster.start_server(1);
    let words = last_words(&mut cluster, 1);
    assert!(words.contains("'kvstore restore'") && words.contains("run it again"), "{words}");
    let (is_done, text) = restore(&cluster.data(1), 1, &new);
    assert!(!is_done && text.contains("run it again"), "{text}");

    let foreign = cluster.data(1).join("letter");
    fs::write(&foreign, "dear").expect("a file");
    let (is_done, text) = restore(&file, 1, &cluster.data(1));
    assert!(!is_done && text.contains("not empty"), "{text}");
    fs::remove_file(foreign).expect("a file");
    let (is_done, text) = restore(&file, 1, &cluster.data(1));
    assert!(is_done && text.contains("20 keys"), "{text}");
    cluster.start_server(1);
    assert_has(&cluster, 20);
    cluster.stop_all();
}

#[test]
fn one_backup_is_taken_at_a_time_and_ends_when_it_has_been_received() {
    let mut cluster = start(&[1]);
    let mut client = cluster.client();
    // More than the buffers of a connection take.
    for number in 0..24 {
        client.command("put", &[number.to_string().as_bytes(), &vec![7; 1 << 20]]).expect("a write");
    }
    let port = cluster.ports(1).admin;
    let mut slow = TcpStream::connect(("127.0.0.1", port)).expect("a server");
    slow.write_all(format!("POST /backup HTTP/1.1\r\nhost: 127.0.0.1:{port}\r\n\r\n").as_bytes()).expect("sent");
    let mut begin = [0; 15];
    slow.read_exact(&mut begin).expect("a reply");
    assert_eq!(&begin, b"HTTP/1.1 200 OK");

    let file = cluster.directory.join("backup");
    let file = file.to_str().expect("text");
    let (is_done, text) = cluster.admin(&["--wait", "0", "backup", file]);
    assert!(!is_done && text.contains("a backup is being taken"), "{text}");
    drop(slow);
    until("the next backup is taken", || cluster.admin(&["--wait", "0", "backup", file]).0);
    cluster.stop_all();
}

#[test]
fn an_interrupted_backup_leaves_no_file() {
    let cluster = start(&[1]);
    cluster.pause(1);
    let folder = cluster.directory.join("backups");
    fs::create_dir(&folder).expect("a directory");
    let files = || fs::read_dir(&folder).expect("a directory").count();
    for (signal, code) in [("-INT", 130), ("-TERM", 143)] {
        let mut command = Command::new(&cluster.program);
        command.args([
            "admin",
            "--servers",
            &format!("127.0.0.1:{}", cluster.ports(1).admin),
            "--wait",
            "100",
            "backup",
        ]);
        let mut backup = command.arg(folder.join("backup")).spawn().expect("the program");
        until("it has begun its file", || files() == 1);
        assert!(Command::new("kill").args([signal, &backup.id().to_string()]).status().expect("kill").success());
        assert_eq!((backup.wait().expect("a process").code(), files()), (Some(code), 0));
    }
}

#[test]
fn what_one_server_has_outlives_the_loss_of_the_majority() {
    let mut cluster = start(&[1, 2, 3]);
    put(&cluster, 50);
    cluster.all_apply_the_same(&[1, 2, 3]);
    let in_use = restore(&cluster.data(3), 3, &cluster.directory.join("new"));
    assert!(!in_use.0 && in_use.1.contains("another server runs"), "{}", in_use.1);
    [1, 2, 3].iter().for_each(|id| cluster.kill(*id));
    let survivor = cluster.directory.join("survivor");
    fs::rename(cluster.data(3), &survivor).expect("a directory");
    for lost in [1, 2] {
        fs::remove_dir_all(cluster.data(lost)).expect("its files");
    }
    let (is_done, text) = restore(&survivor, 3, &cluster.data(3));
    assert!(is_done && text.contains("50 keys"), "{text}");
    grow(&mut cluster, 3, &[1, 2]);
    assert_has(&cluster, 50);
    put(&cluster, 51);
    cluster.stop_all();
}

#[test]
fn a_restore_leaves_the_old_directory_unchanged() {
    let mut cluster = start(&[1]);
    put(&cluster, 5);
    cluster.kill(1);
    let old = cluster.data(1);
    let contents = || {
        let mut names = super::mishaps::files(&cluster, 1, "");
        names.sort();
        let modified = |path: &std::path::Path| fs::metadata(path).and_then(|data| data.modified()).expect("a time");
        let file = |name: &String| (modified(&old.join(name)), fs::read(old.join(name)).expect("a file"));
        (modified(&old), names.iter().map(file).collect::<Vec<_>>(), names)
    };
    let before = contents();
    let (is_done, text) = restore(&old, 1, &cluster.directory.join("new"));
    assert!(is_done && text.contains(" 5 keys"), "{text}");
    assert!(contents() == before, "the directory has changed; it had {:?}", before.2);
}
