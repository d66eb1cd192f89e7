//! The settings of a simulated cluster of `raft-core`.

use std::time::Duration;

use raft_core::Config;
use serde::{Deserialize, Serialize};
use sim::subject::AppliedDigest;
use sim::{Choice, NodeId, NodeSet, Setup};

use super::ids::core_id;
use crate::kv::Map;

/// The most bytes of a snapshot in one message that are drawn for a cluster.
const LARGEST_CHUNK: u64 = 4096;

/// The settings of a cluster. Times are in milliseconds, as in the configuration file.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The range of election timeouts. The end is not included. An upgraded node of `raft-core` has a part of it.
    pub election_timeout_ms: (u64, u64),
    /// The heartbeat interval.
    pub heartbeat_ms: u64,
    /// The servers with PreVote. It may be some of them, as in the middle of an upgrade.
    pub pre_vote: NodeSet,
    /// The servers with CheckQuorum: as leaders they step down without a quorum, and as followers they ignore
    /// candidates while they hear from a leader.
    pub check_quorum: NodeSet,
    /// The clock drift that leases allow for. `None`: no reads by lease.
    pub lease_clock_drift_ppm: Option<u32>,
    /// The nodes with a higher priority to lead.
    pub preferred: NodeSet,
    /// Whether followers answer reads, with the read index that they ask their leader for.
    pub forward_reads: bool,
    /// The most entries in an append, and the most bytes of entries.
    pub append: (usize, u64),
    /// The most unacknowledged appends to a follower, and the most bytes of entries in them.
    pub in_flight: (usize, u64),
    /// The most bytes of uncommitted entries, beyond which a leader refuses proposals.
    pub max_uncommitted_bytes: u64,
    /// After how many entries a snapshot is taken, and how many entries stay in the log then. `None`: no snapshots.
    pub snapshots: Option<(u64, u64)>,
    /// The most bytes of a snapshot in one message, unacknowledged, and between two heartbeats.
    pub snapshot_bytes: (u64, u64, u64),
    /// Whether new voters join as learners and are promoted once they have caught up.
    pub promotes: bool,
    /// The number of keys that clients use.
    pub keys: u64,
    /// Whether clients also read without writing to the log.
    pub reads: bool,
    /// Whether clients have sessions. In these they retry requests without a reply, and also append and
    /// compare-and-set.
    #[serde(default)]
    pub sessions: bool,
}

impl Default for Settings {
    /// Election timeouts from 150 to 300 ms, no snapshots, reads through the log, and otherwise the defaults of
    /// `raft-core`.
    fn default() -> Self {
        let config = Config::new(raft_core::NodeId(1), Vec::new());
        Self {
            election_timeout_ms: (150, 300),
            heartbeat_ms: 50,
            pre_vote: everyone_or_nobody(config.pre_vote),
            check_quorum: everyone_or_nobody(config.check_quorum),
            lease_clock_drift_ppm: config.lease_clock_drift_ppm,
            preferred: NodeSet::default(),
            forward_reads: config.forward_reads,
            append: (config.max_entries_per_append, config.max_bytes_per_append),
            in_flight: (config.max_appends_in_flight, config.max_bytes_in_flight),
            max_uncommitted_bytes: config.max_uncommitted_bytes,
            snapshots: None,
            snapshot_bytes: (
                config.snapshot_chunk_bytes,
                config.snapshot_bytes_in_flight,
                config.snapshot_bytes_per_heartbeat,
            ),
            promotes: false,
            keys: 16,
            reads: false,
            sessions: false,
        }
    }
}

