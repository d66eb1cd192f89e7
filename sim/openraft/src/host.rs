//! The node that a service runs on: where openraft's storage meets the simulated disk and the checkers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use futures_util::future::Either;
use openraft::{RaftTypeConfig, ServerState};
use sim::program::Node;
use sim::subject::{AppliedDigest, Role};

use crate::disk::{Record, Snapshot, Stored, Write};
use crate::files::Written;
use crate::program::Server;
use crate::service::Service;
use crate::stalls::Replication;
use crate::state_machine::MachineHost;
use crate::types::{
    DataOf, EntryOf, LogIdOf, SnapshotMetaOf, VoteOf, candidate, creator, index, membership, number, to_openraft,
};
use crate::view::{Applied, Entries, Shown};

/// What all parts of a running node share.
pub(crate) struct Host<S: Service> {
    pub(crate) node: Node<Server<S>>,
    pub(crate) saves_committed: bool,
    /// The disk, with all writes that are under way.
    pub(crate) stored: RefCell<Stored<S::Types, DataOf<S>>>,
    /// The last vote that is durable.
    pub(crate) durable_vote: RefCell<Option<VoteOf<S::Types>>>,
    /// By follower, what this node has sent to it as the leader.
    pub(crate) replications: RefCell<[Replication; sim::subject::MAX_NODES]>,
    /// The term and the role that the checkers see.
    pub(crate) role: Cell<(u64, Role)>,
    /// The last entry that openraft has reported as committed.
    reported_commit: RefCell<Option<LogIdOf<S::Types>>>,
    applied: Applied,
    /// The snapshots that other nodes have sent.
    received: RefCell<Vec<SnapshotMetaOf<S::Types>>>,
    #[cfg(openraft_09)]
    pub(crate) notes: crate::version::Notes,
}

impl<S: Service> Host<S> {
    pub(crate) fn new(node: Node<Server<S>>) -> Rc<Self> {
        let stored = node.disk().stored.clone();
        let host = Rc::new(Self {
            saves_committed: S::saves_committed(node.settings()),
            durable_vote: RefCell::new(stored.vote.clone()),
            role: Cell::new((0, Role::Follower)),
            reported_commit: RefCell::default(),
            applied: Applied::default(),
            received: RefCell::default(),
            #[cfg(openraft_09)]
            notes: crate::version::Notes::default(),
            replications: RefCell::default(),
            stored: RefCell::new(stored),
            node,
        });
        if !S::HAS_OWN_LOG_STORE {
            if host.node.members().contains(host.node.id()) {
                host.stored.borrow_mut().found(host.node.members());
            }
            host.show_found();
        }
        host
    }

    /// Shows the checkers what the node has found on its disk. Called once, before anything else is shown or written.
    pub(crate) fn show_found(&self) {
        let stored = self.stored.borrow();
        let base = stored.base().cloned();
        let snapshot = stored.snapshot.as_deref();
        let applied_index = snapshot.map_or(0, |snapshot| index::<S::Types>(snapshot.meta.last_log_id.as_ref()));
        let applied = snapshot.map_or(AppliedDigest::default(), |snapshot| snapshot.image.applied);
        let (first, term_and_vote) = (index::<S::Types>(base.as_ref()) + 1, stored.term_and_vote());
        let entries = Entries::of(stored.log.range(first..));
        let membership = stored.membership(self.node.members());
        self.show(move |shown| {
            shown.set_log(first, entries);
            shown.snapshot_term = base.as_ref().map_or(0, creator::<S::Types>);
            let state = &mut shown.raft.state;
            state.term_and_vote = term_and_vote;
            state.snapshot_index = first - 1;
            (state.commit_index, state.applied_index, state.applied) = (applied_index, applied_index, Some(applied));
            state.membership = Some(membership);
        });
        self.role.set((term_and_vote.term, Role::Follower));
        self.applied.reset(applied_index, applied);
    }

    fn show(&self, change: impl FnOnce(&mut Shown) + 'static) {
        self.node.show(change);
    }

    /// Starts a write. Its effect can be read at once, and the returned future completes when it is durable. For a service
    /// with its own log store, only snapshots go to the disk from here.
    pub(crate) fn write(&self, write: Write<S::Types, DataOf<S>>) -> impl Future<Output = ()> + Unpin + use<S> {
        self.replications.borrow_mut().iter_mut().for_each(Replication::note_activity);
        self.stored.borrow_mut().write(&write);
        if S::HAS_OWN_LOG_STORE && !matches!(write, Write::Snapshot(_)) {
            return Either::Left(std::future::ready(()));
        }
        Either::Right(self.node.write(write))
    }

