//! The follower's side: the tasks that wait for their result.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::{NodeId, Term, Time};

use super::message::{Message, Ticket};
use crate::bytes::Bytes;
use crate::command::Command;
use crate::limits::Limit;
use crate::replica::{Completion, Notice, Outcome, Task};
use crate::transaction::Call;

/// Further tasks wait while those on their way have this many bytes. So they cannot fill the queue to the leader.
const WINDOW_BYTES: Limit = Limit::new("limit_of_forwarded_bytes", 4 << 20, 1);
/// A task counts with at least this many bytes, because that queue also limits the number of messages.
const LEAST_BYTES: usize = 4 << 10;
/// Tasks are sent again after one pause, and one more for each of these bytes on their way. On a slow link, copies of a
/// large task would otherwise hold up all other messages.
const BYTES_PER_PAUSE: usize = 128 << 10;

#[derive(Clone, Debug)]
pub(in crate::replica) struct Outbox {
    /// Otherwise it takes only reads that need the log.
    pub(super) takes_writes: bool,
    run: u64,
    resend_ns: u64,
    timeout_ns: u64,
    /// By number, which is also the order of their terms and deadlines.
    open: BTreeMap<u64, Open>,
    /// The trace and the number of each open task.
    traces: BTreeSet<(u64, u64)>,
    next_number: u64,
    /// The leader and term of the latest task, and the first number in that term. Tasks of earlier terms are no longer sent.
    leadership: Option<(NodeId, Term)>,
    first_of_term: u64,
    /// The next number to send, and the bytes of this term's open tasks before it.
    unsent: u64,
    sent_bytes: usize,
    /// When the open tasks are sent again, unless one ends before.
    resend_at: Option<Time>,
    /// The requests that have ended since the last flush.
    ended: Vec<(u64, Completion)>,
}

#[derive(Clone, Debug)]
struct Open {
    id: u64,
    term: Term,
    trace: u64,
    entry: Bytes,
    deadline: Time,
}

impl Open {
    fn window_bytes(&self) -> usize {
        self.entry.len().max(LEAST_BYTES)
    }
}

impl Outbox {
    pub(super) fn new(run: u64, resend_ns: u64, timeout_ns: u64) -> Self {
        Self {
            takes_writes: true,
            run,
            resend_ns,
            timeout_ns,
            open: BTreeMap::new(),
            traces: BTreeSet::new(),
            next_number: 0,
            leadership: None,
            first_of_term: 0,
            unsent: 0,
            sent_bytes: 0,
            resend_at: None,
            ended: Vec::new(),
        }
    }

    pub(in crate::replica) fn takes(&self, task: &Task) -> bool {
        self.takes_writes || matches!(task, Task::Transaction(it) if !it.calls().iter().any(Call::writes))
    }

    /// Adds a task for this leader and term. The next [`flush`](Self::flush) sends it.
    pub(in crate::replica) fn push(&mut self, now: Time, leadership: (NodeId, Term), id: u64, trace: u64, task: Task) {
        let number = self.next_number;
        self.next_number += 1;
        if self.leadership.replace(leadership) != Some(leadership) {
            self.first_of_term = number;
            self.rewind();
        }
        // The trace identifies the entry in the log. It must not be 0.
        let trace = if trace == 0 { self.run.wrapping_add(number) | 1 << 63 } else { trace };
        let deadline = Time(now.0.saturating_add(self.timeout_ns));
        self.traces.insert((trace, number));
        // The leader puts in its own time.
        self.open.insert(number, Open { id, term: leadership.1, trace, entry: task.encode(0, trace), deadline });
    }

    /// The bytes of the tasks on their way to the leader.
    pub(in crate::replica) fn sent_bytes(&self) -> usize {
        self.sent_bytes
    }

    /// The number of tasks of which anything is still kept, whatever their term.
    pub(in crate::replica) fn open_tasks(&self) -> usize {
        self.open.len().max(self.traces.len()) + self.ended.len()
    }

    fn rewind(&mut self) {
        (self.unsent, self.sent_bytes, self.resend_at) = (self.first_of_term, 0, None);
    }

    /// The connection to `peer` has broken. If it leads, the tasks on their way are lost, and not just slow.
    pub(in crate::replica) fn note_unreachable(&mut self, now: Time, peer: NodeId) {
        if self.leadership.is_some_and(|(leader, _)| leader == peer) {
            self.resend_at = self.resend_at.min(Some(Time(now.0.saturating_add(self.resend_ns))));
        }
    }

