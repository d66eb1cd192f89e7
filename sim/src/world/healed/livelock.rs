//! Ends the time of a healed set early if its nodes are busy without pause, and nothing comes of it. Such a run would
//! otherwise fail at its deadline, with too many events to be shrunk.
//!
//! The run fails early if all of this holds, even if the scenario allows more time:
//!
//! - No node has committed anything for 40 election timeouts.
//! - There were more than 20 events per millisecond in that time. Runs with many clients have a higher limit.
//! - At that rate, the run would have more events at its deadline than a tape can hold.

use super::bound::SETTLES_WITHIN;
use crate::base::NodeSet;
use crate::world::length::MOST_TAPED;
use crate::world::{Observer, Simulator};

/// With more events than this in a millisecond, a healed set counts as busy.
const BUSY_EVENTS_PER_MS: u64 = 20;

/// A correct cluster may be busy too, so it keeps the usual time to settle, even by a clock that runs at half speed.
pub(super) const TIMEOUTS_WITHOUT_COMMIT: u64 = 2 * SETTLES_WITHIN;

/// How far a run has come.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    at_ns: u64,
    events: u64,
    /// The sum of the commit indexes of all nodes.
    committed: u64,
}

impl Sample {
    /// True if the nodes have been busy since `before`, for many timeouts and without a commit, and would have too many
    /// events for a tape by `deadline_ns`.
    fn is_livelock(self, before: Self, timeout_ns: u64, deadline_ns: u64, scale: u64) -> bool {
        let events_per_ms = (self.events - before.events) * 1_000_000 / (self.at_ns - before.at_ns).max(1);
        let to_come = events_per_ms.saturating_mul(deadline_ns.saturating_sub(self.at_ns) / 1_000_000);
        self.committed == before.committed
            && self.at_ns - before.at_ns >= timeout_ns.saturating_mul(TIMEOUTS_WITHOUT_COMMIT)
            && events_per_ms > BUSY_EVENTS_PER_MS * scale
            && self.events.saturating_add(to_come) > MOST_TAPED
    }
}

impl<O: Observer> Simulator<O> {
    /// Called whenever the length of the run is checked. Many clients may cause `scale` times the usual events.
    pub(crate) fn check_livelock(&mut self, scale: u64) {
        let Some(phase) = self.healed_phase.as_mut().filter(|phase| phase.settled_under.is_none()) else { return };
        let cluster = &self.cluster;
        let indexes = cluster.members(NodeSet::all(cluster.schedule.nodes)).map(|node| cluster.seen(node).commit_index);
        let committed = indexes.fold(0, u64::wrapping_add);
        let now = Sample { at_ns: cluster.now_ns, events: self.trace.events, committed };
        let before = phase.stalled_since.filter(|before| before.committed == committed).unwrap_or(now);
        phase.stalled_since = Some(before);
        if now.is_livelock(before, phase.election_timeout_ns, self.ends_ns, scale) {
            self.ends_ns = now.at_ns + 1;
            phase.livelock_ends_ns = Some(self.ends_ns);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;
    const TIMEOUT: u64 = SECOND / 10;

    #[test]
    fn a_cluster_that_commits_or_waits_or_ends_soon_keeps_its_time() {
        let before = Sample { at_ns: 0, events: 250_000, committed: 7 };
        let (now, far) = (Sample { at_ns: 5 * SECOND, events: 500_000, committed: 7 }, 100_000 * SECOND);
        assert!(now.is_livelock(before, TIMEOUT, far, 1));
        assert!(!Sample { committed: 8, ..now }.is_livelock(before, TIMEOUT, far, 1));
        assert!(!Sample { at_ns: 20 * SECOND, ..now }.is_livelock(before, TIMEOUT, far, 1));
        assert!(!now.is_livelock(before, TIMEOUT, 100 * SECOND, 1));
        assert!(!now.is_livelock(before, TIMEOUT, far, 3));
        assert!(!now.is_livelock(before, SECOND, far, 1), "an election may take five timeouts");
    }
}
