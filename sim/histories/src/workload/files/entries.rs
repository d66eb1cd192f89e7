//! Reads the reply in an entry whose type is `ok`.

use super::datum::Datum;
use sim_engine::histories::workload::{Action, Call, Event, Reply, Step};

/// Turns a key or a value into a number.
pub(super) type Intern<'a> = &'a mut dyn FnMut(&Datum<'_>) -> Result<u64, String>;

pub(super) fn number(datum: &Datum<'_>, what: &str) -> Result<u64, String> {
    datum.number().ok_or_else(|| format!("{what} must be a whole number from 0 to 2^63 - 1, and not {datum:.60}"))
}

pub(super) fn items<'a>(datum: &'a Datum<'a>, what: &str) -> Result<&'a [Datum<'a>], String> {
    let items = datum.items().or(datum.is_nil().then_some(&[]));
    items.ok_or_else(|| format!("{what} must be a list, and not {datum:.60}"))
}

pub(super) fn values(datum: &Datum<'_>, what: &str, intern: Intern<'_>) -> Result<Vec<u64>, String> {
    let items = items(datum, what)?;
    let mut values = Vec::with_capacity(items.len());
    for item in items {
        values.push(if let Datum::Number(number) = item { *number } else { intern(item)? });
    }
    Ok(values)
}

/// A step of a transaction, and its third element.
pub(super) fn step<'a>(datum: &'a Datum<'a>, intern: Intern<'_>) -> Result<(Step, &'a Datum<'a>), String> {
    match items(datum, "a step")? {
        [f, key, value] if f.is("append") => Ok((Step::Append { key: intern(key)?, value: intern(value)? }, value)),
        [f, key, list @ ..] if f.is("r") && list.len() < 2 => {
            Ok((Step::Read { key: intern(key)? }, list.first().unwrap_or(&Datum::Nil)))
        }
        _ => Err(format!("a step must be [\"append\", key, value] or [\"r\", key, list], and not {datum:.60}")),
    }
}

fn event(datum: &Datum<'_>, intern: Intern<'_>) -> Result<Event, String> {
    match ["position", "progress", "truncated"].map(|name| Some(datum.get(name)).filter(|value| !value.is_nil())) {
        [Some(position), None, None] => {
            Ok(Event::Entry { position: number(position, "a position")?, value: intern(datum.get("value"))? })
        }
        [None, Some(position), None] => Ok(Event::Progress { position: number(position, "a position")? }),
        [None, None, Some(first)] => Ok(Event::Truncated { first: number(first, "a position")? }),
        _ => Err(format!(
            "an event must have one of \"position\", \"progress\" and \"truncated\", and {datum:.60} has not"
        )),
    }
}

/// `value` is that of the entry, without its key.
pub(super) fn reply(
    action: &Action,
    entry: &Datum<'_>,
    value: &Datum<'_>,
    intern: Intern<'_>,
) -> Result<Reply, String> {
    Ok(match action {
        Action::Get { .. } | Action::Read | Action::Poll { .. } | Action::Dequeue if entry.find("value").is_none() => {
            return Err("the result of a read needs a \"value\"".to_owned());
        }
        Action::Get { .. } | Action::Dequeue if value.is_nil() => Reply::Value(None),
        Action::Dequeue if entry.get("f").is("drain") => Reply::Values(values(value, "the value of a drain", intern)?),
        Action::Get { .. } | Action::Dequeue => Reply::Value(Some(intern(value)?)),
        Action::Read => Reply::Values(values(value, "the value of a read", intern)?),
        Action::Append { .. } if !entry.get("position").is_nil() => {
            Reply::Position(number(entry.get("position"), "a position")?)
        }
        Action::Poll { .. } => {
            let events = items(value, "the value of a poll")?.iter().map(|item| event(item, intern));
            Reply::Events(events.collect::<Result<_, _>>()?)
        }
        Action::Transaction(steps) => {
            let (items, mut lists) = (items(value, "the value of a transaction")?, Vec::new());
            for (place, asked) in steps.iter().enumerate() {
                match items.get(place).map(|item| step(item, intern)).transpose()? {
                    Some((done, _)) if done == *asked && !done.is_read() => {}
                    Some((done, list)) if done == *asked => lists.push(values(list, "what a step has read", intern)?),
                    _ => return Err(format!("step {} of the result is not that of the call", place + 1)),
                }
            }
            if items.len() > steps.len() {
                return Err("the result has more steps than the call".to_owned());
            }
            Reply::Lists(lists)
        }
        Action::Acquire { .. } => value.number().map_or(Reply::Done, Reply::Token),
        _ => Reply::Done,
    })
}

/// Reads a line of a client program. Its values must be numbers.
fn read_line<T>(line: &str, read: impl FnOnce(&Datum<'_>, Intern<'_>) -> Result<T, String>) -> Result<T, String> {
    let entry: Datum<'_> = serde_json::from_str(line).map_err(|error| error.to_string())?;
    read(&entry, &mut |datum| number(datum, "a value"))
}

/// The reply in a line of a client program whose type is `ok`. An error says what is wrong with it.
pub fn read_reply(call: &Call, line: &str) -> Result<Reply, String> {
    read_line(line, |entry, intern| reply(&call.action, entry, entry.get("value"), intern))
}

/// The event in a line of a client program.
pub fn read_event(line: &str) -> Result<Event, String> {
    read_line(line, event)
}
