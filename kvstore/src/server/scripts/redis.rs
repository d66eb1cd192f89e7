//! The table `redis` of a script.

use std::cell::RefCell;

use mlua::{Lua, MultiValue, Scope, Table, Value};

use super::meter::{Meter, Stop};
use super::script::sha1;
use super::{errors, values};
use crate::Bytes;
use crate::server::clients::{REDIS_VERSION, is_local_command};
use crate::server::resp::LONGEST_COMMAND;
use crate::transaction::{Call, Draft, Halt, Reply, integer, option, table};
use kvstore_core::limit_kind::LimitKind;

/// A command costs this many steps, and one more for each 64 bytes of its arguments.
const COMMAND_STEPS: u64 = 100;

#[rustfmt::skip]
const CONSTANTS: [(&str, u8); 9] = [
    ("LOG_DEBUG", 0), ("LOG_VERBOSE", 1), ("LOG_NOTICE", 2), ("LOG_WARNING", 3),
    ("REPL_NONE", 0), ("REPL_AOF", 1), ("REPL_SLAVE", 2), ("REPL_REPLICA", 2), ("REPL_ALL", 3),
];

pub(super) fn library<'scope>(
    lua: &Lua,
    scope: &'scope Scope<'scope, '_>,
    draft: &'scope RefCell<&mut Draft>,
    may_write: bool,
    meter: &'scope Meter,
) -> mlua::Result<Table> {
    let redis = lua.create_table_from(CONSTANTS)?;
    let version = REDIS_VERSION.split('.').fold(0, |number, part| number * 256 + part.parse::<u32>().unwrap_or(0));
    redis.raw_set("REDIS_VERSION", REDIS_VERSION)?;
    redis.raw_set("REDIS_VERSION_NUM", version)?;
    for (name, raises) in [("call", true), ("pcall", false)] {
        let call = move |lua: &Lua, arguments: MultiValue| {
            let reply = match words(&arguments) {
                Ok(words) => run(&mut draft.borrow_mut(), meter, may_write, words)?,
                Err(error) => error,
            };
            if let Reply::OverLimit(limit, error) = &reply {
                meter.note_limit(*limit, error);
            }
            match reply.into_public() {
                Reply::Error(text) if raises => Err(errors::of_command(text)),
                reply => values::from_reply(lua, meter, reply),
            }
        };
        redis.raw_set(name, scope.create_function(call)?)?;
    }
    redis.raw_set("error_reply", lua.create_function(|lua, arguments| reply_table(lua, "err", &arguments))?)?;
    redis.raw_set("status_reply", lua.create_function(|lua, arguments| reply_table(lua, "ok", &arguments))?)?;
    redis.raw_set("sha1hex", scope.create_function(|lua, arguments| sha1hex(lua, meter, arguments))?)?;
    redis.raw_set("log", lua.create_function(|lua, arguments| log(lua, &arguments))?)?;
    // The log always gets a script's writes, and never the script.
    redis.raw_set("replicate_commands", lua.create_function(|_, ()| Ok(true))?)?;
    for (name, only) in [("setresp", 2.0), ("set_repl", 3.0)] {
        let set = move |_: &Lua, value: Value| match values::number(&value) {
            Some(number) if number == only => Ok(()),
            _ => Err(errors::of_command(format!("ERR redis.{name}() takes only {only} on this server"))),
        };
        redis.raw_set(name, lua.create_function(set)?)?;
    }
    Ok(redis)
}

/// The name and the arguments of a command.
fn words(arguments: &MultiValue) -> Result<Vec<Bytes>, Reply> {
    if arguments.is_empty() {
        return Err(Reply::error("ERR Please specify at least one argument for this redis lib call"));
    }
    if arguments.iter().filter_map(Value::as_string).map(|text| text.as_bytes().len()).sum::<usize>() > LONGEST_COMMAND
    {
        return Err(Reply::over(LimitKind::CommandSize, "ERR the command is longer than 8 MiB"));
    }
    let word = |value: &Value| match (value, values::number(value)) {
        (Value::String(text), _) => Ok(Bytes::from(&*text.as_bytes())),
        (_, Some(number)) => Ok(values::format_number(number, 17).as_str().into()),
        _ => Err(Reply::error("ERR Lua redis lib command arguments must be strings or integers")),
    };
    arguments.iter().map(word).collect()
}

