//! Queues without positions, as in Jepsen's `total-queue`: once the queue is drained, each message must have come out.

use super::writes::Writes;
use crate::workload::report::{DUPLICATED, LOST, Report, UNEXPECTED};
use crate::workload::{Action, Guarantee, History, Op, Reply, Rules};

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

    let final_reads = history.final_reads();
    let drained = final_reads.filter(|(_, last)| !matches!(history.op(*last).reply(), Some(Reply::Value(Some(_)))));
    let (began, ended) = drained.map_or((u64::MAX, u64::MAX), |(began, last)| (began, history.op(last).acknowledged()));
    let missing: Vec<usize> = (0..writes.len())
        .filter(|place| takers[*place].is_none() && writes.known_since(history, *place) < began)
        .collect();
    // Each of these may have taken a message that nobody has seen.
    let is_open = |op: &&Op| op.called.order <= ended && op.end.as_ref().is_none_or(|(at, _)| at.order > ended);
    let open = history.ops.iter().filter(|op| op.action == Action::Dequeue).filter(is_open).count();
    let is_short = missing.len() > open && !rules.has(Guarantee::AtMostOnce);
    if let Some((_, last)) = drained.filter(|_| is_short) {
        missing.iter().for_each(|place| writes.note_loss(history, *place, last, &mut report));
    }

    let delivered = takers.iter().flatten().count();
    report.summary = format!(
        "messages: {} acknowledged, {delivered} delivered, {} lost, {duplicated} duplicated, {} unexpected",
        writes.acknowledged(history),
        if rules.has(Guarantee::AtMostOnce) && drained.is_some() { missing.len() } else { report.count(LOST) },
        report.count(UNEXPECTED)
    );
    if open > 0 && !missing.is_empty() {
        report.summary += &format!(
            "\nmissing messages: {}; dequeues with an unknown outcome, which may each have taken one: {open}",
            missing.len()
        );
    }
    report.is_unfinished = drained.is_none();
    report.doubt_if(delivered == 0, "no message was delivered, so nothing was checked");
    report.doubt_if(is_short, "messages are missing, but no final dequeue has found the queue empty");
    Ok(report)
}
