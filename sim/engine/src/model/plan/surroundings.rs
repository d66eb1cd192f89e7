//! The network, the disks and the clients of a run.

use serde::{Deserialize, Serialize};

use super::LinkLatency;

/// How the network behaves during the whole run. `ppm` fields are shares of all messages, in parts per million.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Network {
    /// The shortest and the longest latency of a message. All times in between are equally likely.
    pub latency_ns: (u64, u64),
    /// Share of messages that are lost.
    pub loss_ppm: u32,
    /// Share of messages that arrive twice.
    pub duplication_ppm: u32,
    /// Share of messages that are delayed, so that later ones overtake them.
    pub reordering_ppm: u32,
    /// The longest such delay.
    pub reordering_ns: u64,
    /// Share of messages between nodes that arrive once more, long after they first arrived. The network never doubles
    /// clients' requests. Instead, this share of the requests that [take effect
    /// once](crate::Subject::takes_effect_once) arrives late.
    #[serde(default)]
    pub stale_ppm: u32,
    /// The longest time after which such a message arrives.
    #[serde(default)]
    pub stale_ns: u64,
    /// A lower limit for `duplication_ppm`, `reordering_ppm` and `stale_ppm` that applies to the first messages of each
    /// type on each link. A share of 0 stays 0. Votes and snapshots are few, and would hardly ever be affected
    /// otherwise.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub first_ppm: u32,
    /// True if the messages from one node to another arrive in the order in which they were sent, as on a TCP
    /// connection. A message that is lost or cut off leaves a gap, as when a connection breaks and is opened again.
    /// Messages that are under way to a node when it crashes never arrive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_order: bool,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

impl Network {
    /// The middle of the range of latencies.
    pub(crate) fn median_ns(self) -> u64 {
        self.latency_ns.0.midpoint(self.latency_ns.1)
    }

    /// True if no message arrives twice, late or stale: it arrives once or never.
    pub(crate) fn is_plain(&self) -> bool {
        self.duplication_ppm == 0 && self.reordering_ppm == 0 && self.stale_ppm == 0
    }

    /// The network as it treats the first messages of a type on a link.
    pub(crate) fn at_first(self) -> Self {
        let more = |ppm: u32| if ppm > 0 { ppm.max(self.first_ppm) } else { 0 };
        Self {
            duplication_ppm: more(self.duplication_ppm),
            reordering_ppm: more(self.reordering_ppm),
            stale_ppm: more(self.stale_ppm),
            ..self
        }
    }

    /// The same latencies without loss, duplication, delay and stale messages.
    #[doc(hidden)]
    pub fn calm(self) -> Self {
        Self { loss_ppm: 0, duplication_ppm: 0, reordering_ppm: 0, stale_ppm: 0, ..self }
    }
}

/// How the disks behave during the whole run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiskPlan {
    /// The shortest and the longest time that a write takes. All times in between are equally likely. With `(0, 0)`, a
    /// write is durable at once.
    pub write_ns: (u64, u64),
    /// True if a crash may lose unfinished writes. Otherwise they complete all the same.
    pub loses: bool,
    /// True if a part of an unfinished write may remain after an I/O error, or after a crash that loses writes.
    pub tears: bool,
    /// True if a write completes after its own time, even if writes that were started earlier are not finished. Only
    /// for subjects that [allow it](crate::Options::writes_may_overtake).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overtakes: bool,
}

/// The clients of a run, and how often they send requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Clients {
    /// Clients on the network. Each waits for the answer to its request before it sends the next one.
    Closed {
        /// The number of clients.
        count: u16,
        /// The shortest and the longest time from an answer to the client's next request.
        think_ns: (u64, u64),
        /// How long a client waits for an answer before it gives the request up. It then does not know whether the
        /// command took effect.
        timeout_ns: u64,
    },
    /// One client on the network that sends requests at a fixed rate, without waiting for answers. It asks the leader
    /// that it was last told of. Where it was told of none, or has had no answer for `timeout_ns`, it asks any node.
    Stream {
        /// The time from one request to the next.
        every_ns: u64,
        /// How long the client goes on asking the same leader without an answer.
        timeout_ns: u64,
    },
    /// Commands given to the leader's process at a fixed rate, with no network in between.
    Open {
        /// The time from one command to the next.
        every_ns: u64,
    },
}

/// Something that goes wrong during the whole run, and can be switched off. The public `Part` explains each.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Background {
    Loss,
    Duplication,
    Reordering,
    StaleReplay,
    UnevenLatency,
    DiskLatency,
    LostWrites,
    TornWrites,
    ClockDrift,
}

impl Background {
    /// All variants except `DiskLatency`, which is no fault, in the order in which shrinking removes them.
    pub const FAULTS: [Self; 8] = [
        Self::UnevenLatency,
        Self::Loss,
        Self::Duplication,
        Self::Reordering,
        Self::StaleReplay,
        Self::ClockDrift,
        Self::TornWrites,
        Self::LostWrites,
    ];

    /// True for what happens to single messages.
    pub fn is_of_network(self) -> bool {
        matches!(self, Self::Loss | Self::Duplication | Self::Reordering | Self::StaleReplay)
    }

    pub(crate) fn remove_from(
        self,
        network: &mut Network,
        disk: &mut DiskPlan,
        links: &mut Vec<LinkLatency>,
        clock_drift_ppm: &mut [i32],
    ) {
        match self {
            Self::UnevenLatency => links.clear(),
            Self::ClockDrift => clock_drift_ppm.fill(0),
            _ if self.is_of_network() => self.remove_from_network(network),
            _ => self.remove_from_disk(disk),
        }
    }

    pub fn remove_from_network(self, network: &mut Network) {
        match self {
            Self::Loss => network.loss_ppm = 0,
            Self::Duplication => network.duplication_ppm = 0,
            Self::Reordering => (network.reordering_ppm, network.reordering_ns) = (0, 0),
            Self::StaleReplay => (network.stale_ppm, network.stale_ns) = (0, 0),
            _ => {}
        }
    }

    pub fn remove_from_disk(self, disk: &mut DiskPlan) {
        match self {
            Self::DiskLatency => disk.write_ns = (0, 0),
            Self::LostWrites => (disk.loses, disk.tears) = (false, false),
            Self::TornWrites => disk.tears = false,
            _ => {}
        }
    }
}
