//! Notices an idle leader that has stopped replicating to a follower.
//!
//! A leader sends entries to each follower that lacks some (Figure 2). The checker `liveness` misses a leader that only
//! forgets this while it is idle, because that checker writes.

use std::time::Duration;

/// A stall takes at least this many heartbeats. So a pause of the leader, or a jump of its clock, is no stall.
const LEAST_HEARTBEATS: u32 = 10;

/// What the messages of a leader tell of its replication to one follower.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Replication {
    /// The number of the leader, and the highest index that the follower has acknowledged to it.
    acknowledged: (u64, u64),
    last_reply: Duration,
    /// For how long the follower has been behind, has answered heartbeats, and was sent nothing else.
    stalled: Duration,
}

impl Replication {
    /// Called when the leader sends entries or a snapshot, or has a reason not to. After a request that has failed, it backs
    /// off. While it writes, it may be seconds behind with the replies of its followers.
    pub(crate) fn note_activity(&mut self) {
        self.stalled = Duration::ZERO;
    }

    /// Called when the follower replies. `acknowledged` has the number of the leader and the acknowledged index. Returns true
    /// if the follower has lacked entries up to `last_index` for longer than `limit`, and was sent none.
    pub(crate) fn replied(
        &mut self,
        acknowledged: (u64, u64),
        last_index: u64,
        now: Duration,
        limit: Duration,
    ) -> bool {
        let passed = now - std::mem::replace(&mut self.last_reply, now);
        let is_stalled = acknowledged <= self.acknowledged && self.acknowledged.1 < last_index;
        self.acknowledged = self.acknowledged.max(acknowledged);
        self.stalled = if is_stalled { self.stalled + passed.min(limit / LEAST_HEARTBEATS) } else { Duration::ZERO };
        self.stalled > limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A follower acknowledges `index` of 5 entries at these times. Returns the time at which a stall of 1 s is reported.
    fn stall(index: u64, mut times_ms: impl Iterator<Item = u64>, is_sent_data: bool) -> Option<u64> {
        let mut replication = Replication::default();
        times_ms.find(|ms| {
            if is_sent_data {
                replication.note_activity();
            }
            replication.replied((1, index), 5, Duration::from_millis(*ms), Duration::from_secs(1))
        })
    }

    #[test]
    fn only_a_follower_that_is_behind_and_is_sent_nothing_is_stalled() {
        let heartbeats = || (0..3_000).step_by(50);
        assert_eq!(stall(4, heartbeats(), false), Some(1_050));
        assert_eq!(stall(4, heartbeats(), true), None);
        assert_eq!(stall(5, heartbeats(), false), None);
    }

    #[test]
    fn a_pause_of_the_leader_is_no_stall() {
        assert_eq!(stall(4, [0, 50, 9_000, 9_050].into_iter(), false), None);
    }
}
