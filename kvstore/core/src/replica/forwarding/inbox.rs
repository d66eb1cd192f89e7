//! The leader's side: which forwarded tasks it has taken.

use std::collections::BTreeMap;

use raft_core::{NodeId, Term};

use super::message::Ticket;
use crate::replica::FORWARDED;

/// None of this is durable: a leader that restarts never leads the same term again.
#[derive(Clone, Debug, Default)]
pub(in crate::replica) struct Inbox {
    term: Term,
    /// For each run of a follower, the number of the next task to take in `term`.
    next: BTreeMap<(NodeId, u64), u64>,
    /// Where the open requests came from, by their id.
    origins: BTreeMap<u64, (NodeId, Ticket)>,
    taken: u64,
}

impl Inbox {
    /// Returns a request id for a task of the current term. Returns `None` for a duplicate, and if an earlier task is missing.
    pub(super) fn accept(&mut self, from: NodeId, ticket: Ticket, term: Term, oldest_open: u64) -> Option<u64> {
        if std::mem::replace(&mut self.term, term) != term {
            self.next.clear();
        }
        let next = self.next.entry((from, ticket.run)).or_default();
        *next = oldest_open.max(*next);
        if ticket.number != *next {
            return None;
        }
        *next = next.saturating_add(1);
        self.taken += 1;
        self.origins.insert(FORWARDED | self.taken, (from, ticket));
        Some(FORWARDED | self.taken)
    }

    /// The number of tasks that were taken and have not ended.
    pub(in crate::replica) fn open_tasks(&self) -> usize {
        self.origins.len()
    }

    /// The follower that waits for request `id`, if the request was forwarded.
    pub(in crate::replica) fn take_origin(&mut self, id: u64) -> Option<(NodeId, Ticket)> {
        self.origins.remove(&id)
    }
}
