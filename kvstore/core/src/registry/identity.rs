//! What names a cluster, a data directory and a run, and what servers tell each other about these.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// How many earlier runs a directory remembers.
pub const MAX_RUNS: usize = 256;

macro_rules! random_numbers {
    ($($(#[$about:meta])* $name:ident)*) => {$(
        $(#[$about])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:016x}", self.0)
            }
        }

        impl From<$name> for String {
            fn from(number: $name) -> Self {
                number.to_string()
            }
        }

        impl TryFrom<String> for $name {
            type Error = String;

            fn try_from(text: String) -> Result<Self, String> {
                let number = u64::from_str_radix(&text, 16).map_err(|_| format!("'{text}' is not a hexadecimal number"))?;
                Ok(Self(number))
            }
        }
    )*};
}

random_numbers! {
    /// The identity of a cluster. Its first leader draws it and commits it through the log.
    ClusterId
    /// The identity of a data directory, drawn when the directory is made.
    DirectoryId
    /// The identity of one run of a server, from its start to its end.
    RunId
}

/// One start of a server on a data directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Start {
    /// The directory.
    pub directory: DirectoryId,
    /// How many times a server was started on this directory, this start included.
    pub number: u64,
    /// The run that began with this start.
    pub run: RunId,
}

/// The runs of a server on one data directory, as far as somebody knows them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lineage {
    /// The latest start that is known, with the count that its run has reached since.
    pub start: Start,
    /// The runs before that one, the latest last: [`MAX_RUNS`] at most.
    pub earlier_runs: Vec<RunId>,
    /// The counts that the earlier runs had reached at their ends, as far as they are known.
    pub last_counts: BTreeMap<RunId, u64>,
}

impl Lineage {
    /// True if the directory was copied and a server has run on both copies: neither lineage can come after the other one.
    #[must_use]
    pub fn has_split_from(&self, other: &Self) -> bool {
        let mut own_runs = self.earlier_runs.iter().chain([&self.start.run]);
        self.start.directory == other.start.directory
            && !self.may_follow(other)
            && !other.may_follow(self)
            && own_runs.any(|run| other.start.run == *run || other.earlier_runs.contains(run))
    }

    /// True if these are the same runs as in `earlier`, or the same and later ones.
    ///
    /// After a copy of a running server's directory was put back, the latest run of `earlier` is in both lineages. But it has
    /// counted further in `earlier` than the copy knows.
    #[must_use]
    pub fn may_follow(&self, earlier: &Self) -> bool {
        let Start { run, number, .. } = earlier.start;
        let goes_on =
            || self.earlier_runs.contains(&run) && self.last_counts.get(&run).is_none_or(|last| *last >= number);
        self.start.run == run || goes_on()
    }
}

/// What a server tells a peer about itself when they connect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    /// Its cluster, once that has an identity.
    pub cluster: Option<ClusterId>,
    /// Its runs.
    pub lineage: Lineage,
    /// The index of the log entry that added it to the cluster; 0 for a server that the cluster began with.
    pub joined: u64,
    /// Whether it has ever voted or stored an entry.
    pub has_data: bool,
    /// Whether it has worked with a leader since this start.
    pub has_had_leader: bool,
    /// The runs of other servers that it has worked with.
    pub lineages: BTreeMap<u64, Lineage>,
}

/// Why a server refuses to work with a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Objection {
    /// The peer belongs to another cluster.
    OtherCluster {
        /// The cluster of the server that objects.
        expected: ClusterId,
        /// The cluster of the peer; `None` if its data is of no known cluster.
        found: Option<ClusterId>,
    },
    /// The peer had data, and runs on an empty directory now.
    EmptyDirectory,
    /// The peer runs on another directory than before.
    OtherDirectory,
    /// The peer runs on a copy of its directory, or on an old backup of it.
    Copy,
    /// The peer was removed from the cluster.
    Removed,
    /// The peer has worked with a copy of this server: one of the two is on a directory that was copied and used apart from its
    /// cluster.
    Split {
        /// The server of which each has met another copy.
        server: u64,
    },
}
