//! The clock of a node. It may run fast or slow, be set to another time, or stop.

use std::ops::{Index, IndexMut};

use super::{NodeId, PerHost};

/// A deadline that is further away than this, 12 hours, stands for "never". Programs write that as a day, a year or
/// `Duration::MAX`, which tokio turns into 30 years.
pub const HORIZON_NS: u64 = 12 * 3_600 * 1_000_000_000;

/// Converts the world's time to that of a node and back. `rate` is fixed-point: 2^32 is one nanosecond of the node for
/// one of the world.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    rate: u64,
    /// The sum of all changes to the clock. Negative if it was set back.
    offset_ns: i64,
    /// The time that the clock shows while it is stopped.
    frozen_ns: Option<u64>,
    /// The latest time that the clock showed before it was set back.
    highest_ns: u64,
    /// True once the clock has been set or stopped.
    is_disturbed: bool,
}

const ONE: u64 = 1 << 32;

impl Clock {
    /// A clock that gains `drift_ppm` microseconds a second. A negative number is a slow clock.
    pub(crate) fn new(drift_ppm: i32) -> Self {
        let rate = i128::from(ONE) * (1_000_000 + i128::from(drift_ppm)) / 1_000_000;
        let rate = u64::try_from(rate).unwrap_or(ONE).max(1);
        Self { rate, offset_ns: 0, frozen_ns: None, highest_ns: 0, is_disturbed: false }
    }

    #[inline(never)]
    pub(crate) fn local_ns(&self, world_ns: u64) -> u64 {
        if !self.is_disturbed {
            return self.running_ns(world_ns);
        }
        match self.frozen_ns {
            Some(frozen_ns) => frozen_ns,
            None => self.running_ns(world_ns).saturating_add_signed(self.offset_ns),
        }
    }

    #[inline]
    fn running_ns(self, world_ns: u64) -> u64 {
        u64::try_from((u128::from(world_ns) * u128::from(self.rate)) >> 32).unwrap_or(u64::MAX)
    }

    /// The earliest world time at which this clock shows at least `local_ns`. `u64::MAX` if the clock is stopped before
    /// that.
    #[inline(never)]
    pub(crate) fn world_ns(&self, local_ns: u64) -> u64 {
        let mut running_ns = local_ns;
        if self.is_disturbed {
            if self.frozen_ns.is_some_and(|frozen_ns| frozen_ns < local_ns) {
                return u64::MAX;
            }
            running_ns = local_ns.saturating_sub_signed(self.offset_ns);
        }
        // The result is `running_ns * ONE / rate`, rounded up. Its difference from `running_ns` needs only 64 bits,
        // unless the time is very late.
        match running_ns.checked_mul(self.rate.abs_diff(ONE)) {
            Some(drift) if self.rate >= ONE => running_ns - drift / self.rate,
            Some(drift) => running_ns.saturating_add(drift.div_ceil(self.rate)),
            None => self.late_world_ns(running_ns),
        }
    }

    #[cold]
    #[inline(never)]
    fn late_world_ns(&self, running_ns: u64) -> u64 {
        u64::try_from((u128::from(running_ns) << 32).div_ceil(u128::from(self.rate))).unwrap_or(u64::MAX)
    }

    /// Sets the clock forward by `by_ns`, or back if that is negative. It never shows a time before the start of the
    /// run.
    pub(crate) fn step(&mut self, world_ns: u64, by_ns: i64) {
        let now_ns = self.local_ns(world_ns);
        self.is_disturbed = true;
        self.highest_ns = self.highest_ns.max(now_ns);
        let by_ns = by_ns.max(i64::try_from(now_ns).map_or(i64::MIN, |now_ns| -now_ns));
        self.offset_ns = self.offset_ns.saturating_add(by_ns);
        self.frozen_ns = self.frozen_ns.map(|frozen_ns| frozen_ns.saturating_add_signed(by_ns));
    }

    /// Stops the clock.
    pub(crate) fn freeze(&mut self, world_ns: u64) {
        self.is_disturbed = true;
        self.frozen_ns = Some(self.local_ns(world_ns));
    }

    /// Starts the clock again, from the time at which it was stopped.
    pub(crate) fn thaw(&mut self, world_ns: u64) {
        if let Some(frozen_ns) = self.frozen_ns.take() {
            self.offset_ns = i64::try_from(i128::from(frozen_ns) - i128::from(self.running_ns(world_ns))).unwrap_or(0);
        }
    }

