//! What a server remembers apart from its log: its cluster, its data directory, and the other servers.
//!
//! A server needs this before it can hear a leader, so it cannot come from the log. The real server keeps it in the file
//! `server.json` of its data directory. This is only data: the [`Gate`](crate::gate::Gate) has the rules.

mod addresses;
mod earlier;
mod ids;
mod password;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub use self::addresses::{Addresses, Book, FromLog};
#[doc(hidden)]
pub use self::earlier::{Earlier, Start};
pub use self::ids::{ClusterId, DirectoryId, RunId};
use crate::{Level, Mark};

/// The formats of the data directory, one for each level of its log. Directories of format 1 have no registry. An older
/// version must not open a later format: it would skip entries.
const FORMATS: [(Level, u64); 5] = [
    (Level::Commands, 2),
    (Level::Transactions, 3),
    (Level::Scripts, 4),
    (Level::AbsoluteDeadlines, 5),
    (Level::Lineage, 6),
];

/// What a cluster knows of the server with one id. Of two such records, the greater one is the later.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Past {
    /// An index of the log at which the directory was a member. Without a directory, one at which the id was none.
    pub joined: u64,
    /// The last committed command that is known to have been on its disk.
    pub held: Option<Mark>,
    /// Its directory, once that has had data. `None` after the server's removal.
    pub directory: Option<DirectoryId>,
}

impl Past {
    pub(crate) fn removed_by(index: u64) -> Self {
        Self { joined: index, ..Self::default() }
    }
}

/// How a cluster has begun. Its servers pass this on to each other.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Origin {
    /// Its first voters.
    pub founders: Vec<u64>,
    /// When it got its identity, in milliseconds since 1970. 0 if an older version has named it.
    pub born_ms: Option<u64>,
    /// An operator has made it on purpose, with `restore` or `admin found`.
    pub is_meant: bool,
}

/// An address at which a server has run as a member of its cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Home {
    /// The address.
    pub address: String,
    /// From when on, in milliseconds since 1970.
    pub since_ms: u64,
}

/// A committed command that a leader has lacked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Missing {
    /// The command.
    pub mark: Mark,
    /// The server that had it.
    pub holder: u64,
    /// False if that server was in a later term. Then the leader may only have been deposed.
    pub is_loss: bool,
}

/// A server of another cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Stranger {
    /// Its id.
    pub server: u64,
    /// Its cluster.
    pub cluster: ClusterId,
}

fn is_false(flag: &bool) -> bool {
    !flag
}

/// What a server remembers apart from its log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Registry {
    format: u64,
    server: u64,
    /// The identity that the log has committed.
    pub(crate) cluster: Option<ClusterId>,
    /// That of the leader which this server follows, until its own log names one.
    #[serde(default)]
    pub(crate) invited_by: Option<ClusterId>,
    #[serde(default)]
    pub(crate) origin: Origin,
    /// False until this version has started on the directory.
    #[serde(default)]
    pub(crate) is_converted: bool,
    /// The voters that Raft begins with; none on a server that was started with `--join`.
    pub(crate) founders: Vec<u64>,
    /// An index of the log at which this directory was a member. It votes only if its log reaches that.
    pub(crate) joined: u64,
    /// The members as of the entry at `members_index`.
    pub(crate) members: BTreeSet<u64>,
    pub(crate) members_index: u64,
    /// What is known of each server.
    #[serde(default)]
    pub(crate) pasts: BTreeMap<u64, Past>,
    /// This server neither leads nor follows a leader whose log lacks one of these.
    #[serde(default)]
    pub(crate) missing: Vec<Missing>,
    /// It has met this server of an older cluster with the same founders.
    #[serde(default)]
    pub(crate) displaced_by: Option<Stranger>,
    /// `from_json` reads it by itself, since serde reads no numbers as keys of a flattened field.
    #[serde(flatten, skip_deserializing)]
    pub(crate) addresses: Addresses,
    /// Where each server was at the last time that this one had a leader.
    #[serde(default)]
    pub(crate) homes: BTreeMap<u64, Home>,
    /// The log has at least this many batches on the disk.
    #[serde(default)]
    batches: u64,
    /// `kvstore restore` has made this directory, and its cluster has had no other member.
    #[serde(default)]
    pub(crate) is_restored: bool,
    /// An older version has left data here, but no identity of a cluster.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) has_unnamed_data: bool,
    /// It was to found a cluster, and a peer has shown that there is one. Only a leader can let it in.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) must_join: bool,
    /// With one of the next three, no server starts on this directory.
    pub(crate) is_removed: bool,
    /// A peer has proved that the cluster has seen a later state of this server.
    #[serde(default, skip_serializing_if = "is_false")]
    pub(crate) is_out_of_date: bool,
    /// It is restored, and its peers file has led to this server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) restored_beside: Option<Stranger>,
    /// If peers must prove the clients' password: those that are from before this rule, and have not proved it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    without_password: Option<BTreeSet<u64>>,
    #[serde(flatten)]
    earlier: Earlier,
}

