//! What a server tells a peer about itself: when they connect, and again whenever that changes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::codec::{Malformed, Reader, Write};
use crate::lineage::{Lineage, Mark};
use crate::registry::{Addresses, ClusterId, DirectoryId, Home, Missing, Origin, Past, Stranger};

/// What only a leader says.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Office {
    /// True once it has applied an entry of its own term. It then knows all earlier changes of the members.
    pub is_current: bool,
    /// The index of the entry with the members in force.
    pub members_index: u64,
    /// The last entry that it has applied.
    pub applied: u64,
}

/// Most fields are those of the sender's [`Registry`](crate::registry::Registry).
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Greeting {
    pub server: u64,
    pub directory: Option<DirectoryId>,
    pub cluster: Option<ClusterId>,
    pub origin: Origin,
    /// The voters with which it would begin a new cluster. Empty if it only joins one.
    pub founders: Vec<u64>,
    /// It has voted or stored an entry.
    pub has_data: bool,
    pub has_unnamed_data: bool,
    pub is_restored: bool,
    /// 0 on an empty directory.
    pub joined: u64,
    pub term: u64,
    pub has_leader: bool,
    pub office: Option<Office>,
    /// The members in force, by its log.
    pub members: BTreeSet<u64>,
    /// The last command that it knows to be committed.
    pub committed: Option<Mark>,
    /// That of its whole log. A leader's has no end, since all its further entries are its own.
    #[serde(skip)]
    pub lineage: Lineage,
    pub pasts: BTreeMap<u64, Past>,
    pub missing: Vec<Missing>,
    pub displaced_by: Option<Stranger>,
    pub addresses: Addresses,
    pub homes: BTreeMap<u64, Home>,
    /// The sender runs an older version, which knows no lineage and does not say when it leads.
    #[serde(skip)]
    pub is_older: bool,
}

impl Greeting {
    /// Appends the greeting.
    pub fn encode(&self, bytes: &mut Vec<u8>) {
        // Maps with numbers as keys, numbers and strings: none of these can fail.
        bytes.bytes(&serde_json::to_vec(self).unwrap_or_default());
        self.lineage.encode(bytes);
    }

    /// Reads what [`encode`](Self::encode) wrote.
    ///
    /// # Errors
    /// If it is no greeting.
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let mut reader = Reader::new(bytes);
        let fields = serde_json::from_slice(reader.slice()?).map_err(|_| Malformed::Nonsense("not a greeting"))?;
        let greeting = Self { lineage: Lineage::decode(&mut reader)?, ..fields };
        reader.end().map(|()| greeting)
    }

    /// True if the sender's log lacks a command that `other` knows to be committed.
    pub(super) fn lacks_commit_of(&self, other: &Self) -> bool {
        other.committed.is_some_and(|mark| self.lineage.lacks(mark))
    }

    /// True if it leads, and knows all changes of the members.
    pub(super) fn is_current_leader(&self) -> bool {
        self.office.is_some_and(|office| office.is_current)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_greeting_comes_back_from_its_bytes_and_no_part_of_them_is_one() {
        let mark = Mark { index: 7, stretch: u64::MAX };
        let greeting = Greeting {
            server: 2,
            cluster: Some(ClusterId(9)),
            committed: Some(mark),
            lineage: Lineage::unknown(8),
            pasts: [(3, Past { joined: 1, held: Some(mark), directory: Some(DirectoryId(4)) })].into(),
            addresses: Addresses::of_log(5, [(3, "host:1".to_owned())].into()),
            ..Greeting::default()
        };
        let mut bytes = Vec::new();
        greeting.encode(&mut bytes);
        assert_eq!(Greeting::decode(&bytes), Ok(greeting));
        assert!((0..bytes.len()).all(|length| Greeting::decode(&bytes[..length]).is_err()));
    }
}
