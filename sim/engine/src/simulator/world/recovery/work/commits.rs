//! Cuts a stage short if the nodes of the healthy quorum are busy without pause, and commit nothing. Such a run would
//! otherwise fail at its recovery deadline, with too many events to be shrunk.
//!
//! The run fails early if all of this holds, even if the scenario allows more time:
//!
//! - No node has committed anything for 40 election timeouts.
//! - There were more than 20 events per millisecond in that time. Runs with many clients have a higher limit.
//! - At that rate, the run would have more events at its deadline than a tape can hold.

use crate::simulator::texts::Detail;
use crate::simulator::world::Simulator;
use crate::simulator::world::length::MAX_TAPED;
use crate::simulator::world::recovery::bounds::SETTLES_WITHIN;

/// With more events than this in a millisecond, a healthy quorum counts as busy.
const BUSY_EVENTS_PER_MS: u64 = 20;

/// A correct cluster may be busy too, so it keeps the usual time to settle, even by a clock that runs at half speed.
const TIMEOUTS_WITHOUT_COMMIT: u64 = 2 * SETTLES_WITHIN;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Commits {
    /// The first check since the last commit.
    stalled_since: Option<Sample>,
    /// When a livelock has ended the time of a stage.
    cut_short_ns: Option<u64>,
}

/// How far a run has come.
#[derive(Clone, Copy, Debug)]
struct Sample {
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
            && self.events.saturating_add(to_come) > MAX_TAPED
    }
}

impl Simulator {
    /// Called whenever the length of the run is checked. Many clients may cause `scale` times the usual events.
    pub(crate) fn check_livelock(&mut self, scale: u64) {
        if self.recovery.quorum.members.is_empty() || self.recovery.quorum.settled_under.is_some() {
            return;
        }
        let cluster = &self.cluster;
        let timeout_ns = self.timeout_ns();
        let committed = cluster.all().iter().map(|node| cluster.seen(node).commit_index).fold(0, u64::wrapping_add);
        let now = Sample { at_ns: cluster.now_ns, events: self.trace.events, committed };
        let stalled_since = &mut self.growth.work.commits.stalled_since;
        let before = stalled_since.filter(|sample| sample.committed == committed).unwrap_or(now);
        *stalled_since = Some(before);
        if now.is_livelock(before, timeout_ns, self.ends_ns, scale) {
            self.cut_stage_short();
            self.growth.work.commits.cut_short_ns = Some(self.ends_ns);
        }
    }

    /// A further line for the report of a quorum that has just run out of time. Empty if it has had all its time.
    pub(in crate::simulator::world::recovery) fn describe_livelock(&self) -> String {
        match self.growth.work.commits.cut_short_ns == Some(self.cluster.now_ns) {
            true => Detail::CutShort { timeouts: TIMEOUTS_WITHOUT_COMMIT }.text(),
            false => String::new(),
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
