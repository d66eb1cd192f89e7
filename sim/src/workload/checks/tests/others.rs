//! Sets, queues, locks and registers.

use super::{Random, compare, has_order, is_linearizable, precedes, rules};
use crate::workload::Guarantee::*;
use crate::workload::{Action, Guarantee, Kind, Op, Reply};

fn fill_set(random: &mut Random) {
    let mut added = 0;
    for _ in 0..6 {
        if random.one_in(2) {
            added += 1;
            random.add(Action::Add { value: added }, Reply::Done);
        } else {
            let mut values: Vec<u64> = (1..=added).filter(|_| !random.one_in(5)).collect();
            values.extend(random.one_in(16).then_some(random.choice.below(4)));
            random.add(Action::Read, Reply::Values(values));
        }
    }
}

#[test]
fn a_linearizable_set_agrees_with_a_search_for_an_order() {
    let fits = |order: &[&Op], op: &Op| {
        let Some(Reply::Values(values)) = op.reply() else { return true };
        let added =
            order.iter().filter_map(|op| if let Action::Add { value } = &op.action { Some(value) } else { None });
        added.clone().count() == values.len() && added.clone().all(|value| values.contains(value))
    };
    let names = compare(rules(Kind::Set, &[]), fill_set, &|ops| is_linearizable(ops, fits), |_| false);
    assert_eq!(names, ["duplicated", "lost", "reordered", "stale", "unexpected"]);
}

/// True if `reader` can have got the value of a write with this action.
fn is_written(ops: &[Op], action: &Action, reader: &Op) -> bool {
    ops.iter().any(|op| op.action == *action && !op.has_failed() && !precedes(reader, op))
}

#[test]
fn an_eventual_set_ends_with_all_that_was_acknowledged_or_read() {
    let fill = |random: &mut Random| {
        fill_set(random);
        let added = random.ops.iter().filter(|op| op.is_write()).count() as u64;
        let values = (1..=added).filter(|_| !random.one_in(8)).collect();
        random.add_last(Action::Read, Reply::Values(values), true);
    };
    let is_valid = |ops: &[Op]| {
        let Some(Reply::Values(last)) = ops[ops.len() - 1].reply() else { return false };
        ops.iter().all(|op| match (&op.action, op.reply()) {
            (Action::Add { value }, Some(_)) => last.contains(value),
            (_, Some(Reply::Values(values))) => values.iter().enumerate().all(|(place, value)| {
                last.contains(value)
                    && !values[..place].contains(value)
                    && is_written(ops, &Action::Add { value: *value }, op)
            }),
            _ => true,
        })
    };
    assert_eq!(
        compare(rules(Kind::Set, &[Eventual]), fill, &is_valid, |_| false),
        ["duplicated", "lost", "unexpected"]
    );
}

#[test]
fn a_queue_agrees_with_a_count_of_each_message() {
    let fill = |random: &mut Random| {
        for value in 1..=3 {
            random.add(Action::Enqueue { value }, Reply::Done);
            for _ in 0..[0, 1, 1, 1, 1, 2][random.choice.below(6) as usize] {
                let value = value + u64::from(random.one_in(12));
                random.add(Action::Dequeue, Reply::Value(Some(value)));
            }
        }
        random.add_last(Action::Dequeue, Reply::Value(None), true);
    };
    for level in [ExactlyOnce, AtLeastOnce, AtMostOnce] {
        let is_valid = |ops: &[Op]| {
            let takers = |value| ops.iter().filter(move |op| op.reply() == Some(&Reply::Value(Some(value))));
            let is_missing = |op: &&Op| matches!(op.action, Action::Enqueue { value } if op.reply().is_some() && takers(value).count() == 0);
            let open = ops.iter().filter(|op| op.action == Action::Dequeue && op.end.is_none()).count();
            (1..=4).all(|value| takers(value).all(|op| is_written(ops, &Action::Enqueue { value }, op)))
                && (level == AtLeastOnce || (1..=4).all(|value| takers(value).count() < 2))
                && (level == AtMostOnce || ops.iter().filter(is_missing).count() <= open)
        };
        compare(rules(Kind::Queue, &[level]), fill, &is_valid, |_| false);
    }
}

