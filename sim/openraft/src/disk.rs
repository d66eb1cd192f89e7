//! What a node has on its disk: openraft's vote and log, and the last snapshot.

use std::fmt::Debug;
use std::rc::Rc;

use openraft::EntryPayload;
use sim::faults::WriteKind;
use sim::subject::{AppliedDigest, Membership, TermAndVote};
use sim::{Choice, Disk, LogEntry, NodeSet};

use crate::directory::{self, Change, Directory};
use crate::log::Log;
use crate::service::Service;
use crate::types::{
    DataOf, EntryOf, LogIdOf, SnapshotMetaOf, Types, VoteOf, candidate, creator, founding_entry, index, membership,
    number, to_sim,
};

/// The disk of a node of the service `S`. With a log store of its own, the service has its vote and its log in `directory`,
/// where the checkers cannot read them.
pub struct NodeDisk<S: Service> {
    pub(crate) stored: Stored<S::Types, DataOf<S>>,
    pub(crate) directory: Directory,
}

/// The vote, the log and the snapshot of a node. `D` is the data of a snapshot.
#[derive(Clone, Debug)]
pub(crate) struct Stored<C: Types, D> {
    pub(crate) vote: Option<VoteOf<C>>,
    /// The last vote that the node gave, as the number of the candidate and the node. openraft replaces a vote by the name of
    /// the leader, and the checkers want to know both.
    given: Option<(u64, u64)>,
    pub(crate) committed: Option<LogIdOf<C>>,
    pub(crate) purged: Option<LogIdOf<C>>,
    pub(crate) log: Log<C>,
    pub(crate) snapshot: Option<Rc<Snapshot<C, D>>>,
}

/// A log entry, and what the checkers want to know of it.
#[derive(Debug)]
pub struct Record<C: Types> {
    pub(crate) entry: EntryOf<C>,
    pub(crate) shown: LogEntry,
    pub(crate) membership: Option<Membership>,
}

/// A snapshot of the state machine.
#[derive(Clone, Debug)]
pub struct Snapshot<C: Types, D> {
    pub(crate) meta: SnapshotMetaOf<C>,
    pub(crate) image: Image<D>,
}

/// The data of a snapshot, and a digest of everything that the state machine had applied.
#[derive(Clone, Debug)]
pub struct Image<D> {
    pub(crate) applied: AppliedDigest,
    pub(crate) data: D,
}

/// One write.
#[derive(Debug)]
pub enum Write<C: Types, D> {
    /// A new vote.
    Vote(VoteOf<C>),
    /// The last entry that is known to be committed.
    Committed(Option<LogIdOf<C>>),
    /// New log entries.
    Append(Rc<[Rc<Record<C>>]>),
    /// Removes all entries from this index on.
    Truncate(u64),
    /// Removes all entries up to this one, which a snapshot has replaced.
    Purge(LogIdOf<C>),
    /// A snapshot. A newer one stays.
    Snapshot(Rc<Snapshot<C, D>>),
    /// What one sync of a file or of the directory makes durable.
    Files(Rc<[Change]>),
}

impl<C: Types, D> Clone for Write<C, D> {
    fn clone(&self) -> Self {
        match self {
            Self::Vote(vote) => Self::Vote(vote.clone()),
            Self::Committed(id) => Self::Committed(id.clone()),
            Self::Append(records) => Self::Append(Rc::clone(records)),
            Self::Truncate(from) => Self::Truncate(*from),
            Self::Files(changes) => Self::Files(Rc::clone(changes)),
            Self::Purge(id) => Self::Purge(id.clone()),
            Self::Snapshot(snapshot) => Self::Snapshot(Rc::clone(snapshot)),
        }
    }
}

impl<C: Types> Record<C> {
    /// `digest` identifies a command.
    pub(crate) fn new(entry: EntryOf<C>, digest: impl FnOnce(&C::D) -> u64) -> Rc<Self> {
        let term = creator::<C>(&entry.log_id);
        let (digest, membership) = match &entry.payload {
            EntryPayload::Normal(command) => (digest(command), None),
            EntryPayload::Membership(config) => (LogEntry::NO_COMMAND, Some(membership(config))),
            EntryPayload::Blank => (LogEntry::NO_COMMAND, None),
        };
        Rc::new(Self { entry, shown: LogEntry { term, digest }, membership })
    }

    pub(crate) fn index(&self) -> u64 {
        self.entry.log_id.index
    }
}

impl<C: Types, D> Default for Stored<C, D> {
    fn default() -> Self {
        Self { vote: None, given: None, committed: None, purged: None, log: Log::new(), snapshot: None }
    }
}

impl<C: Types, D> Stored<C, D> {
    /// Adds the entry with which a cluster begins, as `Raft::initialize` would write it. It is on no disk, but each member
    /// starts with it until it is purged.
    pub(crate) fn found(&mut self, members: NodeSet) {
        if self.purged.is_none() {
            self.log.insert(Record::new(founding_entry::<C>(members), |_| LogEntry::NO_COMMAND));
        }
    }

    /// The id of the last entry, or of the last one that was purged.
    pub(crate) fn last(&self) -> Option<&LogIdOf<C>> {
        let last = self.log.last().map(|record| &record.entry.log_id);
        if index::<C>(self.purged.as_ref()) > index::<C>(last) {
            self.purged.as_ref()
        } else {
            last.or(self.purged.as_ref())
        }
    }

