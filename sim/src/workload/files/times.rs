//! Finds out whether the entries of a file are in the order of time.
//!
//! The order of the entries decides what comes before what. Jepsen takes the time before it appends an entry, so its
//! times step back a little. A long step back means that the file has another order, such as one client after the
//! other.

use super::datum::Datum;
use super::syntax::Place;

/// Times are counted in parts of their unit, since some files have fractions of seconds.
const PARTS: i128 = 1_000_000_000;
/// One second, if the unit is nanoseconds.
const LONGEST_STEP: i128 = 1_000_000_000 * PARTS;

/// What the end of a call needs to know of its beginning.
#[derive(Clone, Copy)]
pub(super) struct Begun {
    /// The number of calls and ends up to it.
    count: u64,
    time: Option<i128>,
    /// The latest time of the entries before it.
    latest: Option<(i128, Place)>,
}

/// An entry whose time is before that of an earlier one.
#[derive(Clone, Copy)]
struct StepBack {
    length: i128,
    entry: Place,
    earlier: Place,
}

#[derive(Default)]
pub(super) struct Times {
    count: u64,
    earliest: Option<i128>,
    latest: Option<(i128, Place)>,
    /// The latest beginning of a call that has ended.
    latest_call: Option<i128>,
    longest_step: Option<StepBack>,
    /// The first step back over a whole operation.
    jump: Option<StepBack>,
    /// True if some entry stands between a call and its end.
    has_overlap: bool,
}

fn time_of(entry: &Datum<'_>) -> Option<i128> {
    match entry.get("time") {
        Datum::Number(time) => Some(i128::from(*time) * PARTS),
        Datum::Text(text) => {
            let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
            let parts: u32 = format!("{fraction:0<9.9}").parse().ok()?;
            let sign = if whole.starts_with('-') { -1 } else { 1 };
            Some(i128::from(whole.parse::<i64>().ok()?) * PARTS + sign * i128::from(parts))
        }
        _ => None,
    }
}

impl Times {
    pub(super) fn begin(&mut self, entry: &Datum<'_>, place: Place) -> Begun {
        let (time, latest) = (time_of(entry), self.latest);
        self.note(time, place, self.latest_call);
        Begun { count: self.count, time, latest }
    }

    /// Called for the entries `ok` and `fail`. The time of an `info` does not matter.
    pub(super) fn end(&mut self, call: Begun, entry: &Datum<'_>, place: Place) {
        self.has_overlap |= call.count != self.count;
        self.latest_call = self.latest_call.max(call.time);
        self.note(time_of(entry), place, call.latest.map(|(time, _)| time));
    }

    /// A `time` before `least` has stepped over a whole operation.
    fn note(&mut self, time: Option<i128>, entry: Place, least: Option<i128>) {
        self.count += 1;
        let Some(time) = time else { return };
        self.earliest = Some(self.earliest.map_or(time, |earliest| earliest.min(time)));
        let Some((latest, earlier)) = self.latest.filter(|(latest, _)| time < *latest) else {
            self.latest = Some((time, entry));
            return;
        };
        let step = StepBack { length: latest - time, entry, earlier };
        self.longest_step = self.longest_step.filter(|longest| longest.length >= step.length).or(Some(step));
        self.jump = self.jump.or(Some(step).filter(|_| Some(time) < least));
    }

    /// An error names two entries that are out of order.
    pub(super) fn check(&self) -> Result<(), String> {
        let span = self.latest.zip(self.earliest).map_or(0, |((latest, _), earliest)| latest - earliest);
        let long_step = self.longest_step.filter(|step| step.length > LONGEST_STEP.min(span / 2));
        // If each end follows its call at once, the entries were not written as they happened.
        let Some(StepBack { entry, earlier, .. }) = long_step.or(self.jump.filter(|_| !self.has_overlap)) else {
            return Ok(());
        };
        Err(format!(
            "{entry}: the time goes back behind that of {earlier}, as if the logs of several clients were joined. \
             If all times are from one clock, sort the entries by time. If their order is right, remove the times"
        ))
    }
}