impl Registry {
    /// The registry of a directory that has none. `addresses` are those that an existing log names.
    #[must_use]
    pub fn new(server: u64, directory: DirectoryId, founders: Vec<u64>, addresses: Addresses) -> Self {
        Self {
            format: FORMATS[0].1,
            server,
            cluster: None,
            invited_by: None,
            origin: Origin::default(),
            is_converted: false,
            members: founders.iter().copied().collect(),
            founders,
            joined: 0,
            members_index: 0,
            pasts: BTreeMap::new(),
            missing: Vec::new(),
            displaced_by: None,
            addresses,
            homes: BTreeMap::new(),
            batches: 0,
            is_restored: false,
            has_unnamed_data: false,
            must_join: false,
            is_removed: false,
            is_out_of_date: false,
            restored_beside: None,
            without_password: None,
            earlier: Earlier::new(directory),
        }
    }

    /// The registry of the first server of a restored `cluster`, whose log begins at `index`.
    #[must_use]
    pub fn restored(server: u64, directory: DirectoryId, cluster: ClusterId, index: u64) -> Self {
        let origin = Origin { founders: vec![server], born_ms: None, is_meant: true };
        let registry = Self::new(server, directory, vec![server], Addresses::of_log(index, Book::new()));
        Self { cluster: Some(cluster), origin, is_converted: true, is_restored: true, ..registry }
    }

