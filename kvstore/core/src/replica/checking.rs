//! A follower checks the leader's snapshot before it gives up its log for it.

use raft_core::{SnapshotId, Time};
use rand_chacha::rand_core::Rng;

use super::transfers::WRONG_CHECKSUM;
use super::{Clock, Output, Replica};
use crate::checksum;
use crate::machine::StateMachine;
use crate::storage::{FileName, Files, read_up_to};

#[derive(Clone, Debug, Default)]
pub(super) struct Checking {
    /// The driver runs the checks. Otherwise they are a part of the step.
    is_left_to_driver: bool,
    /// The snapshot that the driver is checking.
    running: Option<SnapshotId>,
    /// A part has been staged since that check began, so its result may be about other bytes.
    pub(super) is_outdated: bool,
    /// The state in the snapshot that this follower has accepted, until that is durable.
    pub(super) accepted: Option<StateMachine>,
}

/// Reads the state in a received snapshot, on any thread.
///
/// # Errors
/// If the file cannot be read, or is damaged.
#[doc(hidden)]
pub fn check_snapshot(files: &impl Files, id: SnapshotId) -> Result<StateMachine, String> {
    let bytes = read_up_to(files, FileName::of_snapshot(id), 0, id.size as usize).map_err(|error| error.to_string())?;
    if checksum(&bytes) != id.checksum {
        return Err(WRONG_CHECKSUM.to_owned());
    }
    StateMachine::restore(&bytes).map_err(|error| error.to_string())
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// The snapshot that the driver is to give to [`check_snapshot`] now. A large one takes many election timeouts, in
    /// which this server must go on answering its leader. After the first call, the replica checks none by itself, so
    /// call this after each flush.
    #[doc(hidden)]
    pub fn begin_snapshot_check(&mut self) -> Option<SnapshotId> {
        self.checking.is_left_to_driver = true;
        let id = self.raft.snapshot_to_check().filter(|_| self.checking.running.is_none())?.id();
        (self.checking.running, self.checking.is_outdated) = (Some(id), false);
        Some(id)
    }

    /// Takes the result of [`check_snapshot`], as a step.
    #[doc(hidden)]
    pub fn end_snapshot_check(&mut self, clock: Clock, state: Result<StateMachine, String>, outputs: &mut Vec<Output>) {
        if let Some(id) = self.checking.running.take()
            && self.raft.snapshot_to_check().is_some_and(|snapshot| snapshot.id() == id)
            && !self.checking.is_outdated
            && !self.is_stopped
        {
            self.accept_or_refuse(clock.now, id, state, outputs);
        }
    }

    /// Called after each step of the core.
    pub(super) fn check_received_snapshot(&mut self, now: Time, outputs: &mut Vec<Output>) {
        if let Some(snapshot) = self.raft.snapshot_to_check().filter(|_| !self.checking.is_left_to_driver) {
            self.accept_or_refuse(now, snapshot.id(), check_snapshot(&self.files, snapshot.id()), outputs);
        }
    }

    fn accept_or_refuse(
        &mut self,
        now: Time,
        id: SnapshotId,
        state: Result<StateMachine, String>,
        outputs: &mut Vec<Output>,
    ) {
        match state {
            Ok(machine) => {
                let mut effects = Vec::new();
                self.checking.accepted = Some(machine);
                self.raft.accept_snapshot(now, id, &mut effects);
                effects.into_iter().for_each(|effect| self.carry_out(effect, outputs));
            }
            Err(problem) => {
                self.raft.refuse_snapshot(id);
                let reason = format!("the snapshot of entry {} is fetched again: {problem}", id.last.index);
                outputs.push(Output::Refused { from: self.raft.leader(), reason });
            }
        }
    }
}
