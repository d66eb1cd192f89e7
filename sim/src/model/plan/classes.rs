//! The classes of faults, by which scenarios choose faults and reports count them.

use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};

use super::Shape;
use crate::base::Fixed;

/// The class of faults in which a pattern of cuts is counted.
pub(crate) fn class_of(shape: Shape) -> FaultClass {
    match shape {
        Shape::Isolated => FaultClass::Isolation,
        Shape::Bridge => FaultClass::Bridge,
        Shape::Ring => FaultClass::Ring,
        Shape::Link => FaultClass::LinkCut,
        Shape::Scattered => FaultClass::ScatteredCuts,
    }
}

macro_rules! classes {
    ($($class:ident $name:literal $about:literal,)*) => {
        /// A class of faults. Raft must survive most of them in any combination: see
        /// [`must_survive`](FaultClass::must_survive).
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum FaultClass {
            $(#[doc = $about] $class,)*
        }

        impl FaultClass {
            /// All classes, in the order in which they are reported.
            pub const ALL: &'static [Self] = &[$(Self::$class),*];

            /// What happens, in one sentence.
            #[must_use]
            pub fn about(self) -> &'static str {
                match self {
                    $(Self::$class => $about,)*
                }
            }

            /// The name used in reports.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$class => $name,)*
                }
            }
        }
    };
}

classes! {
    Loss "loss" "a message never arrives",
    Duplication "duplication" "a message arrives twice",
    Reordering "reordering" "a message is held back, so that later ones overtake it",
    StaleReplay "stale_replay" "a message that arrived long ago arrives once more, or a request long after it was sent",
    UnevenLatency "uneven_latency" "a message takes longer than usual: each link has a distribution of its own, some with heavy tails",
    Clog "clog" "messages on some links are held, and arrive together later, as many as there is room for",
    SwizzleClog "swizzle_clog" "nodes are clogged one by one, and released in another order",
    Partition "partition" "the network splits into two groups of nodes for a while",
    OneWayPartition "one_way_partition" "some nodes' messages do not reach some others",
    Isolation "isolation" "one node is disconnected from all others",
    Bridge "bridge" "two groups of nodes are connected only through one node",
    Ring "ring" "each node is connected to a different majority",
    LinkCut "link_cut" "the link between two nodes fails in one or both directions",
    ScatteredCuts "scattered_cuts" "random links fail, each direction independently",
    ClientPartition "client_partition" "some nodes are disconnected from the clients",
    Crash "crash" "a node loses everything but its disk, and starts again later",
    CrashInWrite "crash_in_write" "a node crashes while a write is under way",
    ShuffledRestart "shuffled_restart" "nodes crash together, and start again one by one in another order",
    RollingUpgrade "rolling_upgrade" "a node starts again with other settings than it had",
    Wipe "wipe" "a node's disk is destroyed, and a new member takes its place under a new id",
    LostWrite "lost_write" "a crash loses writes that were not complete",
    TornWrite "torn_write" "a crash leaves a part of a write that was not complete",
    Pause "pause" "a node is suspended for a while, and then resumes",
    ClockDrift "clock_drift" "a node's clock runs fast or slow",
    ClockForward "clock_forward" "a node's clock is set forward",
    ClockBackward "clock_backward" "a node's clock is set back",
    ClockFreeze "clock_freeze" "a node's clock stops while the node keeps running",
    SlowDisk "slow_disk" "a node's writes take long for a while",
    DiskStall "disk_stall" "no write of a node completes for a while",
    IoError "io_error" "a write fails (EIO); a node that cannot go on without it stops until the disk works again",
    DiskFull "disk_full" "a write finds no room (ENOSPC); a node that cannot go on without it stops until there is room",
    LyingSync "lying_sync" "a disk lies about what is durable, and a crash shows it: the node is gone (outside Raft's contract)",
    BitRot "bit_rot" "a record on a disk is corrupted, which shows at the next start (outside Raft's contract)",
    LostLog "lost_log" "a node starts again without entries that it had acknowledged (outside Raft's contract)",
    Ambush "ambush" "a triggered fault: a write, a message, a commit or an election sets off a fault of another class",
    ReorderedWrites "reordered_writes" "a write completes before an earlier one, if the subject allows that",
    ProcessCrash "process_crash" "a process is killed while it writes: its next start finds the write in the page cache, and a power failure loses it",
    ConnectionReset "connection_reset" "the established connections of a host are reset at both ends (only with sim::net)",
    AcceptError "accept_error" "a host cannot accept connections for a while (EMFILE; only with sim::net)",
}

