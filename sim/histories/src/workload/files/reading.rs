//! Turns the entries of a file into operations.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::datum::Datum;
use super::entries::{self, items, number};
use super::foreign;
use super::keys::{Keys, Pairs};
use super::syntax::{Entries, Place, read_value};
use super::times::{Begun, Times};
use crate::workload::history::FIRST_NAME;
use crate::workload::{History, Moment, Op};
use sim_engine::histories::workload::{Action, Kind, NIL, Reply};

/// The members that an entry may have only once.
const MEMBERS: [&str; 8] = ["type", "process", "f", "value", "key", "owner", "from", "position"];

/// What the user says about a file.
#[derive(Clone, Copy, Default)]
pub struct Options<'a> {
    pub pairs: Option<Pairs>,
    /// The initial value of the registers, as text.
    pub initial: Option<&'a str>,
}

pub(super) struct File {
    /// The operations on all keys.
    pub(super) history: History,
    /// For each operation: its key, if it has one.
    pub(super) keys: Vec<Option<u64>>,
    /// The indexes of the drains with an unknown outcome, in order.
    pub(super) open_drains: Vec<usize>,
    /// The first entry `info` that ends no call, although it has the `f` of an operation.
    pub(super) stray_info: Option<Place>,
}

/// An error says where the file is wrong.
pub(super) fn read_file(text: &str, kind: Kind, options: Options<'_>) -> Result<File, String> {
    let (history, names, processes, times, drains, open_drains, lock_name, stray_info) = Default::default();
    let keys = Keys::new(kind, options.pairs, text);
    let (sessions, knows_values) = (0, options.pairs == Some(Pairs::Values));
    let mut reader = Reader {
        kind,
        history,
        names,
        keys,
        times,
        processes,
        sessions,
        drains,
        open_drains,
        lock_name,
        knows_values,
        stray_info,
    };
    let mut entries = Entries::new(text);
    while let Some((entry, place)) = entries.next()? {
        reader.take(&entry, place).map_err(|problem| foreign::explain(text, kind, format!("{place}: {problem}")))?;
    }
    let Reader { mut history, mut names, keys, mut times, processes, mut drains, open_drains, stray_info, .. } = reader;
    for call in processes.values().filter_map(|process| process.open.as_ref()) {
        if !history.ops[call.index].action.is_read() {
            times.count_call(&call.begun);
        }
    }
    // The calls of one process are in order, whatever its clock says.
    if processes.len() > 1 {
        times.check()?;
    }
    let keys = keys.finish(&history.ops)?;
    history.initial = options.initial.map(|text| names.intern(&read_value(text))).filter(|value| *value != NIL);
    (history.is_file, history.names) = (true, Arc::new(names.names));
    drains.retain(|index: &usize| history.ops[*index].end.is_none());
    drains.extend(open_drains);
    drains.sort_unstable();
    Ok(File { history, keys, open_drains: drains, stray_info })
}

/// Numbers for the keys and values that are none.
#[derive(Default)]
struct Names {
    names: Vec<String>,
    numbers: BTreeMap<String, u64>,
}

impl Names {
    fn intern(&mut self, datum: &Datum<'_>) -> u64 {
        datum.number().or(datum.is_nil().then_some(NIL)).unwrap_or_else(|| {
            *self.numbers.entry(datum.to_string()).or_insert_with_key(|name| {
                self.names.push(name.clone());
                FIRST_NAME + self.names.len() as u64 - 1
            })
        })
    }
}

struct Process {
    session: u32,
    open: Option<Box<OpenCall>>,
}

/// A call that has not ended.
struct OpenCall {
    index: usize,
    place: Place,
    begun: Begun,
    /// Empty for a transaction. Elle ignores its `f`.
    f: String,
}

struct Reader {
    kind: Kind,
    history: History,
    names: Names,
    keys: Keys,
    times: Times,
    processes: BTreeMap<u64, Process>,
    sessions: u32,
    /// The indexes of the calls of `drain`.
    drains: Vec<usize>,
    /// Those of them that have ended as `info`.
    open_drains: Vec<usize>,
    /// The first value that a call of `acquire` has beside its key, and where.
    lock_name: Option<(u64, Place)>,
    /// True if the user has said what values are.
    knows_values: bool,
    stray_info: Option<Place>,
}

