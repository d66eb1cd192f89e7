//! Commands on keys, whatever their values are.

#![expect(clippy::unnecessary_wraps, reason = "all commands in the table have one signature")]

use super::{Context, Replied, Reply, option};
use crate::bytes::Bytes;

/// `DEL key...`
pub(super) fn delete(on: &mut Context<'_>, keys: &[Bytes]) -> Replied {
    Ok(Reply::count(keys.iter().filter_map(|key| on.keys.remove(key)).count()))
}

/// `EXISTS key...`
pub(super) fn exist(on: &mut Context<'_>, keys: &[Bytes]) -> Replied {
    Ok(Reply::count(keys.iter().filter_map(|key| on.keys.get(key)).count()))
}

/// `TYPE key`
pub(super) fn type_of(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    Ok(Reply::status(if on.keys.get(&words[0]).is_some() { "string" } else { "none" }))
}

/// `RENAME key new`
pub(super) fn rename(on: &mut Context<'_>, keys: &[Bytes]) -> Replied {
    let item = on.keys.get(&keys[0]).cloned().ok_or_else(|| Reply::error("ERR no such key"))?;
    if keys[0] != keys[1] {
        on.keys.remove(&keys[0]);
        let deadline = item.deadline();
        on.keys.set(&keys[1], item.value, deadline);
    }
    Ok(Reply::OK)
}

/// `RENAMENX key new`
pub(super) fn rename_if_absent(on: &mut Context<'_>, keys: &[Bytes]) -> Replied {
    if keys.iter().all(|key| on.keys.get(key).is_some()) {
        return Ok(Reply::Integer(0));
    }
    rename(on, keys).map(|_| Reply::Integer(1))
}

/// `WATCH key...`. The reply is for [`Watch::from_reply`](super::Watch::from_reply): the revision, then whether each key exists.
pub(super) fn watch(on: &mut Context<'_>, keys: &[Bytes]) -> Replied {
    let found = keys.iter().map(|key| Reply::count(on.keys.get(key).is_some()));
    Ok(Reply::Array(std::iter::once(Reply::count(on.keys.revision())).chain(found).collect()))
}

/// `FLUSHDB [SYNC | ASYNC]`
pub(super) fn flush(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    if words.len() > 1 || words.iter().any(|word| !matches!(option(word).as_str(), "sync" | "async")) {
        return Err(Reply::syntax_error());
    }
    on.keys.clear();
    Ok(Reply::OK)
}
