//! Applies committed entries. One that takes long is applied to a copy of the state on another thread, so that
//! heartbeats go on. Later entries and the ends of requests wait for it, in their order.

use std::collections::VecDeque;

use raft_core::{Entry, LogIndex, Payload, ProposalId, ProposalOutcome, ReadOutcome};
use rand_chacha::rand_core::Rng;

use super::Clock;
use super::{Completion, Outcome, Output, Replica};
use crate::bytes::Bytes;
use crate::lineage::Lineage;
use crate::machine::{Applied, StateMachine};
use crate::storage::Files;

/// If the entries that wait have more bytes, they are applied at once. So a slow server slows its leader down.
const MAX_WAITING_BYTES: u64 = 64 << 20;

/// What the core has asked for, and needs the state machine.
#[derive(Clone, Debug)]
pub(super) enum Step {
    Apply(LogIndex, Entry<Bytes>),
    EndProposal(ProposalId, ProposalOutcome),
    EndRead(u64, ReadOutcome),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Applying {
    /// True if the driver takes long entries.
    is_beside: bool,
    /// Empty, or a long entry and all that has come after it.
    waiting: VecDeque<Step>,
    waiting_bytes: u64,
}

impl Applying {
    pub(super) fn is_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }
}

/// An entry that takes long, with a copy of the state before it.
#[doc(hidden)]
pub struct LongEntry {
    index: LogIndex,
    entry: Entry<Bytes>,
    machine: StateMachine,
}

/// The state after a [`LongEntry`], and the result of that entry.
#[doc(hidden)]
pub struct AppliedEntry(LongEntry, Applied);

impl LongEntry {
    #[doc(hidden)]
    pub fn apply(mut self) -> AppliedEntry {
        let applied = self.machine.apply_entry(self.index.0, command_of(&self.entry), drop);
        AppliedEntry(self, applied)
    }
}

