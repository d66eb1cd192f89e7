//! Shows the checkers the log on the disk, and the one in memory.

use noraft::{LogEntries, LogIndex, LogPosition};
use noraft_kv::{Puts, Store, Write};
use sim::raft::{Disk, Entry, Log, NodeId};

use super::{Kv, node};

#[derive(Clone, Default, Debug)]
pub struct Saved(pub Store);

impl Disk for Saved {
    type Write = Write;

    fn write(&mut self, write: &Write) {
        self.0.apply(write);
    }
}

impl Log for Saved {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        (self.0.term.get(), self.0.vote.map(node))
    }

    fn last_index(&self) -> u64 {
        self.0.entries.last_position().index.get()
    }

    fn entry(&self, index: u64) -> Entry {
        entry(&self.0.entries, &self.0.puts, LogIndex::new(index))
    }
}

impl Log for Kv {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        (self.server.node().current_term().get(), self.server.node().voted_for().map(node))
    }

    fn last_index(&self) -> u64 {
        self.server.node().log().last_position().index.get()
    }

    fn entry(&self, index: u64) -> Entry {
        entry(self.server.node().log().entries(), self.server.puts(), LogIndex::new(index))
    }
}

fn entry(entries: &LogEntries, puts: &Puts, index: LogIndex) -> Entry {
    let term = entries.get_term(index).expect("an index in the log");
    match puts.get(&LogPosition::new(term, index)) {
        Some((_, value)) => Entry::put(term.get(), *value),
        None => Entry::other(term.get()),
    }
}
