//! Draws the system call that the faults of a round wait for.

use sim::Choice;
use sim::faults::{CallTrigger, Calls};

use super::ELECTION_IN_TIMEOUTS;
use crate::cluster::Description;
use crate::cluster::dense_settings::draw_size;

/// What a round aims at.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Aim {
    Anything,
    /// A file that has lost its old contents.
    Truncation,
    FirstStart,
    Leader,
    /// A server that hears from the leader. It needs the facts of Raft.
    Follower,
    /// The first calls of a leader after its win. It needs them too.
    NewLeader,
    /// The end of an election. Without facts, it must have begun.
    Election,
    /// A restart, or the transfer of a snapshot.
    Recovery,
    /// What a server does while no client waits.
    Background,
}

impl Aim {
    /// The round begins with a burst of so many `requests`.
    pub(super) fn draw(
        self,
        cluster: &Description,
        (requests, burst_ns): (u64, u64),
        choice: &mut Choice,
    ) -> CallTrigger {
        let (timeout_ns, has_facts) = (cluster.timeout.0, cluster.raft.is_some());
        let (short_ns, long_ns) = (timeout_ns / 8, draw_size(choice, timeout_ns / 4, 2 * timeout_ns - 1));
        let rare = Calls::Rare(draw_size(choice, 1, 15) as u32);
        let (calls, nth, after_burst_ns) = match (self, choice.below(8)) {
            // The wait ends within the burst, so that the round is not wasted on a server that cuts no files.
            (Self::Truncation, _) => {
                return CallTrigger { calls: Calls::Cuts, nth: 1, for_ns: choice.within((burst_ns / 2, burst_ns)) };
            }
            (Self::FirstStart, 0..=3) => (Calls::Syncs, draw_size(choice, 1, 32), long_ns),
            (Self::FirstStart, _) => (Calls::Rare(1), draw_size(choice, 1, 256), long_ns),
            (Self::Follower, _) => (Calls::OfFollower, draw_size(choice, 1, 8), short_ns),
            (Self::NewLeader, _) => (Calls::OfLeader, draw_size(choice, 1, 32), short_ns),
            (Self::Election, _) if has_facts => (Calls::Wins, 1, ELECTION_IN_TIMEOUTS * timeout_ns),
            // A candidate asks for votes, and then announces that it has won.
            (Self::Election, 0..=6) => (Calls::Sends, choice.within((3, 6)), ELECTION_IN_TIMEOUTS * timeout_ns),
            (Self::Election, _) => (rare, choice.within((3, 12)), ELECTION_IN_TIMEOUTS * timeout_ns),
            (Self::Recovery, _) => (rare, draw_size(choice, 1, 31), timeout_ns),
            (Self::Background, 0..=5) => (Calls::Lines, choice.within((1, 4)), 3 * timeout_ns),
            (Self::Background, _) => (Calls::Syncs, draw_size(choice, 4, 31), 2 * timeout_ns),
            (Self::Leader, _) | (_, 0..=3) if has_facts => (Calls::OfLeader, choice.within((1, requests)), short_ns),
            (Self::Leader, 0..=3) | (_, 0 | 1) if cluster.leader.is_some() => {
                (Calls::OfLeader, choice.within((1, requests)), short_ns)
            }
            // A few sends do not show who sends most.
            (Self::Leader, _) | (_, 0..=3) if cluster.nodes > 1 => {
                (Calls::Sends, 8 + choice.below(requests / 2), short_ns)
            }
            (_, 4) => (Calls::Syncs, 1 + choice.below(requests / 16), short_ns),
            (_, 5 | 6) => (rare, draw_size(choice, 1, 31), long_ns),
            _ => (Calls::All, choice.within((1, requests)), short_ns),
        };
        CallTrigger { calls, nth: nth as u32, for_ns: burst_ns + after_burst_ns }
    }
}
