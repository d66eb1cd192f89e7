//! Linearizable registers, by the checker of [`linearizability`](sim_engine::linearizability).

use super::index::{self, Row};
use crate::workload::report::Anomaly;
use crate::workload::{History, Report};
use sim_engine::histories::linearizability::{self, Access, KeyValue, Outcome, Value, Verb, Verdict};
use sim_engine::histories::workload::{Action, NIL, Reply};

const NOT_LINEARIZABLE: Anomaly =
    Anomaly { rank: 0, name: "not-linearizable", meaning: "a reply fits no order of the operations on its key" };
/// So many operations are shown before the one that does not fit.
const SHOWN: usize = 3;
/// The limit of steps for each key. It takes some seconds.
const WORK: u64 = 10 * linearizability::WORK;
const WRITE_BEGINS: u32 = 0;
const READ_ENDS: u32 = 1;

pub(super) fn check(history: &History) -> Report {
    let value_of = |value: u64| (value != NIL).then(|| Value::of(&value.to_le_bytes()));
    let (mut ops, mut indexes, mut accesses) = (Vec::new(), Vec::new(), Vec::<Row>::new());
    for (index, op) in history.iter().filter(|(_, op)| !op.has_failed()) {
        let (key, verb, outcome) = match (&op.action, op.reply()) {
            (Action::Get { key }, Some(Reply::Value(value))) => {
                (key, Verb::Get, Outcome::Found(value.and_then(value_of)))
            }
            (Action::Put { key, value }, _) => (key, value_of(*value).map_or(Verb::Delete, Verb::Put), Outcome::Done),
            (Action::CompareAndSet { key, expected, value }, _) => {
                let new = value_of(*value).unwrap_or(Value::EMPTY);
                (key, Verb::CompareAndSet { expected: value_of(*expected), new }, Outcome::Done)
            }
            _ => continue,
        };
        let returned = op.reply().map(|_| (op.acknowledged(), outcome));
        if !matches!(op.action, Action::Get { .. }) {
            accesses.push((*key, op.called.order, WRITE_BEGINS));
        }
        if returned.is_some() && !matches!(op.action, Action::Put { .. }) {
            accesses.push((*key, op.acknowledged(), READ_ENDS));
        }
        ops.push(linearizability::Op {
            client: 0,
            called: op.called.order,
            input: Access { key: *key, verb },
            returned,
        });
        indexes.push(index);
    }
    let mut report = Report { summary: format!("operations: {}", ops.len()), ..Report::default() };
    // A write before all entries gives each key its initial value. It has no place in `indexes`.
    if let Some(initial) = history.initial.and_then(value_of) {
        let mut keys: Vec<Row> = ops.iter().map(|op| (op.input.key, 0, 0)).collect();
        index::sort(&mut keys);
        for key in index::groups(&keys).map(|rows| rows[0].0) {
            let input = Access { key, verb: Verb::Put(initial) };
            ops.push(linearizability::Op { client: 0, called: 0, input, returned: Some((0, Outcome::Done)) });
        }
    }
    match linearizability::check(&KeyValue, &ops, WORK) {
        Verdict::Linearizable => {
            index::sort(&mut accesses);
            let may_see_write = accesses
                .array_windows()
                .any(|[one, next]| one.0 == next.0 && (one.2, next.2) == (WRITE_BEGINS, READ_ENDS));
            report.doubt_if(!may_see_write, "no read has succeeded after a write to its key, so nothing was checked");
        }
        Verdict::Unknown { keys } => {
            report.doubt_if(
                true,
                &format!("the search for an order of {} was given up after {WORK} steps", history.key(keys[0])),
            );
        }
        Verdict::Violated(stuck) => report.note(NOT_LINEARIZABLE, indexes[stuck.unplaced], &|| {
            let fitting = &stuck.linearized[stuck.linearized.len().saturating_sub(SHOWN)..];
            let fitting = fitting.iter().filter_map(|place| indexes.get(*place));
            let lines: String = fitting.map(|index| format!("  {}\n", history.describe(*index))).collect();
            // The search for an order of the earlier operations may have given up.
            let last_write = last_write_before(&ops, stuck.unplaced).filter(|_| stuck.linearized.is_empty());
            let remark = last_write.and_then(|place| indexes.get(place)).map_or(String::new(), |index| {
                format!("\n  the last write that was acknowledged before it is {}", history.describe(*index))
            });
            format!("{lines}✗ {}{remark}", history.describe(indexes[stuck.unplaced]))
        }),
    }
    report
}

/// Of the writes to the key of the operation at `place`, the last one that returns before its call.
fn last_write_before(ops: &[linearizability::Op<Access, Outcome>], place: usize) -> Option<usize> {
    let (key, called) = (ops[place].input.key, ops[place].called);
    let writes = ops.iter().enumerate().filter(|(_, op)| op.input.key == key && !op.input.is_read());
    writes.filter(|(_, op)| op.ended() < called).max_by_key(|(_, op)| op.ended()).map(|(place, _)| place)
}