    // ---- Votes ----

    pub(crate) fn save_vote(&self, vote: &VoteOf<S::Types>) -> impl Future<Output = ()> + Unpin + use<S> {
        let written = self.write(Write::Vote(vote.clone()));
        let term_and_vote = self.stored.borrow().term_and_vote();
        let is_own = candidate::<S::Types>(vote) == to_openraft(self.node.id());
        let role = match (is_own, vote.committed) {
            (true, true) => Role::Leader,
            (true, false) => Role::Candidate,
            (false, _) => Role::Follower,
        };
        self.role.set((term_and_vote.term, role));
        self.show(move |shown| (shown.raft.state.term_and_vote, shown.raft.state.role) = (term_and_vote, role));
        // The only voter may win before openraft reports anything of its campaign.
        self.show_commit_of_candidate();
        written
    }

    /// openraft reports its state.
    ///
    /// The role of a node follows from the vote that it writes, in all cases but two: openraft may go on leading after a
    /// restart, and a leader steps down once it is removed from the cluster.
    pub(crate) fn reported(&self, state: ServerState, vote: &VoteOf<S::Types>) {
        let (term, role) = self.role.get();
        let now = match state {
            ServerState::Leader if vote.committed => Role::Leader,
            ServerState::Leader | ServerState::Candidate => role,
            ServerState::Follower | ServerState::Learner | ServerState::Shutdown => Role::Follower,
        };
        if number::<S::Types>(vote) == term && now != role {
            self.role.set((term, now));
            self.show(move |shown| shown.raft.state.role = now);
        }
    }

    // ---- The log ----

    pub(crate) fn append(&self, entries: Vec<EntryOf<S::Types>>) -> impl Future<Output = ()> + Unpin + use<S> {
        let records: Rc<[Rc<Record<S::Types>>]> =
            entries.into_iter().map(|entry| Record::new(entry, S::digest)).collect();
        let first = records.first().map_or(0, |record| record.index());
        if first > self.stored.borrow().last().map_or(0, |last| last.index + 1) {
            self.show_received_before(first);
        }
        let entries = Entries::of(&records);
        let written = self.write(Write::Append(records));
        // See `version::show_durable`.
        #[cfg(openraft_09)]
        if self.role.get().1 == Role::Leader {
            self.notes.unshown.set(Some((first, entries)));
            return written;
        }
        self.show(move |shown| shown.set_log(first.max(1), entries));
        written
    }

    pub(crate) fn truncate(&self, from: u64) {
        let _written = self.write(Write::Truncate(from));
        let membership = self.stored.borrow().membership(self.node.members());
        self.show(move |shown| {
            shown.set_log(from.max(1), Entries::default());
            shown.raft.state.membership = Some(membership);
        });
    }

    pub(crate) fn purge(&self, id: &LogIdOf<S::Types>) {
        let _written = self.write(Write::Purge(id.clone()));
        self.show_purged(id);
    }

    fn show_purged(&self, id: &LogIdOf<S::Types>) {
        // openraft 0.9 purges entries before it has installed their snapshot. That does harm only with a crash in between,
        // so the checkers see the purge after the installation.
        if cfg!(openraft_09) && !self.has_applied(id) {
            return;
        }
        let (index, term) = (id.index, creator::<S::Types>(id));
        self.show(move |shown| {
            if index > shown.raft.state.snapshot_index {
                (shown.raft.state.snapshot_index, shown.snapshot_term) = (index, term);
            }
        });
    }

    /// True if the state machine has applied this entry, or has installed a durable snapshot with it.
    pub(crate) fn has_applied(&self, id: &LogIdOf<S::Types>) -> bool {
        self.applied.last().is_some_and(|(applied, _)| applied >= id.index)
    }

    pub(crate) fn save_committed(&self, id: &LogIdOf<S::Types>) {
        let index = id.index;
        self.show(move |shown| shown.raft.state.commit_index = index.max(shown.raft.state.commit_index));
    }

