//! Ends runs of real servers that work hard and get nowhere. Their virtual time passes, but costs minutes of real time.
//!
//! Packets and syncs fill a leaky bucket. Virtual time, requests, commands and newly applied entries drain it, so
//! heartbeats, elections and load leave it empty. If it overflows while servers repeat their log lines (`lines.rs`):
//!
//! - during the faults, these end early;
//! - after them, the run fails if it is still waiting for a member or a request, and no line shows progress.
//!
//! A run with far more events than its time and its requests explain is set aside, whatever its servers print.
//!
//! `healed/livelock.rs` is the rule for state machines, which show what they commit.

mod lines;

use self::lines::Lines;
use crate::base::NodeId;
use crate::context::RunContext;
use crate::findings::Finding;
use crate::trace::advice::Advice;
use crate::world::{Observer, Simulator};

const CHECKED_EVERY: u64 = 500;
/// So much drains for each direction of each link in a timeout, or in a second if that is shorter.
const PER_TIMEOUT: u64 = 150;
const SECOND_NS: u64 = 1_000_000_000;
/// So much drains with each request, each step of a command, and each entry that a server says it has applied.
const PER_ADVANCE: u64 = 32;
/// After the faults, the bucket grows by so much for each earlier request: a server may catch up one entry at a time.
const PER_EARLIER_REQUEST: u64 = 8;
/// However fast the bucket fills, a cluster has so many timeouts for each step of its recovery, such as an election.
const LEAST_TIMEOUTS: u64 = 4;
/// The lines of a cycle come so often in a timeout, which is more often than heartbeats.
const REPEATS_PER_TIMEOUT: u64 = 25;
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
    /// A line of the work that has ended the faults.
    ended_faults: Option<String>,
}

impl Livelock {
    pub(super) fn note_line(&mut self, (node, at_ns): (NodeId, u64), text: &str, is_fact: bool) {
        self.lines.add(node, text, Some(at_ns).filter(|_| !is_fact));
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

    /// Further lines for a report of real servers. They show a loop that is too slow to fill the bucket.
    pub(super) fn most_frequent_lines(&self) -> String {
        self.growth.livelock.as_ref().map(|livelock| livelock.lines.most_frequent()).unwrap_or_default()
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
        let links = (u64::from(schedule.nodes) * u64::from(schedule.nodes - 1)).max(1);
        let by_time = now_ns / (timeout_ns.min(SECOND_NS) / PER_TIMEOUT).max(1) * links;
        let steps = RunContext::with(|context| context.steps_of_commands);
        let drained = by_time + PER_ADVANCE * (requests + steps + livelock.applied);
        let (done_before, drained_before) = std::mem::replace(&mut livelock.last, (done, drained));
        livelock.level = (livelock.level + done - done_before).saturating_sub(drained - drained_before);
        if livelock.level == 0 {
            livelock.empty(now_ns);
        }

        let busy_ns = now_ns - livelock.empty_ns;
        let overflows = match self.is_healed {
            true => {
                let counts_up = livelock.lines.counted_up_ns > now_ns - busy_ns / 2;
                let is_full = livelock.level > capacity + PER_EARLIER_REQUEST * requests;
                is_full && busy_ns > LEAST_TIMEOUTS * timeout_ns && !counts_up
            }
            false => livelock.level > capacity && self.origin_ns.is_some(),
        };
        let repeats = busy_ns / (timeout_ns / REPEATS_PER_TIMEOUT).max(1);
        let cycle = if overflows { livelock.lines.cycle(repeats) } else { Vec::new() };
        if events > EVENTS_FOR_DRAINED * drained + EVENTS_FOR_CAPACITY * capacity {
            let (ms, lines) = (now_ns / 1_000_000, livelock.lines.most_frequent());
            self.fail(Finding::SetAside { events, ms, requests, lines });
        } else if self.is_healed && !cycle.is_empty() {
            self.fail_with_livelock(busy_ns, &cycle);
        } else if let Some(line) = cycle.into_iter().next() {
            livelock.ended_faults = Some(line);
            self.trace.turning_point(|| "REPEATED WORK: the faults end early".to_owned());
            self.ends_ns = now_ns + 1;
        }
    }

    /// The warning of a run whose faults have ended early.
    pub(crate) fn advice_on_repeated_work(&self, seed: u64) -> Option<Advice> {
        let line = self.growth.livelock.as_ref()?.ended_faults.clone()?;
        Some(Advice::of(&Finding::RepeatedWork { line }, seed))
    }
}
