//! What a fault does.

use serde::{Deserialize, Serialize};

use super::{Milestone, Moment};
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES, NodeId, sort_by_key};

/// What an [`Injection`](super::Injection) does to its hosts. The variants of the public `Fault` explain the details.
/// Tapes of format 2 have these names.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Effect {
    // ---- The network ----
    /// No message passes between the hosts and `peers`. `None` stands for all other hosts.
    Partition {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        peers: Option<HostSet>,
    },
    /// No message passes from the hosts to `to`.
    OneWayPartition {
        to: HostSet,
    },
    /// No message passes on these links. The injection has no hosts of its own.
    Cut {
        shape: Shape,
        links: CutLinks,
    },
    /// No message passes between the hosts and the clients.
    ClientPartition,
    /// Up to `room` messages on each link from the hosts to `to` wait until the end.
    Clog {
        to: HostSet,
        room: u16,
        is_swizzled: bool,
    },
    /// Messages of one type that would be lost arrive `after_ns` after a moment instead. It has no hosts.
    Hold {
        kind: u8,
        room: u16,
        until: Moment,
        after_ns: u64,
    },
    /// The established connections of `sim::net` between the hosts and all others are reset at both ends.
    ResetConnections,
    /// `accept` of `sim::net` fails, as if the process had no descriptor left.
    FailAccepts,

    // ---- Processes ----
    /// The power fails, and comes back at the end.
    Crash,
    /// The same, but each host stays down for `apart_ns` longer than the one before it in `order`.
    CrashTogether {
        apart_ns: u64,
        order: StartOrder,
    },
    /// The processes are killed, and the machines keep running.
    Kill,
    /// The processes get SIGTERM.
    Terminate,
    /// The processes restart with other settings.
    Upgrade,
    Pause,
    /// A pause of real servers, after which they hear the senders of their input one by one, the last one first.
    ReorderingPause {
        apart_ns: u64,
    },
    /// Threads of real servers are held up after some of their system calls.
    HoldThreads {
        one_in: u32,
        longest_ns: u64,
    },
    /// The thread of a real server that has made the awaited call stands still.
    HoldCaller,
    /// Tasks on tokio are held up, `times` on each host.
    HoldTasks {
        polls: u64,
        after: u8,
        each_ns: u64,
        times: u32,
        /// `None` is [`HoldPoint::Operation`] in a run whose scripts do not wait for the faults of its first instant.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at: Option<HoldPoint>,
    },
    /// Some fault points return true in some of their next calls. It has no hosts.
    FaultPoints {
        groups: u64,
        calls: u64,
    },

    // ---- Disks ----
    StallDisk,
    /// Each write takes up to `extra_ns` longer.
    SlowDisk {
        extra_ns: u64,
    },
    /// Every write fails. A host that stops because of that stays down for `down_ns` after the end.
    FailWrites {
        error: WriteError,
        down_ns: u64,
    },
    /// The files of `sim::fs` can grow by only `room_bytes`.
    FillDisk {
        room_bytes: u32,
    },
    /// One write of `sim::fs` that makes a file longer finds no room, after `after` others on its host. If it
    /// `is_partial`, it writes half of its bytes, and the next one fails.
    FailAppend {
        after: u32,
        is_partial: bool,
    },
    /// Some operations of `sim::fs` take `each_ns`, until the faults end.
    DelayFiles {
        operations: u64,
        each_ns: u64,
    },
    /// The disk is destroyed, and an operator asks for a replacement of its host until that is done.
    Wipe {
        ask_every_ns: u64,
    },
    /// The disk reports writes as durable that are not. The host crashes at the end.
    LyingSync,
    /// The host crashes, and a record on its disk is damaged.
    BitRot,
    /// The host crashes, and loses the end of its log.
    LoseLog,

    // ---- Clocks ----
    StepClock {
        by_ns: i64,
    },
    FreezeClock,

    // ---- No faults ----
    /// The run has other random numbers from here on.
    Reseed {
        salt: u32,
    },
    /// The memory and the disk of each node must level off in this run.
    MeasureGrowth,
    /// Clients begin no new request.
    Lull,
    /// The plan skips the rest of its length when the cluster reaches the milestone.
    FastForward {
        at: Milestone,
    },
}

impl Effect {
    /// False if nothing breaks.
    pub(crate) fn is_fault(&self) -> bool {
        !matches!(self, Self::Reseed { .. } | Self::MeasureGrowth | Self::Lull | Self::FastForward { .. })
    }

    pub(crate) fn is_fast_forward(&self) -> bool {
        matches!(self, Self::FastForward { .. })
    }

    /// False if it is about the whole cluster, or has its own list of links.
    pub(crate) fn has_hosts(&self) -> bool {
        self.is_fault() && !matches!(self, Self::Cut { .. } | Self::Hold { .. } | Self::FaultPoints { .. })
    }

    /// True if it closes links between hosts.
    pub(crate) fn closes_links(&self) -> bool {
        matches!(self, Self::Partition { .. } | Self::OneWayPartition { .. } | Self::Cut { .. } | Self::Clog { .. })
    }

