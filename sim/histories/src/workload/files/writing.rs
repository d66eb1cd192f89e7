//! Writes calls and histories as JSON.

use crate::workload::{History, NO_OTHER_VARIANT};
use sim_engine::histories::workload::{Action, Call, Event, NIL, Reply, Step};

fn list<T>(items: impl IntoIterator<Item = T>, text: impl FnMut(T) -> String) -> String {
    joined(&mut items.into_iter().map(text))
}

fn joined(texts: &mut dyn Iterator<Item = String>) -> String {
    format!("[{}]", texts.collect::<Vec<_>>().join(","))
}

fn value(value: u64) -> String {
    if value == NIL { "null".to_owned() } else { value.to_string() }
}

fn event(event: &Event) -> String {
    match event {
        Event::Entry { position, value } => format!(r#"{{"position":{position},"value":{value}}}"#),
        Event::Progress { position } => format!(r#"{{"progress":{position}}}"#),
        Event::Truncated { first } => format!(r#"{{"truncated":{first}}}"#),
        _ => unreachable!("{NO_OTHER_VARIANT}"),
    }
}

/// The members of the entry for `action`, or for its `reply`.
fn members(action: &Action, reply: Option<&Reply>, is_final: bool) -> String {
    let result = match reply {
        Some(Reply::Value(Some(number)) | Reply::Token(number)) => value(*number),
        Some(Reply::Values(values)) => list(values, u64::to_string),
        Some(Reply::Events(events)) => list(events, event),
        _ => value(NIL),
    };
    let (f, value, further) = match action {
        Action::Get { key } => ("read", format!("[{key},{result}]"), None),
        Action::Put { key, value: new } => ("write", format!("[{key},{}]", value(*new)), None),
        Action::CompareAndSet { key, expected, value: new } => {
            ("cas", format!("[{key},[{},{new}]]", value(*expected)), None)
        }
        Action::Add { value } => ("add", value.to_string(), None),
        Action::Read => ("read", result, None),
        Action::Append { value } => (
            "append",
            value.to_string(),
            if let Some(Reply::Position(at)) = reply { Some(("position", at)) } else { None },
        ),
        Action::Poll { from } => ("poll", result, Some(("from", from))),
        Action::Enqueue { value } => ("enqueue", value.to_string(), None),
        Action::Dequeue => (if matches!(reply, Some(Reply::Values(_))) { "drain" } else { "dequeue" }, result, None),
        Action::Transaction(steps) => {
            let mut lists = if let Some(Reply::Lists(lists)) = reply { lists.iter() } else { [].iter() };
            let step = |step: &Step| match step {
                Step::Append { key, value } => format!(r#"["append",{key},{value}]"#),
                Step::Read { key } => {
                    format!(r#"["r",{key},{}]"#, lists.next().map_or(value(NIL), |read| list(read, u64::to_string)))
                }
                _ => unreachable!("{NO_OTHER_VARIANT}"),
            };
            ("txn", list(steps, step), None)
        }
        Action::Acquire { owner } => ("acquire", result, Some(("owner", owner))),
        Action::Release { owner } => ("release", result, Some(("owner", owner))),
        _ => unreachable!("{NO_OTHER_VARIANT}"),
    };
    let further = further.map_or(String::new(), |(name, number)| format!(r#","{name}":{number}"#));
    format!(r#""f":"{f}","value":{value}{further}{}"#, if is_final { r#","final":true"# } else { "" })
}

/// The members of the JSON object that a client program gets, without the braces.
pub fn json_members(call: &Call) -> String {
    members(&call.action, None, call.is_final)
}

impl History {
    /// The entries of the history of a run, in elle-cli's format. Calls with an unknown outcome end last.
    pub fn json_lines(&self) -> Vec<String> {
        // The moment, 1 for an end, and the operation.
        let mut entries: Vec<(u64, u64, u32)> = Vec::new();
        for (index, op) in self.iter() {
            entries.extend([
                (op.called.order, 0, index),
                (op.end.as_ref().map_or(u64::MAX, |(at, _)| at.order), 1, index),
            ]);
        }
        entries.sort_unstable();
        // Without any mark, the last read of a set would count as final.
        let has_final_reads = self.ops.iter().any(|op| op.is_final);
        let mut time = 0;
        let lines = entries.iter().enumerate().map(|(number, &(_, is_end, index))| {
            let op = self.op(index);
            let (kind, at, reply) = match &op.end {
                _ if is_end == 0 => ("invoke", op.called.ns, None),
                Some((at, reply)) => (if reply.is_ok() { "ok" } else { "fail" }, at.ns, Some(reply)),
                None => ("info", None, None),
            };
            time = at.unwrap_or(time);
            let mark = if op.action == Action::Read && !has_final_reads { r#","final":false"# } else { "" };
            let members = members(&op.action, reply, op.is_final) + mark;
            format!(r#"{{"index":{number},"time":{time},"type":"{kind}","process":{},{members}}}"#, op.session)
        });
        lines.collect()
    }
}
