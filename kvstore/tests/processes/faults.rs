//! Wrong clocks, disks that are slow or full, and the modes and locks of files. `faults.c` injects the faults.
#![cfg(target_os = "linux")]

use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::time::SystemTime;

use kvstore::storage::Backup;
use kvstore::transaction::{Call, Transaction};
use kvstore::{Bytes, StateMachine};

use super::cluster::{Cluster, Timing, until};
use super::mishaps::files;
use super::recovery::{put, restore, start, take_snapshots};
use super::wire::Client;

static LIBRARY: LazyLock<PathBuf> = LazyLock::new(|| {
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/processes/faults.c");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let part = tempfile::NamedTempFile::new_in(folder).expect("a file").into_temp_path();
    assert!(Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(&part).status().expect("cc").success());
    let library = folder.join("faults.so");
    part.persist(&library).expect("the library");
    library
});

fn faults_of(cluster: &Cluster, id: u64) -> PathBuf {
    let folder = cluster.directory.join(format!("faults-{id}"));
    fs::create_dir_all(&folder).expect("a folder");
    folder
}

fn switch(cluster: &Cluster, id: u64, fault: &str, is_on: bool) {
    let path = faults_of(cluster, id).join(fault);
    if is_on { fs::write(path, "") } else { fs::remove_file(path) }.expect("a switch");
}

fn with_faults(ids: &[u64]) -> Cluster {
    let mut cluster = Cluster::without_proxies(ids, Timing::USUAL, &["--insecure"]);
    for id in ids {
        let (faults, log) = (faults_of(&cluster, *id), File::create(cluster.directory.join(format!("log-{id}"))));
        cluster.spawn_server(*id, &["--insecure"], |command| {
            command.env("LD_PRELOAD", &*LIBRARY).env("FAULTS", faults).stderr(log?).spawn()
        });
    }
    cluster.all_apply_the_same(ids);
    cluster
}

/// Sends a command until the cluster has a leader that answers it.
fn ask(cluster: &Cluster, id: u64, line: &str) -> String {
    let mut reply = String::new();
    until("an answer", || {
        reply = Client::connect(cluster, id).ask(line);
        !["-CLUSTERDOWN", "-TRYAGAIN", "-UNKNOWN"].iter().any(|error| reply.starts_with(error))
    });
    reply
}

fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().expect("a clock").as_millis() as u64
}

fn assert_deadlines_work(cluster: &Cluster, id: u64) {
    assert_eq!(ask(cluster, id, &format!("SET hour 1 PXAT {}", now_ms() + 3_600_000)), "+OK");
    assert_eq!(ask(cluster, id, "SET lock 1 PX 100"), "+OK");
    until("the lock ends", || ask(cluster, id, "EXISTS lock") == ":0");
    assert_eq!(ask(cluster, id, "EXISTS hour session"), ":2");
}

#[test]
fn a_leader_whose_clock_jumps_a_year_ahead_says_so_and_keeps_all_deadlines() {
    let cluster = with_faults(&[1, 2, 3]);
    let leader = cluster.leader_of_all();
    ask(&cluster, leader, "SET session 1 EX 86400");
    switch(&cluster, leader, "year-ahead", true);
    assert_deadlines_work(&cluster, leader);
    let line = format!("is not used: set it right server={leader} ahead_ms=315");
    until("all name the clock", || cluster.servers().iter().all(|id| cluster.log(*id).contains(&line)));
    assert!(cluster.metric(leader, "kvstore_clock_error_milliseconds") > Some(1 << 34));
    let time = ask(&cluster, leader, "TIME");
    let seconds: u64 = time.split('|').nth(2).and_then(|seconds| seconds.parse().ok()).expect("seconds");
    assert!(seconds.abs_diff(now_ms() / 1_000) < 60, "{time}");
    switch(&cluster, leader, "year-ahead", false);
    assert_deadlines_work(&cluster, leader);
}

