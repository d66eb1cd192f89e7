//! A timeline that fits a given number of lines. It shows the events that matter most for a failure.

use std::cmp::Reverse;
use std::fmt::Write;

use super::brief::{self, MAX_OF_LINE};
use super::gaps::{Gap, idle_ticks, is_bare_tcp};
use super::timeline::{Lane, has_roles, heading, indent, is_turning_point, legend, update_lanes, write_line};
use super::{MAX_ON_A_PAGE, Slice, concerns_of};
use sim_engine::base::logs::Line;
use sim_engine::base::{WIDTH, sort_by_key, wrapped};
use sim_engine::model::findings::{Concerns, Failure};
use sim_engine::simulator::trace::log_lines::counted;
use sim_engine::simulator::trace::{Record, What, names_in};

/// The maximum number of log lines shown for one event. The most severe lines are kept, and within a level the latest.
const MAX_LOG_LINES: usize = 4;

/// How much an event says about the failure, from most to least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Weight {
    /// The last event, and the end of the faults before a stall.
    Failure,
    /// The event led to the failure and changed the suspect, the first node that the finding names. Or it belongs to a
    /// request that the finding names.
    ChangingSuspect,
    /// The event led to the failure, and changed something.
    ChangingCause,
    /// The event led to the failure, or logged a warning or an error.
    Cause,
    /// A fault, a new leader, or a change of the suspect that did not lead to the failure.
    TurningPoint,
    /// In a run that stalls, an event before the end of the faults. Shrinking has kept it, so it may matter.
    BeforeStall,
    /// The event changed or logged something.
    Change,
    Other,
}

/// The timeline of a failing run with its legend, in at most `room` lines.
pub(crate) fn decisive_events(nodes: u8, records: &[Record], failure: &Failure, room: usize) -> String {
    let (_names, slice) = (names_in(records).enter(), &Slice::of(records, failure));
    let (top, lanes) = heading(nodes, records, WIDTH, false);
    let top = legend(nodes, records, slice, WIDTH) + &top;
    let why_missing = records.first().and_then(|start| start.details.lines.why_missing);
    let mut end = why_missing.map_or_else(String::new, |why| wrapped(&format!("({why})"), 0) + "\n");
    end += &slice.standstill.brief_text(records, room / 2);
    let room = room.saturating_sub(top.lines().count() + end.lines().count());

    let (idle, has_roles) = (idle_ticks(records), has_roles(records));
    let row = |text: &mut String, place: usize, lanes: &[Lane]| {
        let record = &records[place];
        write_line(text, &brief::record(records, place), lanes, has_roles, slice.contains(record.event), WIDTH);
        write_log_lines(text, record, indent(lanes));
    };
    let each_event = |action: &mut dyn FnMut(usize, &[Lane])| {
        let mut lanes = lanes.clone();
        for (place, record) in records.iter().enumerate() {
            update_lanes(&mut lanes, record);
            action(place, &lanes);
        }
    };
    let weightiest = by_weight(records, slice, &idle, &concerns_of(records, failure), room);
    let mut rows = Vec::from_iter(weightiest.into_iter().map(|place| (place, String::new())));
    each_event(&mut |place, lanes| {
        rows.iter_mut().filter(|it| it.0 == place).for_each(|it| row(&mut it.1, place, lanes));
    });
    let mut left = room.saturating_sub(1);
    rows.retain(|(_, text)| left.checked_sub(text.lines().count()).map(|rest| left = rest).is_some());
    sort_by_key(&mut rows, |(place, _)| *place);

    // If there is room, each gap between these events gets a line.
    let (mut with_gaps, mut gap, mut later) = (String::new(), Gap::default(), rows.iter().peekable());
    each_event(&mut |place, lanes| {
        let (record, is_short) = (&records[place], records.len() <= MAX_ON_A_PAGE);
        if let Some((_, text)) = later.next_if(|(own, _)| *own == place) {
            std::mem::take(&mut gap).write(&mut with_gaps);
            with_gaps += text;
        } else if idle[place] && (is_short || slice.contains(record.event)) {
            gap.add_tick(slice.contains(record.event), &|text| row(text, place, lanes));
        } else if record.what != What::Lapses {
            gap.skipped += 1;
        }
    });
    gap.write(&mut with_gaps);
    if with_gaps.lines().count() <= room {
        return top + &with_gaps + &end;
    }
    let left_out = format!("({} of the {} events are left out)\n", records.len() - rows.len(), records.len());
    rows.into_iter().fold(top, |text, (_, row)| text + &row) + &left_out + &end
}

