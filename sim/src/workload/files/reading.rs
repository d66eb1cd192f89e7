//! Reads a history from a file: entries of JSON or EDN, one after the other or in a list.

use std::collections::BTreeMap;

use super::datum::Datum;
use super::edn;
use super::entries::{self, items, number};
use crate::workload::history::FIRST_NAME;
use crate::workload::{Action, History, Kind, Moment, NIL, Op, Reply};

/// An error begins with the number of its line.
pub(crate) fn read_history(text: &str, kind: Kind) -> Result<History, String> {
    let mut reader = Reader { kind, history: History { is_file: true, ..History::default() }, ..Reader::new() };
    let mut rest = skip_blanks(text);
    let closer =
        rest.chars().next().and_then(|first| [('[', ']'), ('(', ')')].into_iter().find(|pair| pair.0 == first));
    rest = skip_blanks(&rest[closer.map_or(0, |_| 1)..]);
    let is_json = rest.strip_prefix('{').is_some_and(|entry| entry.trim_start().starts_with('"'));
    let (mut line, mut counted) = (1, 0);
    loop {
        let start = text.len() - rest.len();
        line += text.as_bytes()[counted..start].iter().filter(|byte| **byte == b'\n').count();
        counted = start;
        match closer.map(|(_, closer)| (closer, rest.strip_prefix(closer))) {
            Some((_, Some(after))) if skip_blanks(after).is_empty() => break,
            Some((_, Some(_))) => return Err(format!("line {line}: the history ends here, but the file goes on")),
            Some((closer, None)) if rest.is_empty() => {
                return Err(format!("line {line}: the file ends without {closer}"));
            }
            None if rest.is_empty() => break,
            _ if !rest.starts_with(['{', '#']) => {
                let found = rest.split_whitespace().next().unwrap_or_default().replace(char::is_control, " ");
                return Err(format!(
                    "line {line}: expected an entry such as {{\"type\": \"invoke\", ...}}, but found {found:.40}"
                ));
            }
            _ => {}
        }
        let read = if is_json { read_json(rest) } else { edn::read(rest) };
        let (entry, after) = read.map_err(|(within, problem)| format!("line {}: {problem}", line + within - 1))?;
        reader
            .take(&entry, line as u32)
            .map_err(|problem| format!("line {line}: {}", problem.replace(char::is_control, " ")))?;
        rest = skip_blanks(after);
    }
    reader.history.names = reader.names.names;
    Ok(reader.history)
}

/// Skips what may stand between entries: white space, commas, and the comments of EDN.
fn skip_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start_matches(|c: char| c.is_whitespace() || c == ',');
        match text.strip_prefix(';') {
            Some(comment) => text = comment.split_once('\n').map_or("", |(_, rest)| rest),
            None => return text,
        }
    }
}

/// Like [`edn::read`].
fn read_json(text: &str) -> Result<(Datum<'_>, &str), (usize, String)> {
    let mut values = serde_json::Deserializer::from_str(text).into_iter();
    match values.next() {
        Some(Ok(entry)) => Ok((entry, &text[values.byte_offset()..])),
        Some(Err(error)) if !error.is_eof() => {
            let problem = error.to_string().replace("recursion limit exceeded", "values are nested more than 127 deep");
            Err((error.line(), problem.split(" at line ").next().unwrap_or_default().to_owned()))
        }
        _ => Err((1, "the file ends in the middle of this entry".to_owned())),
    }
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
    open: Option<OpenCall>,
}

/// A call that has not ended.
struct OpenCall {
    index: usize,
    /// Empty for a transaction. Elle ignores its `f`.
    f: String,
    /// False for a read that does not name its register.
    has_key: bool,
}

struct Reader {
    kind: Kind,
    history: History,
    names: Names,
    processes: BTreeMap<u64, Process>,
    sessions: u32,
    entries: u64,
    /// The key of the one set, log, queue or lock, if an entry has named it.
    key: Option<u64>,
}

impl Reader {
    fn new() -> Self {
        let (history, names, processes) = Default::default();
        Self { kind: Kind::Register, history, names, processes, sessions: 0, entries: 0, key: None }
    }

    fn take(&mut self, entry: &Datum<'_>, line: u32) -> Result<(), String> {
        let (kind, process) = (entry.get("type"), entry.get("process"));
        if process.is("nemesis") {
            return Ok(());
        }
        if process.is_nil() || !["invoke", "ok", "fail", "busy", "info"].iter().any(|name| kind.is(name)) {
            return Err("an entry needs a \"process\", and a \"type\" that is invoke, ok, fail or info".to_owned());
        }
        if let Some(key) = entry.find("key").filter(|_| !matches!(self.kind, Kind::Register | Kind::ListAppend)) {
            let key = self.names.intern(key);
            if *self.key.get_or_insert(key) != key {
                return Err("this is a second key; put the entries of each key into a file of their own".to_owned());
            }
        }
        self.entries += 1;
        let (now, name) = (Moment { order: self.entries, ns: entry.get("time").number() }, self.names.intern(process));
        let sessions = &mut self.sessions;
        let mut new_session = || std::mem::replace(sessions, *sessions + 1);
        let state = self.processes.entry(name).or_insert_with(|| Process { session: new_session(), open: None });
        match (state.open.take(), kind.is("invoke")) {
            (None, true) => {
                let f = if self.kind == Kind::ListAppend { String::new() } else { entry.get("f").to_string() };
                state.open = Some(OpenCall { index: self.history.ops.len(), f, has_key: register(entry).0.is_some() });
                let (session, action) = (state.session, action(self.kind, entry, &mut self.names)?);
                self.history.ops.push(Op {
                    session,
                    origin: (name, line),
                    action,
                    is_final: is_final(entry),
                    called: now,
                    end: None,
                });
                Ok(())
            }
            (Some(call), false) => {
                state.session = if kind.is("info") { new_session() } else { state.session };
                self.end(&call, entry, now)
            }
            (Some(call), true) => {
                let earlier = self.history.ops[call.index].origin.1;
                Err(format!("process {process:.40} begins a call, but that of line {earlier} has not ended"))
            }
            (None, false) => Err(format!("process {process:.40} has no call that could end here")),
        }
    }

