//! A follower lets its driver check the bytes of a received snapshot, before it gives up its log for them.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use rand_chacha::rand_core::Rng;

use crate::command::Command;
use crate::effect::{Effect, SnapshotWrite};
use crate::raft::Raft;
use crate::snapshot::{Snapshot, SnapshotId};
use crate::snapshot_receive::Staged;
use crate::time::Time;

impl<P: Command, R: Rng> Raft<P, R> {
    /// From now on, a snapshot from the leader waits in [`snapshot_to_check`](Self::snapshot_to_check) until the driver
    /// accepts or refuses it. Call this after each start. Without the call, the last part of a snapshot installs it.
    /// An empty snapshot is never checked.
    pub fn check_received_snapshots(&mut self) {
        self.config.checks_snapshots = true;
    }

    /// The snapshot whose bytes are all staged and durable, and which waits for the driver's check. Ask after each
    /// step, once its effects are carried out. Then compare the staged bytes with its checksum, and call
    /// [`accept_snapshot`](Self::accept_snapshot) or [`refuse_snapshot`](Self::refuse_snapshot). The node may be
    /// stepped meanwhile.
    #[must_use]
    #[inline]
    pub fn snapshot_to_check(&self) -> Option<&Arc<Snapshot>> {
        let snapshot = self.staged.as_ref()?.durable_from(self.term)?;
        // The log may have caught up since the last part came. It must then stay (§7).
        let is_needed = snapshot.last.index > self.commit_index && !self.log.contains(snapshot.last);
        (is_needed && self.leader().is_some() && !self.is_stopped).then_some(snapshot)
    }

    /// Installs the snapshot, as a step with these `effects`. The write is a [`SnapshotWrite::Chunk`] without bytes,
    /// which completes it. Does nothing unless `id` is still the [snapshot to check](Self::snapshot_to_check).
    pub fn accept_snapshot(&mut self, now: Time, id: SnapshotId, effects: &mut Vec<Effect<P>>) {
        let Some(snapshot) = self.snapshot_to_check().filter(|snapshot| snapshot.id() == id).cloned() else { return };
        self.now = self.now.max(now);
        let end =
            SnapshotWrite::Chunk { snapshot: snapshot.clone(), offset: id.size, data: [].into(), is_complete: true };
        self.unsaved.snapshot = Some(Box::new(end));
        self.install(snapshot, effects);
        self.end_step(effects);
    }

    /// Keeps the log and the state machine, and drops the staged bytes. Within a few heartbeats, the leader begins
    /// again. From the second refusal on, it pauses first: twice as long each time, up to ten longest election
    /// timeouts. Does nothing unless `id` is still the [snapshot to check](Self::snapshot_to_check).
    pub fn refuse_snapshot(&mut self, id: SnapshotId) {
        if self.snapshot_to_check().is_some_and(|snapshot| snapshot.id() == id) {
            // The leader probes with the last byte, and the reply tells it that nothing is here.
            self.staged.iter_mut().for_each(Staged::start_over);
        }
    }
}
