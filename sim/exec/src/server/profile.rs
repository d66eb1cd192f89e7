//! Says what the real time of each step was spent on. Nothing here changes a run.

use std::cell::Cell;
use std::time::Duration;

use sim::NodeId;
use sim::subject::servers::{FINAL_RECOVERY, FIRST_BOOT, IDLE, LOAD, RESTARTS, spend};

use super::host::{Host, Phase};
use super::storms::demand;
use crate::kernel::read_stopwatch;
use crate::workload::{Ended, Reply};

/// Open requests are no load if none has begun for a timeout divided by this number. They only wait.
const WAITING_PART: u64 = 8;

// The machines of a run share a thread.
thread_local! {
    static OPEN_REQUESTS: Cell<usize> = const { Cell::new(0) };
    /// A bit for each server that has served a request since it has last started.
    static SERVING: Cell<u64> = const { Cell::new(0) };
}

/// Times are on the machine's monotonic clock.
#[derive(Default)]
pub(super) struct Profile {
    /// When a server has last started, and whether that was a restart.
    start: Option<(u64, bool)>,
    /// The [`demand`] of the run, and when this machine has first seen that value.
    demand: (u64, u64),
}

fn bit(server: NodeId) -> u64 {
    1_u64.unbounded_shl(server.0.into())
}

pub(super) fn note_request() {
    OPEN_REQUESTS.set(OPEN_REQUESTS.get() + 1);
}

pub(super) fn note_replies(ended: &Ended) {
    for (request, reply) in ended {
        OPEN_REQUESTS.set(OPEN_REQUESTS.get().saturating_sub(request.id.is_some().into()));
        if matches!(reply, Reply::Done(_)) {
            SERVING.set(SERVING.get() | bit(request.server));
        }
    }
}

impl Profile {
    pub(super) fn note_start(&mut self, server: NodeId, now_ns: u64, is_restart: bool) {
        self.start = Some((now_ns, is_restart));
        SERVING.set(SERVING.get() & !bit(server));
    }
}

/// A step that is being timed.
pub(super) struct Step {
    began: Duration,
    had_requests: bool,
}

impl Step {
    pub(super) fn begin() -> Self {
        Self { began: read_stopwatch(), had_requests: OPEN_REQUESTS.get() > 0 }
    }

    pub(super) fn end(self, host: &mut Host) {
        let (now_ns, timeout_ns, demand) = (host.kernel.now_ns(), host.place.cluster.0.timeout.0, demand());
        let is_new = demand != host.profile.demand.0;
        if is_new {
            host.profile.demand = (demand, now_ns);
        } else if now_ns > host.profile.demand.1 + timeout_ns / WAITING_PART {
            OPEN_REQUESTS.set(0);
        }
        let time = read_stopwatch().saturating_sub(self.began);
        if time.is_zero() {
            return;
        }
        let has_served = SERVING.get() & bit(host.place.node) != 0;
        let part = match host.profile.start.filter(|(at_ns, _)| !has_served && now_ns < at_ns + timeout_ns) {
            _ if host.phase == Phase::Starting => FIRST_BOOT,
            Some((_, false)) => FIRST_BOOT,
            Some((_, true)) => RESTARTS,
            None if host.clients.is_healed => FINAL_RECOVERY,
            None if self.had_requests || OPEN_REQUESTS.get() > 0 || host.calls_of_commands() > 0 => LOAD,
            None => IDLE,
        };
        spend(part, time);
    }
}
