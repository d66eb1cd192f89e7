//! Runs one script in a Lua state of its own, so nothing that it leaves behind can reach the next.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::OnceLock;

use mlua::chunk::ChunkMode;
use mlua::debug::DebugEvent;
use mlua::{Error, Function, HookTriggers, Lua, LuaOptions, LuaString, StdLib, Table, Value, VmState};

use super::errors::{self, SANDBOX_NAME, SCRIPT_NAME};
use super::meter::{Budget, Meter, Stop};
use super::script::LONGEST_SOURCE;
use super::{Invocation, Script, json, redis, search, values};
use crate::Bytes;
use crate::transaction::{Draft, Reply};
use kvstore_core::limit_kind::LimitKind;

/// The limits are checked after this many instructions. They are few, because a single one can take many milliseconds.
const CHECK_EVERY: u32 = 32;
/// The start of the error that `sandbox.lua` raises for a global that does not exist.
const MISSING_GLOBAL: &str = "Script attempted to access nonexistent global variable";

fn new_state(libraries: StdLib, budget: Budget) -> mlua::Result<Lua> {
    let lua = Lua::new_with(libraries, LuaOptions::default())?;
    lua.set_memory_limit(budget.memory_bytes)?;
    Ok(lua)
}

/// Takes text only. Lua does not verify bytecode, so that could reach any memory.
fn compile(lua: &Lua, name: &str, code: &[u8]) -> mlua::Result<Function> {
    lua.load(code).set_name(name).set_mode(ChunkMode::Text).into_function()
}

/// Compiles `sandbox.lua` only once, since that takes longer than most scripts.
fn load_sandbox(lua: &Lua) -> mlua::Result<Function> {
    static BYTECODE: OnceLock<Vec<u8>> = OnceLock::new();
    if let Some(bytecode) = BYTECODE.get() {
        return lua.load(bytecode).set_name(SANDBOX_NAME).set_mode(ChunkMode::Binary).into_function();
    }
    let sandbox = compile(lua, &format!("={SANDBOX_NAME}"), include_bytes!("sandbox.lua"))?;
    BYTECODE.get_or_init(|| sandbox.dump(false));
    Ok(sandbox)
}

fn compiler_message(error: Error) -> mlua::Result<String> {
    match error {
        Error::SyntaxError { message, .. } => Ok(message),
        error => Err(error),
    }
}

/// Compiles a script without running it.
pub(in crate::server) fn check_syntax(script: &Script) -> Result<(), Reply> {
    let compiled = new_state(StdLib::NONE, Budget::FULL)
        .and_then(|lua| compile(&lua, &format!("@{SCRIPT_NAME}"), script.code()).map(drop));
    compiled.map_err(|error| {
        let message = compiler_message(error).unwrap_or_else(|error| error.to_string());
        Reply::error(format!("ERR Error compiling script (new function): {message}"))
    })
}

/// Returns the script's reply, which may be an error. After a [`Stop`], the caller must undo the script's writes.
pub(super) fn run(invocation: &Invocation, draft: &mut Draft, meter: &Rc<Meter>) -> Result<Reply, Stop> {
    let ended = run_in_new_state(invocation, draft, meter);
    meter.check()?;
    ended.or_else(|error| match errors::cause(&error) {
        Error::MemoryError(_) => Err(Stop::Memory),
        error => Ok(Reply::error(format!("ERR the script has failed: {error}"))),
    })
}

