//! The history of a run in the format of elle-cli, for other checkers.

use std::collections::BTreeMap;

use sim_engine::histories::linearizability::{Outcome, Value, Verb};
use sim_engine::histories::workload::{Action, NIL, Reply};
use sim_engine::simulator::trace::History;
use sim_histories::workload::{History as Calls, Op};

/// The entries of the file, and the number of keys that are left out because they have appends.
pub(crate) fn export(history: &History) -> (Vec<String>, u64) {
    if let Some(calls) = history.calls_as_json() {
        return (calls, 0);
    }
    let (registers, left_out) = as_registers(history);
    (registers.json_lines(), left_out)
}

/// The operations on keys as those of a workload of registers. Values become numbers, and each operation gets a
/// session of its own.
fn as_registers(run: &History) -> (Calls, u64) {
    let appends = run.ops().iter().filter(|op| matches!(op.access.verb, Verb::Append(_)));
    let mut appended: Vec<u64> = appends.map(|op| op.access.key).collect();
    appended.sort_unstable();
    appended.dedup();
    let mut numbers: BTreeMap<Value, u64> = BTreeMap::new();
    let mut number = |value: Option<Value>| {
        let next = numbers.len() as u64 + 1;
        value.map(|value| *numbers.entry(value).or_insert(next))
    };
    let mut history = Calls::default();
    for (op, called) in run.effective_ops().filter(|(op, _)| appended.binary_search(&op.access.key).is_err()) {
        let key = op.access.key;
        let action = match (op.access.verb, op.returned) {
            // A compare-and-set that has found another value has only read.
            (Verb::Get | Verb::Append(_), _) | (_, Some((_, Outcome::Found(_)))) => Action::Get { key },
            (Verb::Put(value), _) => Action::Put { key, value: number(Some(value)).unwrap_or(NIL) },
            (Verb::Delete, _) => Action::Put { key, value: NIL },
            (Verb::CompareAndSet { expected, new }, _) => {
                let [expected, value] = [expected, Some(new)].map(|value| number(value).unwrap_or(NIL));
                Action::CompareAndSet { key, expected, value }
            }
        };
        let end = op.returned.map(|(at, outcome)| match outcome {
            Outcome::Done => (at.into(), Reply::Done),
            Outcome::Found(value) => (at.into(), Reply::Value(number(value))),
            Outcome::Mismatch => (at.into(), Reply::Failed),
        });
        let (session, origin) = (history.ops.len() as u32, (op.client.into(), op.number));
        history.ops.push(Op { session, origin, action, is_final: false, called: called.into(), end });
    }
    (history, appended.len() as u64)
}
