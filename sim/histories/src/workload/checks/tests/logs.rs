//! Logs. The brute force tries each position for a copy of each value that no client has seen.

use super::{Random, compare, is_written, precedes, rules};
use crate::workload::{Op, Report};
use sim_engine::histories::workload::Guarantee::{AtLeastOnce, Truncation};
use sim_engine::histories::workload::{Action, Event, Guarantee, Kind, Reply, Rules};

const VALUES: usize = 3;
/// Readers know no position from here on.
const POSITIONS: u64 = 8;

pub(super) fn fill(random: &mut Random) {
    let mut log: Vec<(u64, u64)> = Vec::new();
    for _ in 0..6 {
        let end = log.last().map_or(0, |(position, _)| position + 1);
        if log.len() < VALUES && random.one_in(2) {
            let (position, value) = (end + random.choice.below(2), log.len() as u64);
            log.push((position, value));
            let told = if random.one_in(12) { random.choice.below(POSITIONS) } else { position };
            let reply = if random.one_in(4) { Reply::Done } else { Reply::Position(told) };
            random.add(Action::Append { value }, reply);
            continue;
        }
        let (from, mut events) = (random.choice.below(end + 2) * random.choice.below(2), Vec::new());
        for &(position, value) in &log {
            match random.choice.below(24) {
                0 => {}
                1 => events.push(Event::Entry { position, value: random.choice.below(4) }),
                2 => events.push(Event::Progress { position: random.choice.below(POSITIONS) }),
                3 => events.push(Event::Truncated { first: position + 1 }),
                4 => events.push(Event::Entry { position, value }),
                _ => events.extend((position >= from).then_some(Event::Entry { position, value })),
            }
        }
        random.add(Action::Poll { from }, Reply::Events(events));
    }
}

/// A log that may have copies, and final readers that may lack its end. They may also leave out a part.
pub(super) fn fill_and_read_all(random: &mut Random) {
    random.is_file = true;
    let mut log: Vec<(u64, u64)> = Vec::new();
    let entries = |log: &[(u64, u64)], from: u64| -> Vec<Event> {
        log.iter().filter(|entry| entry.0 >= from).map(|&(position, value)| Event::Entry { position, value }).collect()
    };
    let end = |log: &[(u64, u64)]| log.last().map_or(0, |(position, _)| position + 1);
    for value in 0..VALUES as u64 {
        let position = end(&log).saturating_sub(random.one_in(24).into()) + random.choice.below(2);
        log.extend((!random.one_in(16)).then_some((position, value)));
        let reply = if random.one_in(2) { Reply::Done } else { Reply::Position(position) };
        random.add(Action::Append { value }, reply);
        if random.one_in(3) {
            // Only this reader sees the entry, or a copy, so far ahead.
            let (from, ahead) = (random.choice.below(end(&log) + 1), [(POSITIONS - 1, value)]);
            let is_ahead = random.one_in(4);
            let (from, seen) = if is_ahead { (POSITIONS - 1, &ahead[..]) } else { (from, &log[..]) };
            random.add(Action::Poll { from }, Reply::Events(entries(seen, from)));
        }
    }
    for reader in 10..random.choice.within((11, 13)) as u32 {
        let seen = &log[..log.len().saturating_sub(random.one_in(6).into())];
        let from = if random.one_in(6) { random.choice.below(end(seen) + 1) } else { 0 };
        let mut events = entries(&seen[..seen.len().saturating_sub(random.one_in(5).into())], from);
        if random.one_in(12) && !events.is_empty() {
            events[0] = Event::Truncated { first: events[0].resumes_at(from) };
        }
        random.add_last_in(reader, Action::Poll { from }, Some(Reply::Events(events)), true);
        random.add_last_in(reader, Action::Poll { from: end(seen) }, Some(Reply::Events(Vec::new())), true);
    }
    if random.one_in(6) {
        let (from, value) = (end(&log), random.choice.below(VALUES as u64));
        random.add_last(Action::Poll { from }, Reply::Events(entries(&[(from, value)], from)), false);
    }
}