    /// The last entry that the log no longer has, because a snapshot has replaced it. A snapshot that a leader has sent counts
    /// before its entries are purged.
    pub(crate) fn base(&self) -> Option<&LogIdOf<C>> {
        let sent = self.snapshot.as_ref().and_then(|snapshot| snapshot.meta.last_log_id.as_ref());
        let is_ahead = sent.is_some_and(|sent| self.log.get(sent.index).is_none());
        if is_ahead && index::<C>(sent) > index::<C>(self.purged.as_ref()) { sent } else { self.purged.as_ref() }
    }

    /// The last configuration in the log, or else the one of the snapshot. A node without either shows the first `members`,
    /// because the checkers do not see the entry at index 0 arrive.
    pub(crate) fn membership(&self, members: NodeSet) -> Membership {
        // After a crash, the log may still have entries that a snapshot from a leader has replaced.
        let first = self.base().map_or(0, |base| base.index + 1);
        let in_log = self.log.range(first..).iter().rev().find_map(|record| record.membership);
        let in_snapshot = || Some(membership(self.snapshot.as_ref()?.meta.last_membership.membership()));
        in_log.or_else(in_snapshot).unwrap_or(Membership { voters: members, ..Membership::default() })
    }

    /// The term and vote as the checkers see them.
    pub(crate) fn term_and_vote(&self) -> TermAndVote {
        let term = self.vote.as_ref().map_or(0, number::<C>);
        let voted_for = self.given.filter(|(candidate, _)| *candidate == term).map(|(_, node)| to_sim(node));
        TermAndVote { term, voted_for }
    }

    pub(crate) fn write(&mut self, write: &Write<C, D>) {
        match write {
            Write::Vote(vote) => {
                if !vote.committed {
                    self.given = Some((number::<C>(vote), candidate::<C>(vote)));
                }
                self.vote = Some(vote.clone());
            }
            Write::Files(_) => {}
            Write::Committed(id) => self.committed.clone_from(id),
            Write::Append(records) => records.iter().for_each(|record| self.log.insert(Rc::clone(record))),
            Write::Truncate(from) => self.log.truncate(*from),
            Write::Purge(id) => {
                self.log.purge(id.index);
                self.purged = Some(id.clone());
            }
            Write::Snapshot(new) => {
                if self.snapshot.as_ref().is_none_or(|held| held.meta.last_log_id < new.meta.last_log_id) {
                    self.snapshot = Some(Rc::clone(new));
                }
            }
        }
    }
}

impl<S: Service> Disk for NodeDisk<S> {
    type Write = Write<S::Types, DataOf<S>>;

    const WRITE_KINDS: &'static [WriteKind] = {
        use WriteKind::{Append, Compaction, FileSync, Members, Snapshot, Truncation, Vote};
        &[Vote, Append, Truncation, Snapshot, Compaction, Members, FileSync]
    };

    fn is_of_kind(&self, write: &Self::Write, kind: WriteKind) -> bool {
        kind == match write {
            Write::Vote(_) => WriteKind::Vote,
            Write::Append(records) if records.iter().any(|record| record.membership.is_some()) => WriteKind::Members,
            Write::Append(_) | Write::Committed(_) => WriteKind::Append,
            Write::Truncate(_) => WriteKind::Truncation,
            Write::Purge(_) => WriteKind::Compaction,
            Write::Snapshot(_) => WriteKind::Snapshot,
            Write::Files(_) => WriteKind::FileSync,
        }
    }

    fn write(&mut self, write: &Self::Write) {
        match write {
            Write::Files(changes) => changes.iter().for_each(|change| self.directory.apply(change)),
            _ => self.stored.write(write),
        }
    }

    fn torn(write: &Self::Write, choice: &mut Choice) -> Option<Self::Write> {
        let Write::Files(changes) = write else { return None };
        Some(Write::Files(directory::torn(changes, choice)))
    }

    fn term_and_vote(&self) -> Option<TermAndVote> {
        (!S::HAS_OWN_LOG_STORE).then(|| self.stored.term_and_vote())
    }

    fn last_index(&self) -> u64 {
        index::<S::Types>(self.stored.last()).max(self.snapshot_index())
    }

    fn snapshot_index(&self) -> u64 {
        if S::HAS_OWN_LOG_STORE { 0 } else { index::<S::Types>(self.stored.base()) }
    }

    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        self.stored.log.get(index).filter(|_| index > self.snapshot_index()).map(|record| record.shown)
    }

    fn changes_log_from(write: &Self::Write) -> Option<u64> {
        match write {
            // The checkers count entries from 1, and do not see the founding entry.
            Write::Append(records) => records.first().map(|record| record.index().max(1)),
            Write::Truncate(from) => Some((*from).max(1)),
            _ => None,
        }
    }
}

impl<S: Service> Default for NodeDisk<S> {
    fn default() -> Self {
        Self { stored: Stored::default(), directory: Directory::default() }
    }
}

impl<S: Service> Clone for NodeDisk<S> {
    fn clone(&self) -> Self {
        Self { stored: self.stored.clone(), directory: self.directory.clone() }
    }
}

impl<S: Service> Debug for NodeDisk<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("NodeDisk").field(&self.stored).field(&self.directory).finish()
    }
}
