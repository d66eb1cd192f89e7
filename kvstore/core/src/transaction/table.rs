//! The table of all commands on keys.

use super::expiry::{self, Unit};
use super::{Context, Replied, Reply, keys, listing, numbers, ranges, strings};
use crate::bytes::Bytes;

/// Carries out a command. The number of arguments is checked already.
type Run = fn(&mut Context<'_>, &[Bytes]) -> Replied;

#[derive(Debug)]
pub struct DataCommand {
    pub name: &'static str,
    /// As in Redis: the number of words including the name, or its minimum as a negative number.
    pub arity: i8,
    pub keys: Keys,
    pub writes: bool,
    pub(super) run: Run,
}

/// Which arguments are keys.
#[derive(Clone, Copy, Debug)]
pub enum Keys {
    None,
    First,
    FirstTwo,
    All,
    /// Each key is followed by its value.
    Pairs,
}

impl Keys {
    /// The most keys, and the distance from one to the next.
    pub(super) fn count_and_step(self) -> (usize, usize) {
        match self {
            Self::None => (0, 1),
            Self::First => (1, 1),
            Self::FirstTwo => (2, 1),
            Self::All => (usize::MAX, 1),
            Self::Pairs => (usize::MAX, 2),
        }
    }
}

const fn read(name: &'static str, arity: i8, keys: Keys, run: Run) -> DataCommand {
    DataCommand { name, arity, keys, writes: false, run }
}

const fn write(name: &'static str, arity: i8, keys: Keys, run: Run) -> DataCommand {
    DataCommand { name, arity, keys, writes: true, run }
}

/// The most frequent commands come first.
pub static COMMANDS: &[DataCommand] = &[
    write("set", -3, Keys::First, strings::set),
    read("get", 2, Keys::First, |on, words| on.value(&words[0])),
    write("setnx", 3, Keys::First, strings::set_all_if_absent),
    write("setex", 4, Keys::First, |on, words| strings::set_expiring(on, words, Unit::Seconds)),
    write("psetex", 4, Keys::First, |on, words| strings::set_expiring(on, words, Unit::Milliseconds)),
    write("getset", 3, Keys::First, strings::get_and_set),
    write("getdel", 2, Keys::First, strings::get_and_delete),
    write("getex", -2, Keys::First, strings::get_and_expire),
    read("mget", -2, Keys::All, strings::get_all),
    write("mset", -3, Keys::Pairs, strings::set_all),
    write("msetnx", -3, Keys::Pairs, strings::set_all_if_absent),
    write("append", 3, Keys::First, ranges::append),
    read("getrange", 4, Keys::First, ranges::get),
    write("setrange", 4, Keys::First, ranges::set),
    read("strlen", 2, Keys::First, strings::length),
    write("incr", 2, Keys::First, |on, words| numbers::add(on, &words[0], 1)),
    write("decr", 2, Keys::First, |on, words| numbers::add(on, &words[0], -1)),
    write("incrby", 3, Keys::First, |on, words| numbers::add(on, &words[0], numbers::integer(&words[1])?)),
    write("decrby", 3, Keys::First, numbers::subtract),
    write("incrbyfloat", 3, Keys::First, numbers::add_decimal),
    write("del", -2, Keys::All, keys::delete),
    write("unlink", -2, Keys::All, keys::delete),
    write("delex", -2, Keys::First, strings::delete_if),
    read("exists", -2, Keys::All, keys::exist),
    read("touch", -2, Keys::All, keys::exist),
    read("type", 2, Keys::First, keys::type_of),
    write("rename", 3, Keys::FirstTwo, keys::rename),
    write("renamenx", 3, Keys::FirstTwo, keys::rename_if_absent),
    read("watch", -2, Keys::All, keys::watch),
    read("dbsize", 1, Keys::None, |on, _| Ok(Reply::count(on.keys.len()))),
    write("flushdb", -1, Keys::None, keys::flush),
    write("flushall", -1, Keys::None, keys::flush),
    read("keys", 2, Keys::None, listing::keys),
    read("scan", -2, Keys::None, listing::scan),
    write("expire", -3, Keys::First, |on, words| expiry::expire(on, words, Unit::Seconds)),
    write("pexpire", -3, Keys::First, |on, words| expiry::expire(on, words, Unit::Milliseconds)),
    write("expireat", -3, Keys::First, |on, words| expiry::expire(on, words, Unit::UnixSeconds)),
    write("pexpireat", -3, Keys::First, |on, words| expiry::expire(on, words, Unit::UnixMilliseconds)),
    write("persist", 2, Keys::First, expiry::persist),
    read("ttl", 2, Keys::First, |on, words| Ok(expiry::show(on, &words[0], Unit::Seconds))),
    read("pttl", 2, Keys::First, |on, words| Ok(expiry::show(on, &words[0], Unit::Milliseconds))),
    read("expiretime", 2, Keys::First, |on, words| Ok(expiry::show(on, &words[0], Unit::UnixSeconds))),
    read("pexpiretime", 2, Keys::First, |on, words| Ok(expiry::show(on, &words[0], Unit::UnixMilliseconds))),
];

pub fn find(name: &[u8]) -> Option<&'static DataCommand> {
    COMMANDS.iter().find(|command| name.eq_ignore_ascii_case(command.name.as_bytes()))
}

/// Checks the number of arguments after a command's name against its [arity](DataCommand::arity).
pub fn check_arity(name: &str, arity: i8, arguments: usize) -> Result<(), Reply> {
    let needed = usize::from(arity.unsigned_abs()) - 1;
    if arguments == needed || arity < 0 && arguments > needed { Ok(()) } else { Err(Reply::wrong_count(name)) }
}
