//! A leader begins to use newer kinds of log entries once all members run a version that knows them.

use raft_core::{LogIndex, Payload, RoleName};
use rand_chacha::ChaCha8Rng;

use super::book::Book;
use super::handshake::LATEST;
use crate::Level;
use crate::replica::{Clock, Input, Output, Replica};
use crate::storage::DirectoryReader;

pub(super) struct Upgrading {
    /// This server has a snapshot in the format for transactions, or is writing one.
    has_new_snapshot: bool,
}

impl Upgrading {
    /// For a replica that has just started, and so has the state of its snapshot.
    pub(super) fn new(replica: &Replica<DirectoryReader, ChaCha8Rng>) -> Self {
        Self { has_new_snapshot: replica.machine().has_transactions() }
    }

    /// Takes a snapshot after the log's first transaction, so that a server that knows only format 1 refuses this
    /// directory. Such a server does not read `server.json`, and would skip all transactions without a word.
    pub(super) fn mark_directory(
        &mut self,
        replica: &mut Replica<DirectoryReader, ChaCha8Rng>,
        clock: Clock,
        outputs: &mut Vec<Output>,
    ) {
        if !self.has_new_snapshot && replica.machine().has_transactions() {
            // The replica ignores this while it stores another snapshot, and if it has just got one from the leader.
            replica.step(clock, Input::TakeSnapshot, outputs);
            self.has_new_snapshot = outputs.iter().any(|output| match output {
                Output::StoreSnapshot { machine, .. } => machine.has_transactions(),
                _ => false,
            });
        }
    }

    /// Proposes the entry of the next level, once that is due. The replica's thread calls this before each flush.
    pub(super) fn pursue(replica: &mut Replica<DirectoryReader, ChaCha8Rng>, book: &Book, clock: Clock) {
        let (raft, machine) = (replica.raft(), replica.machine());
        if raft.role() != RoleName::Leader || machine.level() == Level::Lineage {
            return;
        }
        let others = raft.membership().members().iter().map(|member| member.id).filter(|id| *id != raft.id());
        let versions: Vec<Option<u16>> = others.map(|id| book.version_of(id)).collect();
        // A new cluster does not wait for a founder that is down.
        let mut entries = raft.log().slice(LogIndex(0)..=raft.log().last_index()).iter();
        let is_new = raft.snapshot().is_none() && entries.all(|entry| !matches!(entry.payload, Payload::Command(_)));
        let all_are_latest = versions.iter().all(|version| version.map_or(is_new, |version| version == LATEST));
        replica.raise_level(clock, if all_are_latest { Level::Lineage } else { Level::AbsoluteDeadlines });
    }
}
