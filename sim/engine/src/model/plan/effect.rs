//! What a fault does.

use serde::{Deserialize, Serialize};

use super::{FaultClass, Milestone, Moment, class_of};
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES, NodeId, sort_by_key};

/// What a [`Fault`](super::Fault) does to its hosts while it lasts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Effect {
    // ---- The network ----
    /// No message passes between the hosts and `peers`.
    Partition {
        /// `None` stands for all other hosts.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        peers: Option<HostSet>,
    },
    /// No message passes from the hosts to `to`. All other messages do.
    OneWayPartition {
        /// The receivers that the hosts do not reach.
        to: HostSet,
    },
    /// No message passes on some links. The fault has no hosts of its own.
    Cut {
        /// The name of the pattern.
        shape: Shape,
        /// The links that are cut.
        links: CutLinks,
    },
    /// No message passes between the hosts and the clients. The hosts still reach each other.
    ClientPartition,
    /// Messages from the hosts to `to` are held back, and arrive together when the fault is over.
    Clog {
        /// The receivers of those messages.
        to: HostSet,
        /// The number of messages that each link can hold. Further ones are lost.
        room: u16,
        /// True if this is one of several clogs that start one after the other and end in another order.
        is_swizzled: bool,
    },
    /// Messages of one type that a partition or a crash would lose are held instead. They arrive after a moment that
    /// may have made them obsolete, such as the restart of their receiver. Those still held when the fault ends are
    /// lost. The fault has no hosts.
    Hold {
        /// The message type, an index into [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
        kind: u8,
        /// The number of messages that are held on each link. Further ones are lost.
        room: u16,
        /// The moment that releases a held message. It must happen at the sender or the receiver, while the message can
        /// get through. A [`Moment::Sent`] must be about a message between these two nodes.
        until: Moment,
        /// How long after that moment the messages arrive.
        after_ns: u64,
    },
    /// The established connections of `sim::net` between the hosts and all others are reset at both ends.
    ResetConnections,
    /// `accept` of `sim::net` fails, as if the process had no descriptor left.
    FailAccepts,

    // ---- Processes ----
    /// The power fails, and comes back when the fault is over.
    Crash,
    /// The power fails, and the hosts restart one after the other. The first one restarts when the fault is over.
    CrashTogether {
        /// The time between one restart and the next.
        apart_ns: u64,
        /// The order of the restarts.
        order: StartOrder,
    },
    /// The processes are killed, and restart when the fault is over. Their machines keep running, so the next start
    /// finds writes that were unfinished. A later [`Crash`](Self::Crash) loses those writes, unless the node has
    /// written them again. For disks that [have no cache](crate::Disk::HAS_CACHE), this is the same as a crash.
    Kill,
    /// The processes get SIGTERM, or SIGINT if they handle only that with `sim::signal`. A process that handles neither
    /// is killed. A process that handles the signal exits when `Program::run` returns. It
    /// restarts when the fault is over, or at once if it exits only after that. A node that is paused gets no signal.
    Terminate,
    /// The nodes crash, and restart with other settings ([`Subject::upgraded`](crate::Subject::upgraded)).
    Upgrade,
    /// The processes are paused.
    Pause,
    /// Real servers are paused. When a server resumes, it receives the packets that have arrived meanwhile one sender
    /// at a time, in the reverse order of the senders. Its own packets are held until it has received all of them.
    ReorderingPause {
        /// The time from one sender to the next.
        apart_ns: u64,
    },
    /// Threads of real servers are held up after some of their system calls, while the other threads go on.
    HoldThreads {
        /// The k-th call of each kind is held with a chance of one in `k * one_in`. `one_in` must be at least 1.
        one_in: u32,
        /// The longest hold.
        longest_ns: u64,
    },
    /// The thread of a real server that has made the [awaited call](super::CallTrigger) stands still, while its other
    /// threads go on.
    HoldCaller,
    /// Tasks of a program on tokio are held up, so that others overtake them. This
    /// replaces any earlier fault of its kind on these hosts. In a program [on one
    /// thread](crate::Options::on_one_thread), all tasks wait before a step, and `polls` and `after` have no meaning.
    HoldTasks {
        /// One bit for each of the first 64 polls of tasks in a step of a node, the lowest first. If the bit is set,
        /// that task may be stopped.
        polls: u64,
        /// The number of operations on locks, channels, timers, sockets and files after which the task is stopped.
        after: u8,
        /// How long each stopped task is held.
        each_ns: u64,
        /// The number of holds on each host, after which the fault is over.
        times: u32,
        /// Where the task is stopped. `None` is like [`HoldPoint::Operation`], but the scripts of the run do not wait
        /// for the faults of its first instant.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at: Option<HoldPoint>,
    },
    /// Some [fault points](crate::buggify) return true in some of their next calls, on any node. The fault has no
    /// hosts.
    FaultPoints {
        /// The fault points are divided into 64 groups by the hash of their names. Bit `g` is set if the fault enables
        /// group `g`.
        groups: u64,
        /// One bit for each of the next 64 calls in a group, the lowest first. If the bit is set, the call returns
        /// true.
        calls: u64,
    },

    // ---- Disks ----
    /// No write completes.
    StallDisk,
    /// Writes take longer.
    SlowDisk {
        /// The longest time that is added to a write.
        extra_ns: u64,
    },
    /// Every write fails. A node that [cannot go on](crate::Subject::write_failed) stops, and restarts after the fault.
    FailWrites {
        /// The error that the nodes get.
        error: WriteError,
        /// How long the nodes that have stopped stay down after the end of the fault.
        down_ns: u64,
    },
    /// Writes that would make a file of `sim::fs` longer fail (ENOSPC). A program that exits because of that restarts
    /// when the fault is over.
    FillDisk {
        /// The number of bytes that each host can still add. The write that needs more is cut short.
        room_bytes: u32,
    },
    /// One write of `sim::fs` that makes a file longer finds no room.
    FailAppend {
        /// The number of such writes on the host that succeed before the failing one. Below 64.
        after: u32,
        /// If true, the write stores half of its bytes, and the next such write fails.
        is_partial: bool,
    },
    /// Some operations of `sim::fs` take time, while the other tasks of the node go on. A write of an async file then
    /// returns before it has happened. Also, a sync in `sim::fs::spawn_blocking` stops only its own thread. This lasts
    /// until all faults end, and replaces any earlier fault of its kind on these hosts.
    DelayFiles {
        /// One bit for each of the first 64 operations in a step of a node, the lowest first. If the bit is set, the
        /// operation takes time.
        operations: u64,
        /// How long each of these operations takes.
        each_ns: u64,
    },
    /// The disk of one node is destroyed, and the node never restarts under its id. An operator asks the cluster to
    /// replace it by a node that is not a member yet, and repeats this until it is done.
    ///
    /// The fault is injected only if there is such a node, and if a quorum of the other nodes has everything that is
    /// committed.
    Wipe {
        /// The time from the fault to the operator's first request, and from each request to the next.
        ask_every_ns: u64,
    },
    /// The disk of one node reports writes as durable when they are not. At the end of this fault, or earlier because
    /// of another fault, the node crashes. It never restarts under its id.
    ///
    /// Writes are lost only if a quorum of the other nodes has everything that is committed.
    LyingSync,
    /// One node crashes, and a record on its disk is damaged. The node finds the damage when it restarts.
    ///
    /// The fault is injected only if a quorum of the other nodes has everything that is committed.
    BitRot,
    /// One node crashes, and restarts without the end of its log. Its disk had reported those entries as durable.
    ///
    /// The fault is injected only if a quorum of the other nodes has everything that is committed.
    LoseLog,
    /// The power fails, and the hosts restart under their ids with empty disks. Raft does not promise to survive that.
    EmptyDisk {
        /// True if the hosts are a majority. Scenarios give such a run no recovery phase.
        is_of_majority: bool,
    },
    /// The power fails, and each host restarts with a copy of the disk that it had at its last start. Raft does not
    /// promise to survive that.
    OldDisk,

    // ---- Clocks ----
    /// The clocks are set to another time.
    StepClock {
        /// The change in nanoseconds. A negative number sets the clocks back.
        by_ns: i64,
    },
    /// The clocks stop, but the nodes go on.
    FreezeClock,

    // ---- No faults ----
    /// Nothing breaks, but the network, the times of writes, restarted nodes and the recovery phase get other random
    /// numbers from here on.
    Reseed {
        /// Chooses the new numbers.
        salt: u32,
    },
    /// Nothing breaks, but this is a long run: the memory and the disk of each node
    /// must level off between its start and its end. The time of its step has no meaning.
    MeasureGrowth,
    /// Nothing breaks, but clients begin no new request.
    Lull,
    /// Nothing breaks. If real servers reach the milestone before this entry ends, the plan skips the entry's remaining
    /// time: later faults and bursts begin earlier, and those in force end earlier. It replaces any earlier
    /// fast-forward.
    FastForward {
        /// The milestone.
        at: Milestone,
    },
}

