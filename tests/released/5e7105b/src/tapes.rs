//! Tapes that users have stored.

use std::collections::BTreeMap;

use sim::tape::{CLEAN, Decisions, Jitter, Key, Message, Otherwise, Request, VERSION, label};
use sim::{NodeId, RunReport, Subject, Tape, TapeError, World};

use crate::plans;
use crate::raft::{Server, Settings};
use crate::sequencer::Sequencer;

/// One decision of every kind, as tapes name them.
const DECISIONS: [&str; 13] = [
    "timer n2 #1",
    "latency n1->n3 AppendEntries #17",
    "again n5->n1 RequestVote #2",
    "stale n2->n1 AppendEntriesReply #1",
    "loss n1->n2 PreVote #1",
    "asks c1 #1",
    "target c2 #3",
    "command c2 #9",
    "request c2 #9/2",
    "answer c2 #9",
    "disk n1 #4",
    "crash n3 #2",
    "damage n3 #1",
];

/// A tape with one decision of every kind. Its seed decides the rest.
pub(crate) fn tape() -> Tape<Settings> {
    let value = |key: &Key| match key {
        Key::Timer { node: _, number: _ } => 150_000_000,
        Key::Latency(Message { from: _, to: _, kind: _, number: _ }) => 2_000_000,
        Key::Again(_) | Key::Stale(_) => 30_000_000,
        Key::Loss(_) | Key::Target(_) => 1,
        Key::Asks(Request { client: _, number: _, attempt: _ }) => 400_000_000,
        Key::Command(_) | Key::Request(_) | Key::Answer(_) => 1_000,
        Key::Disk { .. } => 500_000,
        Key::Crash { .. } | Key::Damage { .. } => 0,
    };
    let keys = DECISIONS.map(|words| Key::parse(words, Server::MESSAGE_KINDS).expect(words));
    let values: BTreeMap<Key, u64> = keys.iter().map(|key| (*key, value(key))).collect();
    let mut plan = plans::plan();
    plan.faults.truncate(8);
    Tape {
        scenario: "stored".to_owned(),
        seed: 0x2a,
        expects: CLEAN.to_owned(),
        plan,
        decisions: Decisions { otherwise: Otherwise::Seed, jitter: Jitter::Seed, values },
    }
}

#[test]
fn decisions_keep_their_names() {
    for words in DECISIONS {
        let key = Key::parse(words, Server::MESSAGE_KINDS).expect(words);
        assert_eq!(key.in_words(Server::MESSAGE_KINDS), words);
    }
    let request = Request { client: 1, number: 8, attempt: 1 };
    assert_eq!(request.to_string(), "c2 #9/2");
}

/// Commit 5e7105b wrote `tape.json`.
#[test]
fn a_stored_tape_is_read_whole_and_plays() {
    let stored = include_str!("../stored/tape.json");
    assert_eq!(label(stored).expect("a tape").subject, Server::NAME);
    let read = Tape::read::<Server>(stored).expect("a tape");
    assert_eq!(read, tape());
    let report: RunReport = sim::run_tape::<Server>(&read).expect("a plan that makes sense");
    assert_eq!((report.failure, report.seed), (None, 0x2a));
    assert!(report.totals.commits > 0);
    let again = Tape::read::<Server>(&read.write::<Server>()).expect("a tape");
    assert_eq!(again, read);
}

/// Commit 5e7105b wrote `failing.json`: a shrunk run of the sequencer with the bug. It must still fail with the
/// signature that it expects, so the texts of violations must not change.
#[test]
fn a_stored_failure_still_fails() {
    let stored = include_str!("../stored/failing.json");
    let tape = Tape::read::<Sequencer<true>>(stored).expect("a tape");
    assert_eq!(tape.decisions.otherwise, Otherwise::Nothing);
    let (world, report) = sim::record_tape::<Sequencer<true>>(&tape).expect("a plan that makes sense");
    assert_eq!(report.failure.map(|failure| failure.signature), Some(tape.expects.clone()));
    assert_eq!(world.records().last().map(|record| record.event), Some(world.events()));
}

#[test]
fn a_run_can_be_spelled_out() {
    let spelled_out = sim::spell_out::<Server>(&tape()).expect("a plan that makes sense");
    match spelled_out.decisions.otherwise {
        Otherwise::Nothing => {}
        Otherwise::Seed | Otherwise::Benign => panic!("something is left to chance"),
    }
    match spelled_out.decisions.jitter {
        Jitter::Seed => {}
        Jitter::Least => panic!("a healed phase needs the seed's"),
    }
    assert!(spelled_out.decisions.values.len() > DECISIONS.len());
}

#[test]
fn worlds_run_by_decisions_too() {
    let Tape { plan, seed, decisions, .. } = tape();
    let mut world = World::<Server>::taped(plan, seed, decisions.into()).expect("a plan that makes sense");
    world.run();
    assert_eq!(world.trace_hash(), sim::run_tape::<Server>(&tape()).expect("a plan").trace_hash);
    assert!(world.node(NodeId(0)).is_some());
}

#[test]
fn what_is_no_tape_is_refused_in_a_line() {
    let newer = include_str!("../stored/tape.json").replace("\"version\": 1", "\"version\": 1000");
    let error: TapeError = Tape::read::<Server>(&newer).expect_err("nobody knows this version");
    assert!(error.to_string().starts_with("tape: ") && error.to_string().lines().count() == 1);
    assert!(VERSION >= 1);
}
