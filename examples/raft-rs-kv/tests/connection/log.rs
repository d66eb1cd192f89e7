//! Shows the checkers the log on the disk, and the one in memory.

use std::borrow::Borrow;

use raft::eraftpb::EntryType;
use raft::{INVALID_ID, Storage};
use raft_rs_kv::codec::{decode, decode_pairs};
use raft_rs_kv::{Store, Write};
use sim::raft::{Disk, Entry, Log, NodeId};

use super::{Kv, membership, node};

/// A store, or a reference to one.
#[derive(Clone, Default, Debug)]
pub struct Saved<S = Store>(pub S);

impl Disk for Saved {
    type Write = Write;

    fn write(&mut self, write: &Write) {
        self.0.apply(write);
    }
}

impl<S: Borrow<Store>> Log for Saved<S> {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        let state = &self.0.borrow().hard_state;
        (state.term, vote(state.vote))
    }

    fn snapshot(&self) -> (u64, u64) {
        let metadata = self.0.borrow().snapshot.get_metadata();
        (metadata.term, metadata.index)
    }

    fn last_index(&self) -> u64 {
        self.0.borrow().last_index().expect("it is in memory")
    }

    fn entry(&self, index: u64) -> Entry {
        let entry = self.0.borrow().entry(index).expect("an index in the log");
        if entry.entry_type == EntryType::EntryConfChange {
            return Entry::members(entry.term, membership(decode(&entry.context)));
        }
        decode_pairs(&entry.data).next().map_or(Entry::other(entry.term), |(_, value)| Entry::put(entry.term, value))
    }
}

/// After each step, the server's store has all its entries.
impl Log for Kv {
    fn term_and_vote(&self) -> (u64, Option<NodeId>) {
        (self.server.raft().term, vote(self.server.raft().vote))
    }

    fn snapshot(&self) -> (u64, u64) {
        Saved(self.server.raft().store()).snapshot()
    }

    fn last_index(&self) -> u64 {
        Saved(self.server.raft().store()).last_index()
    }

    fn entry(&self, index: u64) -> Entry {
        Saved(self.server.raft().store()).entry(index)
    }
}

fn vote(id: u64) -> Option<NodeId> {
    (id != INVALID_ID).then(|| node(id))
}