    /// Reads what [`to_json`](Self::to_json) wrote.
    ///
    /// # Errors
    /// In one line: why `text` is not the registry of `server`.
    pub fn from_json(server: u64, text: &str) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Format {
            format: u64,
        }
        let damaged = |error: serde_json::Error| {
            format!(
                "the file is damaged: {error}. If the other servers have their data, run 'kvstore admin replace \
                 {server}', and start the server on a new directory. If not, 'kvstore restore' makes a new cluster \
                 from this directory"
            )
        };
        // A later format may have other fields.
        let found = serde_json::from_str::<Format>(text).map_err(damaged)?.format;
        let [(_, oldest), .., (_, latest)] = FORMATS;
        if !(oldest..=latest).contains(&found) {
            return Err(format!("the directory has format {found}, and this version reads up to format {latest}"));
        }
        let addresses = serde_json::from_str(text).map_err(damaged)?;
        let registry = Self { addresses, ..serde_json::from_str(text).map_err(damaged)? };
        if registry.server != server {
            return Err(format!("these are the files of server {}, and this is server {server}", registry.server));
        }
        Ok(registry)
    }

    /// The registry as JSON text.
    #[must_use]
    pub fn to_json(&self) -> String {
        // Maps with numbers as keys, numbers and strings: none of these can fail.
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }

    /// Notes how many batches of the log are on the disk.
    pub(crate) fn set_batches(&mut self, batches: u64) {
        self.batches = self.batches.max(batches);
    }

    /// Checks that the log has everything that it had when this registry was stored. `batches` is the number of its batches.
    ///
    /// # Errors
    /// In one line: what is missing.
    pub fn check_log(&self, has_data: bool, batches: u64) -> Result<(), String> {
        match self.cluster {
            // A cluster gets its identity through the log.
            Some(cluster) if !has_data => {
                Err(format!("the log is gone, and this server had data of cluster {cluster}"))
            }
            _ if batches < self.batches => {
                Err(format!("the end of the log is missing: {batches} of {} batches are left", self.batches))
            }
            _ => Ok(()),
        }
    }

    /// The server that this registry belongs to.
    #[must_use]
    pub fn server(&self) -> u64 {
        self.server
    }

    /// The identity of its directory.
    #[must_use]
    pub fn directory(&self) -> DirectoryId {
        self.earlier.start.directory
    }

    /// The cluster that this server belongs to, once it knows one.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster.or(self.invited_by)
    }

    /// The level of the log, as far as this server has applied it.
    #[must_use]
    pub fn level(&self) -> Level {
        FORMATS.iter().find(|(_, format)| *format == self.format).map_or(Level::Commands, |(level, _)| *level)
    }

    /// Follows the level of the applied log. Returns whether it is higher than before.
    pub(crate) fn raise_level(&mut self, level: Level) -> bool {
        let higher = FORMATS.iter().find(|(of, format)| *of == level && *format > self.format);
        higher.inspect(|(_, format)| self.format = *format).is_some()
    }

    /// The voters that Raft begins with; none on a server that was started with `--join`.
    #[must_use]
    pub fn founders(&self) -> &[u64] {
        &self.founders
    }

    /// The members of the cluster, as far as this server has applied the log.
    #[must_use]
    pub fn members(&self) -> &BTreeSet<u64> {
        &self.members
    }

    /// Where servers listen for their peers.
    #[must_use]
    pub fn addresses(&self) -> &Addresses {
        &self.addresses
    }

    /// True if a peer has proved that the cluster has seen a later state of this server.
    #[must_use]
    pub fn is_out_of_date(&self) -> bool {
        self.is_out_of_date
    }

    /// Takes over the file `refused`, in which an older version has noted what `must_join` says.
    #[doc(hidden)]
    pub fn set_must_join(&mut self) {
        self.must_join = true;
    }

    #[doc(hidden)]
    pub fn earlier(&self) -> &Earlier {
        &self.earlier
    }

    /// Takes over the members from the log entry at `index`. Returns false if that entry is known.
    pub(crate) fn follow_members(&mut self, index: u64, now: BTreeSet<u64>) -> bool {
        if index <= self.members_index {
            return false;
        }
        for server in std::mem::take(&mut self.members).difference(&now) {
            self.without_password.iter_mut().for_each(|peers| _ = peers.remove(server));
            // The first entry names the founders. Other servers in this server's peers file were never members.
            if index > 1 {
                self.remember(*server, Past::removed_by(index));
            }
        }
        if index == 1 {
            self.founders = now.iter().copied().collect();
        }
        self.is_restored &= now.len() == 1;
        (self.members, self.members_index) = (now, index);
        true
    }

    /// The cluster works with the current addresses. Returns whether one of them is new.
    pub(crate) fn settle(&mut self, since_ms: u64) -> bool {
        let mut has_moved = false;
        for (server, address) in &self.addresses.current {
            if self.homes.get(server).is_none_or(|home| home.address != *address) {
                self.homes.insert(*server, Home { address: address.clone(), since_ms });
                has_moved = true;
            }
        }
        has_moved
    }

    /// Takes over `past` if it is later than what is known. Returns whether more has changed than its `held`.
    pub(crate) fn remember(&mut self, server: u64, past: Past) -> bool {
        let known = self.pasts.entry(server).or_default();
        let is_other = (past.joined, past.directory) != (known.joined, known.directory);
        let is_later = past > *known;
        if is_later {
            *known = past;
        }
        is_later && is_other
    }
}
