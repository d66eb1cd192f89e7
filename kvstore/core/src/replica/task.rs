//! Clients' work that any server takes: transactions, and commands in sessions.

use std::sync::Arc;

use raft_core::{Input as CoreInput, NodeId, ProposalId, ReadId, ReadMode, RoleName};
use rand_chacha::rand_core::Rng;

use super::{Clock, Outcome, Output, Query, Replica};
use crate::bytes::Bytes;
use crate::command::{Command, Operation, Stamp};
use crate::limit_kind::LimitKind;
use crate::storage::Files;
use crate::transaction::{Reply, Transaction};

/// What a client asks for, through [`Replica::submit`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Task {
    /// An operation, with its place in a session if it has one.
    Command(Option<Stamp>, Operation),
    /// Redis commands.
    Transaction(Arc<Transaction>),
}

/// An output that only drivers which use [`Replica::submit`] get. They take it with [`Replica::take_notices`].
#[derive(Clone, Debug)]
pub enum Notice {
    /// A transaction has run.
    Replied {
        /// The id with which it was submitted.
        id: u64,
        /// A reply for each command. `None` if a watched key had changed.
        replies: Option<Vec<Reply>>,
    },
    /// Send a message to a peer's [`Replica::receive_forwarded`]. It may be lost, delayed, duplicated or overtaken.
    Send {
        /// The peer.
        to: NodeId,
        /// The message.
        message: Bytes,
    },
}

/// How a request or a task has ended.
#[derive(Clone, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub enum Completion {
    /// As in [`Notice::Replied`].
    Replied(Option<Vec<Reply>>),
    Other(Outcome),
}

/// A read that waits for the leader's confirmation.
#[derive(Clone, Debug)]
pub(super) enum Read {
    Query(Query),
    Transaction { trace: u64, transaction: Arc<Transaction> },
}

impl Task {
    pub(super) fn encode(self, time_ms: u64, trace: u64) -> Bytes {
        match self {
            Self::Command(stamp, operation) => Command { stamp, time_ms, trace, operation }.encode(),
            Self::Transaction(transaction) => transaction.encode(time_ms, trace),
        }
    }