#[test]
fn a_lock_agrees_with_a_comparison_of_all_grants() {
    let fill = |random: &mut Random| {
        for owner in 1..=3 {
            let token = Reply::Token(owner + random.choice.below(3));
            random.add(Action::Acquire { owner }, token);
            if !random.one_in(8) {
                random.add(Action::Release { owner }, Reply::Done);
            }
        }
    };
    let has_one_holder = |ops: &[Op]| {
        let holds = |op: &&Op, now: u64| {
            let Action::Acquire { owner } = op.action else { return false };
            let asked = op.called.order;
            op.acknowledged() <= now
                && !ops.iter().any(|op| {
                    op.action == Action::Release { owner }
                        && !op.has_failed()
                        && (asked..=now).contains(&op.called.order)
                })
        };
        (0..100).all(|now| ops.iter().filter(|op| holds(op, now)).count() < 2)
    };
    assert_eq!(compare(rules(Kind::Lock, &[]), fill, &has_one_holder, |_| false), ["two-holders"]);
    let tokens_grow = |order: &[&Op], op: &Op| {
        let token = |op: &Op| if let Some(Reply::Token(token)) = op.reply() { Some(*token) } else { None };
        token(op).is_none() || order.iter().all(|earlier| token(earlier) < token(op))
    };
    assert_eq!(
        compare(rules(Kind::Lock, &[Fencing]), fill, &|ops| is_linearizable(ops, tokens_grow), |_| false),
        ["stale-token"]
    );
}

fn fill_registers(random: &mut Random) {
    let mut written = [vec![None], vec![None]];
    for value in 1..=9 {
        let key = random.choice.below(2);
        let values = &mut written[key as usize];
        if value == 1 || values.len() < 3 && random.one_in(3) {
            values.push(Some(value));
            random.add(Action::Put { key, value }, Reply::Done);
        } else {
            let value = if random.one_in(2) { values[values.len() - 1] } else { *random.choice.pick(values) };
            random.add(Action::Get { key }, Reply::Value(value));
        }
    }
}

/// The key of an operation that has succeeded, and what it has written or read.
fn effect(op: &Op) -> Option<(u64, Option<u64>)> {
    match (&op.action, op.reply()?) {
        (Action::Put { key, value }, _) => Some((*key, Some(*value))),
        (Action::Get { key }, Reply::Value(value)) => Some((*key, *value)),
        _ => None,
    }
}

#[test]
fn linearizable_registers_agree_with_a_search_for_an_order() {
    let fits = |order: &[&Op], op: &Op| {
        let Some((wanted, read)) = effect(op).filter(|_| op.action.is_read()) else { return true };
        read == order.iter().rev().find_map(|op| {
            if let Action::Put { key, value } = op.action { (key == wanted).then_some(value) } else { None }
        })
    };
    compare(rules(Kind::Register, &[]), fill_registers, &|ops| is_linearizable(ops, fits), |_| false);
}

/// True if the reads keep `guarantee` when the writes take effect in this `order`.
fn keeps(ops: &[Op], order: &[&Op], guarantee: Guarantee) -> bool {
    let write_of = |(key, value): (u64, Option<u64>)| {
        order.iter().position(|op| value.is_some_and(|value| op.action == Action::Put { key, value }))
    };
    let before = |op: &Op, is_read: bool| -> Vec<&Op> {
        ops.iter()
            .filter(|other| other.session == op.session && precedes(other, op) && other.action.is_read() == is_read)
            .collect()
    };
    ops.iter().filter(|op| op.action.is_read()).filter_map(|op| Some((op, effect(op)?))).all(|(op, read)| {
        let seen = before(op, true).into_iter().filter_map(|earlier| Some(order[write_of(effect(earlier)?)?]));
        let demands = match guarantee {
            ReadYourWrites | MonotonicReads => before(op, guarantee == MonotonicReads),
            _ => seen.flat_map(|write| before(write, guarantee == WritesFollowReads)).collect(),
        };
        let has_taken_effect =
            |place: usize| order[..=place].iter().all(|write| effect_key(write) != read.0 || !precedes(op, write));
        write_of(read).map_or(read.1.is_none(), has_taken_effect)
            && demands
                .into_iter()
                .filter_map(effect)
                .all(|demand| demand.0 != read.0 || write_of(demand) <= write_of(read))
    })
}

fn effect_key(write: &Op) -> u64 {
    if let Action::Put { key, .. } = write.action { key } else { u64::MAX }
}

#[test]
fn session_guarantees_agree_with_a_search_for_an_order_of_writes() {
    let all = [ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads];
    let names = ["read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads"];
    for (guarantees, name) in all.chunks(1).zip(names).chain([(&all[..], names[0])]) {
        let is_valid = |ops: &[Op]| {
            let in_time = |order: &[&Op], op: &Op| order.iter().all(|earlier| !precedes(op, earlier));
            let writes: Vec<&Op> = ops.iter().filter(|op| op.is_write()).collect();
            has_order(&writes, &in_time, &|order| guarantees.iter().all(|guarantee| keeps(ops, order, *guarantee)))
        };
        assert!(
            compare(rules(Kind::Register, guarantees), fill_registers, &is_valid, |_| false).contains(&name),
            "{name}"
        );
    }
}
