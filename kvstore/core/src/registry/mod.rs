//! What a server remembers apart from its log: its cluster, its data directory, and the other servers.
//!
//! A server needs this before it can hear a leader, so it cannot come from the log. The real server keeps it in the file
//! `server.json` of its data directory, and exchanges an [`Identity`] with each peer that it connects to.
//!
//! Every data directory has a random number, and counts how often a server was started on it. Each server remembers both for
//! every peer. That is how it notices a peer that runs on another directory, on an empty one, or on a copy.

mod identity;
mod judging;
mod outdated;
mod password;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::Level;
use crate::limits::Limit;

pub use identity::{ClusterId, DirectoryId, Identity, Lineage, MAX_RUNS, Objection, RunId, Start};

const REMEMBERED_RUNS: Limit = Limit::new("limit_of_runs", MAX_RUNS as u64, 2);
/// The formats of the data directory, one for each level of its log. Directories of format 1 have no registry. An older
/// version must not open a later format: it would skip entries.
const FORMATS: [(Level, u64); 4] =
    [(Level::Commands, 2), (Level::Transactions, 3), (Level::Scripts, 4), (Level::AbsoluteDeadlines, 5)];

/// What a server knows of a peer's past.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Past {
    #[serde(flatten)]
    start: Start,
    #[serde(default)]
    earlier_runs: Vec<RunId>,
    #[serde(default)]
    last_counts: BTreeMap<RunId, u64>,
    joined: u64,
    has_data: bool,
}

impl Past {
    fn lineage(&self) -> Lineage {
        let Self { start, earlier_runs, last_counts, .. } = self;
        Lineage { start: *start, earlier_runs: earlier_runs.clone(), last_counts: last_counts.clone() }
    }
}

/// The addresses that the log has named, as of the last time that the registry took them over.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
struct FromLog {
    /// Entries up to this index are taken over already, and are skipped when the log is replayed.
    index: u64,
    addresses: BTreeMap<u64, String>,
}

/// What a server remembers apart from its log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Registry {
    format: u64,
    server: u64,
    cluster: Option<ClusterId>,
    start: Start,
    earlier_runs: Vec<RunId>,
    /// The counts that the earlier runs had reached at their ends.
    #[serde(default)]
    last_counts: BTreeMap<RunId, u64>,
    /// The voters of the cluster when this server started for the first time; none if it was added later.
    founders: Vec<u64>,
    /// The index of the log entry that added this server; 0 for a founder.
    joined: u64,
    /// Whether this server was removed from the cluster.
    is_removed: bool,
    /// The addresses in the peers file at the last start.
    peers_file: BTreeMap<u64, String>,
    /// Where each server listens for its peers.
    addresses: BTreeMap<u64, String>,
    from_log: FromLog,
    /// The members as of the entry at `members_index`.
    members: BTreeSet<u64>,
    members_index: u64,
    /// What is known of each peer.
    peers: BTreeMap<u64, Past>,
    /// Former members, with their data directories.
    removed: BTreeMap<u64, Option<DirectoryId>>,
    /// The log has at least this many batches on the disk.
    #[serde(default)]
    batches: u64,
    /// `kvstore restore` has made this directory, and its cluster is not in use yet: it has had no other member, and this server
    /// has not run for long.
    #[serde(default)]
    is_restored: bool,
    /// The latest run, with its count, in which this server has worked with a leader. Later runs may have only looked
    /// for one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    last_work: Option<Start>,
    /// A peer has proved that the cluster has seen a later state of this server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_out_of_date: bool,
    /// If peers must prove the clients' password: those that are from before this rule, and have not proved it yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    without_password: Option<BTreeSet<u64>>,
}