fn run_in_new_state(invocation: &Invocation, draft: &mut Draft, meter: &Rc<Meter>) -> mlua::Result<Reply> {
    let lua = &new_state(StdLib::STRING | StdLib::TABLE | StdLib::MATH, meter.budget)?;
    let (draft, failed_line) = (RefCell::new(draft), Cell::new(None));
    lua.scope(|scope| {
        let ours = lua.create_table()?;
        ours.raw_set("redis", redis::library(lua, scope, &draft, invocation.may_write, meter)?)?;
        ours.raw_set("cjson", json::library(lua, meter)?)?;
        for (name, words) in [("KEYS", &invocation.keys), ("ARGV", &invocation.arguments)] {
            ours.raw_set(name, strings(lua, meter, words)?)?;
        }
        let globals: Table = load_sandbox(lua)?.call((host(lua, meter)?, ours))?;
        let script = compile(lua, &format!("@{SCRIPT_NAME}"), invocation.script.code())?;
        script.set_environment(globals)?;
        // Lua may run a handler with the hook turned off, so this one must not run any code of the script.
        let note_line = scope.create_function(|lua, thrown: Value| {
            failed_line.set(errors::script_line(lua));
            Ok(thrown)
        })?;
        // Coroutines inherit a global hook.
        let counting = meter.clone();
        lua.set_global_hook(HookTriggers::new().every_nth_instruction(CHECK_EVERY).on_calls(), move |lua, frame| {
            match frame.event() {
                DebugEvent::Call => errors::note_call(lua, frame),
                _ => counting.charge(CHECK_EVERY.into())?,
            }
            Ok(VmState::Continue)
        })?;
        match lua.globals().raw_get::<Function>("xpcall")?.call((script, note_line))? {
            (true, result) => values::to_reply(meter, &result, 0),
            (false, thrown) => failure(lua, meter, thrown, &invocation.script.sha, failed_line.get()),
        }
    })
}

fn strings(lua: &Lua, meter: &Meter, words: &[Bytes]) -> mlua::Result<Table> {
    let list = lua.create_table_with_capacity(words.len(), 0)?;
    for word in words {
        meter.charge(1)?;
        list.raw_push(lua.create_string(word)?)?;
    }
    Ok(list)
}

/// The functions from which `sandbox.lua` builds its own.
fn host(lua: &Lua, meter: &Rc<Meter>) -> mlua::Result<Table> {
    let host = search::functions(lua, meter)?;
    let counting = meter.clone();
    host.raw_set("charge", lua.create_function(move |_, steps: f64| counting.charge(steps as u64))?)?;
    let catching = meter.clone();
    host.raw_set("catch", lua.create_function(move |lua, thrown| errors::catch(lua, &catching, thrown))?)?;
    host.raw_set("fail", lua.create_function(|lua, text: String| Err::<(), _>(errors::of_library(lua, text)))?)?;
    let compiling = meter.clone();
    let load = move |lua: &Lua, (code, name): (LuaString, LuaString)| {
        let (code, name) = (code.as_bytes(), name.as_bytes());
        compiling.charge(code.len() as u64)?;
        if code.len() > LONGEST_SOURCE {
            let error = format!("the code is longer than {} KiB", LONGEST_SOURCE >> 10);
            compiling.note_limit(LimitKind::ScriptSize, &error);
            return Ok((None, Some(error)));
        }
        match compile(lua, &Reply::quote(&name).replace('\0', " "), &code) {
            Ok(function) => Ok((Some(function), None)),
            Err(error) => Ok((None, Some(compiler_message(error)?))),
        }
    };
    host.raw_set("compile", lua.create_function(load)?)?;
    host.raw_set("missing_global", MISSING_GLOBAL)?;
    host.raw_set("seed", getrandom::u32().unwrap_or(0))?;
    Ok(host)
}

/// The reply for an error that the script has not caught.
fn failure(lua: &Lua, meter: &Meter, thrown: Value, sha: &str, line: Option<usize>) -> mlua::Result<Reply> {
    let text = match errors::catch(lua, meter, thrown)? {
        Value::Table(table) => match table.raw_get("err")? {
            Value::String(text) => text.to_string_lossy(),
            _ => "ERR unknown error".to_owned(),
        },
        Value::String(text) => format!("ERR {}", text.to_string_lossy()),
        // The other types have no `__tostring`, so no code of the script runs here.
        other => format!("ERR {}", other.to_string()?),
    };
    meter.charge_reply(text.len())?;
    let place = line.map_or(String::new(), |line| format!(", on @{SCRIPT_NAME}:{line}"));
    let reply = Reply::error(format!("{text} script: {sha}{place}."));
    if text.contains(MISSING_GLOBAL) { Err(meter.stop(Stop::MissingGlobal(reply))) } else { Ok(reply) }
}