impl Reader {
    fn take(&mut self, entry: &Datum<'_>, place: Place) -> Result<(), String> {
        self.history.shares_lines |= place.shares_line;
        let (kind, process) = (entry.get("type"), entry.get("process"));
        if process.is("nemesis") || process.is_nil() && kind.is("info") && !is_operation(self.kind, entry) {
            return Ok(());
        }
        if process.is_nil() || !["invoke", "ok", "fail", "busy", "info"].iter().any(|name| kind.is(name)) {
            return Err("an entry needs a \"process\", and a \"type\" that is invoke, ok, fail or info".to_owned());
        }
        if let Some(name) = entry.repeated(&MEMBERS) {
            return Err(format!("this entry has \"{name}\" twice"));
        }
        self.history.marks_final_reads |= final_mark(entry).is_some();
        let name = self.names.intern(process);
        let open = self.processes.get(&name).and_then(|state| state.open.as_ref());
        // An `info` that ends no call is a remark.
        let is_about = |call: &OpenCall| {
            let f = entry.get("f");
            f.is_nil() || call.f.is_empty() || f.is(&call.f) || is_operation(self.kind, entry)
        };
        if kind.is("info") && !open.is_some_and(|call| is_about(call)) {
            self.stray_info = self.stray_info.or(is_operation(self.kind, entry).then_some(place));
            return Ok(());
        }
        let sessions = &mut self.sessions;
        let mut new_session = || std::mem::replace(sessions, *sessions + 1);
        let state = self.processes.entry(name).or_insert_with(|| Process { session: new_session(), open: None });
        let now = Moment { order: place.entry, ns: entry.get("time").number() };
        match (state.open.take(), kind.is("invoke")) {
            (None, true) => {
                let f = if self.kind == Kind::ListAppend { String::new() } else { entry.get("f").to_string() };
                let (index, begun) = (self.history.ops.len(), self.times.begin(entry, place));
                state.open = Some(Box::new(OpenCall { index, place, begun, f }));
                let (session, origin) = (state.session, (name, place.line));
                let action = self.begin(entry, place)?;
                self.history.ops.push(Op {
                    session,
                    origin,
                    action,
                    is_final: is_final(entry),
                    called: now,
                    end: None,
                });
                Ok(())
            }
            (Some(call), false) => {
                state.session = if kind.is("info") { new_session() } else { state.session };
                self.end(&call, (entry, place), now)
            }
            (Some(call), true) => {
                Err(format!("process {process:.40} begins a call, but that of {} has not ended", call.place))
            }
            (None, false) => Err(format!("process {process:.40} has no call that could end here")),
        }
    }

    fn begin(&mut self, entry: &Datum<'_>, place: Place) -> Result<Action, String> {
        let (key, value) = self.keys.split_call(entry)?;
        let key = key.map(|(naming, key)| (naming, self.names.intern(key)));
        self.keys.add(place, key);
        if entry.get("f").is("acquire") && key.is_none() && !value.is_nil() && !self.knows_values {
            let name = self.names.intern(value);
            let (first_name, first) = *self.lock_name.get_or_insert((name, place));
            if first_name != name {
                return Err(format!(
                    "this call has the value {value:.40}, and that of {first} another. If these name locks, move them \
                     to \"key\". Otherwise use --pairs values"
                ));
            }
        }
        self.drains.extend((self.kind == Kind::Queue && entry.get("f").is("drain")).then_some(self.history.ops.len()));
        action(self.kind, entry, (key.map_or(0, |(_, key)| key), value), &mut self.names)
    }