/// What an effect acts on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    /// The hosts of its fault.
    Hosts,
    /// The whole cluster, or a list of links that the effect has itself.
    Cluster,
    /// Nothing breaks.
    Nothing,
}

/// How long an effect lasts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Length {
    /// As long as its fault says.
    Timed,
    /// It has no end in time, so the length of its fault means nothing.
    Untimed,
}

impl Effect {
    /// The class, the target and the length of each effect. `words.rs` describes it to users, and
    /// `simulator/world/faults/injection.rs` carries it out.
    fn definition(&self) -> (Option<FaultClass>, Target, Length) {
        use FaultClass as Class;
        use Length::{Timed, Untimed};
        use Target::{Cluster, Hosts, Nothing};
        match *self {
            Self::Partition { .. } => (Some(Class::Partition), Hosts, Timed),
            Self::OneWayPartition { .. } => (Some(Class::OneWayPartition), Hosts, Timed),
            Self::Cut { shape, .. } => (Some(class_of(shape)), Cluster, Timed),
            Self::ClientPartition => (Some(Class::ClientPartition), Hosts, Timed),
            Self::Clog { is_swizzled: true, .. } => (Some(Class::SwizzleClog), Hosts, Timed),
            Self::Clog { is_swizzled: false, .. } => (Some(Class::Clog), Hosts, Timed),
            Self::Hold { .. } => (Some(Class::Reordering), Cluster, Timed),
            Self::ResetConnections => (Some(Class::ConnectionReset), Hosts, Untimed),
            Self::FailAccepts => (Some(Class::AcceptError), Hosts, Timed),

            Self::Crash => (Some(Class::Crash), Hosts, Timed),
            Self::CrashTogether { .. } => (Some(Class::ShuffledRestart), Hosts, Timed),
            Self::Kill => (Some(Class::ProcessCrash), Hosts, Timed),
            Self::Terminate => (None, Hosts, Timed),
            Self::Upgrade => (Some(Class::RollingUpgrade), Hosts, Timed),
            Self::Pause | Self::ReorderingPause { .. } => (Some(Class::Pause), Hosts, Timed),
            Self::HoldThreads { .. } | Self::HoldCaller => (Some(Class::Pause), Hosts, Timed),
            Self::HoldTasks { .. } => (None, Hosts, Untimed),
            Self::FaultPoints { .. } => (None, Cluster, Untimed),

            Self::StallDisk => (Some(Class::DiskStall), Hosts, Timed),
            Self::SlowDisk { .. } => (Some(Class::SlowDisk), Hosts, Timed),
            Self::FailWrites { error: WriteError::Io, .. } => (Some(Class::IoError), Hosts, Timed),
            Self::FailWrites { error: WriteError::Full, .. } => (Some(Class::DiskFull), Hosts, Timed),
            Self::FillDisk { .. } => (Some(Class::DiskFull), Hosts, Timed),
            Self::FailAppend { .. } => (Some(Class::DiskFull), Hosts, Untimed),
            Self::DelayFiles { .. } => (None, Hosts, Untimed),
            Self::Wipe { .. } => (Some(Class::Wipe), Hosts, Untimed),
            Self::LyingSync => (Some(Class::LyingSync), Hosts, Timed),
            Self::BitRot => (Some(Class::BitRot), Hosts, Timed),
            Self::LoseLog => (Some(Class::LostLog), Hosts, Timed),
            Self::EmptyDisk { is_of_majority: false } => (Some(Class::EmptyDisk), Hosts, Timed),
            Self::EmptyDisk { is_of_majority: true } => (Some(Class::EmptyMajority), Hosts, Timed),
            Self::OldDisk => (Some(Class::OldDisk), Hosts, Timed),

            Self::StepClock { by_ns: ..0 } => (Some(Class::ClockBackward), Hosts, Untimed),
            Self::StepClock { .. } => (Some(Class::ClockForward), Hosts, Untimed),
            Self::FreezeClock => (Some(Class::ClockFreeze), Hosts, Timed),

            Self::Reseed { .. } | Self::MeasureGrowth => (None, Nothing, Untimed),
            Self::Lull | Self::FastForward { .. } => (None, Nothing, Timed),
        }
    }