impl Settings {
    /// Draws settings that are valid together. The size limits vary: some runs send one entry at a time, some send
    /// everything at once, and others are in between.
    pub fn draw(choice: &mut Choice) -> Self {
        let shortest_ms = choice.within((60, 200));
        let pre_vote = draw_nodes(choice);
        let check_quorum = draw_nodes(choice);
        let may_lease = check_quorum == everyone_or_nobody(true);
        let chunk = *choice.pick(&[4, 16, 64, LARGEST_CHUNK]);
        Self {
            election_timeout_ms: (shortest_ms, shortest_ms + choice.within((shortest_ms / 4, 2 * shortest_ms))),
            // Mostly few heartbeats in an election timeout: they cost events in which nothing happens.
            heartbeat_ms: shortest_ms / *choice.pick(&[2, 2, 2, 2, 3, 3, 3, 6]),
            pre_vote,
            check_quorum,
            lease_clock_drift_ppm: (may_lease && choice.chance_ppm(900_000)).then_some(0),
            preferred: if choice.chance_ppm(750_000) {
                NodeSet::default()
            } else {
                NodeSet(choice.below(1 << sim::subject::MAX_NODES) as u8)
            },
            forward_reads: choice.chance_ppm(750_000),
            append: (*choice.pick(&[1, 2, 5, 64, 1024]), *choice.pick(&[1, 200, 1 << 20])),
            in_flight: (*choice.pick(&[1, 2, 8, 64]), *choice.pick(&[1, 500, 1 << 20])),
            max_uncommitted_bytes: *choice.pick(&[1, 300, 1 << 20, 1 << 20]),
            snapshots: draw_snapshots(choice),
            // A snapshot has some hundred bytes. Even with the smallest chunks, several must fit between two
            // heartbeats. The limits are no multiples of a chunk, so that chunks are cut differently when sent again.
            snapshot_bytes: (chunk, choice.within((chunk, 16 * chunk)), choice.within((16 * chunk, 64 * chunk))),
            promotes: choice.chance_ppm(500_000),
            keys: choice.within((1, 16)),
            reads: choice.chance_ppm(750_000),
            // Only some scenarios turn them on.
            sessions: false,
        }
    }

    /// Simpler versions of these settings, for shrinking. Each turns one feature off, or gives one group of settings
    /// its default value.
    pub(super) fn simpler(&self) -> Vec<Self> {
        let usual = Self::default();
        let simplest: [fn(&mut Self, &Self); 9] = [
            |settings, _| settings.pre_vote = everyone_or_nobody(false),
            // Leases need CheckQuorum.
            |settings, _| {
                settings.check_quorum = everyone_or_nobody(false);
                settings.lease_clock_drift_ppm = None;
            },
            |settings, _| settings.lease_clock_drift_ppm = None,
            |settings, usual| settings.preferred = usual.preferred,
            |settings, usual| settings.forward_reads = usual.forward_reads,
            |settings, usual| {
                (settings.append, settings.in_flight) = (usual.append, usual.in_flight);
                settings.max_uncommitted_bytes = usual.max_uncommitted_bytes;
            },
            |settings, usual| settings.snapshots = usual.snapshots,
            |settings, usual| settings.snapshot_bytes = usual.snapshot_bytes,
            |settings, usual| settings.promotes = usual.promotes,
        ];
        let changed = |change: &fn(&mut Self, &Self)| {
            let mut settings = self.clone();
            change(&mut settings, &usual);
            settings
        };
        simplest.iter().map(changed).collect()
    }

    /// These settings after an upgrade of `node`. It changes what servers need not agree on: sizes, and the features of
    /// elections and reads. CheckQuorum stays if there are leases, since these need it on every follower.
    pub(crate) fn upgraded(&self, node: NodeId, choice: &mut Choice) -> Self {
        let other = Self::draw(choice);
        let mut toggled = |nodes: NodeSet| if choice.chance_ppm(500_000) { flipped(nodes, node) } else { nodes };
        let pre_vote = toggled(self.pre_vote);
        let preferred = toggled(self.preferred);
        let check_quorum = toggled(self.check_quorum);
        Self {
            pre_vote,
            preferred,
            check_quorum: if self.lease_clock_drift_ppm.is_some() { self.check_quorum } else { check_quorum },
            forward_reads: other.forward_reads,
            append: other.append,
            in_flight: other.in_flight,
            max_uncommitted_bytes: other.max_uncommitted_bytes,
            ..self.clone()
        }
    }

    /// The longest time that `node` stays leader without hearing from a quorum, in ns. That is the longest election
    /// timeout, and a heartbeat more, since it checks once per heartbeat. `None` without CheckQuorum.
    pub(crate) fn check_quorum_timeout_ns(&self, node: NodeId) -> Option<u64> {
        let checks = self.check_quorum.contains(node);
        checks.then_some((self.election_timeout_ms.1 + self.heartbeat_ms) * 1_000_000)
    }

    /// The largest size of a snapshot with this many keys and clients, in bytes.
    #[must_use]
    pub fn largest_snapshot(keys: u64, clients: u64) -> u64 {
        super::snapshot::encode(&Map::default(), AppliedDigest::default(), 0, false, &mut Vec::new()).size()
            + keys * Map::RECORD as u64
            + clients * Map::SESSION as u64
    }

