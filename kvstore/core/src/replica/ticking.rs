//! Ticks: empty transactions by which a leader advances the log's time. So keys expire although no client writes.

use raft_core::{RoleName, Time};
use rand_chacha::rand_core::Rng;

use super::{Clock, Replica, TICK};
use crate::Level;
use crate::storage::Files;

const NS_PER_MS: u64 = 1_000_000;
/// The least time between two ticks.
const PAUSE_NS: u64 = 10 * NS_PER_MS;

#[derive(Clone, Debug, Default)]
pub(super) struct Ticks {
    pub(super) is_under_way: bool,
    /// True if the log needs an entry, whatever the time is.
    pub(super) is_wanted: bool,
    /// When the next tick is due.
    pub(super) due: Option<Time>,
    earliest_ns: u64,
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// Proposes the entry that raises the log to `level`, if this server leads and the log is below that. All members
    /// must run a version that knows the level. A driver may call this before every flush.
    pub fn raise_level(&mut self, clock: Clock, level: Level) {
        if self.machine.level() < level && self.may_tick() && self.ticks.earliest_ns <= clock.now.0 {
            self.tick(clock, level);
        }
    }

    /// Ticks if a key has expired by this server's clock, and otherwise notes when one will.
    pub(super) fn tick_if_due(&mut self, clock: Clock) {
        self.ticks.due = None;
        let deadline_ms = if self.ticks.is_wanted { Some(0) } else { self.machine.next_tick_ms() };
        let Some(deadline_ms) = deadline_ms.filter(|_| self.may_tick()) else { return };
        // An earlier entry may have left some expired keys, and this clock may be behind the log's time.
        let left_ms = if deadline_ms <= self.machine.now_ms() { 0 } else { deadline_ms.saturating_sub(self.time_ms()) };
        let due_ns = clock.now.0.saturating_add(left_ms.saturating_mul(NS_PER_MS)).max(self.ticks.earliest_ns);
        if due_ns <= clock.now.0 {
            self.tick(clock, Level::Transactions);
        } else {
            self.ticks.due = Some(Time(due_ns));
        }
    }

    fn may_tick(&self) -> bool {
        self.raft.role() == RoleName::Leader && !self.ticks.is_under_way
    }

    fn tick(&mut self, clock: Clock, level: Level) {
        self.set_clock(clock);
        self.ticks.is_under_way = true;
        self.ticks.earliest_ns = clock.now.0.saturating_add(PAUSE_NS);
        self.proposals.push((TICK, level.first_entry(self.time_ms())));
    }
}
