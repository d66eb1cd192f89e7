//! The writes that a session has read, for the guarantees that look at what their writers had done before.

use super::index::{self, Row};
use crate::workload::History;

/// Follows one session after the other. A read needs only the news since the last call for its register.
/// They are found among the writes seen since then, or among the sessions that use the register, whichever are fewer.
pub(super) struct Seen {
    /// Each time that a reader has seen a later write of some session: that session, and the write.
    log: Vec<(u32, u32)>,
    /// Where the current reader begins in `log`.
    start: usize,
    /// For each session, its last place in `log`.
    latest: Vec<Option<usize>>,
    /// For each register, the length of `log` when it last got news.
    read_at: Vec<usize>,
    /// Each register with each session that uses it.
    users: Vec<Row>,
    /// Of the writes that the current reader has seen, the one that begins last.
    pub(super) last_write: Option<u32>,
    /// The work so far.
    pub(super) comparisons: usize,
}

impl Seen {
    /// `users` has each register with the sessions whose operations on it matter.
    pub(super) fn new(history: &History, registers: usize, users: impl Iterator<Item = (u32, u32)>) -> Self {
        let mut users: Vec<Row> = users.map(|(register, session)| (register.into(), 0, session)).collect();
        index::sort(&mut users);
        users.dedup();
        let sessions = history.ops.iter().map(|op| op.session as usize + 1).max().unwrap_or(0);
        let (latest, read_at) = (vec![None; sessions], vec![0; registers]);
        Self { log: Vec::new(), start: 0, latest, read_at, users, last_write: None, comparisons: 0 }
    }

    pub(super) fn begin_session(&mut self) {
        (self.start, self.last_write) = (self.log.len(), None);
    }

    /// Called when the current reader has read `write`, an operation of the session `writer`.
    pub(super) fn add(&mut self, writer: u32, write: u32) {
        self.last_write = self.last_write.max(Some(write));
        let latest = &mut self.latest[writer as usize];
        if latest.is_none_or(|place| place < self.start || self.log[place].1 < write) {
            *latest = Some(self.log.len());
            self.log.push((writer, write));
        }
    }

    /// Called before a read. Returns the sessions with a write that is new for `register`, each with its latest one.
    pub(super) fn news_for(&mut self, register: u32) -> Vec<(u32, u32)> {
        let since = std::mem::replace(&mut self.read_at[register as usize], self.log.len()).max(self.start);
        let register = u64::from(register);
        let users = &self.users[index::place(&self.users, register)..index::place(&self.users, register + 1)];
        self.comparisons += users.len().min(self.log.len() - since);
        if users.len() < self.log.len() - since {
            let places = users.iter().filter_map(|user| self.latest[user.2 as usize]);
            return places.filter(|place| *place >= since).map(|place| self.log[place]).collect();
        }
        let is_latest = |place: &usize| self.latest[self.log[*place].0 as usize] == Some(*place);
        (since..self.log.len()).filter(is_latest).map(|place| self.log[place]).collect()
    }
}
