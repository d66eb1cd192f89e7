//! Snapshots that arrive damaged or can no longer be read, and the driver's check of what it has received.

use std::sync::Arc;

use raft_core::{LogIndex, Raft, SnapshotId, Time};
use sim::__private::is_snapshot_check_slow;
use sim::{Choice, Outputs};

use super::RaftCore;
use super::features::Feature;
use super::snapshot::is_sound;
use crate::kv::Command;

/// False in the runs whose drivers never check a snapshot. None arrives damaged there.
pub(super) fn checks_snapshots() -> bool {
    sim::knob("number of checked snapshots", true, false)
}

/// At a fault point, flips a bit in a part of a snapshot that is about to be staged.
pub(super) fn damage(part: &mut Arc<[u8]>) {
    if !part.is_empty() && checks_snapshots() && sim::buggify("a part of a snapshot arrives damaged") {
        Arc::make_mut(part)[0] ^= 1;
    }
}

/// Accepts or refuses the snapshot that `raft` has received.
pub(super) fn end_check(
    raft: &mut Raft<Command, Choice>,
    now: Time,
    is_sound: bool,
    effects: &mut Vec<raft_core::Effect<Command>>,
) {
    match raft.snapshot_to_check().map(|snapshot| snapshot.id()) {
        Some(id) if is_sound => raft.accept_snapshot(now, id, effects),
        Some(id) => raft.refuse_snapshot(id),
        None => {}
    }
}

/// The stored snapshot that cannot be read, until it is written again.
#[derive(Clone, Debug, Default)]
pub(super) struct Unreadable {
    /// It loses one snapshot that a later one has replaced, while a follower still gets it.
    pub(super) loses_earlier: bool,
    pub(super) snapshot: Option<SnapshotId>,
}

impl Unreadable {
    /// Called for each read of `snapshot`. True if that fails. Nothing could replace the latest one while the state
    /// machine has `remembered` more than the core has applied, so it does not go bad then.
    pub(super) fn strikes(&mut self, raft: &Raft<Command, Choice>, snapshot: SnapshotId, remembered: LogIndex) -> bool {
        let is_earlier = raft.snapshot().is_some_and(|latest| latest.id() != snapshot);
        if is_earlier && std::mem::take(&mut self.loses_earlier)
            || remembered <= raft.last_applied() && sim::buggify("a stored snapshot goes bad")
        {
            self.snapshot = Some(snapshot);
        }
        self.snapshot == Some(snapshot)
    }
}

impl RaftCore {
    /// Called after the effects of a step, while a snapshot is staged. The check may have effects of its own.
    #[cold]
    pub(super) fn check_received_snapshot(&mut self, now: Time, out: &mut impl Outputs<Self>) {
        let Some(snapshot) = self.raft.snapshot_to_check().filter(|_| !is_snapshot_check_slow()) else { return };
        let is_sound = is_sound(snapshot, &self.staged);
        if !is_sound {
            self.staged.clear();
            out.exercised(Feature::RefusedSnapshot as u8);
        }
        self.features.on_snapshot_check();
        end_check(&mut self.raft, now, is_sound, &mut self.effects);
        if let Some(audit) = &mut self.audit {
            audit.after_snapshot_check(&self.raft, now, is_sound, &self.effects, out);
        }
        self.carry_out_effects(now, out);
    }
}
