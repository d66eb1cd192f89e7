//! Errors on their way between our functions, a script and its client.

use std::fmt::{self, Display};

use mlua::debug::Debug;
use mlua::{Error, Lua, Value};

use super::meter::{Meter, Stop};

/// The name of a script in Lua's messages.
pub(super) const SCRIPT_NAME: &str = "user_script";
/// The name of `sandbox.lua` in Lua's messages.
pub(super) const SANDBOX_NAME: &str = "kvstore's sandbox";
/// Catching an error costs this many steps, since mlua makes a traceback for each.
const CATCH_STEPS: u64 = 100;

/// The error reply of a command. It begins with its code, and has no position.
#[derive(Debug)]
struct CommandError(String);

impl Display for CommandError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for CommandError {}

pub(super) fn of_command(text: impl Into<String>) -> Error {
    Error::external(CommandError(text.into()))
}

/// The error of a library function. As in Lua, it begins with the position of the call.
pub(super) fn of_library(lua: &Lua, text: impl Display) -> Error {
    Error::runtime(script_line(lua).map_or_else(|| text.to_string(), |line| format!("{SCRIPT_NAME}:{line}: {text}")))
}

/// The error for the argument at `position`, from 1. `found` is `None` if it is missing.
pub(super) fn of_argument(lua: &Lua, function: &str, position: usize, expected: &str, found: Option<&Value>) -> Error {
    let found = found.map_or("no value", type_name);
    of_bad_argument(lua, function, position, &format!("{expected} expected, got {found}"))
}

pub(super) fn of_bad_argument(lua: &Lua, function: &str, position: usize, problem: &str) -> Error {
    of_library(lua, format!("bad argument #{position} to '{function}' ({problem})"))
}

pub(super) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Integer(_) => "number",
        Value::LightUserData(_) => "userdata",
        _ => value.type_name(),
    }
}

/// The line at which the script has last called a function of `sandbox.lua`. The stack does not show it after a tail call.
struct CallingLine(usize);

fn is_of(frame: &Debug<'_>, name: &str) -> bool {
    frame.source().short_src.as_deref() == Some(name)
}

/// Called when the function of `frame` begins.
pub(super) fn note_call(lua: &Lua, frame: &Debug<'_>) {
    let line = |caller: &Debug<'_>| caller.current_line().filter(|_| is_of(caller, SCRIPT_NAME));
    if is_of(frame, SANDBOX_NAME)
        && let Some(line) = lua.inspect_stack(1, line).flatten()
    {
        lua.set_app_data(CallingLine(line));
    }
}

fn calling_line(lua: &Lua) -> Option<usize> {
    lua.app_data_ref::<CallingLine>().map(|line| line.0)
}

/// The line of the script that is running, if it is near the top of the stack.
pub(super) fn script_line(lua: &Lua) -> Option<usize> {
    let line = |frame: &Debug<'_>| match is_of(frame, SCRIPT_NAME) {
        true => frame.current_line(),
        false => calling_line(lua).filter(|_| frame.source().what == "tail"),
    };
    (1..16).find_map(|level| lua.inspect_stack(level, line).flatten())
}

/// Replaces a place in `sandbox.lua` at the start of a message with that of the call in the script.
fn at_calling_line(lua: &Lua, message: &[u8]) -> Option<Vec<u8>> {
    let rest =
        message.strip_prefix(SANDBOX_NAME.as_bytes())?.splitn(3, |byte| *byte == b':').nth(2)?.strip_prefix(b" ")?;
    let place = calling_line(lua).map_or(String::new(), |line| format!("{SCRIPT_NAME}:{line}: "));
    Some([place.as_bytes(), rest].concat())
}

/// Turns what `pcall` has caught into the value that Redis would show: a string, or a table with `err` for a command's error.
/// Fails if the script may not catch it.
pub(super) fn catch(lua: &Lua, meter: &Meter, thrown: Value) -> mlua::Result<Value> {
    meter.charge(CATCH_STEPS)?;
    match thrown {
        Value::String(text) if text == "not enough memory" => Err(meter.stop(Stop::Memory)),
        Value::String(text) if let Some(text) = at_calling_line(lua, &text.as_bytes()) => {
            lua.create_string(text).map(Value::String)
        }
        Value::Error(error) => match cause(&error) {
            Error::MemoryError(_) => Err(meter.stop(Stop::Memory)),
            Error::RuntimeError(text) => lua.pack(text.as_str()),
            error if error.downcast_ref::<CommandError>().is_some() => {
                lua.pack(lua.create_table_from([("err", error.to_string())])?)
            }
            error => lua.pack(error.to_string()),
        },
        thrown => Ok(thrown),
    }
}

/// The error without the layers that mlua adds.
pub(super) fn cause(error: &Error) -> &Error {
    match error {
        Error::CallbackError { cause: inner, .. } => cause(inner),
        error => error,
    }
}
