//! The disk of a server, with every method of `Disk`.

use std::sync::Arc;

use raft_core::{Entry, LogPosition, LogWrite, Payload, Persist, Restored, Snapshot, SnapshotWrite};
use sim::{Choice, Disk, LogEntry, TermAndVote};

use super::machine::Command;
use super::sim_id;

#[derive(Clone, Debug)]
pub(crate) enum Write {
    /// A write that the core asks for.
    Core(Persist<Command>),
    /// The bytes of a snapshot that this server took. The core is told of it when they are durable.
    Snapshot(Arc<[u8]>),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct RaftDisk {
    term_and_vote: raft_core::TermAndVote,
    base: LogPosition,
    entries: Vec<Entry<Command>>,
    snapshot: Option<(Arc<Snapshot>, Arc<[u8]>)>,
    /// A snapshot of this server that the core has not recorded yet.
    taken: Option<Arc<[u8]>>,
    /// A snapshot that a leader is sending.
    staged: Option<(Arc<Snapshot>, Vec<u8>)>,
    pub(super) has_lost_log: bool,
    pub(super) is_rotten: bool,
}

impl RaftDisk {
    pub(super) fn restored(&self) -> Restored<Command> {
        Restored {
            term_and_vote: self.term_and_vote,
            snapshot: self.snapshot.as_ref().map(|(snapshot, _)| snapshot.clone()),
            base: self.base,
            entries: self.entries.clone(),
            staged: self.staged.as_ref().map(|(snapshot, bytes)| (snapshot.clone(), bytes.len() as u64)),
        }
    }

    pub(super) fn snapshot(&self) -> Option<&(Arc<Snapshot>, Arc<[u8]>)> {
        self.snapshot.as_ref()
    }

    pub(super) fn staged_bytes(&self) -> Vec<u8> {
        self.staged.as_ref().map(|(_, bytes)| bytes.clone()).unwrap_or_default()
    }

    fn write_snapshot(&mut self, write: &SnapshotWrite) {
        match write {
            SnapshotWrite::Taken { snapshot, base } => {
                let bytes = self.taken.take().expect("its bytes were written before");
                self.snapshot = Some((snapshot.clone(), bytes));
                self.entries.drain(..(base.index.0 - self.base.index.0) as usize);
                self.base = *base;
            }
            SnapshotWrite::Chunk { snapshot, offset, data, is_complete } => {
                let staged = self.staged.take().filter(|(staged, _)| staged == snapshot);
                let mut bytes = staged.map(|(_, bytes)| bytes).unwrap_or_default();
                bytes.truncate(*offset as usize);
                bytes.extend_from_slice(data);
                if *is_complete {
                    self.snapshot = Some((snapshot.clone(), bytes.into()));
                    self.entries.clear();
                    self.base = snapshot.last;
                } else {
                    self.staged = Some((snapshot.clone(), bytes));
                }
            }
        }
    }
}

impl Disk for RaftDisk {
    type Write = Write;

    fn write(&mut self, write: &Write) {
        let Persist { sequence: _, term_and_vote, snapshot, log } = match write {
            Write::Core(write) => write,
            Write::Snapshot(bytes) => {
                self.taken = Some(bytes.clone());
                return;
            }
        };
        if let Some(term_and_vote) = term_and_vote {
            self.term_and_vote = *term_and_vote;
        }
        if let Some(snapshot) = snapshot {
            self.write_snapshot(snapshot);
        }
        if let Some(LogWrite { first, entries }) = log {
            self.entries.truncate((first.0 - self.base.index.0) as usize - 1);
            self.entries.extend(entries.iter().cloned());
        }
    }

    /// Term, vote and snapshot are written before the entries.
    fn torn(write: &Write, choice: &mut Choice) -> Option<Write> {
        let Write::Core(Persist { log: Some(log), .. }) = write else { return None };
        let Write::Core(mut torn) = write.clone() else { return None };
        let kept = choice.below(log.entries.len() as u64 + 1) as usize;
        torn.log = (kept > 0).then(|| LogWrite { first: log.first, entries: log.entries.slice(0..kept) });
        Some(Write::Core(torn))
    }

    fn lose_log_after(&mut self, kept: u64) -> bool {
        let snapshot = self.snapshot.as_ref().map_or(0, |(snapshot, _)| snapshot.last.index.0);
        let kept = (kept.max(snapshot) - self.base.index.0) as usize;
        let loses_any = kept < self.entries.len();
        self.entries.truncate(kept);
        self.has_lost_log |= loses_any;
        loses_any
    }

    fn rot(&mut self, _: &mut Choice) -> bool {
        self.is_rotten = true;
        true
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        let raft_core::TermAndVote { term, voted_for } = self.term_and_vote;
        Some(TermAndVote { term: term.0, voted_for: voted_for.map(sim_id) })
    }

    fn last_index(&self) -> u64 {
        self.base.index.0 + self.entries.len() as u64
    }

    fn snapshot_index(&self) -> u64 {
        self.base.index.0
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.entries.get(index.checked_sub(self.base.index.0 + 1)? as usize).map(log_entry)
    }

    fn changes_log_from(write: &Write) -> Option<u64> {
        match write {
            Write::Core(write) => write.log.as_ref().map(|log| log.first.0),
            Write::Snapshot(_) => None,
        }
    }
}

pub(super) fn log_entry(entry: &Entry<Command>) -> LogEntry {
    let digest = match &entry.payload {
        Payload::Command(command) => command.digest(),
        Payload::Noop | Payload::Membership(_) => LogEntry::NO_COMMAND,
    };
    LogEntry { term: entry.term.0, digest }
}
