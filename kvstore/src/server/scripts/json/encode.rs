//! `cjson.encode`. Strings keep their bytes, and numbers get 14 digits.

use mlua::{Function, Lua, LuaString, Table, Value};

use super::decode::ESCAPES;
use super::settings::{Setting, Settings};
use crate::server::scripts::meter::{Meter, Stop};
use crate::server::scripts::{errors, values};
use kvstore_core::limit_kind::LimitKind;

pub(super) fn encode(lua: &Lua, meter: &Meter, settings: &Settings, value: Value) -> mlua::Result<LuaString> {
    let mut encoder = Encoder { lua, meter, settings, next: lua.globals().raw_get("next")?, text: Vec::new() };
    // No recursion: a thousand levels could overflow the stack.
    let (mut open, mut next) = (Vec::new(), Some(value));
    loop {
        match next {
            Some(Value::Table(table)) => open.push(encoder.begin(table, open.len() + 1)?),
            Some(value) => encoder.scalar(&value)?,
            None => drop(open.pop()),
        }
        encoder.make_room(0)?;
        let Some(inner) = open.last_mut() else { return lua.create_string(encoder.text) };
        next = encoder.advance(inner)?;
    }
}

/// A table whose end is not written yet.
struct Open {
    table: Table,
    /// `None` for an object.
    length: Option<i64>,
    /// The key of the last element that was begun.
    key: Value,
}

struct Encoder<'a> {
    lua: &'a Lua,
    meter: &'a Meter,
    settings: &'a Settings,
    /// Lua's own function. A script cannot reach the table that it is in.
    next: Function,
    text: Vec<u8>,
}

impl Encoder<'_> {
    /// The text is outside the memory that Lua counts.
    fn make_room(&self, bytes: usize) -> mlua::Result<()> {
        if self.text.len() + bytes > self.meter.budget.memory_bytes {
            Err(self.meter.stop(Stop::Memory))
        } else {
            Ok(())
        }
    }

    fn refuse(&self, what: &str, why: &str) -> mlua::Error {
        errors::of_library(self.lua, format!("Cannot serialise {what}: {why}"))
    }

    fn scalar(&mut self, value: &Value) -> mlua::Result<()> {
        self.meter.charge(10)?;
        match (value, values::number(value)) {
            (_, Some(number)) => self.text.extend(self.number(number)?.bytes()),
            (Value::Nil | Value::LightUserData(_), _) => self.text.extend(b"null"),
            (Value::Boolean(flag), _) => self.text.extend(flag.to_string().bytes()),
            (Value::String(text), _) => self.string(&text.as_bytes())?,
            _ => return Err(self.refuse(errors::type_name(value), "type not supported")),
        }
        Ok(())
    }

    fn number(&self, number: f64) -> mlua::Result<String> {
        match self.settings.get(Setting::EncodedInvalidNumbers) {
            0 if !number.is_finite() => Err(self.refuse("number", "must not be NaN or Inf")),
            2 if !number.is_finite() => Ok("null".to_owned()),
            _ => Ok(values::format_number(number, self.settings.get(Setting::Digits) as usize)),
        }
    }

    fn string(&mut self, bytes: &[u8]) -> mlua::Result<()> {
        self.make_room(bytes.len())?;
        self.meter.charge(bytes.len() as u64)?;
        self.text.push(b'"');
        for &byte in bytes {
            match ESCAPES.0.iter().position(|special| *special == byte) {
                Some(index) => self.text.extend([b'\\', ESCAPES.1[index]]),
                None if byte.is_ascii_control() => self.text.extend(format!("\\u{byte:04x}").bytes()),
                None => self.text.push(byte),
            }
        }
        self.text.push(b'"');
        Ok(())
    }

    fn begin(&mut self, table: Table, depth: usize) -> mlua::Result<Open> {
        self.meter.charge(10)?;
        if !self.settings.allows_depth(Setting::EncodedDepth, depth) {
            let problem = format!("Cannot serialise, excessive nesting ({depth})");
            self.meter.note_limit(LimitKind::ScriptSize, &problem);
            return Err(errors::of_library(self.lua, problem));
        }
        let length = self.length_of_array(&table)?;
        self.text.push(if length.is_some() { b'[' } else { b'{' });
        Ok(Open { table, length, key: Value::Nil })
    }

    /// A table is an array if it has keys, and all are positive integers of 32 bits.
    fn length_of_array(&self, table: &Table) -> mlua::Result<Option<i64>> {
        let (mut count, mut highest) = (0, Some(0));
        for entry in table.pairs::<Value, Value>() {
            self.meter.charge(1)?;
            let index = entry?.0.as_integer().filter(|index| (1..=i32::MAX.into()).contains(index));
            (count, highest) = (count + 1, highest.zip(index).map(|(highest, index)| index.max(highest)));
        }
        let [ratio, safe] = [Setting::SparseRatio, Setting::SafeLength].map(|setting| self.settings.get(setting));
        let is_sparse = highest.is_some_and(|length| ratio > 0 && length > safe && length > ratio * count);
        if is_sparse && self.settings.get(Setting::ConvertsSparseArrays) == 0 {
            return Err(self.refuse("table", "excessively sparse array"));
        }
        Ok(highest.filter(|length| *length > 0 && !is_sparse))
    }

    /// Writes what comes before the next value of a table, and returns that value. Or writes its end.
    fn advance(&mut self, open: &mut Open) -> mlua::Result<Option<Value>> {
        let (key, value) = match (open.length, open.key.as_integer().unwrap_or(0)) {
            (Some(length), last) if last < length => (Value::Integer(last + 1), open.table.raw_get(last + 1)?),
            (Some(_), _) => (Value::Nil, Value::Nil),
            (None, _) => self.next.call((&open.table, &open.key))?,
        };
        if key.is_nil() {
            self.text.push(if open.length.is_some() { b']' } else { b'}' });
            return Ok(None);
        }
        self.text.extend((!open.key.is_nil()).then_some(b','));
        if open.length.is_none() {
            match (&key, values::number(&key)) {
                (Value::String(name), _) => self.string(&name.as_bytes())?,
                (_, Some(number)) => self.string(self.number(number)?.as_bytes())?,
                _ => return Err(self.refuse(errors::type_name(&key), "table key must be a number or string")),
            }
            self.text.push(b':');
        }
        open.key = key;
        Ok(Some(value))
    }
}
