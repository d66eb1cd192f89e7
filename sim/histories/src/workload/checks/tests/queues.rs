//! Queues. The brute force counts what has happened to each message.

use super::{Random, compare, compare_doubts, is_written, precedes, rules};
use crate::workload::Op;
use sim_engine::histories::workload::Guarantee::{AtLeastOnce, AtMostOnce, ExactlyOnce};
use sim_engine::histories::workload::{Action, Kind, Reply};

fn fill(random: &mut Random) {
    for value in 1..=3 {
        random.add(Action::Enqueue { value }, Reply::Done);
        for _ in 0..[0, 1, 1, 1, 1, 1, 1, 2][random.choice.below(8) as usize] {
            let value = value + u64::from(random.one_in(16));
            random.add(Action::Dequeue, Reply::Value(Some(value)));
        }
    }
}

/// The end of a run.
pub(super) fn fill_and_dequeue_all(random: &mut Random) {
    fill(random);
    random.add_last(Action::Dequeue, Reply::Value(None), true);
}

/// The end of a file: one or two drains that may overlap, and a message before, between or after them.
pub(super) fn fill_and_drain(random: &mut Random) {
    random.is_file = true;
    fill(random);
    let (sent, taker) = (96 + random.choice.below(16), random.choice.below(3));
    random.push(10, Action::Enqueue { value: 4 }, (sent, sent + 1), Some(Reply::Done));
    for drain in 0..random.choice.within((1, 2)) {
        let called = 100 + random.choice.below(8);
        let ended = called + 1 + random.choice.below(12);
        let values = if drain == taker { vec![4] } else { Vec::new() };
        random.push(11 + drain as u32, Action::Dequeue, (called, ended), Some(Reply::Values(values)));
        random.ops.last_mut().expect("it was added").is_final = true;
    }
}

fn takers(ops: &[Op], value: u64) -> impl Iterator<Item = &Op> {
    let replies = [Reply::Value(Some(value)), Reply::Values(vec![value])];
    ops.iter().filter(move |op| op.reply().is_some_and(|reply| replies.contains(reply)))
}

/// The enqueues that were acknowledged, and whose message nobody has got.
fn missing(ops: &[Op]) -> impl Iterator<Item = &Op> {
    let is_missing = |op: &&Op| matches!(op.action, Action::Enqueue { value } if takers(ops, value).count() == 0);
    ops.iter().filter(|op| op.reply().is_some()).filter(is_missing)
}

#[test]
fn a_queue_agrees_with_a_count_of_each_message() {
    for level in [ExactlyOnce, AtLeastOnce, AtMostOnce] {
        let is_valid = |ops: &[Op]| {
            let open = ops.iter().filter(|op| op.action == Action::Dequeue && op.end.is_none()).count();
            let is_due = |op: &&Op| ops.iter().any(|last| last.is_final && precedes(op, last));
            (1..=4).all(|value| takers(ops, value).all(|op| is_written(ops, &Action::Enqueue { value }, op)))
                && (level == AtLeastOnce || (1..=4).all(|value| takers(ops, value).count() < 2))
                && (level == AtMostOnce || missing(ops).filter(is_due).count() <= open)
        };
        for fill in [fill_and_dequeue_all, fill_and_drain] {
            compare(rules(Kind::Queue, &[level]), fill, &is_valid, |_, _| false);
        }
    }
}

#[test]
fn a_queue_is_valid_only_if_each_message_is_delivered() {
    let has_evidence = |ops: &[Op]| missing(ops).count() == 0 && ops.iter().any(Op::is_acknowledged_write);
    for fill in [fill_and_dequeue_all, fill_and_drain] {
        compare_doubts(rules(Kind::Queue, &[AtLeastOnce]), fill, &has_evidence);
    }
}
