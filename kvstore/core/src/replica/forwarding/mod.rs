//! A follower passes its clients' writes on to the leader.
//!
//! The follower numbers its tasks, and sends each for one term. The leader of that term takes them once and in order. So the
//! follower may send a task again if a message was lost.
//!
//! The leader sends the result back. The follower also looks for the task's entry while it applies the log. If an entry of a
//! later term comes first, the task can never be committed, since terms do not fall along a log. So the follower learns the
//! result even if the leader dies.

mod inbox;
mod message;
mod outbox;

use std::time::Duration;

use raft_core::{Input as CoreInput, NodeId, ReadId, ReadMode, RoleName};
use rand_chacha::rand_core::Rng;

pub(super) use self::inbox::Inbox;
use self::message::{Message, Ticket};
pub(super) use self::outbox::Outbox;
use super::{Clock, Completion, HEARTBEAT, Notice, Outcome, Output, Replica, Task, reports};
use crate::command::Command;
use crate::storage::Files;

impl<F: Files, R: Rng> Replica<F, R> {
    /// Has this server forward [submitted](Self::submit) tasks while it follows.
    ///
    /// `run` is a random number, another one at each start. A task without a result is sent again after `resend`, or
    /// later if it is large. It ends with [`Outcome::Unknown`] after `timeout`.
    pub fn forward_tasks(&mut self, run: u64, resend: Duration, timeout: Duration) {
        self.outbox = Some(Outbox::new(run, resend.as_nanos() as u64, timeout.as_nanos() as u64));
    }

    /// Limits [`forward_tasks`](Self::forward_tasks) to reads that need the log, for its time or for a key that is due.
    #[doc(hidden)]
    pub fn forward_only_reads(&mut self) {
        if let Some(outbox) = &mut self.outbox {
            outbox.takes_writes = false;
        }
    }

    /// Takes the message of a peer's [`Notice::Send`] or [`report_for`](Self::report_for). The driver vouches for `from`.
    pub fn receive_forwarded(&mut self, clock: Clock, from: NodeId, message: &[u8], outputs: &mut Vec<Output>) {
        if self.is_stopped {
            return;
        }
        self.set_clock(clock);
        if message.first() == Some(&reports::TAG) {
            let problem = self.receive_report(from, message).err();
            return outputs
                .extend(problem.map(|problem| Output::Refused { from: Some(from), reason: problem.to_string() }));
        }
        match Message::decode(message) {
            // A task of another term gets no refusal: this server may have taken a copy of it in that term.
            Ok(Message::Task { term, .. }) if term != self.raft.term() || self.raft.role() != RoleName::Leader => {}
            Ok(Message::Task { ticket, term, oldest_open, entry }) => {
                let Some(id) = self.inbox.accept(from, ticket, term, oldest_open) else { return };
                match Task::decode(entry) {
                    Some(task) => self.hold_proposal(id, Command::trace_of(entry), task, outputs),
                    None => self.end(id, Completion::Other(Outcome::Refused("not a command".to_owned())), outputs),
                }
            }
            Ok(Message::Result { ticket, completion }) => {
                if let Some(id) = self.outbox.as_mut().and_then(|outbox| outbox.end(ticket)) {
                    self.end(id, completion, outputs);
                }
            }
            Err(problem) => outputs.push(Output::Refused { from: Some(from), reason: problem.to_string() }),
        }
    }

    pub(super) fn answer_follower(&mut self, (to, ticket): (NodeId, Ticket), completion: Completion) {
        match (Message::Result { ticket, completion }).encode() {
            Some(message) => self.notices.push(Notice::Send { to, message }),
            // The follower takes the result from its own log. A read sends a heartbeat, which tells it the commit index.
            None => self.inputs.push_back(CoreInput::Read { id: ReadId(HEARTBEAT), mode: ReadMode::ReadIndex }),
        }
    }

    /// Sends the tasks that are due, and reports those that have ended. [`flush`](Self::flush) calls this.
    pub(super) fn flush_outbox(&mut self, outputs: &mut Vec<Output>) {
        let Some(outbox) = self.outbox.as_mut().filter(|outbox| !outbox.is_idle()) else { return };
        for (id, completion) in outbox.flush(self.clock.now, &mut self.notices) {
            self.end(id, completion, outputs);
        }
    }
}
