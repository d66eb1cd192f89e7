//! Ends runs that would have more events than time and memory allow. Virtual time says little about that: a day has a
//! thousand events with one protocol, and a billion with another.

use crate::model::findings::Finding;
use crate::simulator::texts::Detail;
use crate::simulator::world::Simulator;

/// The largest number of events in a run.
const MAX_EVENTS: u64 = 100_000_000;
/// The same for a run that plays a tape. It keeps about 250 bytes for each event.
pub(super) const MAX_TAPED: u64 = 8_000_000;
/// The same for a run that keeps a record of each event, of about 900 bytes.
pub const MAX_RECORDED: u64 = 2_000_000;

/// The number of events between two checks of a run's length.
pub(super) const CHECKED_EVERY: u64 = 250_000;
/// A recovery phase usually ends long before the recovery deadline. The estimate of a run's length assumes that it
/// lasts until the deadline only once the run has this many events.
const STUCK_AFTER: u64 = 2_000_000;

impl Simulator {
    /// Ends the run if it has too many events, or would have too many at its rate so far.
    pub(super) fn check_length(&mut self) {
        let events = self.trace.events;
        let now_ns = self.cluster.now_ns;
        let (is_taped, is_recovering) = (self.taped.is_some(), self.are_faults_over);
        let max = if is_taped { MAX_TAPED } else { MAX_EVENTS };
        let ends_ns = if is_recovering && events < STUCK_AFTER { now_ns } else { self.ends_ns };
        let expected = u128::from(events) * u128::from(ends_ns) / u128::from(now_ns.max(1));
        let why = if expected > max.into() {
            Detail::TooLong { events, now_ns, expected, ends_ns, max, is_taped, is_recovering }
        } else if self.trace.is_recording() && events > MAX_RECORDED {
            Detail::TooLongForTimeline { max: MAX_RECORDED }
        } else if !self.trace.reserve(CHECKED_EVERY as usize * 9 / 8) {
            // The next check may come a little late.
            Detail::NoMemoryForTimeline { events }
        } else {
            return;
        };
        self.fail(Finding::TooLong { why: why.text() });
    }
}
