//! The level of a log: which kinds of entries it may have, and what they mean. It never falls.
//!
//! A leader raises it once all members run a version that knows the next one. So entries keep the meaning that they had
//! when they were written.

use crate::bytes::Bytes;
use crate::codec::{Reader, Write};
use crate::transaction::{Guard, Transaction};

/// The version of the entry that begins [`Level::AbsoluteDeadlines`].
pub(crate) const VERSION: u64 = 13;
/// The version of the one that begins [`Level::Lineage`].
pub(crate) const LINEAGE_VERSION: u64 = 14;

/// What a log allows. Each level includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum Level {
    /// Operations on single keys.
    Commands,
    /// Transactions of Redis commands, and keys that expire.
    Transactions,
    /// The transactions of scripts, and corrections of the log's time.
    Scripts,
    /// A deadline that was given as an absolute time stays where it is in such a correction.
    AbsoluteDeadlines,
    /// Snapshots say which leaders have made the entries that they replace.
    Lineage,
}

impl Level {
    /// The entry that raises a log to this level, and advances its time.
    pub(crate) fn first_entry(self, time_ms: u64) -> Bytes {
        match self {
            Self::Commands | Self::Transactions => Transaction::default().encode(time_ms, 0),
            Self::Scripts => Transaction::default().with_guard(Guard::default()).encode(time_ms, 0),
            Self::AbsoluteDeadlines | Self::Lineage => {
                let version = if self == Self::Lineage { LINEAGE_VERSION } else { VERSION };
                // It begins like a command, with a version, a time and a trace.
                let mut bytes = Vec::new();
                [version, time_ms, 0].into_iter().for_each(|number| bytes.integer(number));
                bytes.into()
            }
        }
    }

    /// True for the entry that begins [`Level::Lineage`].
    pub(crate) fn begins_lineage(bytes: &[u8]) -> bool {
        bytes.first() == Some(&(LINEAGE_VERSION as u8))
    }

    /// The time of an entry that begins one of the last two levels. `None` for any other entry.
    #[doc(hidden)]
    #[must_use]
    pub fn time_of_entry(bytes: &[u8]) -> Option<u64> {
        let mut reader = Reader::new(bytes);
        let (version, time_ms, _trace) = (reader.integer().ok()?, reader.integer().ok()?, reader.integer().ok()?);
        (matches!(version, VERSION | LINEAGE_VERSION) && reader.end().is_ok()).then_some(time_ms)
    }
}
