//! The checkers of logs, disks and state machines.

use sim::checkers::applied::{self, Applied};
use sim::checkers::decided::Decided;
use sim::checkers::durability::Durability;
use sim::checkers::leader_completeness::LeaderCompleteness;
use sim::checkers::log_matching::{self, LogMatching};
use sim::checkers::progress_order::{Acknowledgements, ProgressOrder};
use sim::checkers::same_state::SameState;
use sim::checkers::state_machine_safety::StateMachineSafety;
use sim::checkers::{commit_rule, leader_append_only, promises, snapshots};
use sim::{AppliedDigest, Disk, LogEntry, Promise, TermAndVote};

use super::{N1, N2, N3, log, of_three, refuses, set};

/// A disk in term 1 with a log.
#[derive(Clone, Debug, Default)]
struct Paper(Vec<LogEntry>);

impl Disk for Paper {
    type Write = Vec<LogEntry>;

    fn write(&mut self, write: &Vec<LogEntry>) {
        self.0.clone_from(write);
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        Some(TermAndVote { term: 1, voted_for: Some(N1) })
    }

    fn last_index(&self) -> u64 {
        self.0.len() as u64
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.0.get(index as usize - 1).copied()
    }
}

#[test]
fn logs_that_share_an_entry_are_the_same_up_to_it() {
    let entries = log(&[1, 1]);
    let mut logs = LogMatching::default();
    assert!(logs.appended(N1, 1, entries[0], 0).expect("the first"));
    assert!(!logs.appended(N2, 1, entries[0], 0).expect("the same"));
    refuses("log_matching", logs.appended(N2, 1, LogEntry { term: 1, digest: 7 }, 0));
    logs.forget(1, 1);
    assert!(logs.appended(N2, 1, LogEntry { term: 1, digest: 7 }, 0).expect("no log has another"));
    log_matching::unchanged(N1, 1, entries[0], Some(entries[0])).expect("it is there still");
    refuses("log_matching", log_matching::unchanged(N1, 1, entries[0], None));
    assert_eq!(log_matching::present(N1, 2, 2, Some(entries[1])).expect("it is there"), entries[1]);
    refuses("log_matching", log_matching::present(N1, 2, 2, None));
}

#[test]
fn leaders_append_only_commit_their_own_and_have_everything() {
    leader_append_only::log_changed(N1, 1, 5, 6).expect("it appends");
    refuses("leader_append_only", leader_append_only::log_changed(N1, 1, 5, 5));
    commit_rule::leader_committed(N1, 2, 7, 2).expect("its own term");
    refuses("commit_rule", commit_rule::leader_committed(N1, 2, 7, 1));

    let entries = log(&[1]);
    let mut logs = LogMatching::default();
    logs.appended(N1, 1, entries[0], 0).expect("the first");
    let mut checker = LeaderCompleteness::default();
    checker.committed(1, 1, entries[0], &logs).expect("there is no leader of a later term");
    checker.elected(N2, 2, &entries, &entries).expect("it has the entry");
    refuses("leader_completeness", checker.elected(N3, 3, &[], &entries));
}

#[test]
fn state_machines_are_given_one_log() {
    let entries = log(&[1, 1]);
    let mut committed = StateMachineSafety::default();
    assert!(committed.committed(N1, 1, entries[0]).expect("the first"));
    refuses("state_machine_safety", committed.committed(N2, 1, entries[1]));
    refuses("state_machine_safety", StateMachineSafety::kept(N1, 2, 1));
    refuses("state_machine_safety", StateMachineSafety::indexes(N1, 2, 1, 3));
    assert_eq!((committed.log(), committed.commands(), committed.known(0, &entries)), (&entries[..1], 1, 1));

    let mut given = Applied::default();
    given.committed(entries[0]);
    let mut digest = AppliedDigest::default();
    refuses("applied", given.given(N1, 1, digest));
    digest.give(entries[0].digest);
    given.given(N1, 1, digest).expect("the committed log");
    applied::durable(N1, 1, 1).expect("its disk has it");
    refuses("applied", applied::durable(N1, 2, 1));

    let mut states = SameState::default();
    states.shown(N1, 1, 77).expect("the first");
    refuses("same_state", states.shown(N2, 1, 78));
}

#[test]
fn what_is_committed_or_promised_is_on_disks() {
    let entries = log(&[1]);
    let mut committed = StateMachineSafety::default();
    committed.committed(N1, 1, entries[0]).expect("the first");
    let mut disks = vec![Paper(entries.clone()), Paper(entries.clone()), Paper::default()];
    let mut checker = Durability::new(3);
    checker.committed(1, &[of_three()], &disks, &committed).expect("two of three");
    disks[1] = Paper::default();
    refuses("durability", checker.clone().disk_changed(N2, 1, &disks[1], &committed));
    refuses("durability", checker.disk_gone(N2, &disks[1], &[of_three()], &committed));

    let promise = Promise::Log { term: 1, index: 1 };
    promises::made(N1, promise, Some(entries[0]), 1, &disks[0]).expect("its disk has the entry");
    refuses("promises", promises::made(N2, promise, Some(entries[0]), 1, &disks[1]));
    refuses("promises", promises::made(N1, Promise::Vote { term: 1, candidate: N2 }, None, 1, &disks[0]));
}

#[test]
fn leaders_know_what_followers_have_said() {
    let mut said = Acknowledgements::default();
    said.made(1, 5);
    said.back(N1, 1, N2, 5).expect("it has said so");
    refuses("progress_order", said.back(N1, 1, N2, 6));
    let mut checker = ProgressOrder::default();
    checker.observed(N1, 1, N2, 5, 6).expect("in order");
    refuses("progress_order", checker.clone().observed(N1, 1, N2, 4, 6));
    refuses("progress_order", checker.clone().observed(N1, 1, N2, 6, 6));
    checker.dismissed_all_but(set(&[N3]));
    checker.observed(N1, 1, N2, 0, 1).expect("it begins anew");
    checker.configured(of_three());
}

#[test]
fn snapshots_stand_for_the_committed_log() {
    let committed = log(&[1, 2]);
    snapshots::installed(N1, 2, Some(2), &committed).expect("the committed log");
    refuses("snapshots", snapshots::installed(N1, 2, Some(1), &committed));
    refuses("snapshots", snapshots::installed(N1, 3, None, &committed));
    refuses("snapshots", snapshots::replaced(N1, 2, 1));
    refuses("snapshots", snapshots::followed(N1, 2, 4, 2));
    refuses("snapshots", snapshots::applied(N1, 2, 1));
    refuses("snapshots", snapshots::on_disk(N1, 2, 1, 5, 0));
    refuses("snapshots", snapshots::restarted(N1, 2, 1));
}

#[test]
fn decisions_are_one_sequence() {
    let mut checker = Decided::default();
    checker.asked(7);
    assert_eq!(checker.shows(N1, 1, [7].into_iter()).expect("a client asked for it"), [(7, N1)]);
    refuses("decided", checker.clone().shows(N2, 1, [LogEntry::NO_COMMAND].into_iter()));
    refuses("decided", checker.clone().shows(N1, 2, [8].into_iter()));
    assert_eq!(checker.shown(N1), 1);
    checker.started(N1);
    assert_eq!(checker.shown(N1), 0);
}
