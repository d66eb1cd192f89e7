//! Finds reads of values that nobody has written. Those violate every guarantee. So this can reject even a history that
//! the workload's checker cannot handle, such as one in which a value is written twice.

use super::index::{self, Row};
use crate::workload::report::UNEXPECTED;
use crate::workload::{History, Op, Report};
use sim_engine::histories::workload::{Action, Event, NIL, Reply, Step};

pub(super) fn check(history: &History, report: &mut Report) {
    let mut written: Vec<Row> = Vec::new();
    for op in history.ops.iter().filter(|op| !op.has_failed()) {
        written.extend(writes(op).into_iter().map(|(key, value)| (key, value, 0)));
    }
    index::sort(&mut written);
    for (index, op) in history.iter() {
        for (key, value) in reads(op) {
            if Some(value) != history.initial && written.binary_search(&(key, value, 0)).is_err() {
                report.note(UNEXPECTED, index, &|| format!("{} gets {}", history.name(index), history.value(value)));
            }
        }
    }
}

/// The keys and values that `op` writes. A set, a log or a queue has the key 0.
fn writes(op: &Op) -> Vec<(u64, u64)> {
    let append = |step: &Step| if let Step::Append { key, value } = *step { Some((key, value)) } else { None };
    match op.action {
        Action::Put { key, value } | Action::CompareAndSet { key, value, .. } => vec![(key, value)],
        Action::Add { value } | Action::Append { value } | Action::Enqueue { value } => vec![(0, value)],
        Action::Transaction(ref steps) => steps.iter().filter_map(append).collect(),
        _ => Vec::new(),
    }
}

/// The keys and values that `op` has got.
fn reads(op: &Op) -> Vec<(u64, u64)> {
    let entry = |event: &Event| if let Event::Entry { value, .. } = *event { Some((0, value)) } else { None };
    match (&op.action, op.reply()) {
        (Action::Get { key }, Some(Reply::Value(Some(value)))) => vec![(*key, *value)],
        (Action::CompareAndSet { key, expected, .. }, Some(_)) if *expected != NIL => vec![(*key, *expected)],
        (_, Some(Reply::Value(Some(value)))) => vec![(0, *value)],
        (_, Some(Reply::Values(values))) => values.iter().map(|value| (0, *value)).collect(),
        (_, Some(Reply::Events(events))) => events.iter().filter_map(entry).collect(),
        (Action::Transaction(steps), Some(Reply::Lists(lists))) => {
            let reads = steps.iter().filter(|step| step.is_read()).zip(lists);
            reads.flat_map(|(step, list)| list.iter().map(|value| (step.key(), *value))).collect()
        }
        _ => Vec::new(),
    }
}
