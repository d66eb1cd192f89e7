//! Faults as plans list them. `lowering.rs` says what each means in a schedule.

use serde::{Deserialize, Serialize};

use super::{GroupFault, StepFault};
use crate::base::{MAX_NODES, NodeId, NodeSet};
use crate::schedule::{Aim, Calls, Moment, Shape, WriteError};

/// A fault, and when it strikes.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimedFault {
    /// The time of the fault in nanoseconds since the start of the run. A fault with a trigger waits for the trigger
    /// from this time on.
    pub at_ns: u64,
    /// What the fault waits for. `None` for a fault that strikes at `at_ns`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trigger: Option<Trigger>,
    /// What goes wrong.
    pub fault: Fault,
}

impl TimedFault {
    /// A fault that strikes at a fixed time.
    #[must_use]
    pub fn at(at_ns: u64, fault: Fault) -> Self {
        Self { at_ns, trigger: None, fault }
    }
}

/// What a fault waits for. Use it to strike at a moment that is seldom hit by chance, such as between the start of a
/// write and its end.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// What must happen.
    pub moment: Moment,
    /// The fault strikes when this has happened for the `nth` time since it began to wait. At least 1.
    pub nth: u32,
    /// How long after that moment the fault strikes.
    pub after_ns: u64,
    /// Which nodes the fault strikes.
    pub aim: Aim,
}

