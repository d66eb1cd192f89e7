//! Converts the numbers of a server to those of its shadow, and back.

use std::sync::Arc;

use raft_core::{
    AppendOutcome, Effect, Entries, Entry, Input, LogIndex, LogPosition, Message, Persist, ProposalOutcome,
    ReadOutcome, Restored, Round, Snapshot, SnapshotWrite, Term,
};

use crate::kv::Command;

/// What is added to each kind of number. A term, a round or a match index of 0 means "none", and stays 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shift {
    pub(super) terms: i64,
    pub(super) indexes: i64,
    /// For the rounds of other leaders. A core counts its own rounds from 0, whatever it starts with.
    pub(super) rounds: i64,
    pub(super) writes: i64,
}

impl Shift {
    /// The shift in the other direction.
    pub(super) fn back(self) -> Self {
        Self { terms: -self.terms, indexes: -self.indexes, rounds: -self.rounds, writes: -self.writes }
    }

    pub(super) fn restored(self, restored: &mut Restored<Command>) {
        let Restored { term_and_vote, snapshot, base, entries, staged } = restored;
        self.term(&mut term_and_vote.term);
        self.position(base);
        entries.iter_mut().for_each(|entry| self.term(&mut entry.term));
        snapshot.iter_mut().for_each(|snapshot| self.snapshot(snapshot));
        staged.iter_mut().for_each(|(snapshot, _)| self.snapshot(snapshot));
    }

    pub(super) fn input(self, input: &mut Input<Command>) {
        match input {
            Input::Receive { message, .. } => {
                self.message(message);
                match message {
                    Message::AppendEntries(append) => self.round(&mut append.round),
                    Message::InstallSnapshot(chunk) => self.round(&mut chunk.round),
                    _ => {}
                }
            }
            Input::Persisted { sequence } => add_unless_zero(&mut sequence.0, self.writes),
            Input::SnapshotTaken { last_index, .. } => self.index(last_index),
            Input::SnapshotChunkLoaded { snapshot, .. } => self.position(&mut snapshot.last),
            _ => {}
        }
    }

    pub(super) fn effect(self, effect: &mut Effect<Command>) {
        match effect {
            Effect::Send { message, .. } => {
                self.message(message);
                match message {
                    Message::AppendEntriesReply(reply) => self.round(&mut reply.round),
                    Message::InstallSnapshotReply(reply) => self.round(&mut reply.round),
                    _ => {}
                }
            }
            Effect::Persist(write) => self.write(write),
            Effect::Apply { first, last } => {
                self.index(first);
                self.index(last);
            }
            Effect::RestoreSnapshot(snapshot) => self.snapshot(snapshot),
            Effect::LoadSnapshotChunk { snapshot, .. } => self.position(&mut snapshot.last),
            Effect::ProposalOutcome { outcome: ProposalOutcome::Committed { index, term }, .. } => {
                self.index(index);
                self.term(term);
            }
            Effect::ReadOutcome { outcome: ReadOutcome::Ready { index }, .. }
            | Effect::MembershipChanged { index, .. }
            | Effect::FollowerLostLog { acknowledged: index, .. } => self.index(index),
            Effect::RoleChanged { term, .. } => self.term(term),
            Effect::ProposalOutcome { .. }
            | Effect::ReadOutcome { .. }
            | Effect::TransferOutcome { .. }
            | Effect::Fatal(_) => {}
        }
    }

    fn message(self, message: &mut Message<Command>) {
        let term = match message {
            Message::PreVote(request) => {
                self.position(&mut request.last);
                &mut request.term
            }
            Message::RequestVote(request) => {
                self.position(&mut request.last);
                &mut request.term
            }
            Message::AppendEntries(append) => {
                self.position(&mut append.prev);
                self.entries(&mut append.entries);
                self.index(&mut append.leader_commit);
                &mut append.term
            }
            Message::AppendEntriesReply(reply) => {
                self.outcome(&mut reply.outcome);
                &mut reply.term
            }
            Message::InstallSnapshot(chunk) => {
                self.snapshot(&mut chunk.snapshot);
                &mut chunk.term
            }
            Message::InstallSnapshotReply(reply) => {
                self.position(&mut reply.snapshot.last);
                &mut reply.term
            }
            Message::ReadIndexReply(reply) => {
                self.index(&mut reply.index);
                &mut reply.term
            }
            Message::LogLost(notice) => {
                self.index(&mut notice.acknowledged);
                &mut notice.term
            }
            Message::PreVoteReply(reply) => &mut reply.term,
            Message::RequestVoteReply(reply) => &mut reply.term,
            Message::TimeoutNow(request) => &mut request.term,
            Message::ReadIndex(request) => &mut request.term,
        };
        self.term(term);
    }

    fn outcome(self, outcome: &mut AppendOutcome) {
        match outcome {
            AppendOutcome::Accepted { match_index } => add_unless_zero(&mut match_index.0, self.indexes),
            AppendOutcome::Conflict { prev_index, hint, .. } => {
                self.index(prev_index);
                self.position(hint);
            }
            AppendOutcome::Heard | AppendOutcome::StaleTerm => {}
        }
    }

    fn write(self, write: &mut Persist<Command>) {
        add_unless_zero(&mut write.sequence.0, self.writes);
        if let Some(term_and_vote) = &mut write.term_and_vote {
            self.term(&mut term_and_vote.term);
        }
        if let Some(log) = &mut write.log {
            self.index(&mut log.first);
            self.entries(&mut log.entries);
        }
        match write.snapshot.as_deref_mut() {
            Some(SnapshotWrite::Taken { snapshot, base }) => {
                self.snapshot(snapshot);
                self.position(base);
            }
            Some(SnapshotWrite::Chunk { snapshot, .. }) => self.snapshot(snapshot),
            None => {}
        }
    }

    fn entries(self, entries: &mut Entries<Command>) {
        let shifted = |mut entry: Entry<Command>| {
            self.term(&mut entry.term);
            entry
        };
        if !entries.is_empty() {
            *entries = entries.iter().cloned().map(shifted).collect();
        }
    }

    fn snapshot(self, snapshot: &mut Arc<Snapshot>) {
        self.position(&mut Arc::make_mut(snapshot).last);
    }

    fn position(self, position: &mut LogPosition) {
        self.index(&mut position.index);
        self.term(&mut position.term);
    }

    fn index(self, index: &mut LogIndex) {
        index.0 = index.0.saturating_add_signed(self.indexes);
    }

    fn term(self, term: &mut Term) {
        add_unless_zero(&mut term.0, self.terms);
    }

    fn round(self, round: &mut Round) {
        add_unless_zero(&mut round.0, self.rounds);
    }
}

fn add_unless_zero(number: &mut u64, shift: i64) {
    if *number != 0 {
        *number = number.saturating_add_signed(shift);
    }
}
