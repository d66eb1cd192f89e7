//! A node that must not lead, for a reason that only its driver knows.

use alloc::vec::Vec;

use rand_chacha::rand_core::Rng;

use crate::command::Command;
use crate::effect::Effect;
use crate::raft::{Follower, Raft, Role};
use crate::time::Time;

impl<P: Command, R: Rng> Raft<P, R> {
    /// While a node abstains, it does not campaign, and a leader or candidate becomes a follower at once. It still
    /// votes, and follows a leader. Carry out the `effects` as after a step.
    #[doc(hidden)]
    pub fn abstain(&mut self, now: Time, abstains: bool, effects: &mut Vec<Effect<P>>) {
        self.now = self.now.max(now);
        self.abstains = abstains;
        if abstains && !self.is_stopped && !matches!(self.role, Role::Follower(_)) {
            self.become_follower(None, effects);
        }
    }

    /// Takes the place of a campaign.
    #[cold]
    pub(crate) fn wait_for_leader(&mut self, effects: &mut Vec<Effect<P>>) {
        let had_leader = self.leader().is_some();
        self.role = Role::Follower(Follower::new(None, self.now.after(self.election_timeout), self.role.matched()));
        if had_leader {
            self.announce_role(effects);
        }
    }
}
