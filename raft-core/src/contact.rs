//! A message that is still arriving counts as contact, so that bulk data on a slow link starts no election.

use alloc::vec::Vec;

use rand_chacha::rand_core::Rng;

use crate::command::Command;
use crate::effect::Effect;
use crate::ids::{NodeId, Round};
use crate::message::AppendOutcome;
use crate::raft::{Raft, Role};
use crate::time::Time;

impl<P: Command, R: Rng> Raft<P, R> {
    /// Reports that more bytes of a long message have arrived `from` a peer. Heartbeats and their replies may wait
    /// behind that message. A driver that calls this once in each heartbeat interval needs no minimum
    /// [bandwidth](crate::Config#bandwidth). Carry out the `effects` as after a step.
    ///
    /// A follower of `from` restarts its election timer, and tells the leader that it still follows. A leader counts
    /// `from` as heard. The call confirms no new round, so reads and leases never depend on it. The follower may still
    /// vote for another server, since the bytes may have left before their sender failed.
    ///
    /// Do not report traffic that never ends, such as keepalives: a follower would wait for a former leader for ever.
    pub fn note_incoming_data(&mut self, now: Time, from: NodeId, effects: &mut Vec<Effect<P>>) {
        self.now = self.now.max(now);
        match &mut self.role {
            _ if self.is_stopped => {}
            Role::Follower(follower) if follower.leader == Some(from) => {
                follower.deadline = self.now.after(self.election_timeout);
                self.send_append_reply(from, Round(0), AppendOutcome::Heard, effects);
            }
            Role::Leader(_) => _ = self.heard_from(from, Round(0), effects),
            Role::Follower(_) | Role::PreCandidate(_) | Role::Candidate(_) => {}
        }
    }
}
