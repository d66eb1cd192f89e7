//! The features and limits of the core that a run draws.

use std::time::Duration;

use raft_core::Config;
use serde::{Deserialize, Serialize};
use sim::subject::MAX_NODES;
use sim::{Choice, NodeId};

use crate::Application;
use crate::members::core_id;

/// What a run has drawn for [`Application::config`]. Plans and tapes hold it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Settings {
    pre_vote: bool,
    check_quorum: bool,
    leases: bool,
    forward_reads: bool,
    max_entries_per_append: usize,
    max_uncommitted_bytes: u64,
    trailing_entries: u64,
    /// The largest snapshot is sent in so many chunks.
    chunks: u64,
    /// Operators add voters as learners, which are promoted once they have caught up.
    pub(crate) promotes: bool,
}

/// The features of [`Config::new`].
impl Default for Settings {
    fn default() -> Self {
        Self {
            pre_vote: true,
            check_quorum: true,
            leases: false,
            forward_reads: true,
            max_entries_per_append: 1024,
            max_uncommitted_bytes: 64 << 20,
            trailing_entries: 0,
            chunks: 1,
            promotes: false,
        }
    }
}

impl Settings {
    /// Limits are often small, so that a short run gives the driver every kind of effect.
    pub(crate) fn draw(choice: &mut Choice) -> Self {
        let check_quorum = choice.chance_ppm(750_000);
        Self {
            pre_vote: choice.chance_ppm(750_000),
            check_quorum,
            leases: check_quorum && choice.chance_ppm(333_333),
            forward_reads: choice.chance_ppm(850_000),
            max_entries_per_append: *choice.pick(&[1, 4, 1024, 1024]),
            max_uncommitted_bytes: if choice.chance_ppm(200_000) { 300 } else { 64 << 20 },
            trailing_entries: *choice.pick(&[0, 0, 2, 20]),
            chunks: *choice.pick(&[1, 32, 100]),
            promotes: choice.chance_ppm(500_000),
        }
    }

    fn drawn(&self, node: NodeId, snapshot_bytes: u64) -> Config {
        Config {
            pre_vote: self.pre_vote,
            check_quorum: self.check_quorum,
            lease_clock_drift_ppm: self.leases.then_some(200_000),
            forward_reads: self.forward_reads,
            max_entries_per_append: self.max_entries_per_append,
            max_uncommitted_bytes: self.max_uncommitted_bytes,
            trailing_entries: self.trailing_entries,
            snapshot_chunk_bytes: snapshot_bytes.div_ceil(self.chunks.max(1)).max(1),
            ..Config::joining(core_id(node))
        }
    }

    /// The configuration of `node`, without the first members.
    pub(crate) fn config<A: Application>(&self, node: NodeId) -> Config {
        A::config(self.drawn(node, A::SNAPSHOT_BYTES))
    }

    /// Those of all nodes that a cluster can have.
    pub(crate) fn configs<A: Application>(&self) -> impl Iterator<Item = Config> {
        NodeId::all(MAX_NODES as u8).map(|node| self.config::<A>(node))
    }

    /// Takes back what was drawn, if it breaks the rule for leases together with the fields that `A` sets.
    pub(crate) fn fitted<A: Application>(self) -> Self {
        match keeps_rule_for_leases(&self.configs::<A>().collect::<Vec<_>>()) {
            true => self,
            false => Self { leases: false, check_quorum: true, ..self },
        }
    }
}

/// [`Config`] states the rule.
fn keeps_rule_for_leases(configs: &[Config]) -> bool {
    configs.iter().filter(|config| config.lease_clock_drift_ppm.is_some()).all(|holder| {
        configs.iter().all(|other| other.check_quorum && other.election_timeout.start >= holder.election_timeout.start)
    })
}

pub(crate) fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// The shortest and the longest election timeout.
pub(crate) fn timeouts_ns(config: &Config) -> (u64, u64) {
    (nanos(config.election_timeout.start), nanos(config.election_timeout.end))
}
