//! What registries have up to format 5: the runs of each server, by which those versions know a copy.
//!
//! This version counts no runs. It keeps the last ones of its own directory as they are, since older peers ask for them
//! during an upgrade, and since an older program can open the directory until the log has the new level.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{DirectoryId, Past, Registry, RunId};

/// The latest start of an older program on a directory.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Start {
    pub directory: DirectoryId,
    pub number: u64,
    pub run: RunId,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Peer {
    directory: DirectoryId,
    joined: u64,
    has_data: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[doc(hidden)]
pub struct Earlier {
    pub start: Start,
    pub earlier_runs: Vec<RunId>,
    #[serde(default)]
    pub last_counts: BTreeMap<RunId, u64>,
    /// Both are empty once they are converted. Their keys are ids: serde reads no numbers as keys here.
    peers: BTreeMap<String, Peer>,
    removed: BTreeMap<String, Option<DirectoryId>>,
}

impl Earlier {
    pub(super) fn new(directory: DirectoryId) -> Self {
        let (earlier_runs, last_counts, peers, removed) = Default::default();
        let start = Start { directory, number: 1, run: RunId(directory.0) };
        Self { start, earlier_runs, last_counts, peers, removed }
    }
}

impl Registry {
    /// Converts what an older program has known of the other servers.
    pub(crate) fn convert_peers(&mut self) {
        for (server, peer) in std::mem::take(&mut self.earlier.peers) {
            let past = Past { joined: peer.joined, directory: Some(peer.directory), held: None };
            self.pasts.extend(server.parse().ok().filter(|_| peer.has_data).map(|server| (server, past)));
        }
        for server in std::mem::take(&mut self.earlier.removed).into_keys().filter_map(|id| id.parse().ok()) {
            self.pasts.entry(server).or_insert(Past::removed_by(self.members_index));
        }
    }
}
