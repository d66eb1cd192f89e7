//! The operations on keys of a run, as a history of registers for other checkers.

use std::collections::BTreeMap;

use super::history::{History, Stamp};
use crate::linearizability::{Outcome, Value, Verb};
use crate::workload::{self, Action, Moment, NIL, Op, Reply};

impl History {
    /// Values become numbers, and each operation gets a session of its own. Also returns the number of keys that are left out, because
    /// they have appends.
    pub(crate) fn as_registers(&self) -> (workload::History, u64) {
        let appends = self.ops().iter().filter(|op| matches!(op.access.verb, Verb::Append(_)));
        let mut appended: Vec<u64> = appends.map(|op| op.access.key).collect();
        appended.sort_unstable();
        appended.dedup();
        let mut numbers: BTreeMap<Value, u64> = BTreeMap::new();
        let mut number = |value: Option<Value>| {
            let next = numbers.len() as u64 + 1;
            value.map(|value| *numbers.entry(value).or_insert(next))
        };
        let moment = |at: Stamp| Moment { order: at.event, ns: Some(at.at_ns) };
        let mut history = workload::History::default();
        for op in self.ops().iter().filter(|op| appended.binary_search(&op.access.key).is_err()) {
            let Some(called) = op.called.filter(|_| op.returned.is_some() || op.open_attempts > 0) else { continue };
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
                Outcome::Done => (moment(at), Reply::Done),
                Outcome::Found(value) => (moment(at), Reply::Value(number(value))),
                Outcome::Mismatch => (moment(at), Reply::Failed),
            });
            let (session, origin) = (history.ops.len() as u32, (op.client.into(), op.number));
            history.ops.push(Op { session, origin, action, is_final: false, called: moment(called), end });
        }
        (history, appended.len() as u64)
    }
}
