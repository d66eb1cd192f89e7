//! Checks ordered logs. Acknowledgements and reads together show which entry is at each position. Each reader must then
//! have received exactly the entries in the range that it has passed.

use super::index::{self, Row};
use super::log_ends::Ends;
use super::stale_replicas::StaleReplicas;
use super::writes::Writes;
use crate::workload::report::{Anomaly, DUPLICATED, LOST, UNEXPECTED};
use crate::workload::{History, NO_OTHER_VARIANT, Report};
use sim_engine::histories::workload::{Action, Event, Guarantee, Reply, Rules};

const CONFLICT: Anomaly = Anomaly { rank: 3, name: "conflict", meaning: "a position has two values" };
const GAP: Anomaly = Anomaly { rank: 4, name: "gap", meaning: "a reader skips entries" };
const BACKWARDS: Anomaly =
    Anomaly { rank: 5, name: "backwards", meaning: "a reader gets an entry before the position that it has reached" };
const FALSE_PROGRESS: Anomaly = Anomaly {
    rank: 6,
    name: "false-progress",
    meaning: "a notice of progress covers entries that the reader has not got",
};
const REORDERED: Anomaly = Anomaly {
    rank: 7,
    name: "reordered",
    meaning: "an entry gets a position that the log had passed before its append began",
};
const TRUNCATED: Anomaly = Anomaly {
    rank: 8,
    name: "truncated",
    meaning: "entries were removed, and the guarantees do not include `truncation`",
};

/// What readers have done with one value.
#[derive(Clone, Default)]
struct Fate {
    /// Its first and its last position, each with the operation that shows it.
    positions: Option<[(u64, u32); 2]>,
    /// The position that the log had reached when its append began.
    least_position: u64,
    /// The last poll that has got it.
    last_read_by: Option<u32>,
    is_read_at_end: bool,
}

impl Fate {
    fn is_read(&self) -> bool {
        self.last_read_by.is_some()
    }
}

struct Log<'a> {
    history: &'a History,
    rules: Rules,
    writes: Writes,
    /// In the order of `writes`.
    fates: Vec<Fate>,
    /// Each known position once, with its value and an operation that shows it.
    entries: Vec<Row>,
    report: Report,
}

pub(super) fn check(history: &History, rules: Rules) -> Result<Report, String> {
    let writes = Writes::of(history)?;
    let fates = vec![Fate::default(); writes.len()];
    let mut log = Log { history, rules, writes, fates, entries: Vec::new(), report: Report::default() };
    log.collect_entries();
    log.check_order();
    let skippers = log.check_readers();
    let missed_by = log.find_skipped(&skippers);
    log.check_losses(missed_by);
    let Log { writes, fates, mut report, .. } = log;
    let read = fates.iter().filter(|fate| fate.is_read()).count();
    let duplicated = fates.iter().filter(|fate| fate.positions.is_some_and(|[first, last]| first.0 != last.0)).count();
    report.summary = format!(
        "entries: {} acknowledged, {read} read, {} lost, {duplicated} duplicated, {} unexpected",
        writes.acknowledged(history),
        report.count(LOST),
        report.count(UNEXPECTED)
    );
    report.doubt_if(read == 0, "no entry was read, so nothing was checked");
    Ok(report)
}

/// The polls that have succeeded: the index, the first position, and the events.
fn polls(history: &History) -> impl Iterator<Item = (u32, u64, &[Event])> {
    history.iter().filter_map(|(index, op)| match (&op.action, op.reply()?) {
        (Action::Poll { from }, Reply::Events(events)) => Some((index, *from, &events[..])),
        _ => None,
    })
}

/// Names the earlier poll that has brought the client of `poll` to the position `from`.
fn way_to(history: &History, poll: u32, from: u64) -> Option<String> {
    let leads_there = |(other, start, events): &(u32, u64, &[Event])| {
        history.op(*other).origin.0 == history.op(poll).origin.0
            && *start < from
            && events.iter().any(|event| event.resumes_at(*start) == from)
    };
    let (earlier, ..) = polls(history).take_while(|(other, ..)| *other < poll).filter(leads_there).last()?;
    Some(format!(", although {} had reached {from}", history.name(earlier)))
}