    pub(super) fn decode(entry: &[u8]) -> Option<Self> {
        match Transaction::decode(entry) {
            Ok((transaction, _)) => Some(Self::Transaction(transaction.into())),
            Err(_) => Command::decode(entry).ok().map(|command| Self::Command(command.stamp, command.operation)),
        }
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// Takes a client's task, as [`step`](Self::step) takes a request. After [`forward_tasks`](Self::forward_tasks), a follower
    /// passes it on to the leader.
    ///
    /// A transaction that runs ends in [`Notice::Replied`]. Every other end is an [`Output::Answer`]. `id` must be below 2^60.
    /// `trace` is 0, or a number that no other task has.
    pub fn submit(&mut self, clock: Clock, id: u64, trace: u64, task: Task, outputs: &mut Vec<Output>) {
        if self.is_stopped {
            return;
        }
        self.set_clock(clock);
        match task {
            Task::Transaction(transaction) if !(transaction.writes() || self.is_paused() && self.outbox.is_some()) => {
                self.reads.insert(id, Read::Transaction { trace, transaction });
                self.step_all(clock.now, CoreInput::Read { id: ReadId(id), mode: ReadMode::ReadIndex }, outputs);
            }
            task => self.route(id, trace, task, outputs),
        }
    }

    /// The notices since the last call. A driver takes them after each [`flush`](Self::flush).
    pub fn take_notices(&mut self) -> Vec<Notice> {
        for notice in &mut self.notices {
            if let Notice::Replied { replies: Some(replies), .. } = notice {
                for reply in replies.iter_mut().filter(|reply| matches!(reply, Reply::OverLimit(..))) {
                    *reply = std::mem::replace(reply, Reply::Nil).into_public();
                }
            }
        }
        self.take_typed_notices()
    }

    /// Like [`take_notices`](Self::take_notices), but the error of a limit has its kind.
    #[doc(hidden)]
    pub fn take_typed_notices(&mut self) -> Vec<Notice> {
        std::mem::take(&mut self.notices)
    }

    /// The outcome of a request that may be repeated once `limit` allows it.
    pub(super) fn put_off(&mut self, limit: LimitKind, why: String) -> Outcome {
        self.reached.note(limit, &why);
        Outcome::Again(why)
    }

    /// The limits for which requests were put off since the last call.
    #[doc(hidden)]
    pub fn take_reached_limits(&mut self) -> crate::limit_kind::Tally {
        std::mem::take(&mut self.reached)
    }

    /// Gets a task into the log, here or through the leader.
    pub(super) fn route(&mut self, id: u64, trace: u64, task: Task, outputs: &mut Vec<Output>) {
        // The log must allow the task first.
        let leader = self.raft.leader().filter(|leader| *leader != self.raft.id() && self.log_allows(&task));
        match (&mut self.outbox, leader) {
            (Some(outbox), Some(leader)) if outbox.takes(&task) && check_sizes(&task).is_ok() => {
                outbox.push(self.clock.now, (leader, self.raft.term()), id, trace, task);
            }
            _ => self.hold_proposal(id, trace, task, outputs),
        }
    }

    /// Whether all members know forwarding, and this kind of task.
    fn log_allows(&self, task: &Task) -> bool {
        match task {
            Task::Transaction(transaction) if transaction.guard().is_some() => self.machine.has_scripts(),
            _ => self.machine.has_transactions(),
        }
    }

    /// Adds a task to the next proposals, or refuses it. A task waits first if a script has claimed one of its keys.
    pub(super) fn hold_proposal(&mut self, id: u64, trace: u64, task: Task, outputs: &mut Vec<Output>) {
        if let Some(task) = self.pass_claims(id, trace, task) {
            self.add_proposal(id, trace, task, outputs);
        }
    }

    pub(super) fn add_proposal(&mut self, id: u64, trace: u64, task: Task, outputs: &mut Vec<Output>) {
        if let Err(outcome) = self.admit(id, &task) {
            return self.end(id, Completion::Other(outcome), outputs);
        }
        self.claims.note_proposed(self.clock.now, &task);
        let entry = task.encode(self.clock.wall_ms, trace);
        self.proposed_bytes += entry.len();
        self.proposals.push((ProposalId(id), entry));
    }

    /// Only a full disk makes [`Outcome::Refused`] of a task with valid sizes. The client's server relies on that.
    fn admit(&mut self, id: u64, task: &Task) -> Result<(), Outcome> {
        check_sizes(task)?;
        let bytes = self.check_room(task)?;
        self.admit_by_kind(id, task)?;
        if let Some(space) = &mut self.space {
            space.begin(id, bytes);
        }
        Ok(())
    }

    fn admit_by_kind(&mut self, id: u64, task: &Task) -> Result<(), Outcome> {
        match task {
            Task::Command(stamp, operation) => self.count_answer(id, *stamp, operation),
            Task::Transaction(_) if self.raft.role() != RoleName::Leader => {
                Err(Outcome::NotLeader { leader: self.raft.leader() })
            }
            Task::Transaction(_) if !self.log_allows(task) => {
                Err(Outcome::Again("the leader has not applied the entry that allows this command".to_owned()))
            }
            Task::Transaction(transaction) => {
                self.check_time()?;
                self.under_way.begin_transaction(id, transaction);
                Ok(())
            }
        }
    }

    /// Tells the driver how request `id` has ended, or the follower that forwarded it.
    pub(super) fn end(&mut self, id: u64, completion: Completion, outputs: &mut Vec<Output>) {
        match (self.inbox.take_origin(id), completion) {
            (Some(origin), completion) => self.answer_follower(origin, completion),
            (None, Completion::Replied(replies)) => self.notices.push(Notice::Replied { id, replies }),
            (None, Completion::Other(outcome)) => outputs.push(Output::Answer { id, outcome }),
        }
    }
}

fn check_sizes(task: &Task) -> Result<(), Outcome> {
    match task {
        Task::Command(_, operation) => operation.check_sizes().map_err(|problem| Outcome::Refused(problem.to_string())),
        // Each call is checked when it is made.
        Task::Transaction(_) => Ok(()),
    }
}
