//! Commands that set and show the deadlines of keys.

use super::numbers::integer;
use super::{Call, Context, Replied, Reply, option};
use crate::bytes::Bytes;
use crate::machine::keyspace::{Deadline, Keyspace, NEVER};

/// How a command gives a time: from now on, or since 1970.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Seconds,
    Milliseconds,
    UnixSeconds,
    UnixMilliseconds,
}

impl Unit {
    /// The unit that an option of `SET` names.
    pub(super) fn of_option(name: &str) -> Option<Self> {
        match name {
            "ex" => Some(Self::Seconds),
            "px" => Some(Self::Milliseconds),
            "exat" => Some(Self::UnixSeconds),
            "pxat" => Some(Self::UnixMilliseconds),
            _ => None,
        }
    }

    /// The length of one unit, and the time from which it counts, both in milliseconds.
    fn length_and_origin(self, now_ms: u64) -> (u32, u64) {
        match self {
            Self::Seconds => (1_000, now_ms),
            Self::Milliseconds => (1, now_ms),
            Self::UnixSeconds => (1_000, 0),
            Self::UnixMilliseconds => (1, 0),
        }
    }
}

/// Whether the reply or the effect of a command would tell a script something about the current time.
pub(super) fn shows_time(call: &Call, keys: &Keyspace) -> bool {
    let has_option = |first: usize, names: [&str; 2]| {
        call.arguments()[first..].iter().any(|word| names.iter().any(|name| word.eq_ignore_ascii_case(name.as_bytes())))
    };
    match call.name() {
        "ttl" | "pttl" | "expiretime" | "pexpiretime" => {
            keys.get(&call.arguments()[0]).is_some_and(|item| item.expires_ms != NEVER)
        }
        "expireat" | "pexpireat" => true,
        "expire" | "pexpire" => has_option(2, ["gt", "lt"]),
        "set" => has_option(2, ["exat", "pxat"]),
        "getex" => has_option(1, ["exat", "pxat"]),
        _ => false,
    }
}

fn invalid_time(on: &Context<'_>) -> Reply {
    Reply::error(format!("ERR invalid expire time in '{}' command", on.name))
}

/// The deadline that `time` stands for. A time before 1970 gives 0.
fn deadline(on: &Context<'_>, time: i64, unit: Unit) -> Result<Deadline, Reply> {
    let (length, origin) = unit.length_and_origin(on.keys.now_ms());
    let deadline = time.checked_mul(length.into()).and_then(|ms| ms.checked_add_unsigned(origin));
    let is_absolute = matches!(unit, Unit::UnixSeconds | Unit::UnixMilliseconds);
    deadline.map(|ms| on.keys.deadline_at(ms.max(0).unsigned_abs(), is_absolute)).ok_or_else(|| invalid_time(on))
}

/// The deadline for commands like `SET`, which take positive times only.
pub(super) fn positive_deadline(on: &Context<'_>, time: &[u8], unit: Unit) -> Result<Deadline, Reply> {
    match integer(time)? {
        time @ 1.. => deadline(on, time, unit),
        _ => Err(invalid_time(on)),
    }
}

/// `EXPIRE key time [NX | XX | GT | LT]`, and its forms with other units.
pub(super) fn expire(on: &mut Context<'_>, words: &[Bytes], unit: Unit) -> Replied {
    let (mut if_none, mut if_any, mut if_later, mut if_sooner) = (false, false, false, false);
    for word in &words[2..] {
        match option(word).as_str() {
            "nx" => if_none = true,
            "xx" => if_any = true,
            "gt" => if_later = true,
            "lt" => if_sooner = true,
            _ => return Err(Reply::error(format!("ERR Unsupported option {}", Reply::quote(word)))),
        }
    }
    if if_none && (if_any || if_later || if_sooner) {
        return Err(Reply::error("ERR NX and XX, GT or LT options at the same time are not compatible"));
    }
    if if_later && if_sooner {
        return Err(Reply::error("ERR GT and LT options at the same time are not compatible"));
    }
    let new = deadline(on, integer(&words[1])?, unit)?;
    Ok(set_deadline_if(on, &words[0], new, |old| {
        let conditions =
            [(if_none, old == NEVER), (if_any, old != NEVER), (if_later, new.ms > old), (if_sooner, new.ms < old)];
        conditions.iter().all(|(is_asked, holds)| !is_asked || *holds)
    }))
}

/// `PERSIST key`
#[expect(clippy::unnecessary_wraps, reason = "all commands in the table have one signature")]
pub(super) fn persist(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    Ok(set_deadline_if(on, &words[0], Deadline::NEVER, |old| old != NEVER))
}

/// Replies 1 if the key exists and `allows` accepts its old deadline, and 0 otherwise.
fn set_deadline_if(on: &mut Context<'_>, key: &Bytes, new: Deadline, allows: impl Fn(u64) -> bool) -> Reply {
    let Some(item) = on.keys.get(key).filter(|item| allows(item.expires_ms)).cloned() else { return Reply::Integer(0) };
    on.keys.set(key, item.value, new);
    Reply::Integer(1)
}

/// `TTL key`, and its forms with other units.
pub(super) fn show(on: &Context<'_>, key: &[u8], unit: Unit) -> Reply {
    let (length, origin) = unit.length_and_origin(on.clock_ms);
    match on.keys.get(key).map(|item| item.expires_ms) {
        None => Reply::Integer(-2),
        Some(NEVER) => Reply::Integer(-1),
        Some(deadline) => Reply::count((deadline.saturating_sub(origin) + u64::from(length / 2)) / u64::from(length)),
    }
}
