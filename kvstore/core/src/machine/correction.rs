//! Corrections of the log's time. Other entries only move it forward, and keys expire on the way. A correction moves it in either
//! direction, and each key and each session keeps the time that it has left. Only absolute deadlines stay where they
//! are.

use super::StateMachine;
use crate::bytes::Bytes;
use crate::codec::{Malformed, Reader, Write};
use crate::limits::Limit;

/// The version of a correction's log entry.
pub(crate) const VERSION: u64 = 12;
/// A shorter setback is not remembered, since a quiet cluster's time makes such steps.
const SHORTEST_SETBACK_MS: u64 = 60_000;
/// How long a setback is remembered, in the log's time.
const REMEMBERED_MS: Limit = Limit::new("limit_of_setback_time", 3_600_000, 2_000);
/// While a setback is remembered, the leader advances the log's time at least this often.
const LONGEST_STEP_MS: u64 = SHORTEST_SETBACK_MS / 2;
/// A jump that undoes a setback may be shorter than it by this much.
const SLACK_MS: u64 = 2_000;

/// The log entry: the log's time advances to `from_ms`, and is then set to `to_ms`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct Correction {
    pub from_ms: u64,
    pub to_ms: u64,
}

impl Correction {
    /// It begins like a [`Command`](crate::Command), with a version, a time and a trace.
    #[doc(hidden)]
    pub fn encode(self) -> Bytes {
        let mut bytes = Vec::new();
        for number in [VERSION, self.from_ms, 0, self.to_ms] {
            bytes.integer(number);
        }
        bytes.into()
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let found = reader.integer()?;
        if found != VERSION {
            return Err(Malformed::Version { found, known: VERSION });
        }
        let (from_ms, _trace, to_ms) = (reader.integer()?, reader.integer()?, reader.integer()?);
        reader.end()?;
        Ok(Self { from_ms, to_ms })
    }
}

/// A recent correction that has set the time back. It was wrong if the clocks were behind, as after a boot with an empty battery.
/// Once they are put right, the time jumps forward, and that must not end all keys.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Setback {
    by_ms: u64,
    until_ms: u64,
}

impl Setback {
    /// Appends nothing for `None`, so that such a snapshot has the bytes that older versions write.
    pub(super) fn encode(setback: Option<Self>, bytes: &mut impl Write) {
        if let Some(Self { by_ms, until_ms }) = setback {
            bytes.integer(by_ms);
            bytes.integer(until_ms);
        }
    }

    /// Reads the rest of a snapshot.
    pub(super) fn decode(rest: &[u8]) -> Result<Option<Self>, Malformed> {
        if rest.is_empty() {
            return Ok(None);
        }
        let mut reader = Reader::new(rest);
        let setback = Self { by_ms: reader.integer()?, until_ms: reader.integer()? };
        reader.end()?;
        Ok(Some(setback))
    }
}

impl StateMachine {
    pub(super) fn correct(&mut self, Correction { from_ms, to_ms }: Correction) {
        self.advance(from_ms);
        let by_ms = self.now_ms().saturating_sub(to_ms);
        self.set_time(to_ms);
        self.setback = (by_ms >= SHORTEST_SETBACK_MS)
            .then_some(Setback { by_ms, until_ms: to_ms.saturating_add(REMEMBERED_MS.get()) });
    }

    /// Undoes or forgets the last setback, before the log's time advances to `time_ms`.
    pub(super) fn review_setback(&mut self, time_ms: u64) {
        let Some(Setback { by_ms, .. }) = self.setback else { return };
        if self.undoes_setback(time_ms) {
            self.set_time(self.now_ms().saturating_add(by_ms).min(time_ms));
            self.setback = None;
        } else if self.forgets_setback(time_ms) {
            REMEMBERED_MS.note_reached();
            self.setback = None;
        }
    }

    /// Whether an entry with this time jumps forward by about as much as the time was set back.
    #[doc(hidden)]
    pub fn undoes_setback(&self, time_ms: u64) -> bool {
        let jump_ms = time_ms.saturating_sub(self.now_ms());
        self.setback
            .is_some_and(|Setback { by_ms, .. }| jump_ms.saturating_add(SLACK_MS) >= by_ms && jump_ms / 2 <= by_ms)
    }

    /// Whether an entry with this time comes after the time for which the setback is remembered.
    pub(crate) fn forgets_setback(&self, time_ms: u64) -> bool {
        self.setback.is_some_and(|Setback { until_ms, .. }| time_ms >= until_ms)
    }

    /// When a leader must advance the log's time: for a key that is due, or so that a quiet time does not look like a jump.
    pub(crate) fn next_tick_ms(&self) -> Option<u64> {
        let latest_ms = if self.setback.is_some() { self.now_ms().saturating_add(LONGEST_STEP_MS) } else { u64::MAX };
        Some(self.next_expiry_ms()?.min(latest_ms))
    }

    fn set_time(&mut self, to_ms: u64) {
        let from_ms = self.now_ms();
        if to_ms < from_ms {
            self.time_epoch = self.history;
        }
        let moved =
            |ms: u64| (i128::from(ms) + i128::from(to_ms) - i128::from(from_ms)).clamp(0, i64::MAX.into()) as u64;
        self.keys.move_times(moved);
        self.sessions.move_times(moved);
    }
}
