//! The time that a server works with, and how a leader brings the log's time to it.
//!
//! A leader stamps its entries with the time that the clocks agree on (`clocks.rs`). If the log's time is far ahead of that, it
//! proposes a [`Correction`]. Until all members know such entries, it lets the log's time run on by its monotonic clock.

use raft_core::{NodeId, RoleName, Term, Time};
use rand_chacha::rand_core::Rng;

use super::clocks::{Agreement, Clocks, Reading, TOLERANCE_MS};
use super::{CORRECTION, Clock, Outcome, Replica};
use crate::machine::correction::Correction;
use crate::storage::Files;

/// The log's time is corrected if it is off by more than this. Two leaders may each be off by the tolerance.
const FAR_MS: i64 = 2 * TOLERANCE_MS;
/// The clocks are compared this often, and whenever one of them is heard of or has jumped.
const REVIEW_MS: i64 = 100;

#[derive(Clone, Debug, Default)]
pub(super) struct Timekeeping {
    clocks: Clocks,
    /// The result of the last comparison, and the monotonic time of it.
    agreement: Option<(Agreement, i64)>,
    /// The offset by which this server stamps entries as the leader of this term.
    stamps: Option<(Term, i64)>,
    /// The offset to which a correction is under way, and the term in which it was proposed.
    correcting: Option<(Term, i64)>,
    /// The offset of this server's own clock.
    own: i64,
    /// By how many milliseconds the last committed correction has moved the time, until the driver asks.
    corrected_ms: Option<i64>,
}

#[inline]
pub(super) fn millis(time: Time) -> i64 {
    (time.0 / 1_000_000).cast_signed()
}

/// The offset of a clock that shows `wall_ms` now. The limit keeps sums from overflowing.
#[inline]
pub(super) fn offset(wall_ms: u64, now: Time) -> i64 {
    wall_ms.min(1 << 60).cast_signed() - millis(now)
}

#[inline]
fn wall_ms(offset: i64, now: Time) -> u64 {
    (offset + millis(now)).max(0).cast_unsigned()
}

impl Timekeeping {
    pub(super) fn hear(&mut self, from: NodeId, reading: Reading) {
        self.clocks.hear(from, reading);
        self.agreement = None;
    }

    pub(super) fn is_correcting(&self) -> bool {
        self.correcting.is_some()
    }

    pub(super) fn end_correction(&mut self, is_committed: bool) {
        if let Some((term, to)) = self.correcting.take().filter(|_| is_committed)
            && let Some((_, from)) = self.stamps.as_mut().filter(|(of, _)| *of == term)
        {
            self.corrected_ms = Some(to - std::mem::replace(from, to));
        }
    }
}

impl<F: Files, R: Rng> Replica<F, R> {
    /// From now on, this server checks its wall clock against its monotonic clock and against the
    /// [reports](Self::report_for) of its peers. Without this call, it takes [`Clock::wall_ms`] as it is.
    pub fn compare_clocks(&mut self) {
        self.timekeeping.get_or_insert_default();
    }

    /// The time that this server has trusted at its last input, in milliseconds since 1970. A leader puts it into its entries.
    pub fn time_ms(&self) -> u64 {
        self.clock.wall_ms
    }

    /// Sets the time of the current input. Every entry point calls this first, so a correction precedes the entries that need it.
    pub(super) fn set_clock(&mut self, clock: Clock) {
        self.clock = clock;
        let Some(mut keeping) = self.timekeeping.take() else { return };
        let agreement = self.agreement(&mut keeping, clock);
        let is_leader = self.raft.role() == RoleName::Leader && !self.is_stopped;
        let offset = if is_leader { self.leaders_offset(&mut keeping, agreement) } else { agreement.offset };
        self.clock.wall_ms = wall_ms(offset, clock.now);
        self.timekeeping = Some(keeping);
    }

    fn agreement(&self, keeping: &mut Timekeeping, clock: Clock) -> Agreement {
        let (now_ms, own) = (millis(clock.now), offset(clock.wall_ms, clock.now));
        keeping.own = own;
        if keeping.clocks.note_own(now_ms, own) {
            keeping.agreement = None;
        }
        let agreement = match keeping.agreement {
            Some((agreement, at_ms)) if (0..REVIEW_MS).contains(&(now_ms - at_ms)) => agreement,
            _ => {
                let of_log = offset(self.machine.now_ms(), clock.now);
                let mut agreement = keeping.clocks.agree(now_ms, (self.raft.id(), own), of_log, self.raft.membership());
                // The state machine keeps all keys through such a jump, so there is no reason to wait. But entries that it has
                // not applied yet may replace the setback.
                if agreement.is_alone && self.has_applied_own_term() && self.may_return_to(clock.wall_ms, keeping) {
                    keeping.clocks.confirm(own);
                    agreement.offset = own;
                }
                keeping.agreement = Some((agreement, now_ms));
                agreement
            }
        };
        if (own - agreement.offset).abs() <= TOLERANCE_MS { Agreement { offset: own, ..agreement } } else { agreement }
    }

