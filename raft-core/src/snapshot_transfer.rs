//! Which part of a snapshot a leader reads and sends next (§7).
//!
//! A part is first loaded by the driver, then sent, then acknowledged. Each step may take any time, but only a message
//! can be lost. So nothing is asked for a second time while a load is open.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;

use crate::settings::Settings;
use crate::snapshot::Snapshot;
use crate::time::{Span, Time};

/// After so many heartbeats without progress, the leader probes: it sends only the next byte, once in each heartbeat.
/// The follower may be dead or slow, or parts may be lost. Its answer tells which.
const SILENCE_TO_PROBE: u32 = 2;
/// A transfer is idle once the leader has taken so many snapshots while it probes.
const SNAPSHOTS_TO_IDLE: u32 = 4;

/// A snapshot on its way to a follower.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct SnapshotTransfer {
    pub(crate) snapshot: Arc<Snapshot>,
    /// How many bytes are durable on the follower, and how many the driver has been asked for.
    acknowledged: u64,
    sent: u64,
    /// The offsets and lengths of the parts that the driver is loading.
    open_loads: BTreeMap<u64, u64>,
    /// What may be sent before a heartbeat interval is over, and when it began.
    budget: u64,
    refilled_at: Time,
    /// Whether the part that follows `acknowledged` is to be sent again, and whether it has been.
    repeat: Repeat,
    /// Heartbeats since the last load or progress. From [`SILENCE_TO_PROBE`] on, only progress resets it.
    silent_heartbeats: u32,
    /// The follower has answered a probe with less than it had before. It is sent the rest once no load is open.
    fallen_back_to: Option<u64>,
    /// How many bytes were sent before the last probe. On a slow link, the probe arrives behind them. Its reply then
    /// repeats an acknowledgement although nothing is lost (as with `recover` of RFC 6582).
    probed_after: Option<u64>,
    /// The snapshots that the leader has taken since it began to probe, up to [`SNAPSHOTS_TO_IDLE`].
    later_snapshots: u32,
    refusals: u32,
    /// After a refusal, nothing is loaded before this time.
    paused_until: Option<Time>,
}

/// Whether one part of a snapshot is to be sent again ahead of its turn.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Repeat {
    NotNeeded,
    Due,
    Done,
}

impl SnapshotTransfer {
    pub(crate) fn new(snapshot: Arc<Snapshot>, budget: u64, now: Time) -> Self {
        Self {
            snapshot,
            acknowledged: 0,
            sent: 0,
            open_loads: BTreeMap::new(),
            budget,
            refilled_at: now,
            repeat: Repeat::NotNeeded,
            silent_heartbeats: 0,
            fallen_back_to: None,
            probed_after: None,
            later_snapshots: 0,
            refusals: 0,
            paused_until: None,
        }
    }

    /// Sends one byte first. The reply says how much the follower has already.
    pub(crate) fn begin_with_probe(&mut self) {
        self.silent_heartbeats = SILENCE_TO_PROBE;
    }

    /// This transfer replaces an `earlier` one to the same follower. Frequent snapshots must not end its pauses.
    pub(crate) fn keep_refusals_of(&mut self, earlier: &Self) {
        (self.refusals, self.paused_until) = (earlier.refusals, earlier.paused_until);
    }

    /// Called when the leader takes a snapshot.
    pub(crate) fn note_later_snapshot(&mut self) {
        self.later_snapshots = SNAPSHOTS_TO_IDLE.min(self.later_snapshots + u32::from(self.is_probing()));
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.later_snapshots == SNAPSHOTS_TO_IDLE
    }

    fn is_probing(&self) -> bool {
        self.silent_heartbeats >= SILENCE_TO_PROBE
    }

    /// The part to load next, as offset and length, if the window and the rate allow one now.
    pub(crate) fn next_chunk(&mut self, settings: &Settings) -> Option<(u64, u64)> {
        if self.open_loads.is_empty()
            && let Some(received) = self.fallen_back_to
        {
            self.go_on_from(received, received);
        }
        let window = if self.is_probing() { 1 } else { settings.snapshot_bytes_in_flight };
        let in_flight = self.sent - self.acknowledged;
        let most = settings.snapshot_chunk_bytes.min(window).min(self.budget);
        let (offset, length) = if most == 0 || self.paused_until.is_some() {
            return None;
        } else if self.snapshot.size == 0 && self.open_loads.is_empty() {
            // An empty snapshot is one empty part: its budget tells that it has gone.
            self.budget = 0;
            (0, 0)
        } else if self.repeat == Repeat::Due && in_flight > 0 && self.open_loads.is_empty() {
            self.repeat = Repeat::Done;
            (self.acknowledged, in_flight.min(most))
        } else if self.sent < self.snapshot.size && in_flight < window {
            let (offset, length) = (self.sent, (self.snapshot.size - self.sent).min(window - in_flight).min(most));
            self.sent += length;
            (offset, length)
        } else {
            return None;
        };
        self.budget -= length;
        self.open_loads.insert(offset, length);
        Some((offset, length))
    }