/// Each time that a client has learned of an entry: the operation, the position, and the value.
fn sightings(history: &History) -> impl Iterator<Item = (u32, u64, u64)> {
    let appended = history.iter().filter_map(|(index, op)| match (&op.action, op.reply()?) {
        (Action::Append { value }, Reply::Position(position)) => Some((index, *position, *value)),
        _ => None,
    });
    appended.chain(polls(history).flat_map(|(index, _, events)| {
        events.iter().filter_map(move |event| match *event {
            Event::Entry { position, value } => Some((index, position, value)),
            _ => None,
        })
    }))
}

impl Log<'_> {
    fn collect_entries(&mut self) {
        let Self { history, rules, writes, fates, entries, report } = self;
        for (index, position, value) in sightings(history) {
            entries.push((position, value, index));
            if history.op(index).action.is_read()
                && let Some(place) = writes.read(history, value, index, report)
            {
                fates[place].last_read_by = Some(index);
                fates[place].is_read_at_end |= history.op(index).is_final;
            }
        }
        index::sort(entries);
        entries.dedup_by_key(|(position, value, _)| (*position, *value));
        let line =
            |(position, value, op): Row| format!("{} is at {position} for {}", history.value(value), history.name(op));
        for [one, other] in entries.array_windows().filter(|[one, other]| one.0 == other.0) {
            report.note(CONFLICT, one.2.max(other.2), &|| format!("{}\n{}", line(*one), line(*other)));
        }
        for &(position, value, op) in entries.iter() {
            let Some(place) = writes.find(value) else { continue };
            let [(first, shown_by), last] = fates[place].positions.get_or_insert([(position, op); 2]);
            *last = (position, op);
            if *first != position && !rules.has(Guarantee::AtLeastOnce) {
                report.note(DUPLICATED, op, &|| {
                    format!("{}\n{}", line((*first, value, *shown_by)), line((position, value, op)))
                });
            }
        }
    }

    /// An append that begins after another was acknowledged or read gets a greater position. It does not get one that is truncated.
    fn check_order(&mut self) {
        // All entries before this position are known, so no copy of a value hides among them.
        let first_unknown = self.known_ranges().first().filter(|range| range.0 == 0).map_or(0, |range| range.1);
        let Self { history, rules, writes, fates, report, .. } = self;
        // The time of each acknowledgement, the position, and the append.
        let mut acknowledged: Vec<Row> = Vec::new();
        for (place, fate) in fates.iter().enumerate() {
            let op = history.op(writes.op(place));
            let (known, position) = match (op.reply(), fate.positions) {
                (_, Some([(first, _), _])) if !rules.has(Guarantee::AtLeastOnce) => {
                    (writes.known_since(history, place), first)
                }
                // Any other position may be that of a late copy.
                (Some(Reply::Position(position)), _) => (op.acknowledged(), *position),
                (_, Some([(first, _), _])) if first < first_unknown => (op.acknowledged(), first),
                _ => continue,
            };
            acknowledged.push((known, position, writes.op(place)));
        }
        for (index, _, events) in polls(history) {
            let reached = events.iter().filter_map(|event| match *event {
                Event::Truncated { first } => Some(first),
                Event::Entry { position, .. } if rules.has(Guarantee::AtLeastOnce) => Some(position),
                _ => None,
            });
            acknowledged.extend(reached.max().map(|position| (history.op(index).acknowledged(), position, index)));
        }
        index::sort(&mut acknowledged);
        for place in 1..acknowledged.len() {
            let (before, row) = (acknowledged[place - 1], &mut acknowledged[place]);
            (row.1, row.2) = (row.1, row.2).max((before.1, before.2));
        }
        for (place, fate) in fates.iter_mut().enumerate() {
            let append = writes.op(place);
            let earlier = acknowledged[..index::place(&acknowledged, history.op(append).called.order)].last();
            fate.least_position = earlier.map_or(0, |row| row.1);
            if let (Some(&(_, greatest, other)), Some([(position, shown_by), _])) = (earlier, fate.positions)
                && position < greatest
            {
                let case = || {
                    let what = match history.op(other).reply() {
                        Some(Reply::Events(events)) if events.contains(&Event::Truncated { first: greatest }) => {
                            "is told that the log begins at"
                        }
                        Some(Reply::Events(_)) => "gets the entry at",
                        _ => "appends at",
                    };
                    format!(
                        "{} {what} {greatest}, and then {} appends at {position}",
                        history.name(other),
                        history.name(append)
                    )
                };
                report.note(REORDERED, shown_by, &case);
            }
        }
    }

    /// Follows each reader. Returns the skipped ranges of `entries` that may be lost: the first, the end, and the poll.
    fn check_readers(&mut self) -> Vec<Row> {
        let Self { history, rules, writes, fates, entries, report } = self;
        // Without final reads, an entry that nobody has got may still be in the log.
        let shows_losses = history.last_final_read().is_some();
        // For each entry, the next one that does not count as lost if a reader skips it.
        let mut next_kept = vec![entries.len(); entries.len() + 1];
        for (place, (_, value, _)) in entries.iter().enumerate().rev() {
            let is_read = writes.find(*value).is_some_and(|place| fates[place].is_read());
            next_kept[place] = if is_read || !shows_losses { place } else { next_kept[place + 1] };
        }
        let mut skipped = Vec::new();
        for (index, mut from, events) in polls(history) {
            for event in events {
                let name = || history.name(index);
                let passed = match *event {
                    Event::Entry { position, .. } if position < from => {
                        if !rules.has(Guarantee::AtLeastOnce) {
                            report.note(BACKWARDS, index, &|| {
                                let earlier = way_to(history, index, from).unwrap_or_default();
                                format!("{} reads from {from} on, and gets the entry at {position}{earlier}", name())
                            });
                        }
                        None
                    }
                    Event::Entry { position, .. } => Some((GAP, position, "the entry at", position)),
                    Event::Progress { position } => {
                        Some((FALSE_PROGRESS, event.resumes_at(from), "progress up to", position))
                    }
                    Event::Truncated { first } => {
                        if first > from && !rules.has(Guarantee::Truncation) {
                            report.note(TRUNCATED, index, &|| {
                                format!("{} reads from {from} on, but the log begins at {first}", name())
                            });
                        }
                        None
                    }
                    _ => unreachable!("{NO_OTHER_VARIANT}"),
                };
                if let Some((anomaly, end, what, position)) = passed {
                    let range = index::place(entries, from)..index::place(entries, end);
                    if let Some(&(missed, value, shown_by)) = entries[..range.end].get(next_kept[range.start]) {
                        let case = || {
                            let (reader, value, other) = (name(), history.value(value), history.name(shown_by));
                            format!(
                                "{reader} gets {what} {position}, but not the value {value} at {missed}\n\
                                 {value} is at {missed} for {other}"
                            )
                        };
                        report.note(anomaly, index, &case);
                    }
                    if shows_losses && !range.is_empty() {
                        skipped.push((range.start as u64, range.end as u64, index));
                    }
                }
                from = event.resumes_at(from);
            }
        }
        index::sort(&mut skipped);
        skipped
    }

    /// For each value, a reader that has skipped it if no other has got it, or a final one if no final one has got it.
    fn find_skipped(&self, skipped: &[Row]) -> Vec<Option<u32>> {
        let Self { history, writes, fates, entries, .. } = self;
        let mut missed_by: Vec<Option<u32>> = vec![None; fates.len()];
        // Of the ranges that have begun, the one that ends last: among all, and among those of final reads.
        let (mut longest, mut skipped) = ([(0, 0); 2], skipped.iter().peekable());
        for (at, (_, value, _)) in (0..).zip(entries.iter()) {
            while let Some(&(_, end, poll)) = skipped.next_if(|range| range.0 <= at) {
                let kinds = &mut longest[..=usize::from(history.op(poll).is_final)];
                kinds.iter_mut().for_each(|longest| *longest = (end, poll).max(*longest));
            }
            let Some(place) = writes.find(*value) else { continue };
            let ranges = longest.iter().zip([fates[place].is_read(), fates[place].is_read_at_end]);
            missed_by[place] = ranges
                .filter(|((end, _), is_read)| at < *end && !is_read)
                .map(|((_, poll), _)| *poll)
                .next()
                .or(missed_by[place]);
        }
        missed_by
    }

    /// The ranges of positions whose entries are all known, each with its end. They are sorted and do not touch.
    fn known_ranges(&self) -> Vec<Row> {
        let mut ranges: Vec<Row> = self.entries.iter().map(|(at, ..)| (*at, at.saturating_add(1), 0)).collect();
        for (_, mut from, events) in polls(self.history) {
            let mut start = from;
            for event in events {
                if matches!(*event, Event::Truncated { first } if first > from) {
                    ranges.push((std::mem::replace(&mut start, event.resumes_at(from)), from, 0));
                }
                from = event.resumes_at(from);
            }
            ranges.push((start, from, 0));
        }
        index::sort(&mut ranges);
        ranges.dedup_by(|next, range| {
            let touches = next.0 <= range.1;
            range.1 = if touches { range.1.max(next.1) } else { range.1 };
            touches
        });
        ranges
    }

    /// A value is lost if it is `missed_by` a reader, or if a final reader has ended before it.
    fn check_losses(&mut self, mut missed_by: Vec<Option<u32>>) {
        let known_ranges = self.known_ranges();
        let Self { history, rules, writes, fates, report, .. } = self;
        // The final reads begin at `start`, and the log at `first`.
        let (mut start, mut first) = (u64::MAX, 0);
        for (_, from, events) in polls(history).filter(|(index, ..)| history.op(*index).is_final) {
            start = start.min(from);
            events
                .iter()
                .filter(|event| matches!(event, Event::Truncated { .. }))
                .for_each(|event| first = event.resumes_at(first));
        }
        // The lowest position at which a value can be without any client having seen it there.
        let unseen = |fate: &Fate| {
            let before = &known_ranges[..known_ranges.partition_point(|range| range.0 <= fate.least_position)];
            before.last().map_or(0, |range| range.1).max(fate.least_position)
        };
        let ((finished, interrupted), mut is_interrupted) = (Ends::of(history), false);
        // Called if the value at `place` is at `position` or later since the moment `known`.
        let mut expect = |place: usize, known: u64, position: u64| {
            if position >= first {
                missed_by[place] = missed_by[place].or(finished.missing(known, position));
                is_interrupted |= interrupted.missing(known, position).is_some();
            }
        };
        let may_repeat = rules.has(Guarantee::AtLeastOnce);
        for (place, fate) in fates.iter().enumerate() {
            let lowest = match fate.positions {
                Some([(position, _), _]) if may_repeat => position.min(unseen(fate)),
                Some([_, (position, _)]) => position,
                None => unseen(fate),
            };
            expect(place, writes.known_since(history, place), lowest);
        }
        // A copy may be appended late, so it is due only after a client has seen it.
        for (index, position, value) in sightings(history).filter(|_| may_repeat) {
            writes.find(value).inspect(|place| expect(*place, history.op(index).acknowledged(), position));
        }

        let last_began = history.last_final_read().map_or(u64::MAX, |last| history.op(last).called.order);
        let replicas = StaleReplicas::of(history);
        for (place, fate) in fates.iter().enumerate() {
            let known = writes.known_since(history, place);
            let position = fate.positions.map_or_else(|| unseen(fate), |[_, last]| last.0);
            let is_read = if position >= start { fate.is_read_at_end } else { fate.is_read() };
            match missed_by[place] {
                Some(reader) if known < u64::MAX => {
                    writes.note_loss(history, place, reader, &replicas.remark(reader, fate.last_read_by), report);
                }
                _ => report.is_unfinished |= known < last_began && position >= first && !is_read,
            }
        }
        report.doubt_if(
            report.is_unfinished,
            "acknowledged entries were never read, and the final polls do not cover the whole log",
        );
        report.doubt_if(is_interrupted, "a final reader lacks entries, and its further polls have not succeeded");
    }
}
