//! Finds the cases in which lost writes cannot be detected, because final reads have failed or have an unknown outcome.

use super::index::{self, Row};
use crate::workload::{History, Op, Report};
use sim_engine::histories::workload::{Action, Kind, Rules};

/// Handles retried final reads in a history file. If the last try of a process has not succeeded, its earlier tries
/// prove no loss, since the replica may have caught up after them. Returns a copy of the history in which those tries
/// are not final, and the index of one such last try. `None` if there are no such tries.
///
/// Logs and queues are read piece by piece, so their checkers apply this rule themselves.
pub(super) fn without_retried(history: &History, rules: Rules) -> Option<(History, u32)> {
    if !history.is_file || matches!(rules.kind, Kind::Log | Kind::Queue) {
        return None;
    }
    let key_of = |op: &Op| match &op.action {
        Action::Get { key } => *key,
        Action::Transaction(steps) => steps.first().map_or(0, |step| step.key()),
        _ => 0,
    };
    let finals = history.iter().filter(|(_, op)| op.is_final && op.action.is_read());
    let mut rows: Vec<Row> = finals.map(|(index, op)| (op.origin.0, key_of(op), index)).collect();
    index::sort(&mut rows);
    let mut found = None;
    for tries in rows.chunk_by(|one, next| one.0 == next.0 && history.op(one.2).action == history.op(next.2).action) {
        let [earlier @ .., (.., last)] = tries else { continue };
        for (.., read) in earlier.iter().filter(|_| history.op(*last).reply().is_none()) {
            found.get_or_insert_with(|| (history.clone(), *last)).0.ops[*read as usize].is_final = false;
        }
    }
    found
}

/// Notes a doubt in `report` if no successful final read covers the writes of some key.
pub(super) fn note_doubts(history: &History, rules: Rules, report: &mut Report) {
    if !history.ops.iter().any(|op| op.is_final) {
        return;
    }
    report.doubt_if(history.last_final_read().is_none(), "no final read has succeeded, so losses were not checked");
    // Each row is (key, 1 for a write or 0 for a read, index of the operation). A set or a log has the key 0.
    let mut rows: Vec<Row> = Vec::new();
    // A run draws no writes between its final reads, so only those of a file matter.
    for (index, op) in history.iter().filter(|(_, op)| op.is_final || history.is_file && op.is_acknowledged_write()) {
        match &op.action {
            Action::Get { key } | Action::Put { key, .. } | Action::CompareAndSet { key, .. } => {
                rows.push((*key, op.is_write().into(), index));
            }
            Action::Transaction(steps) => {
                let steps = steps.iter().filter(|step| op.is_final || !step.is_read());
                rows.extend(steps.map(|step| (step.key(), (!op.is_final).into(), index)));
            }
            Action::Add { .. } | Action::Read | Action::Append { .. } | Action::Poll { .. } => {
                rows.push((0, op.is_write().into(), index));
            }
            _ => {}
        }
    }
    index::sort(&mut rows);
    for rows in index::groups(&rows) {
        let ops = |is_write: u64| rows.iter().filter(move |row| row.1 == is_write).map(|row| history.op(row.2));
        let Some(last) = ops(0).next_back() else { continue };
        let of_key = || match rules.kind {
            Kind::Register | Kind::ListAppend => format!(" of {}", history.key(rows[0].0)),
            _ => String::new(),
        };
        let Some(succeeded) = ops(0).rfind(|op| op.reply().is_some()) else {
            let doubt = format!("no final read{} has succeeded, so its losses were not checked", of_key());
            return report.doubt_if(true, &doubt);
        };
        let is_between = |op: &Op| succeeded.called.order < op.called.order && op.acknowledged() < last.called.order;
        if ops(1).any(is_between) {
            let doubt = format!("no final read{} has succeeded after the last writes", of_key());
            return report.doubt_if(true, &format!("{doubt}, so their loss was not checked"));
        }
    }
}
