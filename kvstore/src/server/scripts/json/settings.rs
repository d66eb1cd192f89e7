//! The functions of `cjson` that show and change its settings. They last until the script ends.

use std::cell::Cell;
use std::rc::Rc;

use mlua::{Lua, MultiValue, Table, Value};

use crate::server::scripts::errors;
use crate::server::scripts::search::text_argument;

/// The most levels of tables, whatever a script sets.
const DEEPEST: i32 = 1_000;

#[derive(Clone, Copy)]
pub(super) enum Setting {
    ConvertsSparseArrays,
    SparseRatio,
    SafeLength,
    EncodedDepth,
    DecodedDepth,
    Digits,
    KeepsBuffer,
    /// Refused, printed, or printed as `null`.
    EncodedInvalidNumbers,
    DecodesInvalidNumbers,
}

/// What a script may give for a setting.
#[derive(Clone, Copy)]
enum Choice {
    Between(i32, i32),
    /// A boolean, or one of the first so many [`WORDS`].
    Word(usize),
}

const WORDS: [&str; 3] = ["off", "on", "null"];

/// The default and the choices of each [`Setting`].
const SETTINGS: [(i32, Choice); 9] = [
    (0, Choice::Word(2)),
    (2, Choice::Between(0, i32::MAX)),
    (10, Choice::Between(0, i32::MAX)),
    (DEEPEST, Choice::Between(1, i32::MAX)),
    (DEEPEST, Choice::Between(1, i32::MAX)),
    (14, Choice::Between(1, 14)),
    (1, Choice::Word(2)),
    (0, Choice::Word(3)),
    (1, Choice::Word(2)),
];

const FUNCTIONS: [(&str, &[Setting]); 7] = [
    ("encode_sparse_array", &[Setting::ConvertsSparseArrays, Setting::SparseRatio, Setting::SafeLength]),
    ("encode_max_depth", &[Setting::EncodedDepth]),
    ("decode_max_depth", &[Setting::DecodedDepth]),
    ("encode_number_precision", &[Setting::Digits]),
    ("encode_keep_buffer", &[Setting::KeepsBuffer]),
    ("encode_invalid_numbers", &[Setting::EncodedInvalidNumbers]),
    ("decode_invalid_numbers", &[Setting::DecodesInvalidNumbers]),
];

pub(super) struct Settings([Cell<i32>; SETTINGS.len()]);

impl Settings {
    /// Puts the functions for new settings into `cjson`.
    pub(super) fn add_to(lua: &Lua, cjson: &Table) -> mlua::Result<Rc<Self>> {
        let settings = Rc::new(Self(SETTINGS.map(|(default, _)| Cell::new(default))));
        for (name, own) in FUNCTIONS {
            let settings = settings.clone();
            let change = move |lua: &Lua, mut arguments: MultiValue| {
                if arguments.len() > own.len() {
                    return Err(errors::of_bad_argument(lua, name, own.len() + 1, "found too many arguments"));
                }
                let change = |(position, setting): (usize, &Setting)| {
                    settings.change(lua, (name, position), *setting, &arguments.pop_front().unwrap_or_default())
                };
                (1..).zip(own).map(change).collect::<mlua::Result<MultiValue>>()
            };
            cjson.raw_set(name, lua.create_function(change)?)?;
        }
        Ok(settings)
    }

    pub(super) fn get(&self, setting: Setting) -> i64 {
        self.0[setting as usize].get().into()
    }

    pub(super) fn allows_depth(&self, setting: Setting, depth: usize) -> bool {
        depth as i64 <= self.get(setting).min(DEEPEST.into())
    }

    /// Sets `setting` unless `given` is nil, and returns its value.
    fn change(
        &self,
        lua: &Lua,
        (name, position): (&str, usize),
        setting: Setting,
        given: &Value,
    ) -> mlua::Result<Value> {
        let (value, (_, choice)) = (&self.0[setting as usize], SETTINGS[setting as usize]);
        match (choice, given) {
            (_, Value::Nil) => {}
            (Choice::Word(_), Value::Boolean(is_on)) => value.set((*is_on).into()),
            (Choice::Word(count), _) => {
                let word = text_argument(lua, name, position, Some(given))?.to_string_lossy();
                let invalid = || errors::of_bad_argument(lua, name, position, &format!("invalid option '{word}'"));
                value.set(WORDS[..count].iter().position(|known| *known == word).ok_or_else(invalid)? as i32);
            }
            (Choice::Between(least, most), _) => {
                let number = lua.coerce_number(given.clone())?;
                let number = number.ok_or_else(|| errors::of_argument(lua, name, position, "number", Some(given)))?;
                if !(least..=most).contains(&(number as i32)) {
                    let problem = format!("expected integer between {least} and {most}");
                    return Err(errors::of_bad_argument(lua, name, 1, &problem));
                }
                value.set(number as i32);
            }
        }
        match (choice, value.get()) {
            (Choice::Between(..), number) => lua.pack(number),
            (Choice::Word(_), number @ (0 | 1)) => lua.pack(number == 1),
            (Choice::Word(_), number) => lua.pack(WORDS[number as usize]),
        }
    }
}
