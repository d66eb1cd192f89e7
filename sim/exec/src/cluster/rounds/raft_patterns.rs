//! The patterns that need the facts of Raft: who leads, who has just won, and who has caught up.

use sim::faults::{Effect, Fault, Milestone};
use sim::subject::HostSet;

use super::aims::Aim;
use super::outages::{cuts_servers, parts_servers, takes_out_servers};
use super::{COMPACTION_IN_TIMEOUTS, ELECTION_IN_TIMEOUTS, RECOVERY_IN_TIMEOUTS, Rounds, Strike};
use crate::cluster::dense_settings::draw_size;

/// The longest wait for a server that catches up while clients are idle.
const CATCH_UP_IN_TIMEOUTS: u64 = 16;
/// A Raft that acknowledges no write for so long after an outage gets no further faults.
const STALL_IN_TIMEOUTS: u64 = 2 * ELECTION_IN_TIMEOUTS;

impl Rounds<'_> {
    /// Keeps a stall for the recovery phase. A restart, or another leader, would end most stalls of a Raft.
    pub(super) fn require_write(&mut self, at_ns: u64) -> u64 {
        // Nearly all of this wait is skipped, so it takes the place of no round.
        self.ends_ns += STALL_IN_TIMEOUTS * self.cluster.timeout.0;
        self.wait_with_requests(Milestone::RequiredWrite, at_ns, STALL_IN_TIMEOUTS)
    }
}

/// Each returns its last strike, and when that is over.
impl Rounds<'_> {
    /// The held thread has seen that its server leads. Meanwhile the others hear from the successor, and requests wait.
    pub(super) fn add_deposed(&mut self, at_ns: u64) -> (Strike, u64) {
        let (timeout_ns, one) = (self.cluster.timeout.0, self.draw_server());
        let mut faults = self.take(parts_servers, Some(one));
        let hold = Fault::new(one, Effect::HoldCaller, 0);
        let (held, at_ns) = if self.choice.below(2) == 0 {
            // A new leader sends no heartbeats yet, so the hold alone may depose it.
            let first = self.strike(at_ns, Some(Aim::Leader), &faults);
            let second = self.strike(first.at_ns + first.burst_ns, Some(Aim::Election), &[hold]);
            self.end_outages(&first, second.at_ns);
            let at_ns = self.wait_with_requests(Milestone::Write, second.at_ns, ELECTION_IN_TIMEOUTS);
            (second, at_ns)
        } else {
            faults.insert(0, hold);
            let both = self.strike(at_ns, Some(Aim::Leader), &faults);
            let at_ns = self.wait_with_requests(Milestone::Write, both.at_ns + both.burst_ns, ELECTION_IN_TIMEOUTS);
            self.end_outages(&both, at_ns);
            (Strike { faults: 1, ..both }, at_ns + draw_size(self.choice, timeout_ns / 8, 2 * timeout_ns))
        };
        let ends_ns = at_ns + 2 * held.burst_ns;
        self.end_outages(&held, ends_ns);
        (held, ends_ns)
    }

    /// The successor writes little, so its log may end before the old leader's. No new entry then repairs that one.
    pub(super) fn add_tail(&mut self, at_ns: u64) -> (Strike, u64) {
        let (timeout_ns, one) = (self.cluster.timeout.0, self.draw_server());
        let faults = self.take(cuts_servers, Some(one));
        let strike = self.strike(at_ns, Some(Aim::Leader), &faults);
        // A leader takes requests until it notices that it has no quorum.
        self.add_burst(strike.at_ns, timeout_ns / 2, self.think_ns.max(timeout_ns / 64));
        self.requests_left = self.requests_left.saturating_sub(8 * u64::from(self.cluster.workload.clients()));
        let at_ns = self.wait_with_requests(Milestone::Write, strike.at_ns + timeout_ns / 2, ELECTION_IN_TIMEOUTS);
        let burst_ns = draw_size(self.choice, self.request_ns / 4, 4 * self.request_ns);
        self.add_burst(at_ns, burst_ns, self.request_ns);
        let idle_ns = at_ns + burst_ns;
        let at_ns = self.wait(Milestone::Compaction, idle_ns, COMPACTION_IN_TIMEOUTS * timeout_ns);
        self.end_outages(&strike, at_ns);
        let at_ns = at_ns + RECOVERY_IN_TIMEOUTS * timeout_ns;
        let ends_ns = self.wait(Milestone::CaughtUp, at_ns, CATCH_UP_IN_TIMEOUTS * timeout_ns);
        self.add_fault(idle_ns, Fault::new(HostSet::NONE, Effect::Lull, ends_ns - idle_ns));
        (strike, ends_ns)
    }

    /// One follower falls behind, and returns when another has gone. Of three, only the old leader can win then.
    pub(super) fn add_comeback(&mut self, at_ns: u64) -> (Strike, u64) {
        let (timeout_ns, one) = (self.cluster.timeout.0, self.draw_server());
        let faults = self.take(takes_out_servers, Some(one));
        let first = self.strike(at_ns, Some(Aim::Follower), &faults);
        let mut at_ns = first.at_ns + timeout_ns;
        // Each round hastens the user's operations.
        for _ in 0..if self.cluster.operation.is_empty() { 0 } else { self.choice.within((2, 5)) } {
            at_ns = self.strike(at_ns, None, &[]).at_ns + self.choice.within((timeout_ns, 3 * timeout_ns / 2));
        }
        let faults = self.take(takes_out_servers, Some(one));
        let second = self.strike(at_ns, Some(Aim::Follower), &faults);
        let at_ns = second.at_ns + self.choice.within((timeout_ns, 2 * timeout_ns));
        self.end_outages(&first, at_ns);
        let ends_ns = self.wait_with_requests(Milestone::Write, at_ns, ELECTION_IN_TIMEOUTS);
        self.end_outages(&second, ends_ns);
        (second, ends_ns)
    }
}
