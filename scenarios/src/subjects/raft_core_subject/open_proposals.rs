//! Checks that a deposed leader ends its proposals if nobody tells it their outcome. It may have been removed, and then
//! no leader sends it the log.

use raft_core::{Config, Effect, Input, Message, Raft, RoleName, Time};
use sim::Choice;

use crate::kv::Command;

/// So many longest election timeouts after a leader is deposed, [`raft_core::ProposalOutcome::Unknown`] is due.
const TIMEOUTS_TO_GIVE_UP: u64 = 10;

/// The checker of one server.
#[derive(Clone, Debug)]
pub(super) struct OpenProposals {
    /// How many proposals have no outcome yet.
    count: usize,
    /// How long the server may wait once it leads no more.
    patience_ns: u64,
    /// The latest time so far. A clock may be set back.
    now: Time,
    /// When the proposals must have ended. `None` while the server leads.
    limit: Option<Time>,
}

impl OpenProposals {
    pub(super) fn new(config: &Config) -> Self {
        let patience_ns = TIMEOUTS_TO_GIVE_UP * config.election_timeout.end.as_nanos() as u64;
        Self { count: 0, patience_ns, now: Time(0), limit: None }
    }

    /// Called before the core gets `input`.
    #[inline]
    pub(super) fn before_step(&mut self, input: &Input<Command>) {
        self.count += match input {
            Input::Propose { .. } | Input::ChangeMembership { .. } => 1,
            Input::ProposeAll { proposals } => proposals.len(),
            _ => 0,
        };
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// If the server still has open proposals although it has just left office after its removal, or will keep them
    /// for too long.
    #[inline]
    pub(super) fn after_step(
        &mut self,
        raft: &Raft<Command, Choice>,
        now: Time,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        self.now = self.now.max(now);
        if self.count == 0 {
            return Ok(());
        }
        let ended = effects.iter().filter(|effect| matches!(effect, Effect::ProposalOutcome { .. })).count();
        self.count = self.count.saturating_sub(ended);
        if self.count == 0 || raft.role() == RoleName::Leader {
            self.limit = None;
            return Ok(());
        }
        self.check_deposed(raft, effects)
    }

    #[cold]
    fn check_deposed(&mut self, raft: &Raft<Command, Choice>, effects: &[Effect<Command>]) -> Result<(), String> {
        let count = self.count;
        // Committed entries wait for the disk, and so do their outcomes.
        let waiting = raft.commit_index().0 - raft.last_applied().0;
        // A removed leader names its successor. A deposed one does not, and may still hear from the next leader.
        let names_successor =
            |effect: &Effect<Command>| matches!(effect, Effect::Send { message: Message::TimeoutNow(_), .. });
        let is_removed = raft.membership().role_of(raft.id()).is_none();
        if count as u64 > waiting && is_removed && effects.iter().any(names_successor) {
            return Err(format!("it leaves office after its removal, but {count} of its proposals have no outcome"));
        }
        let limit = *self.limit.get_or_insert(Time(self.now.0.saturating_add(self.patience_ns)));
        if waiting == 0 && raft.next_deadline().is_none_or(|deadline| deadline > limit) {
            return Err(format!("it leads no more, and {count} of its proposals will not end in time"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{NodeId, Restored, Term, TimeoutNow};
    use sim::choices::Choices;

    use super::*;

    /// What the checker says of a step of a server that is no member, and has a proposal that must end by `limit_ms`.
    /// Its next deadline is between 150 and 300 ms.
    fn checked(limit_ms: u64, effects: &[Effect<Command>]) -> Result<(), String> {
        let config = Config::joining(NodeId(1));
        let raft = Raft::new(&config, Restored::default(), Time(0), Choices::new(0).plan()).unwrap();
        let limit = Some(Time(limit_ms * 1_000_000));
        OpenProposals { count: 1, limit, ..OpenProposals::new(&config) }.after_step(&raft, Time(0), effects)
    }

    #[test]
    fn a_removed_leader_must_end_its_proposals_when_it_names_a_successor() {
        let successor = [Effect::Send { to: NodeId(2), message: Message::TimeoutNow(TimeoutNow { term: Term(1) }) }];
        assert_eq!(checked(300, &[]), Ok(()));
        assert!(checked(300, &successor).unwrap_err().contains("leaves office"));
    }

    #[test]
    fn a_deposed_leader_must_not_sleep_beyond_the_limit_of_its_proposals() {
        assert!(checked(149, &[]).unwrap_err().contains("will not end in time"));
    }
}
