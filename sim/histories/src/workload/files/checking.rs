//! Checks the history in a file. Independent keys are checked separately.

use super::reading::{File, Options, read_file};
use crate::workload::{History, Op, Report};
use sim_engine::histories::workload::{Action, Kind, NIL, Reply, Rules};

/// An error says where `text` is wrong.
pub fn check_file(text: &str, rules: Rules, options: Options<'_>) -> Result<Report, String> {
    let mut file = read_file(text, rules.kind, options).map_err(|problem| problem.replace(char::is_control, " "))?;
    let stray_info = file.stray_info;
    let mut keys = file.keys.iter().flatten();
    let has_several_keys = keys.next().is_some_and(|first| keys.any(|key| key != first));
    // Session guarantees reach from one register to another, so the checker of registers takes all keys at once.
    let mut report = if has_several_keys && rules.kind != Kind::Register {
        check_each_key(file, rules)
    } else {
        file.history.has_open_drain = !file.open_drains.is_empty();
        let mut report = file.history.check(rules);
        report.summary += &hint_at_initial_value(file.history, rules, &report).unwrap_or_default();
        report
    };
    if let Some(place) = stray_info.filter(|_| !report.findings.is_empty()) {
        report.summary += &format!("\nhint: the info of {place} ends no call and was skipped. It may lack its invoke");
    }
    Ok(report)
}

fn check_each_key(file: File, rules: Rules) -> Report {
    let File { history: mut all, keys, open_drains, .. } = file;
    let mut ops: Vec<Option<Op>> = std::mem::take(&mut all.ops).into_iter().map(Some).collect();
    let mut by_key: Vec<(u64, u64, u32)> = (0..).zip(keys).filter_map(|(index, key)| Some((key?, 0, index))).collect();
    by_key.sort_unstable();
    let (mut whole, [mut valid, mut invalid, mut unknown, mut unused]) = (Report::default(), [0; 4]);
    for rows in by_key.chunk_by(|one, other| one.0 == other.0) {
        let indexes = rows.iter().map(|row| row.2 as usize);
        let has_open_drain = indexes.clone().any(|index| open_drains.binary_search(&index).is_ok());
        let history =
            History { ops: indexes.filter_map(|index| ops[index].take()).collect(), has_open_drain, ..all.clone() };
        let (report, key) = (history.check(rules), format!("key {}", history.value(rows[0].0)));
        match &report.doubt {
            _ if !report.findings.is_empty() => invalid += 1,
            None => valid += 1,
            // A test may end before its last keys have got a value. They have nothing to lose.
            Some(_) if !history.ops.iter().any(Op::is_acknowledged_write) => unused += 1,
            Some(doubt) => {
                whole.doubt_if(true, &format!("{key}: {doubt}"));
                unknown += 1;
            }
        }
        whole.add_findings(&key, report);
    }
    whole.doubt_if(valid == 0, "no write was acknowledged, so nothing was checked");
    whole.summary = format!("keys: {valid} valid, {invalid} invalid, {unknown} unknown, {unused} without a write");
    whole
}

/// A line for the report, if an initial value of the registers explains its first finding.
fn hint_at_initial_value(mut history: History, rules: Rules, report: &Report) -> Option<String> {
    let first = report.findings.first().filter(|_| rules.kind == Kind::Register && history.initial.is_none())?.op;
    let value = match (&history.op(first).action, history.op(first).reply()?) {
        (Action::CompareAndSet { expected, .. }, _) => Some(*expected).filter(|value| *value != NIL)?,
        (_, Reply::Value(value)) => (*value)?,
        _ => return None,
    };
    history.initial = Some(value);
    let with_it = history.check(rules);
    let writes_it = |op: &Op| matches!(op.action, Action::Put { value: own, .. } if own == value);
    let result = match with_it.findings.first() {
        // A check that needs unique values has not run.
        None if with_it.doubt.is_some() && history.ops.iter().any(writes_it) => return None,
        None => "no anomaly is left",
        Some(finding) if history.op(finding.op).acknowledged() > history.op(first).acknowledged() => "this read fits",
        Some(_) => return None,
    };
    let value = history.value(value);
    Some(format!("\nhint: registers start without a value. If yours start at {value}, add --initial {value}: {result}"))
}
