//! The wall clock of a simulated server, which may be wrong by months for a while.

use sim::Choice;

/// The wall-clock time at which every run begins, in ms since 1970.
const BEGINNING_MS: u64 = 1_700_000_000_000;
const DAY_MS: i64 = 86_400_000;
/// In how many of a million starts a server's wall clock is a little ahead.
const AHEAD_PPM: u32 = 200_000;
/// The most that it is ahead. Short sessions and short-lived keys expire in less time.
const MOST_AHEAD_MS: u64 = 3_000;
/// In how many of a million starts the clock is far off at some time.
const WRONG_PPM: u32 = 400_000;
/// By how much. The last one is a clock that begins in 1970.
const ERRORS_MS: [i64; 5] = [365 * DAY_MS, 365 * DAY_MS, 30 * DAY_MS, -365 * DAY_MS, -BEGINNING_MS.cast_signed()];
/// The clock goes wrong at most this long after the start, and for at most this long.
const LATEST_MS: u64 = 1_200;
const LONGEST_MS: u64 = 3_000;
/// When a clock that follows a wrong source has its error.
const SOURCE_WRONG_MS: std::ops::Range<u64> = 300..1_200;

#[derive(Clone, Debug)]
pub(super) struct WallClock {
    /// What the clock showed when the run began, in ms since 1970.
    beginning_ms: u64,
    error_ms: i64,
    /// When it has the error, in ms since the server's first step.
    wrong_ms: std::ops::Range<u64>,
    first_step_ms: Option<u64>,
}

impl WallClock {
    /// A server that hears no other clocks cannot notice one that is wrong from the start, so it gets none.
    /// With `source_errs`, all servers have a wrong time source: each clock is a year ahead for a while.
    pub(super) fn draw(jitter: &mut Choice, hears_clocks: bool, source_errs: bool) -> Self {
        let ahead_ms = if jitter.chance_ppm(AHEAD_PPM) { jitter.below(MOST_AHEAD_MS) } else { 0 };
        // A copy, so that the election timeouts of stored runs stay as they are.
        let mut choice = jitter.clone();
        let from_ms = if hears_clocks && choice.chance_ppm(500_000) { 0 } else { choice.within((1, LATEST_MS)) };
        let wrong_ms = from_ms..from_ms + choice.within((1, LONGEST_MS));
        let error_ms = if choice.chance_ppm(WRONG_PPM) { *choice.pick(&ERRORS_MS) } else { 0 };
        let (error_ms, wrong_ms) = if source_errs { (ERRORS_MS[0], SOURCE_WRONG_MS) } else { (error_ms, wrong_ms) };
        Self { beginning_ms: BEGINNING_MS + ahead_ms, error_ms, wrong_ms, first_step_ms: None }
    }

    /// What the clock shows at a step, and what it would show without its error.
    pub(super) fn read(&mut self, now_ns: u64) -> (u64, u64) {
        let now_ms = now_ns / 1_000_000;
        let (right_ms, first_ms) = (self.beginning_ms + now_ms, *self.first_step_ms.get_or_insert(now_ms));
        let error_ms = if self.wrong_ms.contains(&now_ms.saturating_sub(first_ms)) { self.error_ms } else { 0 };
        (right_ms.saturating_add_signed(error_ms), right_ms)
    }

    pub(super) fn is_wrong_at_start(&self) -> bool {
        self.error_ms != 0 && self.wrong_ms.start == 0
    }
}