    /// True if it can be limited to one process of each machine.
    pub(crate) fn may_have_role(&self) -> bool {
        matches!(self, Self::Kill | Self::Pause)
    }

    /// Such an effect has one host, and the simulator refuses it where the cluster would not survive it.
    pub(crate) fn loses_durable_data(&self) -> bool {
        matches!(self, Self::Wipe { .. } | Self::LyingSync | Self::BitRot | Self::LoseLog)
    }

    /// True if a clock differs by more than its drift afterwards, which breaks protocols that rely on clocks.
    pub(crate) fn breaks_clocks(&self) -> bool {
        matches!(self, Self::StepClock { .. } | Self::FreezeClock)
    }

    /// False if it has no end in time, so that its length means nothing.
    pub(crate) fn has_length(&self) -> bool {
        !matches!(
            self,
            Self::Reseed { .. }
                | Self::MeasureGrowth
                | Self::StepClock { .. }
                | Self::FaultPoints { .. }
                | Self::HoldTasks { .. }
                | Self::DelayFiles { .. }
                | Self::FailAppend { .. }
                | Self::ResetConnections
                | Self::Wipe { .. }
        )
    }
}

/// Where [`Effect::HoldTasks`] stops a task. Without the feature `hermetic`, all are the same as `TakenLock`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum HoldPoint {
    /// Before an operation, when the poll has made `after` others.
    Operation,
    /// The same, but the task takes a lock or a permit first.
    TakenLock,
    /// Just after a write to a socket, when the poll has made `after` others.
    Write,
    /// Before the first line of a new task, when the poll has spawned `after` others.
    Spawn,
}

/// The error of a failed write.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WriteError {
    /// EIO: the device failed. The disk may have a part of the write, or nothing.
    Io,
    /// ENOSPC: the disk is full. Every write fails until there is room again.
    Full,
}

/// Patterns of cut links that do not simply divide the cluster in two.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Shape {
    /// One node is cut off from all others.
    Isolated,
    /// Two halves that are connected only through one node.
    Bridge,
    /// Each node hears a majority, and no two nodes hear the same one.
    Ring,
    /// The link between two nodes is cut, in one direction or in both.
    Link,
    /// Any links are cut, each direction independently.
    Scattered,
}

/// The messages of each of `from` to each of `to`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Direction {
    pub(crate) from: HostSet,
    pub(crate) to: HostSet,
}

/// The directions of a [`Cut`](Effect::Cut). It is an array, because the public `Fault` must be `Copy`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "Vec<Direction>", try_from = "Vec<Direction>")]
pub(crate) struct CutLinks([Direction; MAX_NODES]);

impl CutLinks {
    pub(crate) const NONE: Self = Self([Direction { from: HostSet::NONE, to: HostSet::NONE }; MAX_NODES]);

    /// Leaves out the directions without a link, and keeps the first seven of the others.
    pub(crate) fn new(directions: &mut dyn Iterator<Item = Direction>) -> Self {
        let mut directions = directions.filter(|it| !it.from.is_empty() && !it.to.is_empty());
        Self(std::array::from_fn(|_| directions.next().unwrap_or_default()))
    }

    /// Like [`new`](Self::new), in the order of the senders.
    pub(super) fn sorted(mut directions: Vec<Direction>) -> Self {
        sort_by_key(&mut directions, |direction| direction.from.first());
        Self::new(&mut directions.into_iter())
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Direction> {
        self.0.iter().copied().take_while(|direction| !direction.from.is_empty())
    }
}

impl From<CutLinks> for Vec<Direction> {
    fn from(links: CutLinks) -> Self {
        links.iter().collect()
    }
}

impl TryFrom<Vec<Direction>> for CutLinks {
    type Error = String;

    fn try_from(directions: Vec<Direction>) -> Result<Self, String> {
        match directions.len() {
            ..=MAX_NODES => Ok(Self::new(&mut directions.into_iter())),
            count => Err(format!("a cut has {count} entries; the limit is {MAX_NODES}")),
        }
    }
}

/// For each host, its turn among those that restart, from 0. Tapes leave out the zeros at the end.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "Vec<u8>", try_from = "Vec<u8>")]
pub(crate) struct StartOrder(pub(crate) [u8; MAX_HOSTS]);

impl StartOrder {
    pub(crate) fn turn_of(&self, host: NodeId) -> u8 {
        self.0[host.index()]
    }
}

impl From<StartOrder> for Vec<u8> {
    fn from(StartOrder(turns): StartOrder) -> Self {
        turns[..turns.iter().rposition(|turn| *turn > 0).map_or(0, |last| last + 1)].to_vec()
    }
}

impl TryFrom<Vec<u8>> for StartOrder {
    type Error = String;

    fn try_from(turns: Vec<u8>) -> Result<Self, String> {
        match turns.len() {
            ..=MAX_HOSTS => Ok(Self(std::array::from_fn(|host| turns.get(host).copied().unwrap_or(0)))),
            count => Err(format!("an order has {count} numbers; the limit is {MAX_HOSTS}")),
        }
    }
}
