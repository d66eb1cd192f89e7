//! The persistent state of a server.

use std::collections::BTreeMap;

use noraft::{LogEntries, LogPosition, NodeId, Term};

/// The key and the value of each entry that is a put. The crate leaves the contents of entries to the application.
pub type Puts = BTreeMap<LogPosition, (u64, u64)>;

/// All that a server has saved. To restore it after a restart, apply the saved writes to the default.
#[derive(Clone, Debug)]
pub struct Store {
    pub term: Term,
    pub vote: Option<NodeId>,
    pub entries: LogEntries,
    pub puts: Puts,
}

/// One atomic change of a [`Store`].
#[derive(Clone, Debug)]
pub enum Write {
    Term(Term),
    Vote(Option<NodeId>),
    /// They replace the end of the log.
    Entries(LogEntries, Puts),
}

impl Default for Store {
    fn default() -> Self {
        Self { term: Term::ZERO, vote: None, entries: LogEntries::new(LogPosition::ZERO), puts: Puts::new() }
    }
}

impl Store {
    /// Applies `write`.
    pub fn apply(&mut self, write: &Write) {
        match write {
            Write::Term(term) => self.term = *term,
            Write::Vote(vote) => self.vote = *vote,
            Write::Entries(entries, puts) => {
                self.entries.truncate(entries.prev_position().index.get() as usize);
                entries.iter().for_each(|entry| self.entries.push(entry));
                self.puts.extend(puts);
            }
        }
    }
}