/// The indexes of at most `most` records, in the order of their `Weight`. Within one weight, later records come first.
/// `idle` marks the idle ticks, and `named` is what the finding is about.
fn by_weight(records: &[Record], slice: &Slice, idle: &[bool], named: &Concerns, most: usize) -> Vec<usize> {
    let is_short = records.len() <= MAX_ON_A_PAGE;
    let has_packets = records.first().is_some_and(|start| start.details.has_packets);
    let is_heal = |record: &Record| record.what == What::Heals && slice.contains(record.event);
    let (stalls_from, suspect) = (records.iter().position(is_heal), named.hosts.first());
    let weight_of = |place: usize| {
        let record = &records[place];
        let (lines, changes) = (&record.details.lines.kept, !record.changes.is_empty());
        let is_cause = slice.contains(record.event) && !slice.standstill.repeats(record.event)
            || record.event == 0 && record.details.has_inner_fault;
        let is_noise = idle[place] || record.what == What::Lapses || has_packets && is_bare_tcp(record, is_short);
        let changes_suspect = changes && suspect.is_some_and(|node| record.concerns(*node));
        Some(match () {
            () if place + 1 == records.len() && (is_cause || is_short && !is_noise) => Weight::Failure,
            () if is_heal(record) => Weight::Failure,
            () if is_noise && !changes && lines.is_empty() => return None,
            () if is_cause && changes_suspect => Weight::ChangingSuspect,
            () if record.request().is_some_and(|id| named.requests.contains(&id)) => Weight::ChangingSuspect,
            () if is_cause && (changes || is_turning_point(record)) => Weight::ChangingCause,
            () if is_cause || lines.iter().any(Line::is_warning) => Weight::Cause,
            () if is_turning_point(record) => Weight::TurningPoint,
            () if stalls_from.is_some_and(|first| place < first) => Weight::BeforeStall,
            () if stalls_from.is_some() && lines.is_empty() => return None,
            () if changes_suspect => Weight::TurningPoint,
            () if !lines.is_empty() || is_short && changes => Weight::Change,
            () if is_short => Weight::Other,
            () => return None,
        })
    };
    let mut all: Vec<(Weight, usize)> = (0..records.len()).filter_map(|at| Some((weight_of(at)?, at))).collect();
    sort_by_key(&mut all, |(weight, place)| (*weight, Reverse(*place)));
    all.into_iter().take(most).map(|(_, place)| place).collect()
}

fn write_log_lines(text: &mut String, record: &Record, indent: usize) {
    let mut lines: Vec<_> = counted(record, true).into_iter().enumerate().collect();
    sort_by_key(&mut lines, |(place, (line, _))| (line.level, Reverse(*place)));
    lines.truncate(MAX_LOG_LINES);
    sort_by_key(&mut lines, |(place, _)| *place);
    let time = format!(" {:>7}.{:03}", record.at_ns / 1_000_000, record.at_ns / 1_000 % 1_000);
    for (_, (line, count)) in lines {
        let times = if count > 1 { format!(" (× {count})") } else { String::new() };
        let _ = writeln!(text, "{time:indent$}| {}{times}", brief::cut(&line.to_string(), MAX_OF_LINE));
    }
}
