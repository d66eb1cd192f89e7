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

/// A group of fault classes, which summaries add up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Family {
    Crashes,
    Partitions,
    Pauses,
    Messages,
    Connections,
    Disks,
    Clocks,
}

/// Defines [`FaultClass`] from a table. The parts of a row are the results of the methods below.
macro_rules! classes {
    (@optional) => { None };
    (@optional $value:expr) => { Some($value) };
    ($(
        $class:ident $name:literal $(, in $family:ident)?, nodes $nodes:literal $(, needs $needs:literal)?:
        $about:literal;
    )*) => {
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

            /// The family whose sum has the faults of this class. `None` if they are counted in another class too.
            pub fn family(self) -> Option<Family> {
                match self {
                    $(Self::$class => classes!(@optional $(Family::$family)?),)*
                }
            }

            /// The number of nodes in the smallest cluster in which the class has an effect.
            #[must_use]
            pub fn least_nodes(self) -> u8 {
                match self {
                    $(Self::$class => $nodes,)*
                }
            }

            /// The item that a subject must have or call for these faults to happen. `None` if they always can.
            pub fn needs(self) -> Option<&'static str> {
                match self {
                    $(Self::$class => classes!(@optional $($needs)?),)*
                }
            }
        }
    };
}

classes! {
    Loss "loss", in Messages, nodes 2:
        "a message never arrives";
    Duplication "duplication", in Messages, nodes 2:
        "a message arrives twice";
    Reordering "reordering", in Messages, nodes 2:
        "a message is held back, so that later ones overtake it";
    StaleReplay "stale_replay", in Messages, nodes 2:
        "a message that arrived long ago arrives once more, or a request long after it was sent";
    UnevenLatency "uneven_latency", in Messages, nodes 2:
        "a message takes longer than usual: each link has a distribution of its own, some with heavy tails";
    Clog "clog", in Messages, nodes 2:
        "messages on some links are held, and arrive together later, as many as there is room for";
    SwizzleClog "swizzle_clog", in Messages, nodes 2:
        "nodes are clogged one by one, and released in another order";
    Partition "partition", in Partitions, nodes 2:
        "the network splits into two groups of nodes for a while";
    OneWayPartition "one_way_partition", in Partitions, nodes 2:
        "some nodes' messages do not reach some others";
    Isolation "isolation", in Partitions, nodes 2:
        "one node is disconnected from all others";
    Bridge "bridge", in Partitions, nodes 3:
        "two groups of nodes are connected only through one node";
    // In a cluster of three, a node and its two neighbours are all the nodes.
    Ring "ring", in Partitions, nodes 4:
        "each node is connected to a different majority";
    LinkCut "link_cut", in Partitions, nodes 3:
        "the link between two nodes fails in one or both directions";
    ScatteredCuts "scattered_cuts", in Partitions, nodes 2:
        "random links fail, each direction independently";
    ClientPartition "client_partition", in Partitions, nodes 1:
        "some nodes are disconnected from the clients";
    Crash "crash", in Crashes, nodes 1:
        "a node loses everything but its disk, and starts again later";
    CrashInWrite "crash_in_write", nodes 1, needs "Outputs::write":
        "a node crashes while a write is under way";
    ShuffledRestart "shuffled_restart", nodes 2:
        "nodes crash together, and start again one by one in another order";
    RollingUpgrade "rolling_upgrade", nodes 1, needs "Subject::upgraded":
        "a node starts again with other settings than it had";
    // Three nodes must be left to go on without the one that is gone.
    Wipe "wipe", nodes 4:
        "a node's disk is destroyed, and a new member takes its place under a new id";
    LostWrite "lost_write", in Disks, nodes 1, needs "Outputs::write":
        "a crash loses writes that were not complete";
    TornWrite "torn_write", in Disks, nodes 1, needs "Disk::torn":
        "a crash leaves a part of a write that was not complete";
    Pause "pause", in Pauses, nodes 1:
        "a node is suspended for a while, and then resumes";
    ClockDrift "clock_drift", in Clocks, nodes 1:
        "a node's clock runs fast or slow";
    ClockForward "clock_forward", in Clocks, nodes 1:
        "a node's clock is set forward";
    ClockBackward "clock_backward", in Clocks, nodes 1:
        "a node's clock is set back";
    ClockFreeze "clock_freeze", in Clocks, nodes 1:
        "a node's clock stops while the node keeps running";
    SlowDisk "slow_disk", in Disks, nodes 1, needs "Outputs::write":
        "a node's writes take long for a while";
    DiskStall "disk_stall", in Disks, nodes 1, needs "Outputs::write":
        "no write of a node completes for a while";
    IoError "io_error", in Disks, nodes 1, needs "Outputs::write":
        "a write fails (EIO); a node that cannot go on without it stops until the disk works again";
    DiskFull "disk_full", in Disks, nodes 1, needs "Outputs::write":
        "a write finds no room (ENOSPC); a node that cannot go on without it stops until there is room";
    LyingSync "lying_sync", in Disks, nodes 1, needs "Outputs::write":
        "a disk lies about what is durable, and a crash shows it: the node is gone (outside Raft's contract)";
    BitRot "bit_rot", in Disks, nodes 1, needs "Disk::rot":
        "a record on a disk is corrupted, which shows at the next start (outside Raft's contract)";
    LostLog "lost_log", in Disks, nodes 1, needs "Disk::lose_log_after":
        "a node starts again without entries that it had acknowledged (outside Raft's contract)";
    Ambush "ambush", nodes 1:
        "a triggered fault: a write, a message, a commit or an election sets off a fault of another class";
    ReorderedWrites "reordered_writes", in Disks, nodes 1, needs "Outputs::write":
        "a write completes before an earlier one, if the subject allows that";
    ProcessCrash "process_crash", nodes 1, needs "Disk::HAS_CACHE":
        "a process is killed while it writes: its next start finds the write in the page cache, and a power failure loses it";
    ConnectionReset "connection_reset", in Connections, nodes 1:
        "the established connections of a host are reset at both ends (only with sim::net)";
    AcceptError "accept_error", in Connections, nodes 1:
        "a host cannot accept connections for a while (EMFILE; only with sim::net)";
    EmptyDisk "empty_disk", in Disks, nodes 3:
        "a node starts again with an empty disk (outside Raft's contract)";
    EmptyMajority "empty_majority", in Disks, nodes 3:
        "most nodes start again with empty disks, while the others are cut off (outside Raft's contract)";
    OldDisk "old_disk", in Disks, nodes 3:
        "a node starts again with an earlier copy of its disk (outside Raft's contract)";
}

