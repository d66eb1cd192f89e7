//! Commands that read and set values.

#![expect(clippy::unnecessary_wraps, reason = "all commands in the table have one signature")]

use super::expiry::{Unit, positive_deadline};
use super::{Context, LONGEST_REPLY, Replied, Reply, option, too_many_bytes};
use crate::bytes::Bytes;
use crate::command::Condition;
use crate::machine::keyspace::{Deadline, Item};

/// The options of `SET` and `GETEX`.
#[derive(Default)]
struct Options<'a> {
    condition: Condition,
    /// `IFEQ` (true) or `IFNE` (false), and its value.
    comparison: Option<(bool, &'a Bytes)>,
    wants_old: bool,
    lifetime: Option<Lifetime<'a>>,
}

#[derive(Clone, Copy)]
enum Lifetime<'a> {
    Kept,
    Endless,
    Given(Unit, &'a Bytes),
}

impl<'a> Options<'a> {
    /// An option may be repeated, but not contradicted. `is_set` is false for `GETEX`.
    fn parse(words: &'a [Bytes], is_set: bool, may_compare: bool) -> Result<Self, Reply> {
        let (mut options, mut words) = (Self::default(), words.iter());
        while let Some(word) = words.next() {
            match (option(word).as_str(), options.lifetime) {
                ("nx", _) if is_set && options.condition != Condition::IfPresent => {
                    options.condition = Condition::IfAbsent;
                }
                ("xx", _) if is_set && options.condition != Condition::IfAbsent => {
                    options.condition = Condition::IfPresent;
                }
                _ if may_compare && let Some(wants_equal) = comparison(word) => {
                    if options.comparison.is_some_and(|(before, _)| before != wants_equal) {
                        return Err(Reply::syntax_error());
                    }
                    options.comparison = Some((wants_equal, words.next().ok_or_else(Reply::syntax_error)?));
                }
                ("get", _) if is_set => options.wants_old = true,
                ("keepttl", None | Some(Lifetime::Kept)) if is_set => options.lifetime = Some(Lifetime::Kept),
                ("persist", None | Some(Lifetime::Endless)) if !is_set => options.lifetime = Some(Lifetime::Endless),
                (name, before) => {
                    let (unit, time) = Unit::of_option(name).zip(words.next()).ok_or_else(Reply::syntax_error)?;
                    if before.is_some_and(|before| !matches!(before, Lifetime::Given(same, _) if same == unit)) {
                        return Err(Reply::syntax_error());
                    }
                    options.lifetime = Some(Lifetime::Given(unit, time));
                }
            }
        }
        if options.comparison.is_some() && options.condition != Condition::Always {
            return Err(Reply::syntax_error());
        }
        Ok(options)
    }
}

/// Returns true for the option `IFEQ`, and false for `IFNE`.
pub(super) fn comparison(word: &[u8]) -> Option<bool> {
    let is_equal = word.eq_ignore_ascii_case(b"ifeq");
    (is_equal || word.eq_ignore_ascii_case(b"ifne")).then_some(is_equal)
}

fn has_value(on: &Context<'_>, key: &[u8], value: &Bytes) -> bool {
    on.keys.get(key).is_some_and(|item| item.value == *value)
}

impl Lifetime<'_> {
    fn deadline(self, on: &Context<'_>, key: &[u8]) -> Result<Deadline, Reply> {
        match self {
            Self::Kept => Ok(on.keys.get(key).map_or(Deadline::NEVER, Item::deadline)),
            Self::Endless => Ok(Deadline::NEVER),
            Self::Given(unit, time) => positive_deadline(on, time, unit),
        }
    }
}

