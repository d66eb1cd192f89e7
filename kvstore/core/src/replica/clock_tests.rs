//! Wrong wall clocks.

use super::test_cluster::Cluster;
use super::{Clock, Input};
use crate::{Level, StateMachine};

const DAY: i64 = 86_400_000;
const YEAR: i64 = 365 * DAY;

/// Starts a cluster, and sets a key that has a day to live.
fn with_session(errors_ms: &[i64]) -> Cluster {
    let mut cluster = Cluster::start(errors_ms, false);
    assert_eq!(cluster.ask("SET session 1 EX 86400"), "OK");
    cluster
}

fn assert_session_has_its_time(cluster: &mut Cluster) {
    let left: i64 = cluster.ask("TTL session").parse().expect("a number");
    assert!((86_300..=86_400).contains(&left), "{left}");
}

fn assert_lock_ends_on_time(cluster: &mut Cluster) {
    assert_eq!(cluster.ask("SET lock 1 NX PX 1000"), "OK");
    cluster.pass_ms(950);
    assert_eq!(cluster.ask("GET lock"), "1");
    cluster.pass_ms(100);
    assert_eq!(cluster.ask("DBSIZE"), cluster.ask("EXISTS session"), "the leader has not removed the lock");
}

fn assert_keys_expire_on_time(cluster: &mut Cluster) {
    assert_eq!(cluster.ask(&format!("SET dated 1 PXAT {}", cluster.now_ms + 500)), "OK");
    assert_eq!(cluster.ask("PTTL dated"), "500");
    assert_lock_ends_on_time(cluster);
}