fn command_of(entry: &Entry<Bytes>) -> Option<&[u8]> {
    match &entry.payload {
        Payload::Command(command) => Some(command),
        Payload::Noop | Payload::Membership(_) => None,
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// The last entry that the state machine has. The core may have handed out more.
    pub fn applied(&self) -> LogIndex {
        self.applied
    }

    /// That of the entries which the state machine has.
    #[doc(hidden)]
    pub fn applied_lineage(&self) -> Lineage {
        self.machine.lineage.up_to(self.applied.0)
    }

    /// From now on, the driver must ask for the [`long_entry`](Self::long_entry) after each flush.
    #[doc(hidden)]
    pub fn apply_long_entries_beside(&mut self) {
        self.applying.is_beside = true;
    }

    /// The entry that all else waits for, if any. Give its result to [`end_long_entry`](Self::end_long_entry).
    #[doc(hidden)]
    pub fn long_entry(&self) -> Option<LongEntry> {
        let Some(Step::Apply(index, entry)) = self.applying.waiting.front() else { return None };
        Some(LongEntry { index: *index, entry: entry.clone(), machine: self.machine.clone() })
    }

    #[doc(hidden)]
    pub fn end_long_entry(&mut self, clock: Clock, done: AppliedEntry, outputs: &mut Vec<Output>) {
        // It may have been applied here meanwhile.
        if self.is_stopped || done.0.index != self.applied.next() {
            return (self.discard)(Box::new(done));
        }
        self.set_clock(clock);
        let AppliedEntry(LongEntry { index, entry, machine }, applied) = done;
        (self.discard)(Box::new(std::mem::replace(&mut self.machine, machine)));
        self.note_applied(index, &entry, applied);
        let mut later = std::mem::take(&mut self.applying.waiting);
        later.pop_front();
        self.resume(later, outputs);
        self.forget_results();
    }

    pub(super) fn apply(&mut self, first: LogIndex, last: LogIndex, outputs: &mut Vec<Output>) {
        if !self.applying.is_waiting() {
            self.results.begin_at(first);
        }
        for index in (first.0..=last.0).map(LogIndex) {
            let entry = self.raft.log().slice(index..=index)[0].clone();
            self.take_step(Step::Apply(index, entry), outputs);
        }
        if self.applying.waiting_bytes > MAX_WAITING_BYTES {
            self.apply_all_now(outputs);
        }
        self.take_snapshot_if_due(outputs);
    }

    /// Takes all steps that wait on this thread, however long that takes.
    pub(super) fn apply_all_now(&mut self, outputs: &mut Vec<Output>) {
        let (is_beside, waiting) =
            (std::mem::take(&mut self.applying.is_beside), std::mem::take(&mut self.applying.waiting));
        self.resume(waiting, outputs);
        self.applying.is_beside = is_beside;
    }

    fn resume(&mut self, steps: VecDeque<Step>, outputs: &mut Vec<Output>) {
        self.applying.waiting_bytes = 0;
        steps.into_iter().for_each(|step| self.take_step(step, outputs));
    }

    /// Takes a step now, or lets it wait.
    #[inline]
    pub(super) fn take_step(&mut self, step: Step, outputs: &mut Vec<Output>) {
        let Applying { is_beside, waiting, waiting_bytes } = &mut self.applying;
        let is_long = |machine: &StateMachine, entry| command_of(entry).is_some_and(|it| machine.takes_long(it));
        match step {
            Step::Apply(_, ref entry) if *is_beside && (!waiting.is_empty() || is_long(&self.machine, entry)) => {
                *waiting_bytes += entry.size_bytes();
                waiting.push_back(step);
            }
            _ if !waiting.is_empty() => waiting.push_back(step),
            Step::Apply(index, entry) => {
                let applied =
                    self.machine.apply_entry(index.0, command_of(&entry), |keys| (self.discard)(Box::new(keys)));
                self.note_applied(index, &entry, applied);
            }
            Step::EndProposal(id, outcome) => self.end_proposal(id, outcome, outputs),
            Step::EndRead(id, outcome) => self.end_read(id, outcome, outputs),
        }
    }

    fn note_applied(&mut self, index: LogIndex, entry: &Entry<Bytes>, applied: Applied) {
        if let Payload::Membership(members) = &entry.payload {
            self.applied_members.push((index, members.clone()));
        }
        let command = command_of(entry);
        self.applied_bytes += 16 + command.map_or(0, |command| command.len() as u64);
        let completion = match applied {
            Applied::Answer(answer) => Completion::Other(Outcome::Done { answer, index }),
            Applied::Replies(replies) => Completion::Replied(replies),
        };
        if let Some(outbox) = &mut self.outbox {
            outbox.note_applied(entry.term, command, &completion);
        }
        self.results.push(entry.term, completion);
        self.machine.lineage.push(index.0, entry);
        self.applied = index;
    }

    /// Large values must not stay in the results until the next command.
    pub(super) fn forget_results(&mut self) {
        if !self.applying.is_waiting() {
            self.results.clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_cluster::Cluster;

    /// A command with too many keys for the replica's thread.
    fn long(name: &str) -> String {
        (0..10_000).fold(name.to_owned(), |line, key| format!("{line} {key} {key}"))
    }

    fn start() -> Cluster {
        let mut cluster = Cluster::start(&[0, 0, 0], false);
        cluster.make_leader(0);
        cluster.servers.iter_mut().for_each(|server| server.replica.apply_long_entries_beside());
        cluster
    }

    #[test]
    fn a_leader_stays_during_a_long_entry_and_later_requests_wait_for_it() {
        let mut cluster = start();
        let term = cluster.servers[0].replica.raft().term();
        for line in ["SET a 1", &long("MSET"), "GET 7", "APPEND 7 x", &long("DEL"), "DBSIZE"] {
            cluster.submit(line);
            cluster.pass_ms(1_000);
        }
        assert_eq!((cluster.answers.join(" "), cluster.servers[0].replica.raft().term()), ("OK".to_owned(), term));
        for place in [0, 0, 1, 1, 2, 2] {
            let done = cluster.servers[place].replica.long_entry().expect("a long entry").apply();
            cluster.end_long_entry(place, done);
        }
        assert_eq!(cluster.answers.join(" "), "OK OK 7 2 10000 1");
        let [leader, others @ ..] = &cluster.servers[..] else { unreachable!() };
        assert!(others.iter().all(|other| other.replica.machine() == leader.replica.machine()));
    }

    #[test]
    fn the_result_of_an_entry_that_was_applied_meanwhile_is_dropped() {
        let mut cluster = start();
        cluster.submit(&long("MSET"));
        cluster.pass_ms(100);
        let late = cluster.servers[0].replica.long_entry().expect("a long entry");
        cluster.servers[0].replica.apply_all_now(&mut Vec::new());
        cluster.submit("DEL 7");
        cluster.pass_ms(100);
        cluster.end_long_entry(0, late.apply());
        assert_eq!(cluster.servers[0].replica.machine().len(), 9_999);
    }
}
