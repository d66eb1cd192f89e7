//! Logs. The brute force tries each position for each value.

use super::{Random, compare, precedes, rules};
use crate::workload::{Action, Event, Guarantee, Kind, Op, Reply};

const VALUES: usize = 3;
/// Readers know no position from here on.
const POSITIONS: u64 = 8;

fn fill(random: &mut Random) {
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

/// True if the log can have each value at its position, or not at all.
fn fits(ops: &[Op], positions: [Option<u64>; VALUES], may_truncate: bool) -> bool {
    let append_of = |value: usize| ops.iter().find(|op| op.action == Action::Append { value: value as u64 });
    let has_read = |op: &Op, wanted: usize| {
        let is_it = |event: &Event| matches!(event, Event::Entry { value, .. } if *value == wanted as u64);
        matches!(op.reply(), Some(Reply::Events(events)) if events.iter().any(is_it))
    };
    let known = |value| ops.iter().filter(|op| has_read(op, value)).chain(append_of(value)).map(Op::acknowledged).min();
    let append_fits = |value: usize| match (append_of(value), positions[value]) {
        (append, None) => append.is_none_or(|append| append.reply().is_none()),
        (None, _) => false,
        (Some(append), Some(position)) => {
            let is_ordered = |other: usize| match positions[other].filter(|_| other != value) {
                Some(at) => at != position && (at < position || known(other) >= Some(append.called.order)),
                None => true,
            };
            !append.has_failed()
                && append.reply().is_none_or(|reply| [Reply::Done, Reply::Position(position)].contains(reply))
                && known(value) >= Some(append.called.order)
                && (0..VALUES).all(is_ordered)
        }
    };
    let poll_fits = |op: &Op| {
        let (&Action::Poll { mut from }, Some(Reply::Events(events))) = (&op.action, op.reply()) else { return true };
        events.iter().all(|event| {
            let next = positions.iter().flatten().copied().filter(|position| *position >= from).min();
            let is_right = match *event {
                Event::Entry { position, value } => {
                    next == Some(position) && positions.get(value as usize) == Some(&next)
                }
                Event::Progress { position } => next.is_none_or(|next| next > position),
                Event::Truncated { first } => {
                    let is_later = |value: &usize| append_of(*value).is_some_and(|append| precedes(op, append));
                    (may_truncate || first <= from)
                        && (0..VALUES).filter(is_later).all(|value| positions[value].is_none_or(|at| at >= first))
                }
            };
            from = event.resumes_at(from);
            is_right
        })
    };
    ops.iter().all(poll_fits) && (0..VALUES).all(append_fits)
}

fn is_valid(ops: &[Op], may_truncate: bool) -> bool {
    let all = || (0..POSITIONS + VALUES as u64).map(Some).chain([None]);
    all().any(|first| all().any(|second| all().any(|third| fits(ops, [first, second, third], may_truncate))))
}

#[test]
fn logs_agree_with_a_search_for_positions() {
    // The position of an entry that nobody was told is not searched for. The verdict is then unknown.
    let names = compare(rules(Kind::Log, &[]), fill, &|ops| is_valid(ops, false), |report| report.doubt.is_some());
    assert_eq!(names.join(" "), "backwards conflict duplicated false-progress gap lost reordered truncated unexpected");
    let with_truncation = rules(Kind::Log, &[Guarantee::Truncation]);
    assert!(
        !compare(with_truncation, fill, &|ops| is_valid(ops, true), |report| report.doubt.is_some())
            .contains(&"truncated")
    );
}