    /// The class by which `--faults` and `without` choose this effect. `None` if they leave it alone.
    #[doc(hidden)]
    pub fn class(&self) -> Option<FaultClass> {
        let (class, _, _) = self.definition();
        class
    }

    /// False if nothing breaks.
    #[doc(hidden)]
    pub fn is_fault(&self) -> bool {
        !matches!(self.definition(), (_, Target::Nothing, _))
    }

    /// True if it acts on the hosts of its fault.
    #[doc(hidden)]
    pub fn has_hosts(&self) -> bool {
        matches!(self.definition(), (_, Target::Hosts, _))
    }

    /// False if it has no end in time, so that the length of its fault means nothing.
    pub(crate) fn has_length(&self) -> bool {
        matches!(self.definition(), (_, _, Length::Timed))
    }

    #[doc(hidden)]
    pub fn is_fast_forward(&self) -> bool {
        matches!(self, Self::FastForward { .. })
    }

    /// True if it closes links between hosts.
    #[doc(hidden)]
    pub fn closes_links(&self) -> bool {
        matches!(self, Self::Partition { .. } | Self::OneWayPartition { .. } | Self::Cut { .. } | Self::Clog { .. })
    }

    /// True if a fault with this effect can be limited to one process of each machine, by its `role`.
    #[must_use]
    pub fn may_have_role(&self) -> bool {
        matches!(self, Self::Kill | Self::Pause)
    }

