//! Ends runs of real servers that work hard and get nowhere. Their virtual time passes, but costs minutes of real time.
//!
//! Packets and syncs fill a leaky bucket. Virtual time, requests and newly applied entries drain it, so heartbeats,
//! elections and load leave it empty. If it overflows while servers repeat their log lines (`lines.rs`):
//!
//! - during the faults, these end early;
//! - after them, the run fails if it is still waiting for a member or a request.
//!
//! A run with far more events than its time and its requests explain is set aside, whatever its servers print.
//!
//! `healed/livelock.rs` is the rule for state machines, which show what they commit.

mod lines;

use self::lines::Lines;
use crate::base::NodeId;
use crate::context::{RunContext, count_feature};
use crate::findings::Finding;
use crate::world::{Observer, Simulator};

/// The feature that counts the runs whose faults have ended early.
pub const FAULTS_ENDED_EARLY: &str = "faults_ended_by_repeated_work";

pub(super) const CHECKED_EVERY: u64 = 500;
/// So much drains for each machine in a timeout, or in a second if that is shorter.
const PER_TIMEOUT: u64 = 200;
const SECOND_NS: u64 = 1_000_000_000;
/// So much drains with each request, and with each entry that a server says it has applied.
const PER_ADVANCE: u64 = 32;
/// After the faults, the bucket grows by so much for each earlier request: a server may catch up one entry at a time.
const PER_EARLIER_REQUEST: u64 = 8;
/// However fast the bucket fills, a cluster has so many timeouts for each step of its recovery, such as an election.
const LEAST_TIMEOUTS: u64 = 4;
/// A run may have this many times as many events as all that has drained, and as the bucket holds.
const EVENTS_FOR_DRAINED: u64 = 10;
const EVENTS_FOR_CAPACITY: u64 = 50;

#[derive(Clone, Debug, Default)]
pub(crate) struct Livelock {
    pub(super) next_check: u64,
    level: u64,
    /// All that had filled and drained the bucket at the last check.
    last: (u64, u64),
    /// When it was last empty.
    empty_ns: u64,
    pub(super) applied: u64,
    lines: Lines,
}

impl Livelock {
    pub(super) fn note_line(&mut self, node: NodeId, text: &str) {
        self.lines.add(node, text);
    }

    fn empty(&mut self, now_ns: u64) {
        (self.level, self.empty_ns) = (0, now_ns);
        self.lines.forget_cycle();
    }
}

impl<O: Observer> Simulator<O> {
    /// Called when the recovery has made progress.
    pub(super) fn forget_repeated_work(&mut self) {
        let done = self.packets_and_syncs();
        if let Some(livelock) = &mut self.growth.livelock {
            livelock.last.0 = done;
            livelock.empty(self.cluster.now_ns);
        }
    }

    fn packets_and_syncs(&self) -> u64 {
        self.deliveries + RunContext::with(|context| context.syncs)
    }

    #[cold]
    pub(super) fn check_repeated_work(&mut self) {
        let (events, now_ns, done) = (self.trace.events, self.cluster.now_ns, self.packets_and_syncs());
        let schedule = &self.cluster.schedule;
        let Some(livelock) = self.growth.livelock.as_deref_mut() else { return };
        livelock.next_check = events + CHECKED_EVERY;
        // A set-up has no recovery phase, and may load any amount of data.
        let (Some(phase), Some(deployment)) = (&schedule.recovery, &schedule.settings.deployment) else { return };
        let Some(capacity) = deployment.needless_messages else { return };
        let timeout_ns = phase.election_timeout_ns.1;
        let requests: u64 = self.clients.iter().map(|client| u64::from(client.requests())).sum();
        let by_time = now_ns / (timeout_ns.min(SECOND_NS) / PER_TIMEOUT).max(1) * u64::from(schedule.nodes);
        let drained = by_time + PER_ADVANCE * (requests + livelock.applied);
        let (done_before, drained_before) = std::mem::replace(&mut livelock.last, (done, drained));
        livelock.level = (livelock.level + done - done_before).saturating_sub(drained - drained_before);
        if livelock.level == 0 {
            livelock.empty(now_ns);
        }

        let busy_ns = now_ns - livelock.empty_ns;
        let overflows = match self.is_healed {
            true => livelock.level > capacity + PER_EARLIER_REQUEST * requests && busy_ns > LEAST_TIMEOUTS * timeout_ns,
            false => livelock.level > capacity && self.origin_ns.is_some(),
        };
        let cycle = overflows.then(|| livelock.lines.cycle()).flatten();
        if events > EVENTS_FOR_DRAINED * drained + EVENTS_FOR_CAPACITY * capacity {
            let (ms, lines) = (now_ns / 1_000_000, livelock.lines.most_frequent());
            self.fail(Finding::SetAside { events, ms, requests, lines });
        } else if let Some(cycle) = cycle.as_ref().filter(|_| self.is_healed) {
            self.fail_with_livelock(busy_ns, cycle);
        } else if cycle.is_some() {
            self.trace.turning_point(|| "REPEATED WORK: the faults end early".to_owned());
            count_feature(true, FAULTS_ENDED_EARLY);
            self.ends_ns = now_ns + 1;
        }
    }
}
