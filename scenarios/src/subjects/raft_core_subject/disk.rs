//! The simulated disk of a server. It holds records, and not bytes.

use std::sync::Arc;

use raft_core::{Entry, LogIndex, LogPosition, Payload, Persist, Restored, Snapshot, SnapshotWrite, Term};
use sim::faults::WriteKind;
use sim::subject::{Blocks, TermAndVote};
use sim::{Choice, Disk, LogEntry};

use super::ids::sim_id;
use super::snapshot::{SnapshotBytes, TakenSnapshot};
use crate::kv::Command;

/// A write to the disk.
#[derive(Clone, Debug)]
pub enum Write {
    /// What the core needs on disk.
    Persist(Persist<Command>),
    /// A snapshot that the application took.
    Snapshot(Arc<TakenSnapshot>),
}

/// The content of a server's disk.
#[derive(Clone, Hash, Debug, Default)]
pub struct RaftDisk {
    term_and_vote: raft_core::TermAndVote,
    /// The position right before the first entry in `entries`.
    base: LogPosition,
    entries: Blocks<Entry<Command>>,
    /// The latest snapshot that the core has recorded, with its bytes.
    snapshot: Option<(Arc<Snapshot>, SnapshotBytes)>,
    /// A snapshot that the application took, and the core has not recorded yet.
    taken: Option<Arc<TakenSnapshot>>,
    /// What has arrived so far of a snapshot from the leader.
    staged: Option<(Arc<Snapshot>, Vec<u8>)>,
    /// The disk has lost entries that it had reported as durable.
    has_lost_entries: bool,
    /// The last write was torn, and has only truncated the log.
    was_only_truncated: bool,
    /// The record that has gone bad: its checksum no longer matches.
    rotten: Option<Record>,
}

/// A part of the disk that has its own checksum.
#[derive(Clone, Copy, Hash, Debug)]
enum Record {
    TermAndVote,
    Snapshot,
    Entry(u64),
}

impl RaftDisk {
    /// Checks the checksum of every record. A server does this when it starts.
    ///
    /// # Errors
    /// If a record is damaged. The server must not start then.
    pub(super) fn check(&self) -> Result<(), String> {
        let record = match self.rotten {
            None => return Ok(()),
            Some(Record::TermAndVote) => "the term and vote".to_owned(),
            Some(Record::Snapshot) => "the snapshot".to_owned(),
            Some(Record::Entry(index)) => format!("entry {index}"),
        };
        Err(format!("the checksum of {record} does not match"))
    }

    /// What the core starts from.
    pub(super) fn restored(&self) -> Restored<Command> {
        Restored {
            term_and_vote: self.term_and_vote,
            snapshot: self.snapshot.as_ref().map(|(snapshot, _)| snapshot.clone()),
            base: self.base,
            entries: self.entries.iter().cloned().collect(),
            staged: self.staged.as_ref().map(|(snapshot, bytes)| (snapshot.clone(), bytes.len() as u64)),
        }
    }

    /// Whether the disk has lost entries that it had reported as durable.
    pub(super) fn has_lost_entries(&self) -> bool {
        self.has_lost_entries
    }

    pub(super) fn snapshot(&self) -> Option<&(Arc<Snapshot>, SnapshotBytes)> {
        self.snapshot.as_ref()
    }

    pub(super) fn was_only_truncated(&self) -> bool {
        self.was_only_truncated
    }

    /// A state of the state machine that is later than that of the snapshot, and that the log leads up to.
    pub(super) fn later_state(&self) -> Option<&TakenSnapshot> {
        let snapshot_index = self.snapshot.as_ref().map_or(0, |(snapshot, _)| snapshot.last.index.0);
        let is_later = |taken: &&TakenSnapshot| (snapshot_index + 1..=self.last_index()).contains(&taken.last_index.0);
        self.taken.as_deref().filter(is_later)
    }

    pub(super) fn staged_bytes(&self) -> &[u8] {
        self.staged.as_ref().map_or(&[], |(_, bytes)| bytes)
    }