    fn end(&mut self, call: &OpenCall, entry: &Datum<'_>, now: Moment) -> Result<(), String> {
        let (op, kind, f) = (&mut self.history.ops[call.index], entry.get("type"), entry.get("f"));
        let is_drain = op.action == Action::Dequeue && f.is("drain");
        if !f.is_nil() && !call.f.is_empty() && !f.is(&call.f) && !is_drain {
            return Err(format!("this is the end of {f:.40}, but the call of line {} is {}", op.origin.1, call.f));
        }
        op.is_final |= is_final(entry);
        self.history.has_open_drain |= kind.is("info") && call.f.eq_ignore_ascii_case("drain");
        if !kind.is("ok") {
            op.end = (!kind.is("info")).then_some((now, Reply::Failed));
            return Ok(());
        }
        let mut value = entry.get("value");
        if let (Action::Get { key }, (Some(own_key), own_value)) = (&mut op.action, register(entry)) {
            if call.has_key && *key != self.names.intern(own_key) {
                return Err(format!(
                    "this result is for the key {own_key:.40}, but the read of line {} is not",
                    op.origin.1
                ));
            }
            (*key, value) = (self.names.intern(own_key), own_value);
        }
        let written = match op.action {
            Action::Put { value, .. } => Some((value, register(entry).1)),
            Action::Add { value: own } | Action::Append { value: own } | Action::Enqueue { value: own } => {
                Some((own, value))
            }
            _ => None,
        };
        if let Some((_, other)) = written.filter(|(own, other)| !other.is_nil() && self.names.intern(other) != *own) {
            return Err(format!(
                "this result has the value {other:.40}, but the call of line {} writes another",
                op.origin.1
            ));
        }
        op.end = Some((now, entries::reply(&op.action, entry, value, &mut |datum| Ok(self.names.intern(datum)))?));
        Ok(())
    }
}

fn is_final(entry: &Datum<'_>) -> bool {
    ["final", "final?"].iter().any(|key| entry.get(key).is("true")) || entry.get("f").is("drain")
}

/// The key of a register if the entry has one, and its value. Jepsen writes `[key value]` in a history of several registers.
fn register<'a>(entry: &'a Datum<'a>) -> (Option<&'a Datum<'a>>, &'a Datum<'a>) {
    let value = entry.get("value");
    match (entry.find("key"), pair(value)) {
        (None, Some((key, rest))) if !entry.get("f").is("cas") || pair(rest).is_some() => (Some(key), rest),
        (key, _) => (key, value),
    }
}

fn pair<'a>(datum: &'a Datum<'a>) -> Option<(&'a Datum<'a>, &'a Datum<'a>)> {
    match datum {
        Datum::List(items) if items.len() == 2 => Some((&items[0], &items[1])),
        _ => None,
    }
}

/// The action of an entry whose type is `invoke`.
fn action(kind: Kind, entry: &Datum<'_>, names: &mut Names) -> Result<Action, String> {
    let (f, value, (key, in_register)) = (entry.get("f"), entry.get("value"), register(entry));
    let (key, owner) = (key.unwrap_or(&Datum::Number(0)), || entry.find("owner").unwrap_or(entry.get("process")));
    Ok(match kind {
        Kind::Lock if f.is("acquire") => Action::Acquire { owner: names.intern(owner()) },
        Kind::Lock if f.is("release") => Action::Release { owner: names.intern(owner()) },
        Kind::Register if f.is("read") || f.is("get") => Action::Get { key: names.intern(key) },
        Kind::Register if f.is("write") || f.is("put") => {
            Action::Put { key: names.intern(key), value: names.intern(in_register) }
        }
        Kind::Register if f.is("cas") => {
            let (expected, value) = pair(in_register)
                .filter(|(_, new)| !new.is_nil())
                .ok_or("the value of a cas must be [expected, new]")?;
            Action::CompareAndSet {
                key: names.intern(key),
                expected: names.intern(expected),
                value: names.intern(value),
            }
        }
        Kind::Set if f.is("read") && pair(value).is_some_and(|(_, set)| set.is_nil()) => {
            return Err(
                "this reads one of several sets; put the entries of each key into a file of their own".to_owned()
            );
        }
        Kind::Set if f.is("read") => Action::Read,
        Kind::Log if f.is("poll") => Action::Poll { from: number(entry.get("from"), "\"from\"")? },
        Kind::Queue if f.is("dequeue") || f.is("drain") => Action::Dequeue,
        Kind::Set | Kind::Log | Kind::Queue
            if value.is_nil() && ["add", "append", "enqueue"].iter().any(|name| f.is(name)) =>
        {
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
            let known = match kind {
                Kind::Register => "read, write or cas",
                Kind::Set => "add or read",
                Kind::Log => "append or poll",
                Kind::Queue => "enqueue, dequeue or drain",
                _ => "acquire or release",
            };
            return Err(format!("in this workload, \"f\" is {known}, and not {f:.40}"));
        }
    })
}
