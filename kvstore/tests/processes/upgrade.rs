//! Servers of an older build are replaced by today's under load, one after the other. `tests/build_old.sh` builds the
//! old program.

use std::io::Write;
use std::path::PathBuf;

use super::cluster::{Cluster, Timing, until};
use super::load::Load;
use super::wire::Client;

/// The older program, where `KVSTORE_OLD` names one.
pub(super) fn old_program(test: &str) -> Option<PathBuf> {
    let program = std::env::var_os("KVSTORE_OLD").map(PathBuf::from);
    match &program {
        Some(program) => assert!(program.is_file(), "KVSTORE_OLD: there is no {}", program.display()),
        // Not by `eprintln!`, which only a failing test shows.
        None => drop(writeln!(std::io::stderr(), "SKIPPED {test}: KVSTORE_OLD names no older program")),
    }
    program
}

fn format_of(cluster: &Cluster, id: u64) -> u64 {
    let text = std::fs::read(cluster.data(id).join("server.json")).expect("a file");
    serde_json::from_slice::<serde_json::Value>(&text).expect("JSON")["format"].as_u64().expect("a number")
}

/// Restarts each server with today's program. `is_next` says whether a server is to be replaced before the others, given
/// its id and the leader's.
fn replaces_all(old: PathBuf, is_next: impl Fn(u64, u64) -> bool) {
    let mut cluster = Cluster::without_proxies(&[1, 2, 3], Timing::USUAL, &["--insecure"]);
    let new = std::mem::replace(&mut cluster.program, old);
    cluster.start_servers(&[1, 2, 3]);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.program = new;
    let load = Load::start(&cluster, 4, 8);
    load.wait_for(100);
    let mut left = vec![1, 2, 3];
    while !left.is_empty() {
        let leader = cluster.leader_of_all();
        let place = left.iter().position(|id| is_next(*id, leader)).unwrap_or(0);
        let id = left.remove(place);
        println!("server {id} is replaced, {leader} leads");
        cluster.stop(id);
        // Two servers go on, of which one or both may be old.
        load.wait_for(50);
        cluster.start_server(id);
        until("it has caught up", || {
            let leader = cluster.status(cluster.leader()).unwrap_or_default();
            let applied = cluster.status(id).unwrap_or_default()["applied"].as_u64();
            applied > Some(0) && applied.unwrap_or(0) + 100 >= leader["committed"].as_u64().unwrap_or(u64::MAX)
        });
        load.wait_for(50);
        let mut client = Client::connect(&cluster, id);
        until("a new server takes writes", || client.ask("SET plain 1 EXAT 9999999999") == "+OK");
        assert!(left.is_empty() || format_of(&cluster, id) == 5, "an old server would apply such an entry differently");
    }
    until("all use the new format", || [1, 2, 3].into_iter().all(|id| format_of(&cluster, id) == 6));
    let pause = load.longest_pause();
    println!("the longest time without an acknowledged write was {pause:?}");
    assert!(pause <= 6 * Timing::USUAL.longest_election(), "{pause:?} without a write\n{}", cluster.all_logs());
    load.finish_and_check(&cluster);
    cluster.all_apply_the_same(&[1, 2, 3]);
    cluster.stop_all();
}

#[test]
fn an_upgrade_that_ends_with_the_leader_loses_nothing_and_never_stops_the_service() {
    if let Some(old) = old_program("an_upgrade_that_ends_with_the_leader") {
        replaces_all(old, |id, leader| id != leader);
    }
}

#[test]
fn an_upgrade_that_begins_with_the_leader_loses_nothing_and_never_stops_the_service() {
    if let Some(old) = old_program("an_upgrade_that_begins_with_the_leader") {
        replaces_all(old, |id, leader| id == leader);
    }
}

#[test]
fn an_older_program_refuses_a_directory_whose_entries_it_would_skip() {
    let Some(old) = old_program("an_older_program_refuses_a_directory") else { return };
    let mut cluster = super::recovery::start(&[1]);
    assert_eq!(Client::connect(&cluster, 1).ask("INCR n"), ":1");
    cluster.stop(1);
    let new = std::mem::replace(&mut cluster.program, old);
    cluster.start_server(1);
    let words = super::recovery::last_words(&mut cluster, 1);
    assert!(["version 6", "format 6"].iter().any(|newer| words.contains(newer)), "{words}");
    cluster.program = new;
    cluster.start_server(1);
    cluster.leader();
    assert_eq!(Client::connect(&cluster, 1).ask("INCR n"), ":2");
}