    fn end(&mut self, call: &OpenCall, (entry, place): (&Datum<'_>, Place), now: Moment) -> Result<(), String> {
        let (op, kind, f) = (&mut self.history.ops[call.index], entry.get("type"), entry.get("f"));
        let is_drain =
            op.action == Action::Dequeue && (f.is("drain") || f.is_nil() && call.f.eq_ignore_ascii_case("drain"));
        if !f.is_nil() && !call.f.is_empty() && !f.is(&call.f) && !is_drain {
            return Err(format!("this is the end of {f:.40}, but the call of {} is {}", call.place, call.f));
        }
        op.is_final |= is_final(entry);
        if kind.is("info") {
            // A drain that was cut short may list what it has got. It may have taken more.
            let last_listed = entry.get("value").items().and_then(<[_]>::last).filter(|_| is_drain);
            self.open_drains.extend(is_drain.then_some(call.index));
            if last_listed.is_none_or(Datum::is_nil) {
                if !op.action.is_read() {
                    self.times.count_call(&call.begun);
                }
                return Ok(());
            }
        }
        self.times.end(&call.begun, entry, place);
        if !kind.is("ok") && !kind.is("info") {
            op.end = Some((now, Reply::Failed));
            return Ok(());
        }
        let names = &mut self.names;
        let (key, value) = self.keys.split_result((call.index, op), (entry, place), &mut |key| names.intern(key))?;
        match &mut op.action {
            Action::Get { key: own } | Action::Put { key: own, .. } | Action::CompareAndSet { key: own, .. } => {
                *own = key.unwrap_or(*own);
            }
            _ => {}
        }
        if let Action::Put { value: own, .. }
        | Action::Add { value: own }
        | Action::Append { value: own }
        | Action::Enqueue { value: own } = op.action
            && !value.is_nil()
            && names.intern(value) != own
        {
            return Err(format!(
                "this result has the value {value:.40}, but the call of {} writes another",
                call.place
            ));
        }
        let intern = &mut |datum: &Datum<'_>| Ok(names.intern(datum));
        let reply = match is_drain && entry.find("value").is_some() {
            true => Reply::Values(entries::values(value, "the value of a drain", intern)?),
            false => entries::reply(&op.action, entry, value, intern)?,
        };
        op.end = Some((now, reply));
        Ok(())
    }
}

fn final_mark<'a>(entry: &'a Datum<'a>) -> Option<&'a Datum<'a>> {
    entry.find("final").or_else(|| entry.find("final?"))
}

fn is_final(entry: &Datum<'_>) -> bool {
    final_mark(entry).is_some_and(|mark| mark.is("true")) || entry.get("f").is("drain")
}

/// The names that `f` may have in a workload.
fn operations(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Register => &["read", "write", "cas", "get", "put"],
        Kind::Set => &["add", "read"],
        Kind::Log => &["append", "poll"],
        Kind::Queue => &["enqueue", "dequeue", "drain"],
        Kind::ListAppend => &["txn"],
        Kind::Lock => &["acquire", "release"],
    }
}

fn is_operation(kind: Kind, entry: &Datum<'_>) -> bool {
    operations(kind).iter().any(|name| entry.get("f").is(name))
}

/// The action of an entry whose type is `invoke`. `value` is that of the entry, without the `key`.
fn action(kind: Kind, entry: &Datum<'_>, (key, value): (u64, &Datum<'_>), names: &mut Names) -> Result<Action, String> {
    let (f, owner) = (entry.get("f"), || entry.find("owner").unwrap_or(entry.get("process")));
    Ok(match kind {
        Kind::Lock if f.is("acquire") => Action::Acquire { owner: names.intern(owner()) },
        Kind::Lock if f.is("release") => Action::Release { owner: names.intern(owner()) },
        Kind::Register if f.is("read") && foreign::has_step(entry.get("value"), &["r", "read"]) => {
            return Err("this read is a transaction".to_owned());
        }
        Kind::Register if f.is("read") || f.is("get") => Action::Get { key },
        Kind::Register if f.is("write") || f.is("put") => Action::Put { key, value: names.intern(value) },
        Kind::Register if f.is("cas") => {
            let (expected, value) =
                value.pair().filter(|(_, new)| !new.is_nil()).ok_or("the value of a cas must be [expected, new]")?;
            Action::CompareAndSet { key, expected: names.intern(expected), value: names.intern(value) }
        }
        Kind::Set if f.is("read") => Action::Read,
        Kind::Log if f.is("poll") => Action::Poll { from: number(entry.get("from"), "\"from\"")? },
        Kind::Queue if f.is("dequeue") || f.is("drain") => Action::Dequeue,
        Kind::Set | Kind::Log | Kind::Queue if value.is_nil() && is_operation(kind, entry) => {
            return Err(format!("the call of {f} has no \"value\""));
        }
        Kind::Set if f.is("add") => Action::Add { value: names.intern(value) },
        Kind::Log if f.is("append") => Action::Append { value: names.intern(value) },
        Kind::Queue if f.is("enqueue") => Action::Enqueue { value: names.intern(value) },
        Kind::ListAppend => {
            let steps = items(value, "the value of a transaction")?.iter();
            let steps =
                steps.map(|step| entries::step(step, &mut |datum| Ok(names.intern(datum))).map(|(step, _)| step));
            Action::Transaction(steps.collect::<Result<_, _>>()?)
        }
        _ => {
            let known = &operations(kind)[..operations(kind).len().min(3)];
            let (others, last) = (known[..known.len() - 1].join(", "), known[known.len() - 1]);
            return Err(format!("in this workload, \"f\" is {others} or {last}, and not {f:.40}"));
        }
    })
}