    /// Only large chunks can carry a snapshot with [padding](super::snapshot::PADDING) in a few round trips. Larger
    /// ones may be those of one upgraded node.
    pub(super) fn may_pad_snapshots(&self) -> bool {
        self.snapshot_bytes.0 == LARGEST_CHUNK
    }

    /// The chance of obstacles for a follower, in a million. They matter most if large snapshots are frequent.
    pub(super) fn obstacles_ppm(&self) -> u32 {
        if self.may_pad_snapshots() && self.snapshots.is_some_and(|(every, trailing)| every.max(trailing) <= 10) {
            750_000
        } else {
            30_000
        }
    }

    /// After how many entries `node` takes a snapshot. `None`: never.
    pub(crate) fn snapshot_every(&self, node: NodeId) -> Option<u64> {
        self.snapshots.map(|(every, _)| every + difference(node))
    }

    /// The core's configuration for one node.
    pub(crate) fn config(&self, setup: &Setup<'_, Self>) -> Config {
        let timeout = Duration::from_millis;
        let is_initial = setup.members.contains(setup.node);
        let voters: Vec<_> =
            NodeId::all(setup.nodes).filter(|node| setup.members.contains(*node)).map(core_id).collect();
        // No node gets slower than these settings, or sends more at once.
        let own = difference(setup.node);
        let (chunk, in_flight, per_heartbeat) = self.snapshot_bytes;
        Config {
            election_timeout: timeout(self.election_timeout_ms.0)..timeout(self.election_timeout_ms.1),
            heartbeat_interval: timeout(self.heartbeat_ms.saturating_sub(own).max(self.heartbeat_ms.min(1))),
            pre_vote: self.pre_vote.contains(setup.node),
            check_quorum: self.check_quorum.contains(setup.node),
            lease_clock_drift_ppm: self.lease_clock_drift_ppm,
            priority: u32::from(self.preferred.contains(setup.node)),
            forward_reads: self.forward_reads && own != 1,
            max_entries_per_append: self.append.0 - self.append.0 / 4 * own as usize,
            max_bytes_per_append: self.append.1,
            max_appends_in_flight: self.in_flight.0.saturating_add(own as usize),
            max_bytes_in_flight: self.in_flight.1,
            max_uncommitted_bytes: self.max_uncommitted_bytes,
            trailing_entries: self.snapshots.map_or(0, |(_, trailing)| trailing.saturating_add(own)),
            snapshot_chunk_bytes: chunk.saturating_add(own),
            snapshot_bytes_in_flight: in_flight.saturating_add(own),
            snapshot_bytes_per_heartbeat: per_heartbeat.saturating_add(own),
            ..Config::new(core_id(setup.node), if is_initial { voters } else { Vec::new() })
        }
    }
}

/// By how much the settings of `node` differ from those of the cluster: 0, or in some runs up to 2.
fn difference(node: NodeId) -> u64 {
    sim::knob("likeness of settings", 0, u64::from(node.0 % 3))
}

/// All nodes that a cluster can have, or none.
fn everyone_or_nobody(is_on: bool) -> NodeSet {
    if is_on { NodeSet::all(sim::subject::MAX_NODES as u8) } else { NodeSet::default() }
}

/// Draws all nodes half of the time, none in three of eight cases, and otherwise some.
fn draw_nodes(choice: &mut Choice) -> NodeSet {
    match choice.below(8) {
        0..=2 => everyone_or_nobody(false),
        3 => NodeSet(choice.below(1 << sim::subject::MAX_NODES) as u8),
        _ => everyone_or_nobody(true),
    }
}

/// Adds `node` to the set, or removes it if it is there.
fn flipped(nodes: NodeSet, node: NodeId) -> NodeSet {
    if nodes.contains(node) { nodes.without(node) } else { nodes.with(node) }
}

/// Draws how often snapshots are taken: never, after every entry, or less often.
fn draw_snapshots(choice: &mut Choice) -> Option<(u64, u64)> {
    let every = *choice.pick(&[0, 1, 2, 5, 20, 60]);
    let trailing = *choice.pick(&[0, 0, 1, 10, 50]);
    (every > 0).then_some((every, trailing))
}
