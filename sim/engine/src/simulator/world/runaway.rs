//! Ends runaways: runs that would never end by themselves, because a deadline never moves or messages multiply.

use std::cmp::Reverse;

use litemap::LiteMap;

use super::ending::FIRST_HISTORY_CHECK;
use super::length::CHECKED_EVERY;
use super::recovery::Work;
use crate::base::{MAX_NODES, NodeId, sort_by_key};
use crate::model::findings::Finding;
use crate::simulator::subject::AnyAdapter;
use crate::simulator::texts::Detail;
use crate::simulator::world::Simulator;

/// A run may have this many events, and [`MAX_EVENTS_PER_MS`] more for each millisecond since its start. Both are ten
/// times what the busiest correct runs have.
const MAX_EVENTS_AT_ONCE: u64 = 20_000;
const MAX_EVENTS_PER_MS: u64 = 200;
/// The largest number of deadlines that may come at one instant.
const MAX_ALARMS_AT_ONCE: u64 = 2_000;
/// The largest number of events that may wait in the queue.
const MAX_WAITING: usize = 10_000;
/// The limits above hold for up to seven nodes, fewer than `USUAL_CLIENTS` clients, and up to `USUAL_PLANNED` faults
/// and operations. They grow for larger runs.
const USUAL_CLIENTS: usize = 32;
const USUAL_PLANNED: usize = 1_000;
/// The number of entries of the plan that one request in a burst counts as.
const ENTRIES_OF_A_REQUEST: usize = 50;
/// The number of extra events that each further entry of a large plan is allowed.
const EVENTS_PER_ENTRY: u64 = 4;

/// Counts what grows in a runaway.
#[derive(Clone, Debug)]
pub(crate) struct Growth {
    /// The number of stale copies of messages in the queue. The network makes them, not the protocol, so they do not
    /// count.
    pub(super) stale_to_come: usize,
    /// The number of events after which [`check_growth`](Simulator::check_growth) must look at the run.
    event_limit: u64,
    /// The number of events after which the length of the run is checked next.
    next_length_check: u64,
    /// The same for the history of the clients.
    next_history_check: u64,
    /// When the last deadline has come, and how many have come at that instant, without the first one.
    last_alarm_ns: u64,
    alarms_at_once: u64,
    pub(super) work: Work,
}

impl Growth {
    pub(super) fn new(has_kernel: bool, nodes: u8) -> Self {
        Self {
            stale_to_come: 0,
            event_limit: FIRST_HISTORY_CHECK.min(MAX_EVENTS_AT_ONCE),
            next_history_check: FIRST_HISTORY_CHECK,
            next_length_check: CHECKED_EVERY,
            last_alarm_ns: 0,
            alarms_at_once: 0,
            work: Work::new(has_kernel, nodes),
        }
    }

    /// Counts a deadline that has come. Returns true if too many have come at the same instant.
    #[inline]
    pub(super) fn count_deadline(&mut self, at_ns: u64) -> bool {
        let is_same_instant = std::mem::replace(&mut self.last_alarm_ns, at_ns) == at_ns;
        self.alarms_at_once = if is_same_instant { self.alarms_at_once + 1 } else { 0 };
        self.alarms_at_once > MAX_ALARMS_AT_ONCE
    }
}

impl Simulator {
    /// True if the run may be a runaway, so that [`check_growth`](Self::check_growth) must decide. Called after each
    /// event.
    #[inline]
    pub(super) fn may_be_runaway(&self) -> bool {
        self.trace.events > self.growth.event_limit || self.queue.len() > MAX_WAITING
    }

    /// Makes the run fail if it has had too many events for its time, or if too many wait.
    #[cold]
    pub(super) fn check_growth(&mut self, adapter: &dyn AnyAdapter) {
        if let Some(last_event) = self.check_budget_of_reads() {
            return self.growth.event_limit = last_event;
        }
        let ms = self.cluster.now_ns / 1_000_000;
        // The events of a large plan, of many clients and of many links are not the protocol's fault.
        let plan = &self.cluster.plan;
        let planned = (self.entries.len() + plan.operations.len()).saturating_sub(USUAL_PLANNED);
        // Nor are those of the requests in bursts, each of which leaves its timeout in the queue.
        let requests = self.clients.iter().filter(|_| !plan.bursts.is_empty()).map(|client| client.requests() as usize);
        let planned = planned + ENTRIES_OF_A_REQUEST * requests.sum::<usize>();
        let client_scale = 1 + self.clients.len() / USUAL_CLIENTS;
        // The number of links grows with the square of the number of nodes.
        let link_scale = usize::from(plan.nodes).div_ceil(MAX_NODES).pow(2);
        let scale = client_scale * link_scale;
        let max_events =
            (MAX_EVENTS_AT_ONCE + MAX_EVENTS_PER_MS * ms) * scale as u64 + EVENTS_PER_ENTRY * planned as u64;
        let waiting = self.queue.len().saturating_sub(self.growth.stale_to_come);
        if self.trace.events > max_events || waiting > MAX_WAITING * scale + planned {
            let messages = self.messages_under_way(adapter);
            self.fail(Finding::TooManyEvents { events: self.trace.events, ms, waiting: waiting as u64, messages });
        }
        if self.trace.events > self.growth.next_length_check {
            self.growth.next_length_check += CHECKED_EVERY;
            self.check_livelock(scale as u64);
            self.check_length();
        }
        if self.trace.events > self.growth.next_history_check {
            self.growth.next_history_check = self.check_history_early();
        }
        if self.failure.is_none() {
            self.check_work_of_servers();
        }
        let Growth { next_length_check, next_history_check, .. } = self.growth;
        self.growth.event_limit =
            max_events.min(next_length_check).min(next_history_check).min(self.growth.work.next_check());
    }

    /// How many messages of each kind are under way, the most frequent first, on a line of its own.
    fn messages_under_way(&self, adapter: &dyn AnyAdapter) -> String {
        let mut counts = LiteMap::<u8, u64>::new();
        adapter.for_each_message(&mut |kind| *counts.entry(kind).or_insert(0_u64) += 1);
        let mut counts: Vec<(u8, u64)> = counts.into_iter().collect();
        sort_by_key(&mut counts, |(_, count)| Reverse(*count));
        Detail::MessagesUnderWay { counts: &counts, subject: &self.cluster.subject }.text()
    }

    /// Makes the run fail because `node` leaves its deadline in the past. It would be woken again and again at one
    /// instant, and time would never go on.
    #[cold]
    pub(super) fn fail_with_stuck_timer(&mut self, node: NodeId) {
        let ms = self.cluster.now_ns / 1_000_000;
        self.fail(Finding::StuckTimer { node, times: MAX_ALARMS_AT_ONCE, ms });
    }
}