/// Each entry has any position, and a reader that begins right there.
fn fill_in_any_order(random: &mut Random) {
    for value in 0..VALUES as u64 {
        let position = 2 * value + random.choice.below(4);
        random.add(Action::Append { value }, Reply::Done);
        random.add(Action::Poll { from: position }, Reply::Events(vec![Event::Entry { position, value }]));
    }
}

fn events(op: &Op) -> &[Event] {
    if let Some(Reply::Events(events)) = op.reply() { events } else { &[] }
}

/// Each entry that a client has learned of: the operation, the position and the value.
fn sightings(ops: &[Op]) -> Vec<(&Op, u64, u64)> {
    let mut all = Vec::new();
    for op in ops {
        if let (Action::Append { value }, Some(Reply::Position(position))) = (&op.action, op.reply()) {
            all.push((op, *position, *value));
        }
        for event in events(op) {
            if let Event::Entry { position, value } = *event {
                all.push((op, position, value));
            }
        }
    }
    all
}

/// True if the log can have exactly these entries, each a position and a value.
fn fits(ops: &[Op], seen: &[(&Op, u64, u64)], log: &[(u64, u64)], rules: Rules) -> bool {
    let may_repeat = rules.has(AtLeastOnce);
    let append_of = |value: u64| ops.iter().find(|op| op.action == Action::Append { value });
    let is_known_before = |value: u64, later: &Op| {
        seen.iter()
            .filter(|seen| seen.2 == value)
            .map(|seen| seen.0)
            .chain(append_of(value))
            .any(|op| precedes(op, later))
    };
    // True if a client has seen what is at this position, or that nothing is there.
    let is_seen = |position: u64| {
        let has_passed = |op: &Op| {
            let Action::Poll { mut from } = op.action else { return false };
            events(op).iter().any(|event| {
                let before = from;
                from = event.resumes_at(before);
                !matches!(event, Event::Truncated { .. }) && (before..from).contains(&position)
            })
        };
        seen.iter().any(|seen| seen.1 == position) || ops.iter().any(has_passed)
    };
    let is_first_copy = |at: u64, value: u64| {
        (0..=at).all(is_seen) && log.iter().all(|&(other_at, other)| other != value || other_at >= at)
    };
    let entry_fits = |&(position, value): &(u64, u64)| {
        let Some(append) = append_of(value) else { return false };
        let is_ordered = |&(at, other): &(u64, u64)| match (at == position, other == value) {
            (true, is_same) => is_same,
            (false, true) => may_repeat,
            (false, false) if may_repeat => {
                let is_acknowledged = append_of(other).is_some_and(|op| precedes(op, append));
                at < position || !is_acknowledged || !is_first_copy(at, other)
            }
            (false, false) => at < position || !is_known_before(other, append),
        };
        !append.has_failed()
            && log.iter().all(is_ordered)
            && seen.iter().all(|(op, at, _)| *at < position || !precedes(op, append))
    };
    let poll_fits = |op: &Op| {
        let Action::Poll { mut from } = op.action else { return true };
        events(op).iter().all(|event| {
            let next = log.iter().map(|entry| entry.0).filter(|position| *position >= from).min();
            let is_right = match *event {
                Event::Entry { position, .. } => next == Some(position) || may_repeat && position < from,
                Event::Progress { position } => next.is_none_or(|next| next > position),
                Event::Truncated { first } => {
                    let is_later = |value: u64| append_of(value).is_some_and(|append| precedes(op, append));
                    (rules.has(Truncation) || first <= from)
                        && log.iter().all(|entry| entry.0 >= first || !is_later(entry.1))
                }
                _ => unreachable!(),
            };
            from = event.resumes_at(from);
            is_right
        })
    };
    // The last poll of a final reader is empty, so all that was known lies before it, or was truncated.
    let end_fits = |last: &Op| {
        let Action::Poll { from } = last.action else { return true };
        let notices = ops.iter().filter(|op| op.is_final).flat_map(events);
        let end = notices
            .filter(|event| matches!(event, Event::Truncated { .. }))
            .fold(from, |end, event| event.resumes_at(end));
        let has_early_copy = |value: u64| log.iter().any(|entry| entry.1 == value && entry.0 < end);
        seen.iter().all(|(op, position, _)| *position < end || !precedes(op, last))
            && (0..VALUES as u64).all(|value| has_early_copy(value) || !is_known_before(value, last))
    };
    let is_last = |op: &&Op| op.is_final && !ops.iter().any(|later| later.session == op.session && precedes(op, later));
    let is_stored = |op: &Op| log.iter().any(|&(_, value)| op.action == Action::Append { value });
    ops.iter().all(|op| !op.is_acknowledged_write() || is_stored(op))
        && ops.iter().all(poll_fits)
        && log.iter().all(entry_fits)
        && ops.iter().filter(is_last).all(end_fits)
}