/// `SET key value [NX | XX | IFEQ old | IFNE old] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]`
pub(super) fn set(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let (key, options) = (&words[0], Options::parse(&words[2..], true, on.has_guard)?);
    let deadline = options.lifetime.unwrap_or(Lifetime::Endless).deadline(on, key)?;
    let old = options.wants_old.then(|| on.value(key)).transpose()?;
    let is_allowed = match options.condition {
        Condition::Always => options.comparison.is_none_or(|(wants_equal, old)| has_value(on, key, old) == wants_equal),
        Condition::IfAbsent => on.keys.get(key).is_none(),
        Condition::IfPresent => on.keys.get(key).is_some(),
    };
    if is_allowed {
        on.keys.set(key, words[1].clone(), deadline);
    }
    Ok(old.unwrap_or(if is_allowed { Reply::OK } else { Reply::Nil }))
}

/// `SETEX key time value`, and `PSETEX`.
pub(super) fn set_expiring(on: &mut Context<'_>, words: &[Bytes], unit: Unit) -> Replied {
    let deadline = positive_deadline(on, &words[1], unit)?;
    on.keys.set(&words[0], words[2].clone(), deadline);
    Ok(Reply::OK)
}

/// `GETSET key value`
pub(super) fn get_and_set(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let old = on.value(&words[0])?;
    on.keys.set(&words[0], words[1].clone(), Deadline::NEVER);
    Ok(old)
}

/// `GETDEL key`
pub(super) fn get_and_delete(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let old = on.value(&words[0])?;
    on.keys.remove(&words[0]);
    Ok(old)
}

/// `DELEX key [IFEQ value | IFNE value]`
pub(super) fn delete_if(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let is_allowed = match words {
        [_] => true,
        [key, _, _] if on.keys.get(key).is_none() => false,
        [key, condition, value] => {
            let wants_equal =
                comparison(condition).ok_or_else(|| Reply::error("ERR Invalid condition. Use IFEQ or IFNE"))?;
            has_value(on, key, value) == wants_equal
        }
        _ => return Err(Reply::wrong_count(on.name)),
    };
    Ok(Reply::count(is_allowed && on.keys.remove(&words[0]).is_some()))
}

/// `GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]`
pub(super) fn get_and_expire(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let (key, options) = (&words[0], Options::parse(&words[1..], false, false)?);
    let reply = on.value(key)?;
    if let Some(item) = on.keys.get(key).cloned() {
        let deadline = options.lifetime.unwrap_or(Lifetime::Kept).deadline(on, key)?;
        if deadline != item.deadline() {
            on.keys.set(key, item.value, deadline);
        }
    }
    Ok(reply)
}

/// `MGET key...`
pub(super) fn get_all(on: &mut Context<'_>, keys: &[Bytes]) -> Replied {
    let values = keys.iter().map(|key| on.value(key)).collect::<Result<Vec<_>, _>>()?;
    let length = |reply: &Reply| if let Reply::Bulk(value) = reply { value.len() } else { 0 };
    if LONGEST_REPLY.is_exceeded_by(values.iter().map(length).sum::<usize>() as u64) {
        return Err(too_many_bytes());
    }
    Ok(Reply::Array(values))
}

fn pairs<'a>(on: &Context<'_>, words: &'a [Bytes]) -> Result<&'a [[Bytes; 2]], Reply> {
    match words.as_chunks() {
        (pairs, []) => Ok(pairs),
        _ => Err(Reply::wrong_count(on.name)),
    }
}

/// `MSET key value...`
pub(super) fn set_all(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    for [key, value] in pairs(on, words)? {
        on.keys.set(key, value.clone(), Deadline::NEVER);
    }
    Ok(Reply::OK)
}

/// `MSETNX key value...`, and `SETNX`.
pub(super) fn set_all_if_absent(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let are_absent = pairs(on, words)?.iter().all(|[key, _]| on.keys.get(key).is_none());
    if are_absent {
        set_all(on, words)?;
    }
    Ok(Reply::count(are_absent))
}

/// `STRLEN key`
pub(super) fn length(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    Ok(Reply::count(on.keys.get(&words[0]).map_or(0, |item| item.value.len())))
}
