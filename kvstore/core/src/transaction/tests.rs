//! What depends on the log's time, on snapshots or on limits. `tests/processes/same_as_redis.rs` has the everyday replies.

use super::*;
use crate::limit_kind::LimitKind;
use crate::machine::Applied;
use crate::machine::correction::Correction;
use crate::{Command, Operation, StateMachine};

fn calls(script: &str) -> Vec<Call> {
    let call = |line: &str| {
        let words: Vec<Bytes> = line.split(' ').map(Bytes::from).collect();
        Call::new(&words[0], words[1..].to_vec()).expect("a command")
    };
    script.split_terminator("; ").map(call).collect()
}

fn run_watching(machine: &mut StateMachine, time_ms: u64, watches: Vec<Watch>, script: &str) -> Option<Vec<Reply>> {
    match machine.apply_entry(1, Some(&Transaction::new(watches, calls(script)).encode(time_ms, 0)), drop) {
        Applied::Replies(replies) => replies,
        Applied::Answer(answer) => panic!("{answer}"),
    }
}

fn run(machine: &mut StateMachine, time_ms: u64, script: &str) -> Vec<Reply> {
    run_watching(machine, time_ms, Vec::new(), script).expect("nothing is watched")
}

fn after(script: &str) -> StateMachine {
    let mut machine = StateMachine::default();
    run(&mut machine, 1_000, script);
    machine
}

#[test]
fn keys_expire_by_the_logs_time_which_never_goes_back() {
    let mut machine = after("SET a 1 PX 100");
    assert_eq!(run(&mut machine, 1_099, "PTTL a"), [Reply::Integer(1)]);
    assert_eq!(run(&mut machine, 500, "PTTL a"), [Reply::Integer(1)]);
    assert_eq!(run(&mut machine, 1_100, "GET a; DBSIZE"), [Reply::Nil, Reply::Integer(0)]);
    assert_eq!((machine.size_bytes(), machine.next_expiry_ms()), (0, None));
}

#[test]
fn a_read_of_an_overdue_key_must_go_through_the_log() {
    let mut machine = after("SET a 1 PX 100; SET b 2");
    let mut read = |script, clock_ms| machine.read(&Transaction::new(Vec::new(), calls(script)), clock_ms).flatten();
    assert_eq!(read("PTTL a", 1_060), Some(vec![Reply::Integer(40)]));
    assert_eq!(read("MGET b a", 1_100), None);
    assert_eq!(read("GET b", 1_100), Some(vec![Reply::bulk("2")]));
}

#[test]
fn many_keys_that_expire_together_vanish_at_once_and_are_removed_in_steps() {
    let mut machine = after(&(1_000..3_500).map(|key| format!("SET {key} 7 PX 5; ")).collect::<String>());
    let replies = run(&mut machine, 2_000, "EXISTS 3499; DEL 3498; INCR 3497; TTL 3497; DBSIZE");
    assert_eq!(replies, [0, 0, 1, -1, 1_499].map(Reply::Integer));
    assert_eq!(machine.range(Bytes::new()).count(), 1);
    run(&mut machine, 2_000, "");
    assert_eq!(run(&mut machine, 2_000, "DBSIZE"), [Reply::Integer(1)]);
}

#[test]
fn a_watch_notices_each_change_also_across_a_snapshot() {
    for (before, between, is_conflict) in [
        ("SET k 1", "SET other 1; DEL other; GET k", false),
        ("SET k 1; DEL k", "DEL k", false),
        ("SET k 1", "SET k 1", true),
        ("SET k 1 PX 5", "", true),
        ("", "SET k 1; DEL k", true),
        ("", "SET k 1 PX 5", true),
        ("", "SET k 1; FLUSHALL", true),
    ] {
        let mut machine = after(before);
        let watches =
            Watch::from_reply(&calls("WATCH k")[0], &run(&mut machine, 1_000, "WATCH k")[0]).expect("a watch");
        run(&mut machine, 1_000, between);
        let mut restored = StateMachine::restore(&machine.snapshot()).expect("its own bytes");
        assert!(restored == machine);
        assert_eq!(
            run_watching(&mut restored, 2_000, watches, "SET k 2").is_none(),
            is_conflict,
            "{before} | {between}"
        );
    }
}

#[test]
fn snapshots_keep_their_old_version_until_the_first_transaction() {
    let mut machine = StateMachine::default();
    let key = || Bytes::from("k");
    for operation in [Operation::Insert { key: key(), value: key() }, Operation::Delete { key: key() }] {
        machine.apply(1, Some(&Command::new(operation).encode()));
        assert!(machine.snapshot().starts_with(b"kvsnap\x01"));
        assert!(StateMachine::restore(&machine.snapshot()).is_ok_and(|restored| restored == machine));
    }
    run(&mut machine, 0, "");
    assert!(machine.snapshot().starts_with(b"kvsnap\x03"));
}

#[test]
fn decimals_are_exact_up_to_their_limit() {
    let replies =
        run(&mut after("SET f 1000000.1"), 0, "INCRBYFLOAT f 0.2; INCRBYFLOAT f 1e21; INCRBYFLOAT f 9e999; GET f");
    assert!(
        matches!(&replies[..], [sum, Reply::Error(_), Reply::Error(_), kept] if sum == kept && *sum == Reply::bulk("1000000.3"))
    );
}

#[test]
fn a_short_transaction_cannot_keep_many_copies_of_a_large_value() {
    let mut machine = after(&format!("SET k {}", "x".repeat(4_000_000)));
    for read in ["GET k", "KEYS *"] {
        let replies = run(&mut machine, 0, &format!("APPEND k x; {read}; ").repeat(20));
        assert_eq!(replies.iter().filter(|reply| matches!(reply, Reply::OverLimit(..))).count(), 4, "{read}");
    }
}

