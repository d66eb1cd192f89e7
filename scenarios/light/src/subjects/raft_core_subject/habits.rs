//! What the contract of `raft-core` allows a driver to do, beyond the simplest way. Each start of a server draws its habits.

use std::collections::VecDeque;

use raft_core::{Input, NodeId, ProposalId, Raft, Restored, Sequence, SnapshotId};
use sim::{Choice, Setup};

use super::audit::is_costly_start;
use super::settings::Settings;
use crate::kv::Command;

/// One deadline in so many comes with hints.
const HINT_EVERY: usize = 16;

#[derive(Clone, Debug, Default)]
pub(super) struct Habits {
    /// Once, at a fault point, it gives the core invalid settings or input.
    may_err: bool,
    /// It collects proposals while its disk is busy, and gives them to the core together.
    batches: bool,
    batch: Vec<(ProposalId, Command)>,
    /// It reads some chunks of snapshots very slowly. One such read is under way at a time.
    loads_late: bool,
    late: Option<(NodeId, SnapshotId, Input<Command>)>,
    /// It loses one snapshot that a later one has replaced, while a follower still gets it.
    loses_snapshot: bool,
    /// It gives the core inputs that are never needed. This counts its deadlines.
    hints: Option<usize>,
}

impl Habits {
    /// Draws the habits of a start, and lets `restored` lose some or all of a snapshot that was on its way.
    ///
    /// Clusters without snapshots have none, so the benchmark and exhaustive searches keep the simplest driver.
    pub(super) fn draw(setup: &Setup<'_, Settings>, restored: &mut Restored<Command>) -> Self {
        if setup.settings.snapshots.is_none() {
            return Self::default();
        }
        // A copy leaves the core its numbers.
        let mut choice = setup.jitter.clone();
        // The starts with batches are those with the costly checks, which know the limits of a batch.
        let batches = is_costly_start(&mut choice);
        let mut one_in = |count: u64| choice.below(u64::MAX) % count == 1;
        let (loads_late, loses_all, loses_half) = (one_in(3), one_in(2), one_in(2));
        // A hint makes the leader send again, which the costly checks would count against its limits.
        let (loses_snapshot, hints) = (one_in(4), (one_in(4) && !batches).then_some(0));
        restored.staged.take_if(|_| loses_all);
        if let Some((_, received)) = restored.staged.as_mut().filter(|_| loses_half) {
            *received /= 2;
        }
        Self { may_err: true, batches, loads_late, loses_snapshot, hints, ..Self::default() }
    }

    /// Called at the start, and at each deadline.
    #[inline]
    pub(super) fn errs(&mut self) -> bool {
        let errs = self.may_err && sim::buggify("invalid input");
        self.may_err &= !errs;
        errs
    }

    /// Returns the input for a proposal, or `None` if it waits for the next batch.
    #[inline]
    pub(super) fn propose(&mut self, id: ProposalId, command: Command, is_writing: bool) -> Option<Input<Command>> {
        if self.batches && (is_writing || !self.batch.is_empty()) {
            self.batch.push((id, command));
            return None;
        }
        Some(Input::Propose { id, command })
    }

    /// Called when a write is complete, and at each deadline.
    #[inline]
    pub(super) fn take_batch(&mut self) -> Option<Input<Command>> {
        (!self.batch.is_empty()).then(|| Input::ProposeAll { proposals: std::mem::take(&mut self.batch) })
    }

    /// Called at each deadline. Now and then it reports a member as unreachable, and the `durable` write once more.
    #[inline]
    pub(super) fn hint(
        &mut self,
        raft: &Raft<Command, Choice>,
        durable: Sequence,
        inputs: &mut VecDeque<Input<Command>>,
    ) {
        let Some(deadlines) = &mut self.hints else { return };
        *deadlines += 1;
        if deadlines.is_multiple_of(HINT_EVERY) {
            let place = *deadlines / HINT_EVERY % raft.progress().count().max(1);
            inputs.extend(raft.progress().nth(place).map(|(peer, _)| Input::PeerUnreachable { peer }));
            inputs.push_back(Input::Persisted { sequence: durable });
        }
    }

    /// True if a read of `snapshot` finds that it is gone.
    pub(super) fn has_lost(&mut self, raft: &Raft<Command, Choice>, snapshot: SnapshotId) -> bool {
        raft.snapshot().is_some_and(|latest| latest.id() != snapshot) && std::mem::take(&mut self.loses_snapshot)
    }

    /// Returns the chunks whose reads complete now that `loaded` is read. A slow one completes once its follower gets another
    /// snapshot; the core has asked for it again long before.
    pub(super) fn load(
        &mut self,
        to: NodeId,
        snapshot: SnapshotId,
        loaded: Input<Command>,
    ) -> [Option<Input<Command>>; 2] {
        if self.loads_late && self.late.is_none() {
            self.late = Some((to, snapshot, loaded));
            return [None, None];
        }
        let late = self.late.take_if(|(follower, earlier, _)| *follower == to && *earlier != snapshot);
        [late.map(|(_, _, loaded)| loaded), Some(loaded)]
    }
}
