//! The table `cjson` of a script. It accepts and prints what the library of Redis does, which is not quite JSON.

mod decode;
mod encode;
mod settings;

use std::rc::Rc;

use mlua::{Lua, MultiValue, Table, Value};

use self::settings::Settings;
use super::errors;
use super::meter::Meter;
use super::search::text_argument;

pub(super) fn library(lua: &Lua, meter: &Rc<Meter>) -> mlua::Result<Table> {
    let cjson = lua.create_table_from([("_NAME", "cjson"), ("_VERSION", "2.1.0")])?;
    let settings = Settings::add_to(lua, &cjson)?;
    let shared = (meter.clone(), settings.clone());
    let encode =
        move |lua: &Lua, arguments| encode::encode(lua, &shared.0, &shared.1, only_argument(lua, "encode", arguments)?);
    let shared = (meter.clone(), settings);
    let decode = move |lua: &Lua, arguments| {
        let text = text_argument(lua, "decode", 1, Some(&only_argument(lua, "decode", arguments)?))?.as_bytes();
        decode::decode(lua, &shared.0, &shared.1, &text)
    };
    let meter = meter.clone();
    let new = move |lua: &Lua, ()| meter.charge(1_000).and_then(|()| library(lua, &meter));
    cjson.raw_set("encode", lua.create_function(encode)?)?;
    cjson.raw_set("decode", lua.create_function(decode)?)?;
    cjson.raw_set("new", lua.create_function(new)?)?;
    cjson.raw_set("null", Value::NULL)?;
    Ok(cjson)
}

fn only_argument(lua: &Lua, function: &str, mut arguments: MultiValue) -> mlua::Result<Value> {
    let only = arguments.pop_front().filter(|_| arguments.is_empty());
    only.ok_or_else(|| errors::of_bad_argument(lua, function, 1, "expected 1 argument"))
}