#[test]
fn a_backup_whose_time_is_a_year_ahead_recovers_by_itself() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
    let set = Call::new(b"set", ["session", "1", "ex", "86400"].map(Bytes::from).into()).expect("a command");
    let mut machine = StateMachine::default();
    machine.apply(1, Some(&Transaction::new(Vec::new(), vec![set]).encode(now_ms() + 365 * 86_400_000, 0)));
    let file = cluster.directory.join("backup");
    fs::write(&file, Backup { last: Default::default(), machine }.encode()).expect("a backup");
    assert!(restore(&file, 1, &cluster.data(1)).0);
    cluster.start_server(1);
    cluster.leader();
    assert_deadlines_work(&cluster, 1);
    let left: u64 = ask(&cluster, 1, "TTL session")[1..].parse().expect("a number");
    assert!((86_000..=86_400).contains(&left), "{left}");
    assert_eq!(cluster.metric(1, "kvstore_time_corrections_total"), Some(1));
}

#[test]
fn a_disk_that_hangs_is_named_in_the_log_and_in_the_metrics() {
    let cluster = with_faults(&[1]);
    switch(&cluster, 1, "hanging-sync", true);
    Client::connect(&cluster, 1).send(&[b"SET", b"a", b"1"]);
    until("the log names it", || cluster.log(1).contains("the disk is slow"));
    until("the metrics name it", || cluster.metric(1, "kvstore_disk_slow") == Some(1));
    switch(&cluster, 1, "hanging-sync", false);
    until("it is counted", || cluster.metric(1, "kvstore_disk_slow_writes_total") > Some(0));
}

#[test]
fn a_server_without_any_room_waits_and_then_goes_on_without_loss() {
    let mut cluster = with_faults(&[1]);
    put(&cluster, 3);
    until("there is a reserve", || files(&cluster, 1, "reserve").len() == 1);
    switch(&cluster, 1, "over-quota", true);
    cluster.admin(&["snapshot"]);
    Client::connect(&cluster, 1).send(&[b"DEL", b"0"]);
    until("it waits", || cluster.metric(1, "kvstore_disk_waits_for_room") == Some(1));
    assert!(cluster.log(1).contains("uses its reserve"), "{}", cluster.log(1));
    switch(&cluster, 1, "over-quota", false);
    until("it takes writes", || ask(&cluster, 1, "SET a 1") == "+OK");
    take_snapshots(&cluster);
    cluster.kill(1);
    cluster.start_server(1);
    cluster.leader();
    assert_eq!(ask(&cluster, 1, "EXISTS 0 1 2 a"), ":3");
}

/// Has the cluster's next server run with a disk of its own of 12 MiB. Returns `false` if the system does not allow that.
fn give_small_disk(cluster: &mut Cluster) -> bool {
    let (data, script) = (cluster.data(1), cluster.directory.join("on-small-disk"));
    fs::create_dir(&data).expect("a directory");
    let unshare = format!("unshare -rm sh -c 'mount -t tmpfs -o size=12m none {} && exec \"$@\"' sh", data.display());
    // This process must not write the script: a child of another test could inherit the open file, and keep it from running.
    let text = format!("#!/bin/sh\nexec {unshare} {} \"$@\"\n", cluster.program.display());
    let write =
        Command::new("sh").args(["-c", "printf %s \"$1\" > \"$0\" && chmod +x \"$0\""]).arg(&script).arg(text).status();
    assert!(write.expect("sh").success());
    cluster.program = script;
    Command::new("sh").args(["-c", &format!("{unshare} true")]).output().expect("sh").status.success()
}