#[test]
fn an_entry_that_is_cut_is_refused() {
    let watch = Watch { key: "k".into(), revision: 300, existed: true };
    let bytes = Transaction::new(vec![watch], calls("MSET a 1 b 2; DBSIZE")).encode(5, 6);
    assert_eq!(Transaction::decode(&bytes).map(|(read, time_ms)| read.encode(time_ms, 6)), Ok(bytes.clone()));
    assert!((0..bytes.len()).all(|end| Transaction::decode(&bytes[..end]).is_err()));
}

#[test]
fn an_entry_of_version_3_with_ifeq_stays_the_syntax_error_that_older_servers_saw() {
    let mut machine = after("SET k 1");
    let old = Transaction { guard: None, ..Transaction::new(Vec::new(), calls("SET k 2 IFEQ 1")) };
    machine.apply(1, Some(&old.encode(0, 0)));
    assert_eq!(machine.get(b"k"), Some(&"1".into()));
    assert!(machine.snapshot().starts_with(b"kvsnap\x03"));
    assert_eq!(run(&mut machine, 0, "SET k 2 IFEQ 1"), [Reply::OK]);
    assert!(machine.snapshot().starts_with(b"kvsnap\x04"));
    assert!(StateMachine::restore(&machine.snapshot()).is_ok_and(|restored| restored == machine));
}

#[test]
fn a_guard_comes_back_from_its_bytes() {
    let claim = Some(guard::Claim { duration_ms: 300, is_for_all_keys: true });
    let guard = Guard { revision: Some(1), count: None, replies: Some(u64::MAX), owner: 7, claim };
    let bytes = Transaction::new(Vec::new(), calls("GET a")).with_guard(guard.clone()).encode(5, 6);
    assert_eq!(Transaction::decode(&bytes).map(|(read, _)| read.guard().cloned()), Ok(Some(guard)));
    assert!((0..bytes.len()).all(|end| Transaction::decode(&bytes[..end]).is_err()));
}

#[test]
fn short_commands_cannot_make_a_transaction_take_much_memory() {
    let errors = |replies: Vec<Reply>| replies.iter().filter(|reply| matches!(reply, Reply::OverLimit(..))).count();
    let mut machine = after("");
    assert_eq!(errors(run(&mut machine, 0, "SETRANGE k 4194304 x; SETRANGE k 9223372036854775807 x")), 2);
    assert_eq!(errors(run(&mut machine, 0, &"DEL k; SETRANGE k 4000000 x; ".repeat(20))), 4);
    assert_eq!(errors(run(&mut after("SETRANGE k 4000000 x"), 0, &"GETRANGE k 1 -1; ".repeat(20))), 4);
}

#[test]
fn a_pattern_has_at_most_4_kib() {
    for command in ["KEYS", "SCAN 0 MATCH"] {
        for (length, is_refused) in [(4_096, false), (4_097, true)] {
            let replies = run(&mut after(""), 0, &format!("{command} {}", "a".repeat(length)));
            assert_eq!(matches!(replies[0], Reply::OverLimit(..)), is_refused, "{command}, {length} bytes");
        }
    }
}

#[test]
fn append_and_setrange_copy_at_most_4_gib_in_a_transaction() {
    let mut keys = Keyspace::default();
    // Copying that much would take seconds, so the transaction begins five bytes before its limit.
    let mut totals = Totals { copied_bytes: (4 << 30) - 5, ..Totals::since(&keys) };
    let mut context = Context { keys: &mut keys, name: "", clock_ms: 0, has_guard: true, totals: &mut totals };
    let calls = calls("APPEND k ab; SETRANGE k 2 c; APPEND other d; SETRANGE k 0 e; GET k");
    let replies: Vec<Reply> = calls.iter().map(|call| context.run(call)).collect();
    let error = Reply::over(LimitKind::TransactionWork, "ERR the transaction appends too often to large values");
    assert_eq!(replies, [Reply::Integer(2), Reply::Integer(3), error.clone(), error, Reply::bulk("abc")]);
}

#[test]
fn a_setback_explains_a_failed_commit_even_if_the_time_has_caught_up() {
    let is_unexplained = |script: &str, to_ms: u64, restores: bool| {
        let copy = |machine: &mut StateMachine, time_ms| {
            let entry = Draft::read_through_log(1, 1).encode(time_ms, 0);
            let Applied::Replies(replies) = machine.apply_entry(1, Some(&entry), drop) else {
                panic!("no transaction")
            };
            Draft::from_replies(replies, true).expect("a copy")
        };
        let (mut machine, mut attempts) = (after(""), Attempts::new(1));
        let mut draft = copy(&mut machine, 90_000);
        draft.run(calls(script).remove(0), &|_| true).expect("a reply");
        attempts.note_conflict(draft);
        machine.apply(2, Some(&Correction { from_ms: 90_000, to_ms }.encode()));
        if restores {
            machine = StateMachine::restore(&machine.snapshot()).expect("a snapshot");
        }
        attempts.has_lost_without_cause(&copy(&mut machine, 92_000))
    };
    assert!(!is_unexplained("SET k 1 PXAT 99000", 1_000, false));
    assert!(!is_unexplained("SET k 1 PXAT 99000", 1_000, true));
    assert!(is_unexplained("SET k 1 PXAT 99000", 91_000, false));
    assert!(is_unexplained("SET k 1 PX 9000", 1_000, false));
}