    /// The offset for the next entries. Proposes a correction if one is needed.
    fn leaders_offset(&mut self, keeping: &mut Timekeeping, agreement: Agreement) -> i64 {
        let (term, now, agreed) = (self.raft.term(), self.clock.now, agreement.offset);
        let mut stamps = keeping.stamps.filter(|(of, _)| *of == term).map_or(agreed, |(_, stamps)| stamps);
        // An entry may come before or after the correction. The earlier time does no harm in either place.
        if let Some((_, to)) = keeping.correcting {
            return stamps.min(to).min(agreed);
        }
        let is_current = self.has_applied_own_term();
        if is_current {
            stamps = stamps.max(offset(self.machine.now_ms(), now));
        }
        let is_ahead = stamps - agreed > FAR_MS;
        // With no other clock to confirm it, a jump may be a mistake, and must not end any key.
        let skips =
            agreement.is_alone && agreed - stamps > FAR_MS && !self.may_return_to(wall_ms(agreed, now), keeping);
        keeping.stamps = Some((term, if is_ahead || skips { stamps } else { agreed }));
        if !is_ahead && !skips {
            return agreed;
        }
        let is_certain = skips || agreement.latest.is_some_and(|latest| stamps - latest > FAR_MS);
        if !(is_certain && is_current && self.machine.has_scripts()) {
            return stamps;
        }
        keeping.correcting = Some((term, agreed));
        let correction = Correction { from_ms: wall_ms(stamps, now), to_ms: wall_ms(agreed, now) };
        self.proposals.push((CORRECTION, correction.encode()));
        stamps.min(agreed)
    }

    /// Whether a jump to `time_ms` undoes a setback, also after the entries that this leader has stamped so far.
    fn may_return_to(&self, time_ms: u64, keeping: &Timekeeping) -> bool {
        let ends_setback = |(_, stamps)| self.machine.forgets_setback(wall_ms(stamps, self.clock.now));
        self.machine.undoes_setback(time_ms) && !keeping.stamps.is_some_and(ends_setback)
    }

    /// Whether the state machine has all entries of earlier leaders.
    fn has_applied_own_term(&self) -> bool {
        self.raft.log().term_at(self.applied) == Some(self.raft.term())
    }

    /// Puts a transaction off while a new leader cannot correct the log's time yet. Its deadlines might have passed by that time.
    pub(super) fn check_time(&self) -> Result<(), Outcome> {
        let Some(keeping) = &self.timekeeping else { return Ok(()) };
        let is_preparing = || !self.has_applied_own_term() || self.ticks.is_under_way && !self.machine.has_scripts();
        match keeping.agreement {
            Some((agreement, _))
                if offset(self.machine.now_ms(), self.clock.now) - agreement.offset > FAR_MS
                    && keeping.correcting.is_none()
                    && is_preparing() =>
            {
                Err(Outcome::Again("the leader is about to correct the cluster's time".to_owned()))
            }
            _ => Ok(()),
        }
    }

    /// The clocks that are far from the time that this server trusts, its own included. Each with the milliseconds that it is ahead.
    #[doc(hidden)]
    pub fn wrong_clocks(&self) -> Vec<(NodeId, i64)> {
        let Some(keeping) = &self.timekeeping else { return Vec::new() };
        let trusted = offset(self.clock.wall_ms, self.clock.now);
        let of_peers =
            keeping.clocks.fresh(millis(self.clock.now)).map(|(id, reading)| (id, -reading.distance(trusted)));
        of_peers.chain([(self.raft.id(), keeping.own - trusted)]).filter(|(_, ms)| ms.abs() > TOLERANCE_MS).collect()
    }

    /// The time that this server trusts at the moment of `clock`, if its wall clock is far from that.
    #[doc(hidden)]
    pub fn corrected_time_ms(&self, clock: Clock) -> Option<u64> {
        let trusted = offset(self.clock.wall_ms, self.clock.now);
        ((offset(clock.wall_ms, clock.now) - trusted).abs() > TOLERANCE_MS).then(|| wall_ms(trusted, clock.now))
    }

    /// By how many milliseconds this leader has moved the log's time since the last call.
    #[doc(hidden)]
    pub fn take_correction(&mut self) -> Option<i64> {
        self.timekeeping.as_mut()?.corrected_ms.take()
    }
}
