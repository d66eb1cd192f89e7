//! Checks that a removed leader ends its proposals at once. No leader sends it the log, so it cannot wait for their outcome.

use raft_core::{Effect, Input, Message, Raft, RoleName};
use sim::Choice;

use crate::kv::Command;

/// The number of a server's proposals that have no outcome yet.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenProposals(usize);

impl OpenProposals {
    /// Called before the core gets `input`.
    #[inline]
    pub(super) fn before_step(&mut self, input: &Input<Command>) {
        self.0 += match input {
            Input::Propose { .. } | Input::ChangeMembership { .. } => 1,
            Input::ProposeAll { proposals } => proposals.len(),
            _ => 0,
        };
    }

    /// Checks the step that `raft` has just made.
    ///
    /// # Errors
    /// If the server is no member and still has open proposals, although it has just left office.
    #[inline]
    pub(super) fn after_step(
        &mut self,
        raft: &Raft<Command, Choice>,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        if self.0 == 0 {
            return Ok(());
        }
        let ended = effects.iter().filter(|effect| matches!(effect, Effect::ProposalOutcome { .. })).count();
        self.0 = self.0.saturating_sub(ended);
        let is_removed = || raft.membership().role_of(raft.id()).is_none();
        // A removed leader names its successor. A deposed one does not, and may still hear from the next leader.
        let names_successor =
            |effect: &Effect<Command>| matches!(effect, Effect::Send { message: Message::TimeoutNow(_), .. });
        if self.0 > 0 && raft.role() != RoleName::Leader && effects.iter().any(names_successor) && is_removed() {
            return Err(format!("it leaves office after its removal, but {} of its proposals have no outcome", self.0));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use raft_core::{Config, NodeId, Restored, Term, Time, TimeoutNow};
    use sim::choices::Choices;

    use super::*;

    #[test]
    fn a_removed_leader_must_end_its_proposals_when_it_names_a_successor() {
        let config = Config::new(NodeId(1), Vec::new());
        let raft = Raft::new(&config, Restored::default(), Time(0), Choices::new(0).plan()).unwrap();
        let successor = [Effect::Send { to: NodeId(2), message: Message::TimeoutNow(TimeoutNow { term: Term(1) }) }];
        assert_eq!(OpenProposals(1).after_step(&raft, &[]), Ok(()));
        assert!(OpenProposals(1).after_step(&raft, &successor).unwrap_err().contains("leaves office"));
    }
}
