//! The leader's side of snapshots, and compaction (§7; dissertation, chapter 5).

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use rand_chacha::rand_core::Rng;

use crate::command::Command;
use crate::effect::{Effect, SnapshotWrite};
use crate::entry::Entry;
use crate::ids::{LogIndex, LogPosition, NodeId};
use crate::message::{InstallSnapshot, InstallSnapshotReply, Message};
use crate::progress::Flow;
use crate::raft::{Raft, Role};
use crate::snapshot::{Snapshot, SnapshotId};
use crate::snapshot_transfer::SnapshotTransfer;

impl<P: Command, R: Rng> Raft<P, R> {
    /// Of the entries that [`Config::trailing_entries`](crate::Config::trailing_entries) leaves in the log behind a
    /// snapshot, keeps at most `bytes`. Without a call there is no such limit.
    ///
    /// It takes effect with the next [`Input::SnapshotTaken`](crate::Input::SnapshotTaken). Entries count with
    /// [`Command::size_bytes`] and 16 bytes each.
    pub fn limit_trailing_bytes(&mut self, bytes: u64) {
        self.config.trailing_bytes = bytes;
    }

    /// The application took a snapshot: the log drops the entries that it contains, except for the trailing ones.
    #[cold]
    pub(crate) fn snapshot_taken(&mut self, last_index: LogIndex, size: u64, checksum: u64) {
        // Validated: the log reaches from its base to beyond `last_index`.
        let Some(term) = self.log.term_at(last_index) else { return };
        let last = LogPosition { index: last_index, term };
        let membership = self.memberships.at(last_index).clone();
        let snapshot = Arc::new(Snapshot { last, membership, size, checksum });
        let base = self.base_behind(last_index, size);
        self.log.compact_to(base);
        self.memberships.forget_before(last_index);
        self.replace_snapshot(snapshot.clone());
        self.unsaved.snapshot = Some(Box::new(SnapshotWrite::Taken { snapshot, base: self.log.base() }));
    }

    /// Makes `snapshot` the latest one, with the write of this step.
    pub(crate) fn replace_snapshot(&mut self, snapshot: Arc<Snapshot>) {
        let completed = self.durability.last_completed();
        self.replaced_snapshots.retain(|(write, _)| *write > completed);
        self.is_snapshot_unreadable = false;
        self.snapshot_sent_in = None;
        let earlier = self.snapshot.replace(snapshot);
        self.replaced_snapshots.extend(earlier.map(|earlier| (self.durability.next_sequence(), earlier.id())));
    }

    /// The new base of the log after a snapshot of `size` bytes up to `last_index`, as far back as the limits on
    /// trailing entries allow.
    fn base_behind(&mut self, last_index: LogIndex, size: u64) -> LogIndex {
        let lowest = last_index.0.saturating_sub(self.config.trailing_entries).max(self.log.base().index.0);
        let LogIndex(lowest) = self.base_for_catching_up(LogIndex(lowest), size);
        if self.config.trailing_bytes == u64::MAX {
            return LogIndex(lowest);
        }
        let trailing = self.log.slice(LogIndex(lowest).next()..=last_index);
        let bytes_from_end = trailing.iter().rev().scan(0_u64, |bytes, entry: &Entry<P>| {
            *bytes = bytes.saturating_add(entry.size_bytes());
            Some(*bytes)
        });
        let kept = bytes_from_end.take_while(|bytes| *bytes <= self.config.trailing_bytes).count();
        LogIndex(last_index.0 - kept as u64)
    }

