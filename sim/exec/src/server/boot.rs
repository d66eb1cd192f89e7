//! What differs between machines, and between their boots. Servers often seed their timeouts with the clock and their
//! process id.

use sim::{Choice, NodeId};

use crate::cluster::Description;

/// What a monotonic clock shows at least when its machine starts, and how much more it may show.
const UPTIME_NS: (u64, u64) = (100_000_000_000, 60_000_000_000);
/// Processes start up to so much later than their machine, and at most this part of a timeout.
const LONGEST_DELAY_NS: u64 = 10_000_000;
const PARTS_OF_TIMEOUT: u64 = 16;
/// Each id that is skipped costs a real process.
const MAX_SKIPPED_IDS: u64 = 64;

#[derive(Clone, Copy)]
pub(super) struct Boot {
    /// What the monotonic clock shows when the processes start.
    pub(super) uptime_ns: u64,
    /// That is so much later than the power has come on.
    pub(super) delay_ns: u64,
    /// The number of process ids before that of the first process. Two machines never have the same.
    pub(super) skipped_ids: u32,
}

impl Boot {
    /// The placeholder of a machine that has not booted yet.
    pub(super) const UNSTARTED: Self = Self { uptime_ns: UPTIME_NS.0, delay_ns: 0, skipped_ids: 0 };

    pub(super) fn draw(cluster: &Description, node: NodeId, choice: &mut Choice) -> Self {
        let machines = u64::from(cluster.machines());
        Self {
            uptime_ns: UPTIME_NS.0 + choice.below(UPTIME_NS.1),
            delay_ns: choice.within((0, LONGEST_DELAY_NS.min(cluster.timeout.0 / PARTS_OF_TIMEOUT))),
            skipped_ids: (choice.below(MAX_SKIPPED_IDS.div_ceil(machines)) * machines) as u32 + u32::from(node.0),
        }
    }

    /// What the monotonic clock would have shown when the power came on.
    pub(super) fn origin_ns(&self) -> u64 {
        self.uptime_ns - self.delay_ns
    }
}
