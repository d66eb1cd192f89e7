//! Sets.

use super::{Random, compare, compare_doubts, is_linearizable, is_written, precedes, rules};
use crate::workload::Op;
use sim_engine::histories::workload::Guarantee::Eventual;
use sim_engine::histories::workload::{Action, Kind, Reply};

pub(super) fn fill(random: &mut Random) {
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
    let names = compare(rules(Kind::Set, &[]), fill, &|ops| is_linearizable(ops, fits), |_, _| false);
    assert_eq!(names, ["duplicated", "lost", "reordered", "stale", "unexpected"]);
}

/// Adds a read of most elements.
fn read_at_end(random: &mut Random, is_final: bool) {
    let added = random.ops.iter().filter(|op| op.is_write()).count() as u64;
    let values = (1..=added).filter(|_| !random.one_in(8)).collect();
    random.add_last(Action::Read, Reply::Values(values), is_final);
}

pub(super) fn fill_and_read_all(random: &mut Random) {
    fill(random);
    read_at_end(random, true);
}

fn has(read: &Op, value: u64) -> bool {
    matches!(read.reply(), Some(Reply::Values(values)) if values.contains(&value))
}

/// True if reads have only what was added, and `last` has all that was acknowledged or read before it.
fn converges(ops: &[Op], last: Option<&Op>) -> bool {
    let is_kept = |op: &Op, value: u64| last.is_none_or(|last| !precedes(op, last) || has(last, value));
    ops.iter().all(|op| match (&op.action, op.reply()) {
        (Action::Add { value }, Some(_)) => is_kept(op, *value),
        (_, Some(Reply::Values(values))) => values.iter().enumerate().all(|(place, &value)| {
            is_kept(op, value) && !values[..place].contains(&value) && is_written(ops, &Action::Add { value }, op)
        }),
        _ => true,
    })
}

#[test]
fn an_eventual_set_ends_with_all_that_was_acknowledged_or_read() {
    let is_valid = |ops: &[Op]| converges(ops, ops.last());
    let names = compare(rules(Kind::Set, &[Eventual]), fill_and_read_all, &is_valid, |_, _| false);
    assert_eq!(names, ["duplicated", "lost", "unexpected"]);
}

#[test]
fn an_unmarked_read_is_final_only_after_all_additions_and_before_no_failed_read() {
    let fill = |random: &mut Random| {
        random.is_file = true;
        fill(random);
        if random.one_in(2) {
            read_at_end(random, false);
        }
        if random.one_in(4) {
            let reply = random.one_in(2).then_some(Reply::Failed);
            random.add_last_in(99, Action::Read, reply, false);
        }
    };
    fn final_read(ops: &[Op]) -> Option<&Op> {
        let last = ops.iter().rfind(|op| op.action == Action::Read && op.reply().is_some())?;
        let is_over = |op: &Op| precedes(op, last) || op.end.is_none() && op.called.order < last.called.order;
        let reads = || ops.iter().filter(|op| op.action == Action::Read);
        let is_replaced = reads().any(|later| reads().all(|op| op.reply().is_none() || precedes(op, later)));
        (!is_replaced && ops.iter().all(|op| !op.is_write() || op.has_failed() || is_over(op))).then_some(last)
    }
    let rules = rules(Kind::Set, &[Eventual]);
    compare(rules, fill, &|ops| converges(ops, final_read(ops)), |_, _| false);
    compare_doubts(rules, fill, &|ops| final_read(ops).is_some() && ops.iter().any(Op::is_acknowledged_write));
}
