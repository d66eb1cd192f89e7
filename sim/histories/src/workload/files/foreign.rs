//! Guesses the workload of a history file from its operations. Called after the file was rejected for the given
//! workload.

use super::datum::Datum;
use super::syntax::Entries;
use sim_engine::histories::workload::{Kind, Rules, names};

/// The operations that give away a workload which does not exist here.
const LACKING: [(&str, &[&str]); 6] = [
    ("bank", &["transfer"]),
    ("counter", &["inc", "incr", "increment", "decr", "decrement"]),
    ("kafka", &["send", "subscribe", "assign"]),
    ("broadcast", &["broadcast"]),
    ("unique-ids", &["generate"]),
    ("echo", &["echo"]),
];

const KNOWN: [(Kind, &[&str]); 5] = [
    (Kind::Register, &["write", "put", "cas"]),
    (Kind::Set, &["add"]),
    (Kind::Log, &["append", "poll"]),
    (Kind::Queue, &["enqueue", "dequeue", "drain"]),
    (Kind::Lock, &["acquire", "release"]),
];

fn is_any(name: &Datum<'_>, names: &[&str]) -> bool {
    names.iter().any(|known| name.is(known))
}

/// True if `value` is a transaction with one of these steps, perhaps behind a key.
pub(super) fn has_step(value: &Datum<'_>, names: &[&str]) -> bool {
    let is_step = |step: &Datum<'_>| matches!(step, Datum::List(parts) if parts.len() > 1 && is_any(&parts[0], names));
    let has_it = |steps: &Datum<'_>| steps.items().is_some_and(|steps| steps.iter().any(is_step));
    has_it(value) || value.pair().is_some_and(|(_, steps)| has_it(steps))
}

/// `problem` is why `text` was refused as a history of `kind`. Returns it, or what says more.
pub(super) fn explain(text: &str, kind: Kind, problem: String) -> String {
    let mut entries = Entries::new(text);
    // The workloads that the calls belong to, and what reads have returned.
    let (mut kinds, mut reads_number, mut reads_list) = (Vec::new(), false, false);
    while let Ok(Some((entry, place))) = entries.next() {
        let (f, value) = (entry.get("f"), entry.get("value"));
        if entry.get("type").is("ok") && (f.is("read") || f.is_nil()) {
            let is_number = |value: &Datum<'_>| matches!(value, Datum::Number(_) | Datum::Text(_));
            reads_number |= is_number(value);
            reads_list |= value.items().is_some();
        }
        if !entry.get("type").is("invoke") || entry.get("process").is("nemesis") {
            continue;
        }
        let by_name = LACKING.iter().find(|(_, names)| is_any(f, names)).map(|(name, _)| *name);
        let by_steps = [("rw-register", &["w", "write"][..]), ("kafka", &["send"])]
            .into_iter()
            .find(|(_, steps)| has_step(value, steps));
        if let Some(name) = by_name.or(by_steps.map(|(name, _)| name)) {
            return format!("{} ({place} has one of its operations)", names::lacking_workload(name));
        }
        let known = KNOWN.iter().find(|(_, names)| is_any(f, names)).map(|(kind, _)| *kind);
        let known = has_step(value, &["append"]).then_some(Kind::ListAppend).or(known);
        kinds.extend(known.filter(|kind| !kinds.contains(kind)));
    }
    match kinds[..] {
        [Kind::Set] if reads_number && !reads_list => {
            format!("{problem}. This looks like a counter, and {}", names::lacking_workload("counter"))
        }
        [other] if other != kind => format!("{problem}. Try --workload {}", Rules::new(other).name()),
        _ => problem,
    }
}