#[test]
fn a_leaders_jump_in_either_direction_changes_no_deadline() {
    for (count, error_ms) in [2, 3, 5].into_iter().flat_map(|count| [YEAR, -YEAR, 5_000].map(|error| (count, error))) {
        let mut cluster = with_session(&vec![0; count]);
        let leader = cluster.leader();
        cluster.servers[leader].error_ms = error_ms;
        assert_keys_expire_on_time(&mut cluster);
        cluster.pass_ms(12_000);
        assert_keys_expire_on_time(&mut cluster);
        cluster.servers[leader].error_ms = 0;
        assert_keys_expire_on_time(&mut cluster);
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_server_that_starts_with_a_wrong_clock_leads_by_the_others_even_if_one_is_down() {
    for (error_ms, is_third_up) in [(YEAR, true), (YEAR, false), (-YEAR, true), (-YEAR, false)] {
        let mut cluster = with_session(&[0, 0, 0]);
        cluster.make_leader(1);
        cluster.servers[2].is_up = is_third_up;
        cluster.servers[0].error_ms = error_ms;
        cluster.restart(0);
        cluster.make_leader(0);
        assert_keys_expire_on_time(&mut cluster);
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_new_cluster_does_not_take_the_wrong_clock_of_any_founder() {
    for errors_ms in [[YEAR, 0, 0], [0, YEAR, 0], [0, 0, YEAR], [-YEAR, 0, 0], [0, -YEAR, 0], [0, 0, -YEAR]] {
        let mut cluster = with_session(&errors_ms);
        assert_keys_expire_on_time(&mut cluster);
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_single_server_keeps_its_keys_through_any_jump() {
    for (error_ms, lasts_ms) in [(YEAR, 2_000), (YEAR, 20_000), (-YEAR, 2_000), (-YEAR, 20_000)] {
        let mut cluster = with_session(&[0]);
        cluster.servers[0].error_ms = error_ms;
        assert_lock_ends_on_time(&mut cluster);
        cluster.pass_ms(lasts_ms);
        assert_lock_ends_on_time(&mut cluster);
        cluster.servers[0].error_ms = 0;
        assert_keys_expire_on_time(&mut cluster);
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_single_server_follows_a_clock_that_is_put_right_after_its_start() {
    for (error_ms, wait_ms) in [(YEAR, 0), (-YEAR, 10_500)] {
        let mut cluster = with_session(&[error_ms]);
        cluster.servers[0].error_ms = 0;
        cluster.pass_ms(wait_ms);
        assert_keys_expire_on_time(&mut cluster);
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_single_server_keeps_its_keys_if_its_clock_returns_while_an_entry_that_ends_the_setback_is_written() {
    let mut cluster = Cluster::start(&[0], false);
    cluster.ask(&format!("SET month 1 PX {}", 30 * DAY));
    cluster.servers[0].error_ms = -YEAR;
    cluster.pass_ms(1_000);
    cluster.now_ms += DAY.unsigned_abs();
    cluster.submit("DEL other");
    cluster.servers[0].error_ms = 0;
    cluster.pass_ms(11_000);
    assert_eq!(cluster.ask("GET month"), "1");
}

#[test]
fn keys_outlive_a_start_with_all_clocks_behind_and_a_snapshot() {
    for count in [1, 3] {
        let mut cluster = with_session(&vec![0; count]);
        cluster.servers.iter_mut().for_each(|server| server.error_ms = -50 * YEAR);
        cluster.restart_all(1_000);
        assert_lock_ends_on_time(&mut cluster);
        let machine = cluster.servers[0].replica.machine();
        assert!(StateMachine::restore(&machine.snapshot()).expect("a snapshot") == *machine);
        cluster.servers.iter_mut().for_each(|server| server.error_ms = 0);
        cluster.restart_all(1_000);
        assert_keys_expire_on_time(&mut cluster);
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_week_without_any_server_counts() {
    for errors_ms in [&[0][..], &[0, 0, 0], &[YEAR, 0, 0], &[0, -YEAR, 0]] {
        let mut cluster = with_session(errors_ms);
        cluster.ask(&format!("SET month 1 PX {}", 30 * DAY));
        cluster.restart_all(7 * DAY.unsigned_abs());
        assert_eq!(cluster.ask("GET session"), "Nil");
        let left: i64 = cluster.ask("PTTL month").parse().expect("a number");
        assert!((23 * DAY - 10_000..=23 * DAY).contains(&left), "{left}");
    }
}

#[test]
fn a_quiet_time_after_a_correction_is_not_taken_for_a_jump() {
    let mut cluster = with_session(&[70_000]);
    cluster.servers[0].error_ms = 0;
    cluster.ask("SET key 1 EX 80");
    cluster.pass_ms(80_050);
    assert_eq!(cluster.ask("GET key"), "Nil");
}

#[test]
fn a_time_that_an_older_version_has_moved_ahead_runs_on_and_is_corrected_after_the_upgrade() {
    let mut cluster = Cluster::start(&[0, 0, 0], true);
    let leader = cluster.leader();
    cluster.servers[leader].error_ms = YEAR;
    cluster.ask("SET session 1 EX 86400");
    cluster.servers[leader].error_ms = 0;
    let [first, second] = [1, 2].map(|further| (leader + further) % 3);
    cluster.restart(first);
    cluster.restart(second);
    cluster.make_leader(first);
    assert_lock_ends_on_time(&mut cluster);
    assert!(cluster.servers[leader].replica.machine().now_ms() > cluster.now_ms, "the old server got a correction");
    cluster.restart(leader);
    cluster.pass_ms(1_000);
    assert_keys_expire_on_time(&mut cluster);
    assert_session_has_its_time(&mut cluster);
    // Replaying the log gives the same state.
    let before = cluster.servers[first].replica.machine().clone();
    cluster.restart(second);
    cluster.pass_ms(1_000);
    assert!(*cluster.servers[second].replica.machine() == before);
}

#[test]
fn a_leader_among_older_servers_goes_by_its_monotonic_clock() {
    let mut cluster = Cluster::start(&[0, 0, 0], true);
    cluster.ask("SET session 1 EX 86400");
    let new = (cluster.leader() + 1) % 3;
    cluster.restart(new);
    cluster.make_leader(new);
    for error_ms in [YEAR, -YEAR, 0] {
        cluster.servers[new].error_ms = error_ms;
        cluster.pass_ms(12_000);
        assert_keys_expire_on_time(&mut cluster);
    }
    assert_session_has_its_time(&mut cluster);
}

#[test]
fn late_reports_do_not_set_the_time_back() {
    let mut cluster = with_session(&[0, 0, 0]);
    cluster.make_leader(0);
    let clock = |later_ms| Clock {
        now: raft_core::Time(cluster.servers[0].replica.clock.now.0 + later_ms * 1_000_000),
        wall_ms: cluster.now_ms + later_ms,
    };
    let (then, now) = (clock(0), clock(30_000));
    for peer in [1, 2] {
        let report = cluster.servers[peer].replica.report_for(then, raft_core::NodeId(1));
        cluster.servers[0].replica.receive_forwarded(now, raft_core::NodeId(peer as u64 + 1), &report, &mut Vec::new());
    }
    cluster.servers[0].replica.step(now, Input::TakeSnapshot, &mut Vec::new());
    assert_eq!(cluster.servers[0].replica.time_ms(), now.wall_ms);
}

#[test]
fn an_absolute_deadline_stays_when_the_only_clock_steps() {
    let ways =
        ["SET k 1 PXAT @", "SET k 1; PEXPIREAT k @", "SET k 1; GETEX k PXAT @", "SET j 1 PXAT @; INCR j; RENAME j k"];
    for (way, error_ms) in ways.into_iter().flat_map(|way| [-DAY, 60_000, DAY].map(|error_ms| (way, error_ms))) {
        let mut cluster = with_session(&[0]);
        let deadline = (cluster.now_ms + 600_000).to_string();
        way.replace('@', &deadline).split("; ").for_each(|line| _ = cluster.ask(line));
        cluster.give(0, Input::TakeSnapshot);
        cluster.restart_all(0);
        cluster.servers[0].error_ms = error_ms;
        cluster.pass_ms(11_000);
        assert_eq!(cluster.ask("PEXPIRETIME k"), if error_ms == DAY { "-2" } else { &deadline }, "{way}");
        assert_session_has_its_time(&mut cluster);
    }
}

#[test]
fn a_deadline_from_before_the_level_moves_as_older_servers_move_it() {
    let mut cluster = Cluster::start_at(&[0], false, Level::Scripts);
    let deadline = cluster.now_ms + 600_000;
    cluster.ask(&format!("SET old 1 PXAT {deadline}"));
    cluster.level = Level::AbsoluteDeadlines;
    cluster.pass_ms(100);
    cluster.ask(&format!("SET new 1 PXAT {deadline}"));
    cluster.servers[0].error_ms = DAY;
    cluster.pass_ms(11_000);
    for _ in 0..2 {
        assert_eq!(["GET old", "GET new"].map(|line| cluster.ask(line)), ["1", "Nil"]);
        cluster.restart_all(0);
    }
}