    /// Moves the `usual` base back to what followers need after their snapshots. Otherwise each would get one snapshot
    /// after the other. The bound is the `size` of the new snapshot: it is cheaper to send than a longer log.
    fn base_for_catching_up(&mut self, usual: LogIndex, size: u64) -> LogIndex {
        let Role::Leader(leader) = &mut self.role else { return usual };
        let mut base = usual;
        for progress in leader.followers.iter_mut().map(|follower| &mut follower.progress) {
            progress.is_catching_up &= progress.match_index() < usual;
            if let Some(transfer) = progress.snapshot_transfer() {
                transfer.note_later_snapshot();
            }
            if let Some(position) = progress.resumes_from(&self.config, self.now)
                && (self.log.base().index..base).contains(&position)
                && Entry::total_bytes(self.log.slice(position.next()..=usual)) <= size
            {
                base = position;
            }
        }
        base
    }

    /// The follower at `place` lacks what has been compacted.
    #[cold]
    pub(crate) fn send_snapshot_to(&mut self, place: usize, effects: &mut Vec<Effect<P>>) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(snapshot) = &self.snapshot else { return };
        let mut transfer = SnapshotTransfer::new(snapshot.clone(), self.config.snapshot_bytes_per_heartbeat, self.now);
        // On a slow link, one window of parts can cost a term. So the next term must not send the same one.
        if *self.snapshot_sent_in.get_or_insert(self.term) < self.term {
            transfer.begin_with_probe();
        }
        leader.followers[place].progress.begin_snapshot(transfer);
        self.load_chunks_for(place, effects);
    }

    /// Has the application load the next parts of the snapshot, as many as the window and the rate allow.
    fn load_chunks_for(&mut self, place: usize, effects: &mut Vec<Effect<P>>) {
        let Role::Leader(leader) = &mut self.role else { return };
        let follower = &mut leader.followers[place];
        let Some(transfer) = follower.progress.snapshot_transfer() else { return };
        while let Some((offset, length)) = transfer.next_chunk(&self.config) {
            let snapshot = transfer.snapshot.id();
            effects.push(Effect::LoadSnapshotChunk { to: follower.id, snapshot, offset, length });
        }
    }

    pub(crate) fn pursue_snapshot(&mut self, place: usize, effects: &mut Vec<Effect<P>>) {
        let Role::Leader(leader) = &mut self.role else { return };
        if let Some(transfer) = leader.followers[place].progress.snapshot_transfer() {
            transfer.time_passed(&self.config, self.now);
            self.load_chunks_for(place, effects);
        }
    }

    #[cold]
    pub(crate) fn snapshot_chunk_loaded(
        &mut self,
        to: NodeId,
        id: SnapshotId,
        offset: u64,
        data: Option<Arc<[u8]>>,
        effects: &mut Vec<Effect<P>>,
    ) {
        let Role::Leader(leader) = &mut self.role else { return };
        let Some(place) = leader.place_of(to) else { return };
        let round = leader.rounds.last();
        let progress = &mut leader.followers[place].progress;
        // The transfer of this snapshot may have ended meanwhile.
        let Some(transfer) = progress.snapshot_transfer().filter(|transfer| transfer.snapshot.id() == id) else {
            return;
        };
        let Some(length) = transfer.loaded(offset) else { return };
        // The answer may be that to a longer load of an earlier transfer.
        let data = data.map(|data| if data.len() as u64 > length { data[..length as usize].into() } else { data });
        let snapshot = transfer.snapshot.clone();
        match data {
            Some(data) => {
                progress.sent_at = self.now;
                let part = InstallSnapshot { term: self.term, round, snapshot, offset, data };
                effects.push(Effect::Send { to, message: Message::InstallSnapshot(part) });
            }
            // The snapshot is gone, most likely because there is a later one.
            None if self.snapshot.as_ref().is_some_and(|latest| latest.id() != id) => {
                self.send_snapshot_to(place, effects);
            }
            None => self.is_snapshot_unreadable = true,
        }
    }

    #[cold]
    pub(crate) fn receive_install_snapshot_reply(
        &mut self,
        from: NodeId,
        reply: InstallSnapshotReply,
        effects: &mut Vec<Effect<P>>,
    ) {
        if reply.term < self.term {
            return;
        }
        let Some(place) = self.heard_from(from, reply.round, effects) else { return };
        let Role::Leader(leader) = &mut self.role else { return };
        let is_current = |transfer: &&mut SnapshotTransfer| transfer.snapshot.id() == reply.snapshot;
        if let Some(transfer) = leader.followers[place].progress.snapshot_transfer().filter(is_current) {
            transfer.acknowledged(reply.received, &self.config, self.now);
            // The follower may have refused these bytes, and loses nothing by a later snapshot.
            if transfer.must_start_over() && self.snapshot.as_ref().is_some_and(|latest| latest.id() != reply.snapshot)
            {
                return self.send_snapshot_to(place, effects);
            }
            self.load_chunks_for(place, effects);
        }
    }
}

