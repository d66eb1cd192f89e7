//! Commands on a part of a value.

use super::numbers::integer;
use super::{Context, LONGEST_REPLY, Replied, Reply, too_many_bytes};
use crate::bytes::Bytes;
use crate::command::LONGEST_VALUE;
use crate::limit_kind::LimitKind;
use crate::limits::Limit;

/// A write copies its value, and the log waits meanwhile. This limit for one transaction is enough for any pipeline.
const MAX_COPIED: Limit = Limit::new("limit_of_copied_bytes", 4 << 30, 30);
/// The most zeros that one transaction puts into gaps. A command of a few bytes can ask for megabytes of them.
const MAX_PADDED: Limit = Limit::new("limit_of_padded_bytes", 64 << 20, 4);

/// `GETRANGE key first last`. Negative offsets count from the end.
pub(super) fn get(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let (first, last) = (integer(&words[1])?, integer(&words[2])?);
    let value: &[u8] = on.keys.get(&words[0]).map_or(&[], |item| &item.value);
    let offset =
        |index: i64| (if index < 0 { index + value.len() as i64 } else { index }).clamp(0, value.len() as i64) as usize;
    let is_reversed = first < 0 && first > last;
    let part = value.get(offset(first)..value.len().min(offset(last) + 1)).filter(|_| !is_reversed).unwrap_or_default();
    // A part is a copy, so it counts like a value that the transaction has written.
    if LONGEST_REPLY.is_exceeded_by((on.totals.returned.0 + part.len()) as u64) {
        return Err(too_many_bytes());
    }
    on.totals.returned.0 += part.len();
    Ok(Reply::Bulk(part.into()))
}

/// `SETRANGE key offset part`
pub(super) fn set(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let offset = u64::try_from(integer(&words[1])?).map_err(|_| Reply::error("ERR offset is out of range"))?;
    if words[2].is_empty() {
        return super::strings::length(on, words);
    }
    write_at(on, &words[0], offset.min(LONGEST_VALUE as u64) as usize, &words[2])
}

/// `APPEND key part`
pub(super) fn append(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    write_at(on, &words[0], on.keys.get(&words[0]).map_or(0, |item| item.value.len()), &words[1])
}

/// Overwrites or extends a value from `offset` on, and replies with its new length.
fn write_at(on: &mut Context<'_>, key: &Bytes, offset: usize, part: &[u8]) -> Replied {
    let old: &[u8] = on.keys.get(key).map_or(&[], |item| &item.value);
    let (end, gap) = (offset + part.len(), offset.saturating_sub(old.len()));
    let length = end.max(old.len());
    if length > LONGEST_VALUE {
        return Err(Reply::over(LimitKind::ValueSize, "ERR the value would be longer than 4 MiB"));
    }
    if MAX_COPIED.is_exceeded_by(on.totals.copied_bytes + length as u64) {
        return Err(Reply::over(LimitKind::TransactionWork, "ERR the transaction appends too often to large values"));
    }
    if MAX_PADDED.is_exceeded_by((on.totals.padded_bytes + gap) as u64) {
        return Err(Reply::over(
            LimitKind::TransactionWork,
            "ERR the transaction fills gaps of more than 64 MiB with zeros",
        ));
    }
    let value = [&old[..offset - gap], &vec![0; gap], part, old.get(end..).unwrap_or_default()].concat();
    on.keys.update(key, value.into());
    on.totals.copied_bytes += length as u64;
    on.totals.padded_bytes += gap;
    on.totals.appended_bytes += length;
    Ok(Reply::count(length))
}
