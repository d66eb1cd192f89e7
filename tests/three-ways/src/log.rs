//! What a server stores.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Servers count from 1.
pub type Id = u8;
/// In ascending order.
pub type Voters = Vec<Id>;
/// The term and the index of an entry.
pub type Position = (u64, u64);
/// A term and a command.
pub type Entry = (u64, Command);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    Nothing,
    Put(String, String),
    Voters(Voters),
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Snapshot {
    pub last: Position,
    /// With the index of their entry. `None` for the first ones.
    pub voters: Option<(Voters, u64)>,
    pub values: BTreeMap<String, String>,
}

/// One atomic write.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Record {
    Term(u64, Option<Id>),
    /// Replaces the log after this index.
    Entries(u64, Vec<Entry>),
    /// The log keeps the entries after the snapshot if the flag is set, and the log has its last entry.
    Snapshot(Snapshot, bool),
}

/// What survives a crash.
#[derive(Clone, Default, Debug)]
pub struct Durable {
    pub term: u64,
    pub vote: Option<Id>,
    pub snapshot: Snapshot,
    log: Vec<Entry>,
}

impl Durable {
    pub fn write(&mut self, record: &Record) {
        match record {
            Record::Term(term, vote) => (self.term, self.vote) = (*term, *vote),
            Record::Entries(after, entries) => {
                self.log.truncate((after - self.snapshot.last.1) as usize);
                self.log.extend_from_slice(entries);
            }
            Record::Snapshot(snapshot, keeps_tail) => {
                let keeps_tail = *keeps_tail && self.has(snapshot.last);
                self.log = if keeps_tail { self.after(snapshot.last.1).to_vec() } else { Vec::new() };
                self.snapshot = snapshot.clone();
            }
        }
    }

    /// The writes that lead to this state.
    #[must_use]
    pub fn records(&self) -> [Record; 3] {
        let entries = Record::Entries(self.snapshot.last.1, self.log.clone());
        [Record::Term(self.term, self.vote), Record::Snapshot(self.snapshot.clone(), false), entries]
    }

    #[must_use]
    pub fn after(&self, index: u64) -> &[Entry] {
        &self.log[(index - self.snapshot.last.1) as usize..]
    }

    #[must_use]
    pub fn last(&self) -> Position {
        self.position(self.snapshot.last.1 + self.log.len() as u64)
    }

    pub(crate) fn position(&self, index: u64) -> Position {
        if index == self.snapshot.last.1 { self.snapshot.last } else { (self.after(index - 1)[0].0, index) }
    }

    pub(crate) fn has(&self, position: Position) -> bool {
        (self.snapshot.last.1..=self.last().1).contains(&position.1) && self.position(position.1) == position
    }

    /// The last voters up to `index`, and the index of their entry.
    pub(crate) fn voters_at(&self, index: u64) -> Option<(Voters, u64)> {
        let voters_of = |index: u64| match &self.after(index - 1)[0].1 {
            Command::Voters(voters) => Some((voters.clone(), index)),
            _ => None,
        };
        (self.snapshot.last.1 + 1..=index).rev().find_map(voters_of).or_else(|| self.snapshot.voters.clone())
    }
}