    #[cold]
    fn write_snapshot(&mut self, write: &SnapshotWrite) {
        match write {
            SnapshotWrite::Taken { snapshot, base } => {
                let taken = self.taken.take().filter(|taken| taken.last_index == snapshot.last.index);
                let Some(taken) = taken else { return };
                self.snapshot = Some((snapshot.clone(), taken.bytes.clone()));
                let dropped = base.index.0 - self.base.index.0;
                self.entries.drop_first(dropped as usize);
                self.base = *base;
            }
            SnapshotWrite::Chunk { snapshot, offset, data, is_complete } => {
                let is_same = |staged: &mut (Arc<Snapshot>, Vec<u8>)| staged.0 == *snapshot;
                let (_, mut bytes) = self.staged.take_if(is_same).unwrap_or_else(|| (snapshot.clone(), Vec::new()));
                bytes.truncate(*offset as usize);
                bytes.extend_from_slice(data);
                if *is_complete {
                    self.snapshot = Some((snapshot.clone(), bytes.into()));
                    self.staged = None;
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

    const HAS_COMPOUND_WRITES: bool = true;
    const WRITE_KINDS: &'static [WriteKind] = WriteKind::OF_RAFT;

    fn is_of_kind(&self, write: &Write, kind: WriteKind) -> bool {
        let Write::Persist(write) = write else { return kind == WriteKind::Compaction };
        match (kind, write.snapshot.as_deref()) {
            (WriteKind::Vote, _) => write.term_and_vote.is_some(),
            (WriteKind::Snapshot, Some(SnapshotWrite::Chunk { is_complete, .. })) => *is_complete,
            (WriteKind::Compaction, Some(SnapshotWrite::Taken { .. })) => true,
            _ => write.log.as_ref().is_some_and(|log| writes_log_as(kind, log.first, &log.entries, self.last_index())),
        }
    }

    /// A chunk that continues a snapshot from the leader, or a new term with entries, which may replace those of a
    /// deposed leader.
    fn is_compound(write: &Write) -> bool {
        let Write::Persist(write) = write else { return false };
        matches!(write.snapshot.as_deref(), Some(SnapshotWrite::Chunk { offset: 1.., .. }))
            || write.term_and_vote.is_some() && write.log.is_some()
    }

    #[inline]
    fn write(&mut self, write: &Write) {
        let write = match write {
            Write::Persist(write) => write,
            Write::Snapshot(taken) => {
                self.taken = Some(taken.clone());
                return;
            }
        };
        if let Some(term_and_vote) = write.term_and_vote {
            self.term_and_vote = term_and_vote;
        }
        if let Some(snapshot) = &write.snapshot {
            self.write_snapshot(snapshot);
        }
        if let Some(log) = &write.log {
            let kept = (log.first.0 - self.base.index.0) as usize - 1;
            self.was_only_truncated = false;
            if kept < self.entries.len() {
                self.entries.truncate(kept);
                self.was_only_truncated = log.entries.is_empty();
            }
            self.entries.extend_from_slice(&log.entries);
        }
    }

    /// A write consists of the term and vote, the change to the snapshots, the truncation of the log, and the entries.
    /// Each has a checksum. A crash leaves any number of them, from the first on.
    fn torn(write: &Write, choice: &mut Choice) -> Option<Write> {
        let Write::Persist(write) = write else { return None };
        let mut torn = write.clone();
        let of_log = torn.log.as_ref().map_or(0, |log| 1 + log.entries.len());
        let parts = of_log + usize::from(torn.snapshot.is_some());
        let kept = choice.below(parts as u64 + 1) as usize;
        match (&mut torn.log, (kept + of_log).checked_sub(parts + 1)) {
            (Some(log), Some(kept_entries)) => log.entries = log.entries.slice(0..kept_entries),
            _ => torn.log = None,
        }
        if kept == 0 {
            torn.snapshot = None;
        }
        let is_any = torn.term_and_vote.is_some() || torn.snapshot.is_some() || torn.log.is_some();
        is_any.then_some(Write::Persist(torn))
    }

    /// The term and vote, the snapshot and each entry are equally likely to go bad.
    fn rot(&mut self, choice: &mut Choice) -> bool {
        let entries = self.entries.iter().count() as u64;
        let snapshots = u64::from(self.snapshot.is_some());
        let drawn = choice.below(1 + snapshots + entries);
        self.rotten = Some(match drawn {
            0 => Record::TermAndVote,
            1 if snapshots > 0 => Record::Snapshot,
            _ => Record::Entry(self.base.index.0 + drawn - snapshots),
        });
        true
    }

    fn lose_log_after(&mut self, kept: u64) -> bool {
        let snapshot = self.snapshot.as_ref().map_or(0, |(snapshot, _)| snapshot.last.index.0);
        let count = (kept.max(snapshot) - self.base.index.0) as usize;
        let is_any = count < self.entries.len();
        self.entries.truncate(count);
        self.has_lost_entries |= is_any;
        is_any
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        Some(term_and_vote(self.term_and_vote.term, self.term_and_vote.voted_for))
    }

    #[inline]
    fn last_index(&self) -> u64 {
        self.base.index.0 + self.entries.len() as u64
    }

    fn snapshot_index(&self) -> u64 {
        self.base.index.0
    }

    #[inline]
    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.entries.get(index.checked_sub(self.base.index.0 + 1)? as usize).map(identify)
    }

    fn changes_log_from(write: &Write) -> Option<u64> {
        match write {
            Write::Persist(write) => write.log.as_ref().map(|log| log.first.0),
            Write::Snapshot(_) => None,
        }
    }
}

/// True if it is a write of this `kind` to put `entries` at `first`, in a log that ends at `last_index`.
pub(crate) fn writes_log_as<P>(kind: WriteKind, first: LogIndex, entries: &[Entry<P>], last_index: u64) -> bool {
    match kind {
        WriteKind::Append => !entries.is_empty(),
        WriteKind::Truncation => first.0 <= last_index,
        WriteKind::Members => entries.iter().any(|entry| matches!(entry.payload, Payload::Membership(_))),
        _ => false,
    }
}

/// What the checkers know an entry by.
#[inline]
pub(super) fn identify(entry: &Entry<Command>) -> LogEntry {
    let digest = match &entry.payload {
        Payload::Command(command) => command.digest(),
        Payload::Noop | Payload::Membership(_) => LogEntry::NO_COMMAND,
    };
    LogEntry { term: entry.term.0, digest }
}

/// The term and vote of the core, as the simulator knows them.
pub(crate) fn term_and_vote(term: Term, voted_for: Option<raft_core::NodeId>) -> TermAndVote {
    TermAndVote { term: term.0, voted_for: voted_for.map(sim_id) }
}