    /// Whether [`flush`](Self::flush) has nothing to do.
    pub(super) fn is_idle(&self) -> bool {
        self.open.is_empty() && self.ended.is_empty() && self.resend_at.is_none()
    }

    /// Gives up late tasks, and sends those that are due. Returns the requests that have ended.
    pub(super) fn flush(&mut self, now: Time, notices: &mut Vec<Notice>) -> Vec<(u64, Completion)> {
        if self.resend_at.is_some_and(|at| at <= now) {
            self.rewind();
        }
        self.end_oldest_while(|open| open.deadline <= now, &Outcome::Unknown);
        if let Some((to, term)) = self.leadership
            && let Some((&oldest_open, _)) = self.open.range(self.first_of_term..).next()
        {
            for (&number, open) in self.open.range(self.unsent..) {
                if WINDOW_BYTES.is_reached_by(self.sent_bytes as u64) {
                    break;
                }
                (self.unsent, self.sent_bytes) = (number + 1, self.sent_bytes + open.window_bytes());
                let task =
                    Message::Task { ticket: Ticket { run: self.run, number }, term, oldest_open, entry: &open.entry };
                notices.extend(task.encode().map(|message| Notice::Send { to, message }));
            }
            let pause_ns = self.resend_ns.saturating_mul(1 + (self.sent_bytes / BYTES_PER_PAUSE) as u64);
            self.resend_at.get_or_insert(Time(now.0.saturating_add(pause_ns)));
        }
        std::mem::take(&mut self.ended)
    }

    pub(in crate::replica) fn next_deadline(&self) -> Option<Time> {
        let (_, oldest) = self.open.first_key_value()?;
        Some(self.resend_at.map_or(oldest.deadline, |at| at.min(oldest.deadline)))
    }

    /// Closes the task whose result the leader has sent. Returns its request id, unless it has ended before.
    pub(super) fn end(&mut self, ticket: Ticket) -> Option<u64> {
        if ticket.run == self.run { self.remove(ticket.number) } else { None }
    }

    fn remove(&mut self, number: u64) -> Option<u64> {
        let open = self.open.remove(&number)?;
        self.traces.remove(&(open.trace, number));
        if (self.first_of_term..self.unsent).contains(&number) {
            self.sent_bytes -= open.window_bytes();
            self.resend_at = None;
        }
        Some(open.id)
    }

    fn end_oldest_while(&mut self, has_ended: impl Fn(&Open) -> bool, outcome: &Outcome) {
        while let Some((&number, open)) = self.open.first_key_value()
            && has_ended(open)
            && let Some(id) = self.remove(number)
        {
            self.ended.push((id, Completion::Other(outcome.clone())));
        }
    }

    /// The replica calls this for each entry that it applies, with the entry's result.
    pub(in crate::replica) fn note_applied(&mut self, term: Term, command: Option<&[u8]>, completion: &Completion) {
        if self.open.is_empty() {
            return;
        }
        self.end_oldest_while(|open| open.term < term, &Outcome::NotLeader { leader: None });
        let Some(trace) = command.map(Command::trace_of) else { return };
        while let Some(&(_, number)) = self.traces.range((trace, 0)..=(trace, u64::MAX)).next()
            && let Some(id) = self.remove(number)
        {
            self.ended.push((id, completion.clone()));
        }
    }

    /// A snapshot has replaced entries that this server has not seen. Any task may be among them.
    pub(in crate::replica) fn note_restored(&mut self) {
        self.end_oldest_while(|_| true, &Outcome::Unknown);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::storing::tests::put;

    #[test]
    fn a_large_task_is_sent_again_later_than_a_small_one_unless_the_connection_breaks() {
        for (bytes, resend_at) in [(1, 10), (1 << 20, 90)] {
            let mut outbox = Outbox::new(0, 10, 1_000);
            outbox.push(Time(0), (NodeId(1), Term(1)), 1, 0, Task::Command(None, put(1, bytes)));
            outbox.flush(Time(0), &mut Vec::new());
            outbox.note_unreachable(Time(0), NodeId(2));
            assert_eq!(outbox.next_deadline(), Some(Time(resend_at)));
            outbox.note_unreachable(Time(0), NodeId(1));
            assert_eq!(outbox.next_deadline(), Some(Time(10)));
        }
    }
}
