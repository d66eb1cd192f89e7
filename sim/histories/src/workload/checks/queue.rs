//! Queues without positions, as in Jepsen's `total-queue`: once the queue is drained, each message must have come out.

use super::writes::Writes;
use crate::workload::report::{DUPLICATED, LOST, UNEXPECTED};
use crate::workload::{History, Op, Report};
use sim_engine::histories::workload::{Action, Guarantee, Reply, Rules};

pub(super) fn check(history: &History, rules: Rules) -> Result<Report, String> {
    let (mut writes, mut report) = (Writes::of(history)?, Report::default());
    let (mut takers, mut duplicated) = (vec![None; writes.len()], 0);
    for (index, op) in history.iter() {
        let values = match op.reply() {
            Some(Reply::Value(value)) => value.as_slice(),
            Some(Reply::Values(values)) => values,
            _ => &[],
        };
        for value in values {
            let Some(place) = writes.read(history, *value, index, &mut report) else { continue };
            let Some(earlier) = takers[place].replace(index) else { continue };
            duplicated += 1;
            if !rules.has(Guarantee::AtLeastOnce) {
                let case = || {
                    format!("{} and {} both get {}", history.name(earlier), history.name(index), history.value(*value))
                };
                report.note(DUPLICATED, index, &case);
            }
        }
    }

    let finds_empty =
        |op: &Op| op.action == Action::Dequeue && matches!(op.reply(), Some(Reply::Value(None) | Reply::Values(_)));
    let drained = history.last_final_read().filter(|last| finds_empty(history.op(*last)) && !history.has_open_drain);
    // Of several drains, the one that ends last need not be the one that begins last.
    let last_drain = history.ops.iter().rfind(|op| op.is_final && finds_empty(op)).filter(|_| drained.is_some());
    let began = last_drain.map_or(u64::MAX, |op| op.called.order);
    let ended = drained.map_or(u64::MAX, |last| history.op(last).acknowledged());
    let missing: Vec<usize> = (0..writes.len())
        .filter(|place| takers[*place].is_none() && writes.known_since(history, *place) < began)
        .collect();
    // Each of these may have taken a message that nobody has seen.
    let is_open = |op: &&Op| op.action == Action::Dequeue && op.called.order <= ended && op.end.is_none();
    let (open, may_lose) = (history.ops.iter().filter(is_open).count(), rules.has(Guarantee::AtMostOnce));
    // The reader was not done, and might have got the missing messages. In a run, the deadline ends the final dequeues.
    let is_interrupted = drained.filter(|_| history.is_file).is_some_and(|last| {
        let own = history.ops.iter().rfind(|op| op.is_final && op.origin.0 == history.op(last).origin.0);
        own.is_some_and(|op| op.reply().is_none())
    });
    if let Some(last) = drained.filter(|_| missing.len() > open && !may_lose && !is_interrupted) {
        missing.iter().for_each(|place| writes.note_loss(history, *place, last, "", &mut report));
    }

    let delivered = takers.iter().flatten().count();
    report.summary = format!(
        "messages: {} acknowledged, {delivered} delivered, {} lost, {duplicated} duplicated, {} unexpected",
        writes.acknowledged(history),
        if may_lose && drained.is_some() { missing.len() } else { report.count(LOST) },
        report.count(UNEXPECTED)
    );
    if open > 0 && !missing.is_empty() {
        report.summary += &format!(
            "\nmissing messages: {}; dequeues with an unknown outcome, which may each have taken one: {open}",
            missing.len()
        );
    }
    report.is_unfinished = drained.is_none();
    report.is_excused = drained.is_some() && !may_lose && (1..=open).contains(&missing.len());
    report
        .doubt_if(report.is_excused, "messages are missing, but dequeues with an unknown outcome may have taken them");
    report.doubt_if(delivered == 0, "no message was delivered, so nothing was checked");
    report.doubt_if(
        drained.is_none() && !missing.is_empty() && !may_lose,
        "messages are missing, but no final dequeue has found the queue empty",
    );
    report.doubt_if(
        is_interrupted && !missing.is_empty() && !may_lose,
        "messages are missing, and the further dequeues of the final reader have not succeeded",
    );
    if history.is_file && !may_lose && last_drain.is_some() {
        // A run goes on for a few calls after its final dequeues, and leaves messages in the queue.
        let is_drain = last_drain.is_some_and(|op| matches!(op.reply(), Some(Reply::Values(_))));
        let is_end = |op: &&Op| finds_empty(op) || op.is_final && op.reply().is_none();
        let last_end = history.ops.iter().rfind(is_end).map_or(0, |op| op.called.order);
        let (due, excuses) = match is_drain {
            true => (u64::MAX, 0),
            false => {
                (last_end, history.ops.iter().filter(|op| op.action == Action::Dequeue && op.end.is_none()).count())
            }
        };
        let left =
            (0..writes.len()).filter(|place| takers[*place].is_none() && writes.known_since(history, *place) < due);
        report.doubt_if(
            left.count() > excuses,
            "messages are acknowledged after the drain began and never delivered, so their loss was not checked",
        );
    }
    Ok(report)
}