    /// True if data that was durable is lost. Such an effect has one host, and the simulator refuses it where the
    /// cluster would not survive it.
    #[doc(hidden)]
    pub fn loses_durable_data(&self) -> bool {
        self.class().is_some_and(FaultClass::needs_raft)
    }

    /// True if its hosts get other disks, whether or not the cluster can survive that.
    #[doc(hidden)]
    pub fn replaces_disks(&self) -> bool {
        self.class().is_some_and(FaultClass::replaces_disks)
    }

    /// True if a clock differs by more than its drift afterwards, which breaks protocols that rely on clocks.
    #[doc(hidden)]
    pub fn breaks_clocks(&self) -> bool {
        self.class().is_some_and(FaultClass::breaks_clocks)
    }
}

/// Where [`Effect::HoldTasks`] stops a task. Without the feature `hermetic`, all variants act like `TakenLock`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum HoldPoint {
    /// Before an operation, when the poll has made `after` others.
    Operation,
    /// Like `Operation`, but the task takes a lock or a permit first.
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

/// A set of one-way links: from each host in `from` to each host in `to`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Direction {
    /// The senders.
    pub from: HostSet,
    /// The receivers.
    pub to: HostSet,
}

/// The links of a [`Cut`](Effect::Cut): up to seven directions. It converts to and from a `Vec<Direction>`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "Vec<Direction>", try_from = "Vec<Direction>")]
pub struct CutLinks([Direction; MAX_NODES]);

impl CutLinks {
    pub(crate) const NONE: Self = Self([Direction { from: HostSet::NONE, to: HostSet::NONE }; MAX_NODES]);

    /// Leaves out the directions without a sender or without a receiver, and keeps the first seven of the others.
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
pub struct StartOrder(pub(crate) [u8; MAX_HOSTS]);

impl StartOrder {
    /// `turns[k]` is the number of hosts that restart before `NodeId(k)`. Hosts beyond the end of `turns` get turn 0,
    /// and restart first.
    #[must_use]
    pub fn new(turns: &[u8]) -> Self {
        Self(std::array::from_fn(|host| turns.get(host).copied().unwrap_or(0)))
    }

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
            ..=MAX_HOSTS => Ok(Self::new(&turns)),
            count => Err(format!("an order has {count} numbers; the limit is {MAX_HOSTS}")),
        }
    }
}
