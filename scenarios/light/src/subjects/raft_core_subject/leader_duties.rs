//! Checks some duties of a leader. The simulator's checkers notice a breach only in the rare runs where it does harm.

use raft_core::{Effect, LogIndex, Message, NodeId, Raft, RoleName, Term, Time};
use sim::Choice;

use crate::kv::Command;

/// The checker of one server.
#[derive(Clone, Debug, Default)]
pub(super) struct LeaderDuties {
    /// The last term in which the server has asked another one to campaign.
    handed_over_in: Option<Term>,
    /// The commit index after the last step as a leader.
    committed: LogIndex,
}

impl LeaderDuties {
    /// Notes the step that `raft` has just made, and checks a leader at each of its timers.
    ///
    /// # Errors
    /// The duty that the leader neglects.
    #[inline]
    pub(super) fn after_step(
        &mut self,
        raft: &Raft<Command, Choice>,
        now: Time,
        is_timer: bool,
        effects: &[Effect<Command>],
    ) -> Result<(), String> {
        if raft.role() != RoleName::Leader {
            return Ok(());
        }
        if effects.iter().any(|effect| matches!(effect, Effect::Send { message: Message::TimeoutNow(_), .. })) {
            self.handed_over_in = Some(raft.term());
        }
        let commits = std::mem::replace(&mut self.committed, raft.commit_index()) < raft.commit_index();
        if commits && raft.membership_index() <= raft.commit_index() && !effects.iter().any(is_write) {
            check_committed_membership(raft.membership().is_joint(), raft.membership().is_voter(raft.id()))?;
        }
        if !is_timer {
            return Ok(());
        }
        self.check_lease(raft.term(), || !raft.lease_vouchers(now).is_empty())?;
        let others = raft.membership().members().iter().map(|member| member.id).filter(|id| *id != raft.id());
        check_followers(others, |member| raft.progress().any(|(id, _)| id == member))
    }

    /// A request to campaign may arrive at any later time, and voters do not ignore that candidate (dissertation §6.4.1).
    fn check_lease(&self, term: Term, holds_lease: impl FnOnce() -> bool) -> Result<(), String> {
        if self.handed_over_in == Some(term) && holds_lease() {
            return Err(format!("it holds a lease in term {}, in which it has asked a server to campaign", term.0));
        }
        Ok(())
    }
}

fn is_write(effect: &Effect<Command>) -> bool {
    matches!(effect, Effect::Persist(_))
}

/// A change of membership must go on as soon as it is committed. Under load, later entries are always uncommitted.
fn check_committed_membership(is_joint: bool, has_vote: bool) -> Result<(), String> {
    match (is_joint, has_vote) {
        (true, _) => Err("it leads, and does not leave a joint configuration that is committed".to_owned()),
        (false, false) => Err("it leads on, although the loss of its vote is committed".to_owned()),
        (false, true) => Ok(()),
    }
}

fn check_followers(mut members: impl Iterator<Item = NodeId>, gets_log: impl Fn(NodeId) -> bool) -> Result<(), String> {
    let forgotten = members.find(|member| !gets_log(*member));
    forgotten.map_or(Ok(()), |member| Err(format!("it leads, and does not replicate to the member {member:?}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handover_forbids_leases_for_the_rest_of_its_term() {
        let duties = LeaderDuties { handed_over_in: Some(Term(3)), ..LeaderDuties::default() };
        assert!(duties.check_lease(Term(3), || true).is_err());
        assert_eq!((duties.check_lease(Term(3), || false), duties.check_lease(Term(4), || true)), (Ok(()), Ok(())));
    }

    #[test]
    fn a_committed_membership_must_be_simple_and_give_the_leader_a_vote() {
        assert_eq!(check_committed_membership(false, true), Ok(()));
        assert!(check_committed_membership(true, true).is_err() && check_committed_membership(false, false).is_err());
    }

    #[test]
    fn every_member_must_get_the_log() {
        let members = || [NodeId(2), NodeId(3)].into_iter();
        assert_eq!(check_followers(members(), |_| true), Ok(()));
        assert!(check_followers(members(), |member| member == NodeId(2)).is_err());
    }
}