impl FaultClass {
    /// True if Raft must survive this class. A default scenario has another class only if its protocol promises to
    /// survive that, so every failure in it is a bug. Faults of the other classes do damage only if a quorum of the other nodes has everything that is committed.
    #[must_use]
    pub fn must_survive(self) -> bool {
        !matches!(self, Self::LostLog | Self::LyingSync | Self::BitRot)
    }

    /// True if faults of this class need the state of a Raft, to know what the cluster survives.
    pub(crate) fn needs_raft(self) -> bool {
        !self.must_survive() || self == Self::Wipe
    }

    /// True if only programs with `sim::net` can have it. Such a class changes no plan of any other subject, and is no
    /// goal of a campaign.
    pub(crate) fn needs_sockets(self) -> bool {
        matches!(self, Self::ConnectionReset | Self::AcceptError)
    }

    /// True if the class sets or stops clocks. A plan must not have such faults if the protocol relies on clocks, as
    /// leases do.
    #[must_use]
    pub fn breaks_clocks(self) -> bool {
        matches!(self, Self::ClockForward | Self::ClockBackward | Self::ClockFreeze)
    }

    /// The smallest cluster in which the class has an effect.
    #[must_use]
    pub fn least_nodes(self) -> u8 {
        use FaultClass::{
            Bridge, Clog, Duplication, Isolation, LinkCut, Loss, OneWayPartition, Partition, Reordering, Ring,
            ScatteredCuts, StaleReplay, SwizzleClog, UnevenLatency,
        };
        match self {
            Loss
            | Duplication
            | Reordering
            | StaleReplay
            | UnevenLatency
            | Clog
            | SwizzleClog
            | Partition
            | OneWayPartition
            | Isolation
            | ScatteredCuts
            | FaultClass::ShuffledRestart => 2,
            Bridge | LinkCut => 3,
            // Three nodes must be left to go on without the one that is gone.
            FaultClass::Wipe => 4,
            // In a cluster of three, a node and its two neighbours are all the nodes.
            Ring => 4,
            _ => 1,
        }
    }
}

impl Fixed {
    /// False if the user has left out faults or sizes of clusters, which the goals of a scenario may need.
    pub(crate) fn is_whole(self) -> bool {
        (self.nodes, self.class_bits, self.removed_bits) == (None, None, 0)
    }

    pub(crate) fn removes(self, class: FaultClass) -> bool {
        self.removed_bits >> class as u8 & 1 == 1
    }

    /// The only classes of faults. `None` if the user has not chosen any.
    pub(crate) fn classes(self) -> Option<Vec<FaultClass>> {
        let bits = self.class_bits?;
        Some(FaultClass::ALL.iter().copied().filter(|class| bits >> *class as u8 & 1 == 1).collect())
    }
}

/// How often each class of faults took effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FaultCounts([u64; FaultClass::ALL.len()]);

impl Default for FaultCounts {
    fn default() -> Self {
        Self([0; FaultClass::ALL.len()])
    }
}

impl FaultCounts {
    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        for (sum, count) in self.0.iter_mut().zip(other.0) {
            *sum += count;
        }
    }
}

impl Index<FaultClass> for FaultCounts {
    type Output = u64;

    fn index(&self, class: FaultClass) -> &u64 {
        &self.0[class as usize]
    }
}

impl IndexMut<FaultClass> for FaultCounts {
    fn index_mut(&mut self, class: FaultClass) -> &mut u64 {
        &mut self.0[class as usize]
    }
}
