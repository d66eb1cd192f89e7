//! `KEYS` and `SCAN`. They take a cheap copy of the keys, and the client's connection searches it: the log does not wait.

use std::ops::Range;

use super::numbers::integer;
use super::pattern::matches;
use super::{Context, Replied, Reply, option, too_many_bytes};
use crate::bytes::Bytes;
use crate::limit_kind::LimitKind;
use crate::machine::keyspace::Keyspace;

/// A page of a scan ends early after this many keys, or once its keys have this many bytes.
const LARGEST_PAGE: (i64, usize) = (10_000, 1 << 20);
/// The longest pattern, in bytes. Matching a key may take its length times that of the pattern.
const LONGEST_PATTERN: usize = 4 << 10;
/// About the memory that a copy of the keys takes once the next command has changed the original.
const COPY_BYTES: usize = 16 << 10;

#[doc(hidden)]
pub const US_PER_MS: u64 = 1_000;

/// A search for keys in the state of one moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listing {
    pub(super) keys: Keyspace,
    /// The time of that moment. For a read outside the log, it may be later than the log's time.
    pub(super) clock_ms: u64,
    /// The microseconds after that time which scripts on this copy may see.
    pub(super) microseconds: Range<u64>,
    /// Equal in two copies that the log has made for scripts, if its time was not set back between them.
    pub(crate) time_epoch: u64,
    pattern: Bytes,
    /// For `SCAN`, the cursor and how many keys to look at.
    page: Option<(u64, usize)>,
}

/// `KEYS pattern`
pub(super) fn keys(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    listing(on, words[0].clone(), None)
}

/// `SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]`
pub(super) fn scan(on: &mut Context<'_>, words: &[Bytes]) -> Replied {
    let cursor = str::from_utf8(&words[0]).ok().and_then(|text| text.parse().ok());
    let cursor = cursor.ok_or_else(|| Reply::error("ERR invalid cursor"))?;
    let (mut pattern, mut count, mut wants_strings) = (Bytes::from("*"), 10, true);
    for pair in words[1..].chunks(2) {
        match (option(&pair[0]).as_str(), pair.get(1)) {
            ("match", Some(value)) => pattern = value.clone(),
            ("count", Some(value)) if integer(value)? > 0 => count = integer(value)?.min(LARGEST_PAGE.0) as usize,
            ("type", Some(value)) => wants_strings = value.eq_ignore_ascii_case(b"string"),
            _ => return Err(Reply::syntax_error()),
        }
    }
    // All values are strings, so a scan for another type begins behind the last key.
    listing(on, pattern, Some((if wants_strings { cursor } else { u64::MAX }, count)))
}

fn listing(on: &mut Context<'_>, pattern: Bytes, page: Option<(u64, usize)>) -> Replied {
    if pattern.len() > LONGEST_PATTERN {
        return Err(Reply::over(LimitKind::Pattern, "ERR the pattern is longer than 4 KiB"));
    }
    // The copy keeps the values alive that the transaction has made so far.
    on.totals.returned.0 += COPY_BYTES + std::mem::take(&mut on.totals.appended_bytes);
    if super::LONGEST_REPLY.is_exceeded_by(on.totals.returned.0 as u64) {
        return Err(too_many_bytes());
    }
    Ok(Reply::Listing(Box::new(Listing {
        keys: on.keys.clone(),
        clock_ms: on.clock_ms,
        microseconds: 0..US_PER_MS,
        time_epoch: 0,
        pattern,
        page,
    })))
}

fn page(cursor: u64, keys: Vec<Bytes>) -> Reply {
    Reply::Array(vec![Reply::bulk(cursor.to_string()), Reply::Array(keys.into_iter().map(Reply::Bulk).collect())])
}

impl Listing {
    /// Called for a copy that the log makes for scripts. Its `COUNT` is their number, and each gets one of the `free`
    /// microseconds, as far as they go.
    pub(crate) fn take_microseconds(&mut self, free: &mut Range<u64>) {
        let scripts = self.page.map_or(1, |(_, count)| count as u64);
        self.microseconds = free.start..free.end.min(free.start + scripts);
        free.start = self.microseconds.end;
    }

    /// Searches the keys, and returns the reply for the client. For `KEYS`, this reads all keys.
    #[must_use]
    pub fn compute(&self) -> Reply {
        self.compute_while(&|_| true)
    }

    /// Asks `may_spend` before each key, with a measure of the most work for it. The reply is incomplete if that returns false.
    pub(super) fn compute_while(&self, may_spend: &dyn Fn(u64) -> bool) -> Reply {
        let may_match = |key: &Bytes| may_spend(1 + (key.len() * self.pattern.len() / 1_024) as u64);
        let Some((cursor, count)) = self.page else {
            let keys = self.keys.range(Bytes::new()).map(|(key, _)| key).take_while(|key| may_match(key));
            return Reply::Array(keys.filter(|key| matches(&self.pattern, key)).cloned().map(Reply::Bulk).collect());
        };
        let (mut found, mut bytes, mut last, mut next) = (Vec::new(), 0, None, 0);
        for (seen, (position, key)) in self.keys.scan(cursor).take_while(|(_, key)| may_match(key)).enumerate() {
            bytes += key.len();
            // A cursor cannot point between two keys of one position.
            if (seen >= count || bytes > LARGEST_PAGE.1) && last != Some(position) {
                next = *position;
                break;
            }
            last = Some(position);
            if matches(&self.pattern, key) && self.keys.get(key).is_some() {
                found.push(key.clone());
            }
        }
        found.sort_unstable();
        page(next, found)
    }
}