impl<P, R> Raft<P, R> {
    /// True if the driver has answered a load of the [latest snapshot](Self::snapshot) with `None`, until there is
    /// another. No follower that needs it can catch up, so the application should take a new one.
    /// [`Input::SnapshotTaken`](crate::Input::SnapshotTaken) may then name the same entry again. A durable state
    /// machine that is ahead of [`last_applied`](Self::last_applied) must wait until the commit index has reached it.
    #[must_use]
    pub fn is_snapshot_unreadable(&self) -> bool {
        self.is_snapshot_unreadable
    }

    /// The snapshots to keep besides [`Raft::snapshot`]. Any earlier one may be deleted at once. One may be named
    /// twice.
    ///
    /// - A snapshot that is being sent to a follower. Without it, the transfer must start again with the latest one.
    ///   If the follower has a part of it, it stays as long as the log [reaches back to
    ///   it](crate::Config::trailing_entries), however long that follower is away. Beyond the log, it stays until the
    ///   follower is unreachable, or until the leader has taken four snapshots while the transfer stood still.
    /// - A snapshot whose replacement is not [reported durable](crate::Input::Persisted) yet. A restart may need it.
    pub fn snapshots_in_use(&self) -> impl Iterator<Item = SnapshotId> {
        self.kept_transfers().map(|transfer| transfer.snapshot.id()).chain(self.snapshots_for_restart())
    }

    /// The transfers that are worth the file of their snapshot.
    pub(crate) fn kept_transfers(&self) -> impl Iterator<Item = &SnapshotTransfer> {
        self.progress().filter_map(|(_, progress)| {
            let Flow::Snapshot(transfer) = progress.flow() else { return None };
            let can_resume = progress.resumes_from(&self.config, self.now) >= Some(self.log.base().index);
            // If the log grows faster than any snapshot arrives, the follower must still install one now and then.
            let advances = progress.is_reachable(&self.config, self.now) && !transfer.is_idle();
            (can_resume || advances).then_some(transfer)
        })
    }

    pub(crate) fn snapshots_for_restart(&self) -> impl Iterator<Item = SnapshotId> {
        let on_disk = self.replaced_snapshots.iter().filter(|(write, _)| *write > self.durability.last_completed());
        on_disk.map(|(_, snapshot)| *snapshot)
    }

    /// For each follower that has answered this leader within the longest election timeout: the last entry that it is
    /// known to have, or will have once the snapshot on its way to it is installed. Nothing on any other node.
    ///
    /// If the log is compacted beyond that entry, the follower needs another snapshot. An application that limits the log in
    /// bytes can raise the [limit](Self::limit_trailing_bytes) for a follower that is catching up.
    pub fn positions_of_reachable_followers(&self) -> impl Iterator<Item = LogIndex> {
        let reachable = self.progress().filter(|(_, progress)| progress.is_reachable(&self.config, self.now));
        reachable.filter_map(|(_, progress)| progress.position())
    }

    /// The same [positions](Self::positions_of_reachable_followers) for the followers that have begun to catch up by a
    /// snapshot, reachable or not. If the log stays from there on, they resume after an outage.
    pub fn positions_of_catching_up_followers(&self) -> impl Iterator<Item = LogIndex> {
        self.progress().filter_map(|(_, progress)| progress.resumes_from(&self.config, self.now))
    }
}
