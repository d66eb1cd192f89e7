//! The parameters of the workload. They must equal those of `bench_plan` in `scenarios/src/catalogue/bench.rs`.

use std::ops::Range;
use std::time::Duration;

use rand::RngExt;

/// The size of the cluster. Nodes have the indexes `0..NODES`.
pub const NODES: usize = 5;
/// The virtual time that one seed runs for.
pub const DURATION: Duration = Duration::from_secs(60);
/// The time that a message takes, drawn uniformly.
pub const LATENCY: Range<Duration> = Duration::from_millis(1)..Duration::from_millis(10);
/// The probability that a message is lost.
pub const LOSS: f64 = 0.01;
/// The time between two ticks of a node. The `raft` crate counts its timeouts in ticks.
pub const TICK: Duration = Duration::from_millis(10);
/// The time between two heartbeats.
pub const HEARTBEAT_TICKS: usize = 2;
/// The election timeout, drawn uniformly.
pub const ELECTION_TICKS: Range<usize> = 10..20;
/// The time between two commands of the client. It sends nothing while there is no leader.
pub const COMMAND_INTERVAL: Duration = Duration::from_millis(5);
/// The time before the first partition, and between the starts of two partitions.
pub const PARTITION_INTERVAL: Duration = Duration::from_secs(2);
/// The time that a partition lasts.
pub const PARTITION_DURATION: Duration = Duration::from_millis(500);

/// A split of the cluster into two sides. The default has all nodes on one side.
#[derive(Clone, Copy, Default)]
pub struct Partition {
    /// One bit for each node.
    sides: u32,
}

impl Partition {
    /// Draws a partition with at least one node on each side.
    pub fn draw(rng: &mut impl RngExt) -> Self {
        Self { sides: rng.random_range(1..(1 << NODES) - 1) }
    }

    /// Whether the nodes `a` and `b` are on different sides.
    pub fn separates(self, a: usize, b: usize) -> bool {
        (self.sides >> a) & 1 != (self.sides >> b) & 1
    }

    /// The pairs of nodes that are on different sides, each pair once.
    pub fn cut_links(self) -> impl Iterator<Item = (usize, usize)> {
        (0..NODES).flat_map(|a| (0..a).map(move |b| (a, b))).filter(move |&(a, b)| self.separates(a, b))
    }
}

/// Draws the time of a node's first tick, so that the nodes do not tick together.
pub fn first_tick(rng: &mut impl RngExt) -> Duration {
    rng.random_range(Duration::ZERO..TICK)
}

/// The index of the node with this id. The ids of the `raft` crate start at 1.
pub fn index_of(id: u64) -> usize {
    id as usize - 1
}
