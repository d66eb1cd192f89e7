//! Checks that a server has a timer while it waits for a forwarded read. The leader may never answer.

use raft_core::{Effect, Input, Raft, ReadId, RoleName};
use sim::Choice;

use crate::kv::Command;

/// The reads that a server took while it did not lead, and that have no outcome yet.
#[derive(Clone, Debug, Default)]
pub(super) struct ForwardedReads(Vec<ReadId>);

impl ForwardedReads {
    /// Called before `raft` gets `input`.
    #[inline]
    pub(super) fn before_step(&mut self, raft: &Raft<Command, Choice>, input: &Input<Command>) {
        if let Input::Read { id, .. } = input
            && raft.role() != RoleName::Leader
        {
            self.0.push(*id);
        }
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// If a read is open and the server has no timer.
    #[inline]
    pub(super) fn after_step(
        &mut self,
        raft: &Raft<Command, Choice>,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        if self.0.is_empty() {
            return Ok(());
        }
        for effect in effects {
            match effect {
                Effect::ReadOutcome { id, .. } => self.0.retain(|open| open != id),
                // The process ends, and its clients notice that.
                Effect::Fatal(_) => self.0.clear(),
                _ => {}
            }
        }
        if !self.0.is_empty() && raft.next_deadline().is_none() {
            return Err("it has no timer left, but a read that it has forwarded has no outcome".to_owned());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, NodeId, ReadMode, ReadOutcome, Restored, Time};
    use sim::choices::Choices;

    use super::*;

    /// Checks a read at server 1 after its first timeout, as if the read had these effects.
    fn checked(voters: &[NodeId], effects: &[Effect<Command>]) -> Result<(), String> {
        let config = Config::new(NodeId(1), voters.to_vec());
        let mut raft = Raft::new(&config, Restored::default(), Time(0), Choices::new(0).plan()).unwrap();
        raft.step(raft.next_deadline().unwrap_or(Time(0)), Input::DeadlineReached, &mut Vec::new()).unwrap();
        let mut reads = ForwardedReads::default();
        reads.before_step(&raft, &Input::Read { id: ReadId(7), mode: ReadMode::ReadIndex });
        reads.after_step(&raft, effects)
    }

    #[test]
    fn a_forwarded_read_needs_a_timer_or_its_outcome() {
        let lost = |id| [Effect::ReadOutcome { id: ReadId(id), outcome: ReadOutcome::Lost }];
        assert_eq!(checked(&[NodeId(1), NodeId(2)], &[]), Ok(()));
        assert_eq!(checked(&[], &lost(7)), Ok(()));
        assert!(checked(&[], &lost(8)).unwrap_err().contains("no timer left"));
    }
}