fn is_valid(ops: &[Op], rules: Rules) -> bool {
    let seen = sightings(ops);
    let known: Vec<(u64, u64)> = seen.iter().map(|&(_, position, value)| (position, value)).collect();
    // A further copy of a value helps only below those that were seen.
    let copies = |value: u64| {
        let lowest = known.iter().filter(|entry| entry.1 == value).map(|entry| entry.0).min();
        let end = lowest.map_or(POSITIONS + VALUES as u64, |lowest| if rules.has(AtLeastOnce) { lowest } else { 0 });
        [None].into_iter().chain((0..end).map(move |position| Some((position, value))))
    };
    let fits = |copies: [Option<(u64, u64)>; VALUES]| {
        fits(ops, &seen, &known.iter().copied().chain(copies.into_iter().flatten()).collect::<Vec<_>>(), rules)
    };
    seen.iter().all(|&(op, _, value)| is_written(ops, &Action::Append { value }, op))
        && copies(0).any(|first| copies(1).any(|second| copies(2).any(|third| fits([first, second, third]))))
}

fn anomalies(guarantees: &[Guarantee], fill: fn(&mut Random)) -> String {
    let rules = rules(Kind::Log, guarantees);
    // The position of an entry that nobody was told is not searched for. The verdict is then unknown, unless the final
    // readers are told of a truncation, which may have removed the entry.
    let may_miss = |ops: &[Op], report: &Report| {
        let is_unseen = |op: &Op| sightings(ops).iter().all(|seen| op.action != Action::Append { value: seen.2 });
        let mut final_events = ops.iter().filter(|op| op.is_final).flat_map(events);
        report.doubt.is_some()
            || final_events.any(|event| matches!(event, Event::Truncated { .. }))
                && ops.iter().any(|op| op.is_acknowledged_write() && is_unseen(op))
    };
    compare(rules, fill, &|ops| is_valid(ops, rules), may_miss).join(" ")
}

#[test]
fn logs_agree_with_a_search_for_positions() {
    assert_eq!(anomalies(&[], fill), "backwards conflict duplicated false-progress gap reordered truncated unexpected");
    assert!(!anomalies(&[Truncation], fill).contains("truncated"));
    assert_eq!(anomalies(&[AtLeastOnce], fill), "conflict false-progress gap reordered truncated unexpected");
}

#[test]
fn an_entry_that_was_read_comes_before_later_appends() {
    for guarantees in [&[][..], &[AtLeastOnce]] {
        assert!(anomalies(guarantees, fill_in_any_order).contains("reordered"));
    }
}

#[test]
fn final_readers_agree_with_a_search_for_positions() {
    for guarantees in [&[][..], &[Truncation], &[AtLeastOnce]] {
        assert!(anomalies(guarantees, fill_and_read_all).contains("lost"));
    }
}
