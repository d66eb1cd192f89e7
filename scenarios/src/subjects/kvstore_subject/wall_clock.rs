//! The wall clock of a simulated server, which may be wrong by months for a while.

use sim::Choice;

use super::mode::WrongClocks;

/// The wall-clock time at which every run begins, in ms since 1970.
const BEGINNING_MS: u64 = 1_700_000_000_000;
const DAY_MS: i64 = 86_400_000;
/// In how many of a million starts a server's wall clock is a little ahead.
const AHEAD_PPM: u32 = 200_000;
/// The most that it is ahead. Short sessions and short-lived keys expire in less time.
const MAX_AHEAD_MS: u64 = 3_000;
/// In how many of a million starts the clock is far off at some time.
const WRONG_PPM: u32 = 400_000;
/// By how much. The last one is a clock that begins in 1970.
const ERRORS_MS: [i64; 5] = [365 * DAY_MS, 365 * DAY_MS, 30 * DAY_MS, -365 * DAY_MS, -BEGINNING_MS.cast_signed()];
/// The clock goes wrong at most this long after the start, and for at most this long.
const LATEST_MS: u64 = 1_200;
const LONGEST_MS: u64 = 3_000;
/// When a clock that follows a wrong source has its error.
const SOURCE_WRONG_MS: std::ops::Range<u64> = 300..1_200;
/// A clock that is aimed at a leader goes wrong at most this long after its server first leads.
const LATEST_AS_LEADER_MS: u64 = 200;

#[derive(Clone, Debug)]
pub(super) struct WallClock {
    /// What the clock showed when the run began, in ms since 1970.
    beginning_ms: u64,
    error_ms: i64,
    /// When it has the error, in ms since the server's first step that counts.
    wrong_ms: std::ops::Range<u64>,
    first_step_ms: Option<u64>,
    /// Steps count only once the server has led.
    waits_to_lead: bool,
}

impl WallClock {
    /// A server that hears no other clocks cannot notice one that is wrong from the start, so it gets none.
    pub(super) fn draw(jitter: &mut Choice, hears_clocks: bool, wrong: WrongClocks) -> Self {
        let ahead_ms = if jitter.chance_ppm(AHEAD_PPM) { jitter.below(MAX_AHEAD_MS) } else { 0 };
        // A copy, so that the election timeouts of stored runs stay as they are.
        let mut choice = jitter.clone();
        let from_ms = if hears_clocks && choice.chance_ppm(500_000) { 0 } else { choice.within((1, LATEST_MS)) };
        let wrong_ms = from_ms..from_ms + choice.within((1, LONGEST_MS));
        let error_ms = if choice.chance_ppm(WRONG_PPM) { *choice.pick(&ERRORS_MS) } else { 0 };
        let (error_ms, wrong_ms) = match wrong {
            WrongClocks::Random => (error_ms, wrong_ms),
            WrongClocks::All => (ERRORS_MS[0], SOURCE_WRONG_MS),
            WrongClocks::OfLeaders => {
                let from_ms = choice.within((1, LATEST_AS_LEADER_MS));
                (ERRORS_MS[0], from_ms..from_ms + choice.within((1, LONGEST_MS)))
            }
        };
        let waits_to_lead = wrong == WrongClocks::OfLeaders;
        Self { beginning_ms: BEGINNING_MS + ahead_ms, error_ms, wrong_ms, first_step_ms: None, waits_to_lead }
    }

    /// What the clock shows at a step, and what it would show without its error.
    pub(super) fn read(&mut self, now_ns: u64, is_leader: bool) -> (u64, u64) {
        let now_ms = now_ns / 1_000_000;
        let right_ms = self.beginning_ms + now_ms;
        self.waits_to_lead &= !is_leader;
        if self.waits_to_lead {
            return (right_ms, right_ms);
        }
        let first_ms = *self.first_step_ms.get_or_insert(now_ms);
        let error_ms = if self.wrong_ms.contains(&now_ms.saturating_sub(first_ms)) { self.error_ms } else { 0 };
        (right_ms.saturating_add_signed(error_ms), right_ms)
    }

    pub(super) fn is_wrong_at_start(&self) -> bool {
        self.error_ms != 0 && self.wrong_ms.start == 0
    }
}

#[cfg(test)]
mod tests {
    use sim::choices::Choices;

    use super::*;

    #[test]
    fn a_clock_that_is_aimed_at_a_leader_is_wrong_only_for_a_while_after_it_leads() {
        let mut clock = WallClock::draw(&mut Choices::new(0).plan(), true, WrongClocks::OfLeaders);
        let mut is_wrong = |now_ms: u64, is_leader| {
            let (shown_ms, right_ms) = clock.read(now_ms * 1_000_000, is_leader);
            shown_ms != right_ms
        };
        assert!(!(0..10_000).any(|now_ms| is_wrong(now_ms, false)));
        assert!(!is_wrong(10_000, true));
        assert!((1..=LATEST_AS_LEADER_MS).any(|after_ms| is_wrong(10_000 + after_ms, false)));
        assert!(!is_wrong(10_000 + LATEST_AS_LEADER_MS + LONGEST_MS, true));
    }
}
