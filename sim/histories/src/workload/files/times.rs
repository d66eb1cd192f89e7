//! Finds out whether the entries of a file are in the order of time.
//!
//! The order of the entries decides what comes before what. Jepsen takes the time before it appends an entry, so its
//! times step back a little. A long step back means that the file has another order, such as one client after the
//! other.
//!
//! There is one exception. Jepsen takes the time of a call, connects, and only then appends the entry. So the time of a
//! call may be early by as long as a connection takes. That is harmless if the call has had no effect, or if the file
//! numbers its entries.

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
    /// Whether this counts depends on the outcome of the call.
    step: Option<StepBack>,
}

/// An entry whose time is before that of an earlier one.
#[derive(Clone, Copy)]
struct StepBack {
    time: i128,
    length: i128,
    entry: Place,
    earlier: Place,
    /// True if it steps back over a whole operation.
    is_jump: bool,
}

#[derive(Default)]
pub(super) struct Times {
    count: u64,
    earliest: Option<i128>,
    latest: Option<(i128, Place)>,
    /// The latest beginning of a call that has ended.
    latest_call: Option<i128>,
    /// The longest step back of a call.
    longest_at_call: Option<StepBack>,
    /// The longest step back of an end.
    longest_at_end: Option<StepBack>,
    /// The first step back over a whole operation.
    jump: Option<StepBack>,
    /// True if some entry stands between a call and its end.
    has_overlap: bool,
    last_index: Option<u64>,
    /// True if some entry has no `index`, or none above that of the entry before it.
    is_unnumbered: bool,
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

fn longer(one: Option<StepBack>, other: Option<StepBack>) -> Option<StepBack> {
    one.filter(|one| other.is_none_or(|other| one.length >= other.length)).or(other)
}

impl Times {
    pub(super) fn begin(&mut self, entry: &Datum<'_>, place: Place) -> Begun {
        let latest = self.latest;
        let step = self.note(entry, place, self.latest_call);
        Begun { count: self.count, time: time_of(entry), latest, step }
    }

    /// Called for the entries `ok` and `fail`. The time of an `info` does not matter.
    pub(super) fn end(&mut self, call: &Begun, entry: &Datum<'_>, place: Place) {
        self.has_overlap |= call.count != self.count;
        self.latest_call = self.latest_call.max(call.time);
        let step = self.note(entry, place, call.latest.map(|(time, _)| time));
        if !entry.get("type").is("fail") {
            self.count_call(call);
            self.longest_at_end = longer(self.longest_at_end, step);
            self.count_step(step);
        }
    }

    /// Called for a call that may have had an effect, so that its place in the file matters.
    pub(super) fn count_call(&mut self, call: &Begun) {
        self.longest_at_call = longer(self.longest_at_call, call.step);
        self.count_step(call.step);
    }

    fn count_step(&mut self, step: Option<StepBack>) {
        let Some(step) = step else { return };
        self.earliest = self.earliest.min(Some(step.time));
        self.jump = self.jump.or(Some(step).filter(|step| step.is_jump));
    }

    /// Returns the step back of `entry`, if it has one. A time before `least` has stepped over a whole operation.
    fn note(&mut self, entry: &Datum<'_>, place: Place, least: Option<i128>) -> Option<StepBack> {
        self.count += 1;
        let index = entry.get("index").number();
        self.is_unnumbered |= index <= std::mem::replace(&mut self.last_index, index);
        let time = time_of(entry)?;
        self.earliest.get_or_insert(time);
        let Some((latest, earlier)) = self.latest.filter(|(latest, _)| time < *latest) else {
            self.latest = Some((time, place));
            return None;
        };
        Some(StepBack { time, length: latest - time, entry: place, earlier, is_jump: Some(time) < least })
    }

    /// An error names two entries that are out of order.
    pub(super) fn check(&self) -> Result<(), String> {
        let span = self.latest.zip(self.earliest).map_or(0, |((latest, _), earliest)| latest - earliest);
        // Logs may be numbered after they were joined, but then the ends of their calls step back too.
        let at_call = self.longest_at_call.filter(|_| self.is_unnumbered || !self.has_overlap);
        let long_step = longer(at_call, self.longest_at_end).filter(|step| step.length > LONGEST_STEP.min(span / 2));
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