/// Something that goes wrong. Each fault says how long it lasts and undoes itself, so that a fault can be removed from
/// a plan without changing anything else.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Fault {
    /// No message passes between `side` and the other nodes.
    Partition {
        /// The nodes on one of the two sides.
        side: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// No message passes from `from` to `to`. All other messages do.
    OneWayPartition {
        /// The senders whose messages are dropped.
        from: NodeSet,
        /// The receivers that they do not reach.
        to: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// Several links are cut, in a pattern that does not simply divide the cluster in two.
    Cut {
        /// The name of the pattern.
        shape: Shape,
        /// For each sending node, the nodes that do not receive its messages.
        deaf: [NodeSet; MAX_NODES],
        /// How long it lasts.
        for_ns: u64,
    },
    /// No message passes between clients and these nodes. The nodes still reach each other.
    ClientPartition {
        /// The nodes.
        nodes: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// Messages from `from` to `to` are held back, and arrive together when the fault is over.
    Clog {
        /// The senders whose messages are held.
        from: NodeSet,
        /// The receivers of those messages.
        to: NodeSet,
        /// The number of messages that each link can hold. Further ones are lost.
        room: u16,
        /// True if this is one of several clogs that start one after the other and end in another order.
        is_swizzled: bool,
        /// How long it lasts.
        for_ns: u64,
    },
    /// The nodes crash together, as in a power failure, and restart after `down_ns`.
    Crash {
        /// The nodes.
        nodes: NodeSet,
        /// How long they are down.
        down_ns: u64,
    },
    /// The nodes crash together, and restart one after the other.
    CrashTogether {
        /// The nodes.
        nodes: NodeSet,
        /// How long the first node to restart is down.
        down_ns: u64,
        /// The time between one restart and the next.
        apart_ns: u64,
        /// For each node, the number of nodes that restart before it.
        order: [u8; MAX_NODES],
    },
    /// The nodes crash, and restart with other settings, as far as settings may differ from node to node
    /// ([`Subject::upgraded`](crate::Subject::upgraded)).
    Upgrade {
        /// The nodes.
        nodes: NodeSet,
        /// How long they are down.
        down_ns: u64,
    },
    /// The node's disk is destroyed, and the node never restarts under its id. An operator asks the cluster to replace
    /// it by a node that is not a member yet, and repeats this until it is done.
    ///
    /// Strikes only if there is such a node, and if a quorum of the other nodes has everything that is committed.
    Wipe {
        /// The node.
        node: NodeId,
        /// The time from the fault to the operator's first request, and from each request to the next.
        ask_every_ns: u64,
    },
    /// The nodes' clocks are set to another time.
    StepClock {
        /// The nodes.
        nodes: NodeSet,
        /// The change in nanoseconds. A negative number sets the clocks back.
        by_ns: i64,
    },
    /// The nodes' clocks stop, but the nodes go on.
    FreezeClock {
        /// The nodes.
        nodes: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// No write of these nodes completes.
    StallDisk {
        /// The nodes.
        nodes: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// Every write of these nodes fails. A node that [cannot go on](crate::Subject::write_failed) stops, and restarts
    /// when the fault is over.
    FailWrites {
        /// The nodes.
        nodes: NodeSet,
        /// The error that the nodes get.
        error: WriteError,
        /// How long writes fail.
        for_ns: u64,
        /// How long after that the stopped nodes stay down.
        down_ns: u64,
    },
    /// The node's disk reports writes as durable when they are not. At the end of this fault, or earlier because of
    /// another fault, the node crashes. It never restarts under its id.
    ///
    /// Writes are lost only if a quorum of the other nodes has everything that is committed.
    LyingSync {
        /// The node.
        node: NodeId,
        /// How long the disk lies.
        for_ns: u64,
    },
    /// The node crashes, and a record on its disk is damaged. The node finds the damage when it restarts.
    ///
    /// Strikes only if a quorum of the other nodes has everything that is committed.
    BitRot {
        /// The node.
        node: NodeId,
        /// How long it is down.
        down_ns: u64,
    },
    /// The nodes' processes are paused.
    Pause {
        /// The nodes.
        nodes: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// The node crashes, and restarts without the end of its log. Its disk had reported those entries as durable.
    ///
    /// Strikes only if a quorum of the other nodes has everything that is committed.
    LoseLog {
        /// The node.
        node: NodeId,
        /// How long it is down.
        down_ns: u64,
    },
    /// Writes of these nodes take up to `extra_ns` longer.
    SlowDisk {
        /// The nodes.
        nodes: NodeSet,
        /// The longest time added to a write.
        extra_ns: u64,
        /// How long the disk is slow.
        for_ns: u64,
    },
    /// The processes of the nodes are killed, and restart after `down_ns`. Their machines keep running, so the next
    /// start finds writes that were unfinished. A later [`Crash`](Fault::Crash) loses those writes, unless the node has
    /// written them again.
    ///
    /// The same as a [`Crash`](Fault::Crash) for disks that [have no cache](crate::Disk::HAS_CACHE).
    ProcessCrash {
        /// The nodes.
        nodes: NodeSet,
        /// How long they are down.
        down_ns: u64,
    },
    /// Nothing breaks, but the network, the times of writes, restarted nodes and the recovery phase get other random
    /// numbers from here on.
    Redraw {
        /// Chooses the new numbers.
        salt: u32,
    },
    /// Messages of one type that a partition or a crash would lose are held instead. They arrive after a moment that may
    /// have made them obsolete, such as the restart of their receiver. Those still held when the fault ends are lost.
    Hold {
        /// The message type, an index into [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
        kind: u8,
        /// The number of messages that are held on each link. Further ones are lost.
        room: u16,
        /// What releases a message. It must happen at the sender or the receiver, while the message can get through. A
        /// [`Moment::Sent`] must be about a message between these two nodes.
        until: Moment,
        /// How long after that moment the messages arrive.
        after_ns: u64,
        /// How long the fault lasts.
        for_ns: u64,
    },
    /// Some [fault points](crate::buggify) return true in some of their next calls, on any node. At time 0 and without a trigger,
    /// this also makes the [knobs](crate::knob) of these groups small for the whole run.
    Buggify {
        /// The fault points are divided into 64 groups by their names. One bit for each group that the fault is about.
        groups: u64,
        /// One bit for each of the next 64 calls in a group, the lowest first: 1 if the call returns true.
        calls: u64,
    },
    /// Nothing breaks, but this is a [long run](crate::Scenario::with_long_runs): the memory and the disk of each node must
    /// level off between its start and its end. The time of this fault has no meaning.
    MeasureGrowth {},
    /// A [`Crash`](Fault::Crash) whose trigger counts only [compound writes](crate::Disk::is_compound), if it waits for
    /// [`Moment::WriteStarts`].
    CrashInCompoundWrite {
        /// The nodes.
        nodes: NodeSet,
        /// How long they are down.
        down_ns: u64,
    },
    /// Tasks of a program on tokio are [held up](crate::program#held-tasks), so that others overtake them. This replaces any earlier
    /// fault of its kind on these nodes. In a program [on one thread](crate::Options::on_one_thread), all tasks wait before a
    /// step, and `polls` and `after` have no meaning.
    HoldTasks {
        /// The nodes.
        nodes: NodeSet,
        /// One bit for each of the first 64 polls of tasks in a step of a node, the lowest first: 1 if that task may be stopped.
        polls: u64,
        /// The number of operations on locks, channels, timers, sockets and files after which it is stopped.
        after: u8,
        /// How long it is held then.
        each_ns: u64,
        /// The number of holds on each node, after which the fault is over.
        times: u32,
    },
    /// Some operations of `sim::fs` take time, while the other tasks of the node go on. A write of an async file then returns before it
    /// has happened. Also, a sync in `sim::fs::spawn_blocking` stops only its own thread. This lasts until the faults end, and replaces
    /// any earlier fault of its kind on these nodes.
    DelayFiles {
        /// The nodes.
        nodes: NodeSet,
        /// One bit for each of the first 64 operations in a step of a node, the lowest first: 1 if it takes time.
        operations: u64,
        /// How long it takes then.
        each_ns: u64,
    },
    /// Writes that would make a file of `sim::fs` longer fail (ENOSPC). A program that exits because of that restarts when the
    /// fault is over.
    FillDisk {
        /// The nodes.
        nodes: NodeSet,
        /// The number of bytes that each node can still add. The write that needs more is cut short.
        room_bytes: u32,
        /// How long it lasts.
        for_ns: u64,
    },
    /// The processes of the nodes get SIGTERM, or SIGINT if they handle only that with `sim::signal`. A process that handles neither
    /// is killed. Any other exits when [`Program::run`](crate::Program::run) returns. A node that is paused gets no signal.
    Terminate {
        /// The nodes.
        nodes: NodeSet,
        /// The time from the signal to their restart. A process that exits later restarts at once.
        down_ns: u64,
    },
    /// One of the faults above, whose nodes [stand for groups of hosts](Self::on_groups).
    OnGroups(GroupFault),
    /// Nothing breaks, but [closed](crate::plan::Clients::Closed) clients pause for less time between their requests. It has no trigger.
    Burst {
        /// The longest pause.
        think_ns: u64,
        /// How long it lasts.
        for_ns: u64,
    },
    /// Nothing breaks, but the faults that follow this one in the plan, and have the same time, wait for a system call of a real server.
    /// They strike just after it. Unless the first of them names the caller, the caller and the first node that it names trade places.
    AtCall {
        /// The calls that count.
        calls: Calls,
        /// Each machine counts for itself. The first that reaches this number is the caller. At least 1.
        nth: u32,
        /// After this time, or at the next such fault, they strike without a call.
        for_ns: u64,
    },
    /// Threads of real servers are held up after some of their system calls, while the other threads go on.
    HoldThreads {
        /// The nodes.
        nodes: NodeSet,
        /// The first call of each kind is held with a chance of one in so many, and the k-th with a k-th of that. At least 1.
        one_in: u32,
        /// The longest hold.
        longest_ns: u64,
        /// For how long holds begin.
        for_ns: u64,
    },
    /// Real servers are paused. They then hear those who have sent them something meanwhile one by one, and the last one first.
    /// Their own packets wait until they have heard all.
    ReorderingPause {
        /// The nodes.
        nodes: NodeSet,
        /// How long they are paused.
        for_ns: u64,
        /// The time from one sender to the next.
        apart_ns: u64,
    },
    /// A fault that none of the variants above can express, such as the kill of [one role](Self::on_role). A tape with
    /// such a fault has format 2.
    Step(StepFault),
    /// Nothing breaks, but the [knobs](crate::knob) of these groups are small for the whole run. Its time has no
    /// meaning, and it has no trigger. A tape with it has format 2.
    SmallKnobs {
        /// One bit for each group, as in [`Buggify`](Self::Buggify).
        groups: u64,
    },
    /// The thread that has made the call of the last [`AtCall`](Self::AtCall) stands still, while the other threads of
    /// its server go on. A tape with it has format 2.
    HoldCaller {
        /// The nodes.
        nodes: NodeSet,
        /// How long it lasts.
        for_ns: u64,
    },
    /// Nothing breaks, but clients begin no new request. A tape with it has format 2.
    Lull {
        /// How long it lasts.
        for_ns: u64,
    },
}

impl Fault {
    /// How long the fault lasts, until its last effect is over.
    #[must_use]
    pub fn lasts_ns(self) -> u64 {
        match self {
            Self::Burst { for_ns, .. } | Self::AtCall { for_ns, .. } | Self::Wipe { ask_every_ns: for_ns, .. } => {
                for_ns
            }
            _ => self.injection().map_or(0, |fault| fault.lasts_ns()),
        }
    }

    /// True if only tapes of format 2 can have it.
    pub(crate) fn needs_format_2(&self) -> bool {
        matches!(self, Self::Step(_) | Self::SmallKnobs { .. } | Self::HoldCaller { .. } | Self::Lull { .. })
    }
}