fn run(draft: &mut Draft, meter: &Meter, may_write: bool, mut words: Vec<Bytes>) -> mlua::Result<Reply> {
    meter.charge(COMMAND_STEPS + words.iter().map(|word| 1 + word.len() as u64 / 64).sum::<u64>())?;
    let name = words.remove(0);
    let Some(command) = table::find(&name).filter(|command| command.name != "watch") else {
        return run_without_keys(&option(&name), &words, draft).map_err(|halt| meter.stop(Stop::Draft(halt)));
    };
    if table::check_arity(command.name, command.arity, words.len()).is_err() {
        return Ok(wrong_count());
    }
    if command.writes && !may_write {
        return Ok(Reply::error("ERR Write commands are not allowed from read-only scripts."));
    }
    Call::parse(&name, words).map_or_else(Ok, |call| meter.run(draft, call).map_err(|stop| meter.stop(stop)))
}

fn run_without_keys(name: &str, arguments: &[Bytes], draft: &mut Draft) -> Result<Reply, Halt> {
    Ok(match (name, arguments) {
        ("time", []) => {
            let now_us = draft.time_us()?;
            Reply::Array([now_us / 1_000_000, now_us % 1_000_000].map(|part| Reply::bulk(part.to_string())).into())
        }
        ("ping", []) => Reply::status("PONG"),
        ("ping" | "echo", [text]) => Reply::Bulk(text.clone()),
        ("select", [database]) if **database == *b"0" => Reply::OK,
        ("select", [database]) => {
            integer(database).err().unwrap_or_else(|| Reply::error("ERR DB index is out of range"))
        }
        ("ping", _) => Reply::wrong_count(name),
        ("time" | "echo" | "select", _) => wrong_count(),
        _ if name == "watch" || is_local_command(name) => {
            Reply::error("ERR This Redis command is not allowed from script")
        }
        _ => Reply::error("ERR Unknown Redis command called from script"),
    })
}

fn wrong_count() -> Reply {
    Reply::error("ERR Wrong number of args calling Redis command from script")
}

/// `redis.error_reply` and `redis.status_reply`. An error of one word gets the code `ERR`.
fn reply_table(lua: &Lua, field: &str, arguments: &MultiValue) -> mlua::Result<Table> {
    let Some(text) = arguments.front().and_then(Value::as_string).filter(|_| arguments.len() == 1) else {
        return lua.create_table_from([("err", "ERR wrong number or type of arguments")]);
    };
    if field == "ok" {
        return lua.create_table_from([(field, text)]);
    }
    let text = text.to_string_lossy();
    let text = text.strip_prefix('-').unwrap_or(&text).trim_end_matches(['\r', '\n']);
    lua.create_table_from([(field, format!("{}{text}", if text.contains(' ') { "" } else { "ERR " }))])
}

fn sha1hex(lua: &Lua, meter: &Meter, mut arguments: MultiValue) -> mlua::Result<String> {
    let value = arguments
        .pop_front()
        .filter(|_| arguments.is_empty())
        .ok_or_else(|| errors::of_command("ERR wrong number of arguments"))?;
    let text = lua.coerce_string(value)?.map(|text| text.as_bytes());
    let bytes = text.as_deref().unwrap_or_default();
    meter.charge(bytes.len() as u64)?;
    Ok(sha1(bytes))
}

/// `redis.log(level, text...)`. All levels count as debug, and the line is cut, so a script cannot flood the server's log.
fn log(lua: &Lua, arguments: &MultiValue) -> mlua::Result<()> {
    if arguments.len() < 2 {
        return Err(errors::of_command("ERR redis.log() requires two arguments or more."));
    }
    if lua.coerce_number(arguments[0].clone())?.is_none() {
        return Err(errors::of_command("ERR First argument must be a number (log level)."));
    }
    let show = |value: &Value| match value {
        Value::String(text) => Some(Reply::quote(&text.as_bytes()).into_owned()),
        value => values::number(value).map(|number| values::format_number(number, 14)),
    };
    tracing::debug!(text = ?arguments.iter().skip(1).take(16).filter_map(show).collect::<Vec<_>>().join(" "), "a script logs");
    Ok(())
}
