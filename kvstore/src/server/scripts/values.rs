//! Converts between replies and Lua values, by the rules of Redis.

use mlua::{Lua, Table, Value};

use super::meter::{Meter, Stop};
use crate::transaction::Reply;

/// The most levels of tables in a reply. A table may contain itself.
const DEEPEST: usize = 100;

/// What `redis.call` returns for a reply.
pub(super) fn from_reply(lua: &Lua, meter: &Meter, reply: Reply) -> mlua::Result<Value> {
    meter.charge(1)?;
    Ok(match reply {
        Reply::Integer(number) => Value::Number(number as f64),
        Reply::Bulk(value) => Value::String(lua.create_string(value)?),
        Reply::Status(text) => Value::Table(lua.create_table_from([("ok", &*text)])?),
        Reply::Error(text) => Value::Table(lua.create_table_from([("err", text)])?),
        Reply::Array(replies) => {
            let list = lua.create_table_with_capacity(replies.len(), 0)?;
            replies.into_iter().try_for_each(|reply| list.raw_push(from_reply(lua, meter, reply)?))?;
            Value::Table(list)
        }
        _ => Value::Boolean(false),
    })
}

/// The reply for what a script returns. Metatables are ignored, so no code of the script runs here.
pub(super) fn to_reply(meter: &Meter, value: &Value, depth: usize) -> mlua::Result<Reply> {
    meter.charge_reply(size_of::<Reply>() + value.as_string().map_or(0, |text| text.as_bytes().len()))?;
    Ok(match value {
        Value::Boolean(true) => Reply::Integer(1),
        Value::Integer(number) if *number < i64::MAX => Reply::Integer(*number),
        Value::Number(number) if number.abs() < i64::MAX as f64 => Reply::Integer(*number as i64),
        // Redis on x86-64 gives this for all numbers that are out of range.
        Value::Integer(_) | Value::Number(_) => Reply::Integer(i64::MIN),
        Value::String(text) => Reply::Bulk((*text.as_bytes()).into()),
        Value::Table(_) if depth == DEEPEST => return Err(meter.stop(Stop::LongReply)),
        Value::Table(table) => table_to_reply(meter, table, depth + 1)?,
        _ => Reply::Nil,
    })
}

fn table_to_reply(meter: &Meter, table: &Table, depth: usize) -> mlua::Result<Reply> {
    for field in ["err", "ok", "big_number", "double", "map", "set"] {
        match (field, table.raw_get(field)?) {
            ("err" | "ok" | "big_number", Value::String(text)) => {
                let line = text.to_string_lossy().replace(['\r', '\n'], " ");
                meter.charge_reply(line.len())?;
                return Ok(match field {
                    "err" => Reply::Error(line),
                    "ok" => Reply::Status(line.into()),
                    _ => Reply::bulk(line),
                });
            }
            ("double", value) if let Some(number) = number(&value) => {
                return Ok(Reply::bulk(format_number(number, 17)));
            }
            ("map" | "set", Value::Table(entries)) => {
                let mut replies = Vec::new();
                for entry in entries.pairs::<Value, Value>() {
                    let (key, value) = entry?;
                    replies.push(to_reply(meter, &key, depth)?);
                    if field == "map" {
                        replies.push(to_reply(meter, &value, depth)?);
                    }
                }
                return Ok(if field == "map" { Reply::Map(replies) } else { Reply::Set(replies) });
            }
            _ => {}
        }
    }
    table.sequence_values().map(|value| to_reply(meter, &value?, depth)).collect::<Result<_, _>>().map(Reply::Array)
}

/// Lua 5.1 has one type of numbers, and mlua shows two.
pub(super) fn number(value: &Value) -> Option<f64> {
    value.as_number().or(value.as_integer().map(|number| number as f64))
}

/// A number with up to `digits` significant digits, like `%g` in C.
pub(super) fn format_number(number: f64, digits: usize) -> String {
    let trim = |text: &str| {
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
    };
    let scientific = format!("{number:.*e}", digits - 1);
    let Some((mantissa, exponent)) = scientific.split_once('e') else { return scientific.to_ascii_lowercase() };
    let exponent: isize = exponent.parse().unwrap_or(0);
    match (digits - 1).checked_add_signed(-exponent) {
        Some(places) if exponent >= -4 => trim(&format!("{number:.places$}")),
        _ => format!("{}e{exponent:+03}", trim(mantissa)),
    }
}