    /// How far the clock is behind the latest time that it has shown. A node that does not accept a clock that goes
    /// back waits for this long.
    pub(crate) fn lag_ns(self, world_ns: u64) -> u64 {
        self.highest_ns.saturating_sub(self.local_ns(world_ns))
    }
}

/// The clocks of all hosts.
#[derive(Clone, Debug)]
pub(crate) struct Clocks {
    each: PerHost<Clock>,
    /// True only if all clocks show the world's time. An event converts several times, and then looks up no clock.
    are_exact: bool,
}

impl Clocks {
    pub(crate) fn new(each: PerHost<Clock>) -> Self {
        Self { are_exact: each.0.iter().all(|clock| clock.rate == ONE && !clock.is_disturbed), each }
    }

    /// [`Clock::local_ns`] of the clock of `node`.
    #[inline]
    pub(crate) fn local_ns(&self, node: NodeId, world_ns: u64) -> u64 {
        if self.are_exact { world_ns } else { self.each[node].local_ns(world_ns) }
    }

    /// [`Clock::world_ns`] of the clock of `node`.
    #[inline]
    pub(crate) fn world_ns(&self, node: NodeId, local_ns: u64) -> u64 {
        if self.are_exact { local_ns } else { self.each[node].world_ns(local_ns) }
    }
}

impl Index<NodeId> for Clocks {
    type Output = Clock;

    fn index(&self, node: NodeId) -> &Clock {
        &self.each[node]
    }
}

impl IndexMut<NodeId> for Clocks {
    fn index_mut(&mut self, node: NodeId) -> &mut Clock {
        self.are_exact = false;
        &mut self.each[node]
    }
}

/// A time in milliseconds, to the microsecond.
pub fn in_ms(ns: u64) -> String {
    format!("{}.{:03} ms", ns / 1_000_000, ns / 1_000 % 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    use proptest::prelude::*;

    const S: u64 = 1_000_000_000;

    proptest! {
        #![proptest_config(crate::base::property::property(256))]

        #[test]
        fn a_deadline_is_reached_at_its_world_time_and_not_before(
            drift in -100_000i32..100_000, local in 1u64 << 42..1 << 50, by in -(1i64 << 40)..1 << 40
        ) {
            let mut clock = Clock::new(drift);
            clock.step(1 << 41, by);
            let world = clock.world_ns(local);
            prop_assert!(clock.local_ns(world) >= local);
            prop_assert!(clock.local_ns(world - 1) < local);
        }

        #[test]
        fn early_times_are_converted_like_late_ones(drift in -100_000i32..100_000, local in 0u64..1 << 35) {
            let clock = Clock::new(drift);
            prop_assert_eq!(clock.world_ns(local), clock.late_world_ns(local));
        }
    }

    #[test]
    fn drift_is_in_parts_per_million() {
        assert_eq!(Clock::new(500).local_ns(1_000_000_000) / 1000, 1_000_499);
        assert_eq!(Clock::new(0).local_ns(77), 77);
    }

    #[test]
    fn a_clock_that_was_set_shows_the_difference_from_then_on() {
        let mut clock = Clock::new(0);
        clock.step(10 * S, 3 * S as i64);
        assert_eq!((clock.local_ns(10 * S), clock.lag_ns(10 * S)), (13 * S, 0));
        clock.step(10 * S, -(5 * S as i64));
        assert_eq!((clock.local_ns(11 * S), clock.lag_ns(11 * S)), (9 * S, 4 * S));
        assert_eq!(clock.lag_ns(15 * S), 0);
    }

    #[test]
    fn no_clock_shows_less_than_nothing_or_lags_by_more_than_it_has_shown() {
        let mut clock = Clock::new(0);
        clock.step(S, -(5 * S as i64));
        clock.step(S, -(5 * S as i64));
        assert_eq!((clock.local_ns(S), clock.lag_ns(S)), (0, S));
        assert_eq!((clock.local_ns(2 * S), clock.lag_ns(2 * S)), (S, 0));
    }

    #[test]
    fn a_frozen_clock_reaches_nothing_and_goes_on_from_where_it_stood() {
        let mut clock = Clock::new(0);
        clock.freeze(10 * S);
        assert_eq!((clock.local_ns(20 * S), clock.world_ns(11 * S)), (10 * S, u64::MAX));
        clock.thaw(20 * S);
        assert_eq!((clock.local_ns(21 * S), clock.world_ns(11 * S)), (11 * S, 21 * S));
    }
}