impl FaultClass {
    /// True if Raft must survive this class. A default scenario has one of the other classes only if its protocol
    /// promises to survive it, so every failure in such a scenario is a bug. The other classes lose durable data.
    #[must_use]
    pub fn must_survive(self) -> bool {
        !matches!(self, Self::LostLog | Self::LyingSync | Self::BitRot) && !self.replaces_disks()
    }

    /// True if faults of this class need the state of a Raft: the simulator injects one only if a quorum of the other
    /// nodes has every committed entry.
    #[doc(hidden)]
    pub fn needs_raft(self) -> bool {
        matches!(self, Self::LostLog | Self::LyingSync | Self::BitRot | Self::Wipe)
    }

    /// True for the classes of the recipe [`LostDisk`](super::Recipe::LostDisk).
    #[doc(hidden)]
    pub fn replaces_disks(self) -> bool {
        matches!(self, Self::EmptyDisk | Self::EmptyMajority | Self::OldDisk)
    }

    /// True if only programs with `sim::net` can have faults of this class. Such a class changes no plan of any other
    /// subject, and is no coverage goal.
    #[doc(hidden)]
    pub fn needs_sockets(self) -> bool {
        self.family() == Some(Family::Connections)
    }

    /// True if the class sets or stops clocks. A plan must not have such faults if the protocol relies on clocks, as
    /// leases do.
    #[must_use]
    pub fn breaks_clocks(self) -> bool {
        matches!(self, Self::ClockForward | Self::ClockBackward | Self::ClockFreeze)
    }
}

impl Fixed {
    /// True if the user has restricted neither the cluster size nor the fault classes. Otherwise the scenario may be
    /// unable to reach its coverage goals.
    pub fn is_whole(self) -> bool {
        (self.nodes, self.class_bits, self.removed_bits) == (None, None, 0)
    }

    /// True if the user has opted out of `class`. `removed_bits` has one bit for each class, by its discriminant.
    pub fn removes(self, class: FaultClass) -> bool {
        self.removed_bits >> class as u8 & 1 == 1
    }

    /// The fault classes to which the user has restricted the runs. `None` if there is no such restriction.
    pub fn classes(self) -> Option<Vec<FaultClass>> {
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