    /// openraft reports that the entry with this id is committed. 0.9 does not, and calls `save_committed` in time.
    #[cfg(not(openraft_09))]
    pub(crate) fn reported_committed(&self, id: &LogIdOf<S::Types>) {
        self.reported_commit.replace(Some(id.clone()));
        self.show_commit_of_candidate();
    }

    /// A leader that is deposed right after a commit calls `save_committed` only when it follows or leads again. If it leads,
    /// the checkers would take that for a commit of the new term. So they learn of it while the node campaigns.
    fn show_commit_of_candidate(&self) {
        let Some(id) = &*self.reported_commit.borrow() else { return };
        let is_logged = || self.stored.borrow().log.get(id.index).is_some_and(|record| record.entry.log_id == *id);
        if self.role.get().1 == Role::Candidate && is_logged() {
            self.save_committed(id);
        }
    }

    // ---- Snapshots from other nodes ----

    /// A snapshot has arrived, and openraft may install it.
    pub(crate) fn received(&self, meta: &SnapshotMetaOf<S::Types>) {
        self.received.borrow_mut().push(meta.clone());
    }

    /// openraft continues a log behind a snapshot that the state machine has not installed yet.
    pub(crate) fn show_received_before(&self, first: u64) {
        let is_before = |meta: &&SnapshotMetaOf<S::Types>| index::<S::Types>(meta.last_log_id.as_ref()) + 1 == first;
        let meta = self.received.borrow().iter().find(is_before).cloned();
        if let Some(meta) = meta {
            self.show_log_after(&meta);
        }
    }
}

impl<S: Service> MachineHost<S::Types, DataOf<S>> for Host<S> {
    fn snapshot(&self) -> Option<Rc<Snapshot<S::Types, DataOf<S>>>> {
        self.stored.borrow().snapshot.clone()
    }

    fn store(&self, snapshot: Rc<Snapshot<S::Types, DataOf<S>>>) -> Written {
        Box::new(self.write(Write::Snapshot(snapshot)))
    }

    #[cfg(openraft_09)]
    fn notes(&self) -> &crate::version::Notes {
        &self.notes
    }

    fn applies(&self, entry: &EntryOf<S::Types>) {
        let index = entry.log_id.index;
        // The checkers count entries from 1.
        if index == 0 {
            return;
        }
        let digest = match self.stored.borrow().log.get(index) {
            Some(record) => record.shown.digest,
            None => Record::<S::Types>::new(entry.clone(), S::digest).shown.digest,
        };
        self.applied.push(index, digest);
    }

    fn show_applied(&self, state_digest: Option<u64>) {
        let Some((index, applied)) = self.applied.last() else { return };
        self.show(move |shown| {
            let state = &mut shown.raft.state;
            state.commit_index = index.max(state.commit_index);
            (state.applied_index, state.applied) = (index, Some(applied));
            shown.state_digest = state_digest;
        });
    }

    fn applied_at(&self, id: Option<&LogIdOf<S::Types>>) -> AppliedDigest {
        self.applied.at(index::<S::Types>(id))
    }

    fn show_log_after(&self, meta: &SnapshotMetaOf<S::Types>) {
        let Some(last) = &meta.last_log_id else { return };
        let (index, term, config) =
            (last.index, creator::<S::Types>(last), membership(meta.last_membership.membership()));
        let is_ahead = index > self.stored.borrow().last().map_or(0, |last| last.index);
        self.show(move |shown| {
            if is_ahead && index > shown.raft.state.snapshot_index {
                shown.set_log(index + 1, Entries::default());
                shown.raft.state.membership = Some(config);
                (shown.raft.state.snapshot_index, shown.snapshot_term) = (index, term);
            }
            let state = &mut shown.raft.state;
            state.commit_index = index.max(state.commit_index);
        });
    }

    fn installed(&self, snapshot: &Snapshot<S::Types, DataOf<S>>, state_digest: Option<u64>) {
        let index = index::<S::Types>(snapshot.meta.last_log_id.as_ref());
        self.applied.reset(index, snapshot.image.applied);
        self.show_applied(state_digest);
        #[cfg(openraft_09)]
        self.stored.borrow().purged.iter().for_each(|id| self.show_purged(id));
        self.received.borrow_mut().retain(|meta| meta.last_log_id > snapshot.meta.last_log_id);
    }
}

/// The type of a node's metadata, such as its address.
pub(crate) type PeerOf<S> = <<S as Service>::Types as RaftTypeConfig>::Node;