impl Registry {
    /// The registry of a directory that has none. `founders` are the voters that the cluster begins with, `in_log` the
    /// addresses that an existing log names up to its last entry at `last_index`.
    #[must_use]
    pub fn new(
        server: u64,
        directory: DirectoryId,
        founders: Vec<u64>,
        last_index: u64,
        in_log: &BTreeMap<u64, String>,
    ) -> Self {
        Self {
            format: FORMATS[0].1,
            server,
            cluster: None,
            start: Start { directory, number: 0, run: RunId(0) },
            earlier_runs: Vec::new(),
            last_counts: BTreeMap::new(),
            members: founders.iter().copied().collect(),
            members_index: 0,
            founders,
            joined: 0,
            is_removed: false,
            peers_file: BTreeMap::new(),
            addresses: in_log.clone(),
            from_log: FromLog { index: last_index, addresses: in_log.clone() },
            peers: BTreeMap::new(),
            removed: BTreeMap::new(),
            batches: 0,
            is_restored: false,
            last_work: None,
            is_out_of_date: false,
            without_password: None,
        }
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
                "the file is damaged: {error}. If the other servers have their data, empty the directory and run 'kvstore admin replace \
                 {server}'. If not, 'kvstore restore' makes a new cluster from this directory"
            )
        };
        let registry = serde_json::from_str::<Self>(text);
        let found = match &registry {
            // serde would also take an array for a struct.
            Ok(registry) if text.starts_with('{') => registry.format,
            // A later format may have other fields.
            _ => serde_json::from_str::<Format>(text).map_err(damaged)?.format,
        };
        let [(_, oldest), .., (_, latest)] = FORMATS;
        if !(oldest..=latest).contains(&found) {
            return Err(format!("the directory has format {found}, and this version reads up to format {latest}"));
        }
        let registry = registry.map_err(damaged)?;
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

    /// Begins a run. An address in the peers file replaces the remembered one if it differs from the file's address at the
    /// last start; otherwise the file may be older than what is remembered.
    pub fn begin(&mut self, run: RunId, peers_file: BTreeMap<u64, String>) {
        if self.start.number > 0 {
            // Without a record, any run may have worked.
            self.last_work.get_or_insert(self.start);
            self.earlier_runs.push(self.start.run);
            self.last_counts.insert(self.start.run, self.start.number);
        }
        while REMEMBERED_RUNS.is_exceeded_by(self.earlier_runs.len() as u64) {
            self.last_counts.remove(&self.earlier_runs.remove(0));
        }
        self.start.number += 1;
        self.start.run = run;
        for (server, address) in &peers_file {
            if self.peers_file.get(server) != Some(address) || !self.addresses.contains_key(server) {
                self.addresses.insert(*server, address.clone());
            }
        }
        self.peers_file = peers_file;
    }

    /// Raises the start counter while the server runs. A copy of the directory then has a lower counter than the original, even
    /// if the original was not started again.
    pub fn renew(&mut self) {
        self.start.number += 1;
        self.is_restored = false;
    }

    /// Notes how many batches of the log are on the disk.
    pub fn set_batches(&mut self, batches: u64) {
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

    /// Notes that `kvstore restore` has made this directory.
    pub fn set_restored(&mut self) {
        self.is_restored = true;
    }

    /// True on a directory that `kvstore restore` has made, until its cluster is in use.
    #[must_use]
    pub fn is_restored(&self) -> bool {
        self.is_restored
    }

    /// The server that this registry belongs to.
    #[must_use]
    pub fn server(&self) -> u64 {
        self.server
    }

    /// The cluster's identity, once it has one.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// Takes over the identity that the log has committed. Returns whether it is new here.
    pub fn set_cluster(&mut self, cluster: ClusterId) -> bool {
        self.cluster.replace(cluster) != Some(cluster)
    }

    /// The level of the log, as far as this server has applied it.
    #[must_use]
    pub fn level(&self) -> Level {
        FORMATS.iter().find(|(_, format)| *format == self.format).map_or(Level::Commands, |(level, _)| *level)
    }

    /// Follows the level of the applied log. Returns whether it is higher than before.
    pub fn raise_level(&mut self, level: Level) -> bool {
        let higher = FORMATS.iter().find(|(of, format)| *of == level && *format > self.format);
        higher.inspect(|(_, format)| self.format = *format).is_some()
    }

    /// The latest start of this server.
    #[must_use]
    pub fn start(&self) -> Start {
        self.start
    }

    /// The runs of this server on its directory.
    #[must_use]
    pub fn lineage(&self) -> Lineage {
        let Self { start, earlier_runs, last_counts, .. } = self;
        Lineage { start: *start, earlier_runs: earlier_runs.clone(), last_counts: last_counts.clone() }
    }

    /// The runs of each peer that has data.
    #[must_use]
    pub fn lineages(&self) -> BTreeMap<u64, Lineage> {
        let with_data = self.peers.iter().filter(|(_, past)| past.has_data);
        with_data.map(|(peer, past)| (*peer, past.lineage())).collect()
    }

    /// The voters that the cluster began with; none on a server that was added later.
    #[must_use]
    pub fn founders(&self) -> &[u64] {
        &self.founders
    }

    /// Replaces the founders, on a server without data: an earlier start may have been a mistake.
    pub fn set_founders(&mut self, founders: Vec<u64>) {
        self.members = founders.iter().copied().collect();
        self.founders = founders;
    }

    /// The members of the cluster, as far as this server has applied the log.
    #[must_use]
    pub fn members(&self) -> &BTreeSet<u64> {
        &self.members
    }

    /// The index of the log entry that added this server; 0 for a founder.
    #[must_use]
    pub fn joined(&self) -> u64 {
        self.joined
    }

    /// The addresses that log entries have named up to an index, and that index. A peer that is behind takes them over.
    #[must_use]
    pub fn log_addresses(&self) -> (u64, &BTreeMap<u64, String>) {
        (self.from_log.index, &self.from_log.addresses)
    }

    /// The addresses in the peers file at the last start.
    #[must_use]
    pub fn peers_file(&self) -> &BTreeMap<u64, String> {
        &self.peers_file
    }

    /// Where each server listens for its peers.
    #[must_use]
    pub fn addresses(&self) -> &BTreeMap<u64, String> {
        &self.addresses
    }

    /// Takes over addresses of servers that have none here yet. Returns whether there were any.
    pub fn learn_addresses(&mut self, addresses: &BTreeMap<u64, String>) -> bool {
        let before = self.addresses.len();
        for (server, address) in addresses {
            self.addresses.entry(*server).or_insert_with(|| address.clone());
        }
        self.addresses.len() > before
    }

    /// Whether this server was removed from the cluster.
    #[must_use]
    pub fn is_removed(&self) -> bool {
        self.is_removed
    }

    /// Notes that this server was removed from the cluster, or waits to be added again.
    pub fn set_removed(&mut self, is_removed: bool) {
        self.is_removed = is_removed;
    }

    /// Takes over an address from the log entry at `index`. Returns `false` for an entry that this registry has seen before:
    /// each start of a server replays its log.
    pub fn introduce(&mut self, index: u64, server: u64, address: &str) -> bool {
        if index <= self.from_log.index {
            return false;
        }
        self.from_log.index = index;
        self.from_log.addresses.insert(server, address.to_owned());
        self.addresses.insert(server, address.to_owned());
        true
    }

    /// Takes over all addresses that the log names up to `index`. They come from a snapshot, or from a peer that has applied more
    /// of the log. Returns `false` if this registry knows the log up to `index` already.
    pub fn introduce_all(&mut self, index: u64, addresses: BTreeMap<u64, String>) -> bool {
        if index <= self.from_log.index {
            return false;
        }
        for (server, address) in &addresses {
            if self.from_log.addresses.get(server) != Some(address) {
                self.addresses.insert(*server, address.clone());
            }
        }
        self.from_log = FromLog { index, addresses };
        true
    }

    /// Takes over the members from the log entry at `index`. Returns `false` for an entry that this registry has seen before.
    ///
    /// What is known of former members is forgotten, except for their data directories: a removed server may come back under
    /// the same id on an empty directory, and not on its old one.
    pub fn follow_members(&mut self, index: u64, now: BTreeSet<u64>) -> bool {
        if index <= self.members_index {
            return false;
        }
        // The first entry of a log names the members that the cluster begins with. Other servers in this server's peers file were
        // never members.
        let begins = index == 1;
        for server in self.members.difference(&now) {
            self.without_password.iter_mut().for_each(|peers| _ = peers.remove(server));
            let directory = self.peers.remove(server).map(|past| past.start.directory);
            if !begins {
                self.removed.insert(*server, directory);
            }
        }
        if begins {
            self.founders = now.iter().copied().collect();
        }
        for server in &now {
            self.removed.remove(server);
        }
        if now.contains(&self.server) && !self.members.contains(&self.server) {
            self.joined = index;
        }
        self.is_restored &= now.len() == 1;
        (self.members, self.members_index) = (now, index);
        true
    }

    /// Remembers what a peer has told of itself. Returns whether it is new here.
    pub fn remember(&mut self, peer: u64, identity: &Identity) -> bool {
        let Lineage { start, earlier_runs, last_counts } = identity.lineage.clone();
        let known = self.peers.get(&peer).filter(|known| known.start.run == start.run);
        if known.is_some_and(|known| known.start.number > start.number || known.has_data && !identity.has_data) {
            // This greeting was overtaken by a later one.
            return false;
        }
        let Identity { joined, has_data, .. } = *identity;
        let past = Past { start, earlier_runs, last_counts, joined, has_data };
        self.peers.insert(peer, past.clone()) != Some(past)
    }
}