    /// The driver has answered a load at `offset`. Returns the length that this transfer has asked for, if it has.
    pub(crate) fn loaded(&mut self, offset: u64) -> Option<u64> {
        self.open_loads.remove(&offset)
    }

    /// `received` bytes are durable on the follower.
    ///
    /// The same said twice means that a part arrived which does not come next: the one that does is late or lost. It is
    /// sent again, but only once. Less than before is a late answer, or that of a follower which was restarted.
    #[inline]
    pub(crate) fn acknowledged(&mut self, received: u64, settings: &Settings, now: Time) {
        // That all of it is there is said by another message. Until then, a byte is left to probe with.
        let received = received.min(self.snapshot.size.saturating_sub(1));
        if received > self.acknowledged {
            // If only the probe has arrived, the rest is lost. Otherwise the follower was slow, and may have the rest.
            let is_only_probe = self.is_probing() && received == self.acknowledged + 1;
            self.go_on_from(received, if is_only_probe { received } else { self.sent.max(received) });
        } else if received < self.acknowledged && self.is_probing() {
            if received == 0 && self.sent == self.snapshot.size && !self.must_start_over() {
                self.refused(settings, now);
            }
            self.fallen_back_to = Some(received);
        } else if received == self.acknowledged
            && self.repeat == Repeat::NotNeeded
            && self.probed_after < Some(received)
        {
            self.repeat = Repeat::Due;
        }
    }

    /// The first refusal may be an accident. Each further one doubles the pause before the next attempt.
    fn refused(&mut self, settings: &Settings, now: Time) {
        let pause = Span(settings.heartbeat_interval.0.saturating_mul(2_u64.saturating_pow(self.refusals)));
        self.paused_until = (self.refusals > 0).then(|| now.after(pause.min(settings.long_wait())));
        self.refusals = self.refusals.saturating_add(1);
    }

    fn go_on_from(&mut self, acknowledged: u64, sent: u64) {
        (self.acknowledged, self.sent, self.later_snapshots) = (acknowledged, sent, 0);
        (self.repeat, self.silent_heartbeats, self.fallen_back_to) = (Repeat::NotNeeded, 0, None);
        self.probed_after = self.probed_after.min(Some(sent));
    }

    /// True if the follower has dropped all that it had acknowledged, as it does when it refuses the snapshot.
    pub(crate) fn must_start_over(&self) -> bool {
        self.fallen_back_to == Some(0)
    }

    /// Time has passed: after a heartbeat interval more may be sent, and a silent follower is probed.
    pub(crate) fn time_passed(&mut self, settings: &Settings, now: Time) {
        self.paused_until.take_if(|until| *until <= now);
        if self.paused_until.is_some() || now < self.refilled_at.after(settings.heartbeat_interval) {
            return;
        }
        self.refilled_at = now;
        // What is being loaded may be sent in this interval too.
        self.budget = settings.snapshot_bytes_per_heartbeat.saturating_sub(self.open_loads.values().sum());
        if !self.open_loads.is_empty() && !self.is_probing() {
            self.silent_heartbeats = 0;
            return;
        }
        self.silent_heartbeats = SILENCE_TO_PROBE.min(self.silent_heartbeats + 1);
        if self.is_probing() {
            self.repeat = Repeat::Due;
            self.probed_after = Some(self.sent);
        }
    }

    /// How many of the snapshot's bytes the follower has acknowledged.
    #[must_use]
    pub fn acknowledged_bytes(&self) -> u64 {
        self.acknowledged
    }

    /// How many times in a row the follower has dropped a snapshot of which all bytes were sent. It has
    /// [refused](crate::Raft::refuse_snapshot) them, or lost them in a restart.
    #[must_use]
    pub fn refusals(&self) -> u32 {
        self.refusals
    }

    /// Which snapshot.
    #[must_use]
    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }
}
