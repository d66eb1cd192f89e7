//! What the transaction of a script has beside its watched keys and its commands.

use super::Reply;
use crate::codec::{Malformed, Reader, Write, checksum};
use crate::machine::keyspace::Keyspace;

/// Further conditions of a transaction. If one fails, the transaction has no effect, as if a watched key had changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[doc(hidden)]
pub struct Guard {
    /// The revision of all keys, for a script that has listed or counted them.
    pub(super) revision: Option<u64>,
    /// The number of keys, for a script that has counted them.
    pub(super) count: Option<u64>,
    /// The [`digest`] of the replies that the script got to its writes.
    pub(super) replies: Option<u64>,
    /// A random number for the script, or 0. The transaction takes or ends the claim of this owner.
    pub(crate) owner: u64,
    pub claim: Option<Claim>,
}

/// Asks the leader to hold back other writes to the transaction's keys (`replica/claims.rs`). The state machine ignores it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[doc(hidden)]
pub struct Claim {
    pub(crate) duration_ms: u64,
    pub(crate) is_for_all_keys: bool,
}

impl Guard {
    /// Whether a script would still list and count the same keys.
    pub(super) fn holds_for(&self, keys: &Keyspace) -> bool {
        self.revision.is_none_or(|revision| revision == keys.revision())
            && self.count.is_none_or(|count| count == keys.len() as u64)
    }

    /// Keeps what `run_calls` does to the keys, and returns its replies, if all conditions hold.
    pub(super) fn run(
        &self,
        keys: &mut Keyspace,
        run_calls: impl FnOnce(&mut Keyspace) -> Vec<Reply>,
    ) -> Option<Vec<Reply>> {
        if !self.holds_for(keys) {
            return None;
        }
        let Some(expected) = self.replies else { return Some(run_calls(keys)) };
        let mut changed = keys.clone();
        let replies = run_calls(&mut changed);
        (replies.iter().fold(0, digest) == expected).then(|| {
            *keys = changed;
            replies
        })
    }

    pub(super) fn encode(&self, bytes: &mut Vec<u8>) {
        for condition in [self.revision, self.count, self.replies] {
            bytes.option(condition, Write::integer);
        }
        bytes.integer(self.owner);
        bytes.option(self.claim, |bytes, claim| {
            bytes.integer(claim.duration_ms);
            bytes.flag(claim.is_for_all_keys);
        });
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self {
            revision: reader.option(Reader::integer)?,
            count: reader.option(Reader::integer)?,
            replies: reader.option(Reader::integer)?,
            owner: reader.integer()?,
            claim: reader
                .option(|reader| Ok(Claim { duration_ms: reader.integer()?, is_for_all_keys: reader.flag()? }))?,
        })
    }
}

/// Adds the reply of a write to a checksum. Texts are left out, since a later version may word them otherwise. So are the bytes
/// of values, which the watched keys cover.
pub(super) fn digest(before: u64, reply: &Reply) -> u64 {
    let (kind, number) = match reply {
        Reply::Integer(number) => (1, number.cast_unsigned()),
        Reply::Bulk(value) => (2, value.len() as u64),
        Reply::Status(_) => (3, 0),
        Reply::Nil => (4, 0),
        _ => (5, 0),
    };
    checksum([before, kind, number].map(u64::to_le_bytes).as_flattened())
}
