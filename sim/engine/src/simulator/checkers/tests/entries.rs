//! Short constructors for log entries. As in the paper's figures, index and term say which entry it is.

use super::{AppliedDigest, LogEntry};

/// The entry of `term` at `index`.
pub(crate) fn entry(index: u64, term: u64) -> LogEntry {
    LogEntry { term, digest: 1000 * term + index }
}

/// An entry of the same index and term as [`entry`]'s, with another command.
pub(crate) fn forged(index: u64, term: u64) -> LogEntry {
    LogEntry { digest: 77, ..entry(index, term) }
}

/// The log whose entries are of these terms.
pub(crate) fn log(terms: &[u64]) -> Vec<LogEntry> {
    (1..).zip(terms).map(|(index, term)| entry(index, *term)).collect()
}

/// What a state machine has been given after these entries.
pub(crate) fn given(entries: &[LogEntry]) -> AppliedDigest {
    let mut digest = AppliedDigest::default();
    entries.iter().for_each(|entry| digest.give(entry.digest));
    digest
}
