//! The settings of the crate and of the adapter.

use raft::{Config, ReadOnlyOption};
use serde::{Deserialize, Serialize};

/// What an operator sets.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The time between two ticks.
    pub tick_ms: u64,
    /// The range of election timeouts, in ticks. The end is not included.
    pub election_ticks: (usize, usize),
    /// The time between two heartbeats, in ticks.
    pub heartbeat_ticks: usize,
    /// Whether nodes ask for pre-votes before they campaign.
    pub pre_vote: bool,
    /// Whether leaders step down without a quorum, and followers ignore candidates while they hear from a leader.
    pub check_quorum: bool,
    /// Whether reads trust the leader's lease, which needs `check_quorum`.
    pub lease_reads: bool,
    /// The most bytes of entries in an append. 0 allows one entry.
    pub max_size_per_msg: u64,
    /// The most unacknowledged appends to a follower.
    pub max_inflight_msgs: usize,
    /// The most bytes of committed entries in one `Ready`.
    pub max_committed_size_per_ready: u64,
    /// Whether appends that wait to be sent are combined.
    pub batch_append: bool,
    /// Whether a leader sends no message only to announce a new commit index.
    pub skip_bcast_commit: bool,
    /// In how many steps in a million the adapter does not take what the crate has ready. A later step takes it.
    pub drains_late_ppm: u32,
    /// After how many entries a snapshot is taken, and how many entries stay in the log then. `None`: no snapshots.
    pub snapshots: Option<(u64, u64)>,
    /// The number of keys that clients use.
    pub keys: u64,
    /// Whether clients also read without writing to the log.
    pub reads: bool,
}

impl Settings {
    /// The crate's configuration for a node. `applied` is the last index that it has applied.
    pub(super) fn config(&self, id: u64, applied: u64) -> Config {
        Config {
            id,
            applied,
            election_tick: self.election_ticks.0,
            min_election_tick: self.election_ticks.0,
            max_election_tick: self.election_ticks.1,
            heartbeat_tick: self.heartbeat_ticks,
            pre_vote: self.pre_vote,
            check_quorum: self.check_quorum,
            read_only_option: match self.lease_reads && self.check_quorum {
                true => ReadOnlyOption::LeaseBased,
                false => ReadOnlyOption::Safe,
            },
            max_size_per_msg: self.max_size_per_msg,
            max_inflight_msgs: self.max_inflight_msgs,
            max_committed_size_per_ready: self.max_committed_size_per_ready,
            batch_append: self.batch_append,
            skip_bcast_commit: self.skip_bcast_commit,
            ..Config::default()
        }
    }
}