#[test]
fn a_full_disk_refuses_writes_and_serves_reads_and_deletions() {
    let mut cluster = Cluster::without_proxies(&[1], Timing::USUAL, &["--insecure"]);
    if !give_small_disk(&mut cluster) {
        return drop(writeln!(std::io::stderr(), "SKIPPED a full disk: 'unshare -rm' cannot mount a tmpfs"));
    }
    cluster.start_server(1);
    cluster.leader();
    let (value, mut client) = ("x".repeat(50_000), Client::connect(&cluster, 1));
    let refusal = (0..300).map(|key| ask(&cluster, 1, &format!("SET {key} {value}"))).find(|reply| reply != "+OK");
    assert!(
        refusal.as_ref().is_some_and(|reply| reply.starts_with("-ERR the disk is full on server 1")),
        "{refusal:?}"
    );
    until("it is counted", || cluster.metric(1, "kvstore_disk_refused_writes_total") > Some(0));
    // Another program takes the rest.
    let other = format!("/proc/{}/root{}/other", cluster.pid(1), cluster.data(1).display());
    assert!(fs::write(&other, vec![1; 12 << 20]).is_err());
    until("it has no room", || cluster.metric(1, "kvstore_disk_room_bytes") == Some(0));
    assert_eq!(cluster.metric(1, "kvstore_disk_full"), Some(1));
    assert_eq!(client.ask("STRLEN 0\r\nSET a 1\r\nDEL 1"), ":50000");
    let refusal = client.reply();
    assert!(refusal.starts_with("-ERR the disk is full"), "{refusal}");
    assert_eq!(client.reply(), ":1");
    assert_eq!(ask(&cluster, 1, "FLUSHALL"), "+OK");
    fs::remove_file(other).expect("the other file");
    until("it takes writes again", || ask(&cluster, 1, &format!("SET a {value}")) == "+OK");
}

#[test]
fn half_written_snapshots_are_removed_before_the_server_writes() {
    let mut cluster = start(&[1]);
    cluster.stop(1);
    let name = "snapshot-00000000000000000099-1-5000-00000000000000ab";
    for name in [name, &format!("{name}.part")] {
        fs::write(cluster.data(1).join(name), "half").expect("a file");
    }
    // Its first write never ends.
    let faults = faults_of(&cluster, 1);
    switch(&cluster, 1, "hanging-sync", true);
    cluster.spawn_server(1, &["--insecure"], |command| {
        command.env("LD_PRELOAD", &*LIBRARY).env("FAULTS", faults).stderr(std::process::Stdio::null()).spawn()
    });
    until("both are gone", || files(&cluster, 1, name).is_empty());
}

#[test]
fn only_the_owner_can_read_data_and_backups_and_restore_works_on_nfs() {
    let mut cluster = start(&[1]);
    put(&cluster, 3);
    take_snapshots(&cluster);
    let (backup, restored) = (cluster.directory.join("backup"), cluster.directory.join("new/restored"));
    File::create(cluster.directory.join("backup.part"))
        .expect("a file")
        .set_permissions(fs::Permissions::from_mode(0o666))
        .expect("a mode");
    assert!(cluster.admin(&["backup", backup.to_str().expect("text")]).0);
    assert!(cluster.directory.join("backup.part").exists(), "a file of the user is gone");
    cluster.stop(1);
    // A copied or an old directory may have such files.
    for name in files(&cluster, 1, "log-") {
        fs::set_permissions(cluster.data(1).join(name), fs::Permissions::from_mode(0o644)).expect("a mode");
    }
    cluster.start_server(1);
    cluster.leader();
    cluster.stop(1);
    switch(&cluster, 1, "nfs", true);
    let mut command = Command::new(&cluster.program);
    command.env("LD_PRELOAD", &*LIBRARY).env("FAULTS", faults_of(&cluster, 1));
    command.args(["restore", "--id", "1", "--from"]).arg(cluster.data(1)).arg("--data").arg(&restored);
    let output = command.output().expect("the program");
    assert!(output.status.success(), "{output:?}");
    let mut paths = vec![backup, cluster.data(1), cluster.directory.join("new")];
    while let Some(path) = paths.pop() {
        assert_eq!(path.metadata().expect("a file").permissions().mode() & 0o077, 0, "{}", path.display());
        paths.extend(fs::read_dir(path).into_iter().flatten().map(|entry| entry.expect("a file").path()));
    }
}
