//! What a step can wait for: a moment of the run, or a system call of a real server.

use serde::{Deserialize, Serialize};

use crate::base::HostSet;

/// Waits for a moment, and then chooses the hosts of a fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct MomentTrigger {
    pub(crate) moment: Moment,
    /// It fires when the moment has come this often. At least 1.
    pub(crate) nth: u32,
    /// The time from then to the fault.
    pub(crate) after_ns: u64,
    pub(crate) aim: Aim,
    /// Of all writes, only [compound](crate::Disk::is_compound) ones count.
    pub(crate) needs_compound_write: bool,
    /// The hosts that the aim never chooses.
    pub(crate) spared: HostSet,
    /// In a fault of one direction, the aim chooses the receivers instead of the senders.
    pub(crate) aims_at_receivers: bool,
    /// Faults with this time take turns: each begins to wait when the one before it has struck. If its moment does not
    /// come within this time, it fires as if the leader had caused it. With 0, it fires with the one before it.
    pub(crate) longest_wait_ns: Option<u64>,
}

/// Waits for a system call. Unless the first fault of the step hits the caller anyway, the caller trades places with
/// the first victim of that fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CallTrigger {
    pub(crate) calls: Calls,
    /// Each machine counts for itself. The first that reaches this number is the caller. At least 1.
    pub(crate) nth: u32,
    /// After this time, or when the next such step begins, it fires without a call.
    pub(crate) for_ns: u64,
}

/// A moment that a fault can wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Moment {
    /// A node starts a write.
    WriteStarts,
    /// A node becomes leader.
    LeaderElected,
    /// A leader commits more entries.
    LeaderCommits,
    /// A node starts again after a crash.
    Restarted,
    /// A candidate asks a node for its vote, or whether it would vote, although that node has just heard from a leader
    /// and must ignore candidates ([`Subject::silence`](crate::Subject::silence)).
    Disturbed,
    /// A node sends a message of this type, an index into [`MESSAGE_KINDS`](crate::Subject::MESSAGE_KINDS).
    Sent {
        /// The message type.
        kind: u8,
    },
}

/// The number of message types that a [`Moment::Sent`] can name.
pub(crate) const MOST_KINDS: u8 = 24;

impl Moment {
    /// A bit for each moment. A run looks only for moments whose bit is set, because a fault waits for them.
    pub(crate) fn bit(self) -> u32 {
        match self {
            Self::WriteStarts => 1,
            Self::LeaderElected => 1 << 1,
            Self::LeaderCommits => 1 << 2,
            Self::Restarted => 1 << 3,
            Self::Disturbed => 1 << 4,
            Self::Sent { kind } => 1 << (8 + kind % MOST_KINDS),
        }
    }
}

/// Which nodes a fault with a trigger strikes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Aim {
    /// The nodes that the fault names.
    Named,
    /// The node that causes the moment: it writes, sends, leads or restarts.
    There,
    /// The node that the message goes to. At moments without a message, the same as [`There`](Self::There).
    Peer,
    /// The leader. Where no node leads, the same as [`There`](Self::There).
    Leader,
    /// All nodes except the leader. Where no node leads, all except the node that causes the moment.
    Followers,
}

/// The system calls that [`Fault::AtCall`](crate::faults::Fault::AtCall) counts. All are about files, sockets or lines
/// of output.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum Calls {
    /// All of them.
    All,
    /// Those of a kind that the machine has made at most so often.
    Rare(u32),
    /// Those that send to another server. A leader makes most of them.
    Sends,
    /// Those that sync a file.
    Syncs,
    /// All of the leader, as the user's probe or the facts of Raft name it.
    OfLeader,
    /// Those of the kind that has this number in the [machine](crate::subject::Machine::with_awaited_call). Shrinking
    /// writes it.
    OfKind(u32),
    /// Those that empty, shorten or remove a file. Its old contents are then gone, and the new ones are not yet there.
    Cuts,
    /// Those that print a line. A server mostly does that when a task begins or ends.
    Lines,
    /// Those that read from a connection with the leader that the facts of Raft name.
    OfFollower,
    /// Those that print the fact that the server has won an election. The lines of all servers count together.
    Wins,
}

/// What ends a [fast-forward](crate::faults::Fault::fast_forward) of real servers. Only what happens after its
/// beginning counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Milestone {
    /// The call for which a [`Fault::AtCall`](crate::faults::Fault::AtCall) waits.
    Call,
    /// A server begins a sync. In a cluster without a leader, that is mostly the start of an election.
    Sync,
    /// A new write is acknowledged.
    Write,
    /// Half of the servers have renamed, shortened or removed a file.
    Compaction,
    /// A new write is acknowledged, and each server that must serve requests has served a new one.
    Recovery,
    /// By the facts of Raft, no server has applied less than another. If servers
    /// must catch up and do not in time, the faults end.
    CaughtUp,
    /// Like [`Write`](Self::Write), but the faults end if it does not come in time.
    RequiredWrite,
}
