//! Makes a simulated disk of an application's storage.

use std::cell::Cell;
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::marker::PhantomData;

use raft_core::driver::{Error, Storage};
use sim::faults::WriteKind;
use sim::subject::{LogEntry, TermAndVote};

use crate::changes::Changes;
use crate::log::LogCopy;
use crate::members::sim_id;

/// The storage `S`, and what a core with the commands `P` would restart from.
#[derive(Clone, Debug)]
pub struct Disk<S, P> {
    pub(crate) storage: S,
    term_and_vote: TermAndVote,
    log: LogCopy,
    commands: PhantomData<P>,
}

impl<S: Default, P> Default for Disk<S, P> {
    fn default() -> Self {
        let (storage, term_and_vote, log, commands) = Default::default();
        Self { storage, term_and_vote, log, commands }
    }
}

/// A write of the application.
#[derive(Clone)]
pub struct Write<W> {
    write: W,
    /// The first entry that it may change. Only the storage knows, so this is 1 until the write is applied.
    log_from: Cell<Option<u64>>,
    kinds: Changes,
}

impl<W> Write<W> {
    pub(crate) fn new(write: W, kinds: Changes) -> Self {
        Self { write, log_from: Cell::new(Some(1)), kinds }
    }
}

impl<W: Debug> Debug for Write<W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write.fmt(f)
    }
}

impl<S: Storage<P>, P: Clone + Hash> Disk<S, P> {
    fn try_write(&mut self, write: &Write<S::Write>) -> Result<(), Error> {
        self.storage.write(&write.write)?;
        let restored = self.storage.restored()?;
        let raft_core::TermAndVote { term, voted_for } = restored.term_and_vote;
        self.term_and_vote = TermAndVote { term: term.0, voted_for: voted_for.map(sim_id) };
        write.log_from.set(self.log.follow(restored.base.index.0, &restored.entries));
        Ok(())
    }
}

impl<S: Storage<P, Write: Clone + Debug> + Clone + Default + Debug, P: Clone + Debug + Hash> sim::Disk for Disk<S, P> {
    type Write = Write<S::Write>;

    const WRITE_KINDS: &'static [WriteKind] = WriteKind::OF_RAFT;

    fn is_of_kind(&self, write: &Self::Write, kind: WriteKind) -> bool {
        write.kinds.has(kind)
    }

    /// The simulator reports a panic as a failure of the run.
    fn write(&mut self, write: &Self::Write) {
        self.try_write(write).unwrap_or_else(|error| panic!("the storage fails: {error}"));
    }

    fn changes_log_from(write: &Self::Write) -> Option<u64> {
        write.log_from.get()
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        Some(self.term_and_vote)
    }

    fn last_index(&self) -> u64 {
        self.log.last_index()
    }

    fn snapshot_index(&self) -> u64 {
        self.log.base
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.log.get(index)
    }
}
