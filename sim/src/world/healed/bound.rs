//! How long a healed set may take to settle.

use crate::base::NodeSet;
use crate::schedule::RecoveryPhase;
use crate::world::{Observer, Simulator};

/// The healed set must settle within this many longest election timeouts, plus the time for what is under way when the
/// faults end, and for what must be sent again.
///
/// Measured on 100,000 healed runs of the scenarios swarm, elections and replication, without these additions: the
/// slowest run took 6 timeouts, one in 10,000 took more than 4.4, and one in 1,000 more than 3. So runs get ten times
/// rarer for every 1.5 timeouts more. A correct Raft exceeds this bound less than once in 10^12 runs, and one that
/// stands still always does.
pub(super) const SETTLES_WITHIN: u64 = 20;

/// For this many longest election timeouts, neither the leader nor its term may change once the healed set has settled.
pub(super) const STABLE_FOR: u64 = 10;

/// The largest number of round trips that a node needs for each entry that it lacks: one to go back by an entry where
/// the logs differ, and one to send the entry.
const ROUND_TRIPS_PER_ENTRY: u64 = 2;

impl<O: Observer> Simulator<O> {
    /// The time in ns from the end of the faults in which a healed set must settle. `nodes` are the healed set and the
    /// learners that must keep up with it.
    pub(super) fn settles_within_ns(&self, heal: &RecoveryPhase, nodes: NodeSet) -> u64 {
        let schedule = &self.cluster.schedule;
        let (latency_ns, write_ns) = (schedule.network.latency_ns.1, schedule.disk.write_ns.1);
        // The timeouts of a node with a slow clock are longer. No clock in a plan loses more than half of the time.
        let slowest_ppm = schedule.clock_drift_ppm.iter().map(|drift_ppm| 1_000_000 + i64::from(*drift_ppm)).min();
        let slowest_ppm = slowest_ppm.unwrap_or(1_000_000).clamp(500_000, 1_000_000) as u64;
        let longest_ns = heal.election_timeout_ns.1 * 1_000 / (slowest_ppm / 1_000);
        let tail_ns = schedule.links.iter().map(|link| link.tail_ns.max(link.latency_ns.1)).max().unwrap_or(0);
        let under_way_ns = latency_ns.max(tail_ns) + schedule.network.reordering_ns + write_ns + self.slowed_by_ns;
        let missing = self.missing_entries(nodes);
        let resent_ns = (2 * latency_ns + write_ns).saturating_mul(ROUND_TRIPS_PER_ENTRY * missing);
        // A node that does not accept a clock that goes back does nothing until the clock has caught up.
        let lag_ns = self
            .cluster
            .members(nodes)
            .map(|node| self.cluster.clocks[node].lag_ns(self.cluster.now_ns))
            .max()
            .unwrap_or(0);
        (SETTLES_WITHIN * longest_ns)
            .saturating_add(under_way_ns)
            .saturating_add(resent_ns)
            .saturating_add(heal.catch_up_ns)
            .saturating_add(2 * lag_ns)
    }

    /// The largest number of entries that one of `nodes` may have to get from another.
    fn missing_entries(&self, nodes: NodeSet) -> u64 {
        let seen = |node| self.cluster.seen(node);
        let last = self.cluster.members(nodes).map(|node| seen(node).last_index).max().unwrap_or(0);
        let least = self.cluster.members(nodes).map(|node| seen(node).commit_index).min().unwrap_or(0);
        last.saturating_sub(least)
    }
}
