//! What a step can wait for: a moment of the run, or a system call of a real server.

use serde::{Deserialize, Serialize};

use super::json::is_default;
use crate::base::HostSet;

/// Waits for a moment, and then chooses the hosts of a fault. Use it to strike at a moment that is seldom hit by chance,
/// such as between the start of a write and its end.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// What must happen.
    pub moment: Moment,
    /// It fires when that has happened for the `nth` time since it began to wait. At least 1.
    #[serde(default = "first")]
    pub nth: u32,
    /// The time from then to the fault.
    #[serde(default)]
    pub after_ns: u64,
    /// Which hosts the fault strikes.
    pub aim: Aim,
    /// If the moment is the start of a write, only [compound](crate::Disk::is_compound) writes count.
    #[serde(default, skip_serializing_if = "is_default")]
    pub needs_compound_write: bool,
    /// The hosts that the aim never chooses.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spared: HostSet,
    /// If the fault closes one direction of some links, the aim chooses the receivers instead of the senders.
    #[serde(default, skip_serializing_if = "is_default")]
    pub aims_at_receivers: bool,
    /// Faults that have this field take turns: each begins to wait when the one before it has struck. If its moment does
    /// not come within this time, it fires as if the leader had caused it. With 0, it fires with the one before it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub longest_wait_ns: Option<u64>,
}

fn first() -> u32 {
    1
}

impl Trigger {
    /// Fires as soon as `moment` comes for the first time.
    #[must_use]
    pub fn new(moment: Moment, aim: Aim) -> Self {
        Self {
            moment,
            nth: 1,
            after_ns: 0,
            aim,
            needs_compound_write: false,
            spared: HostSet::NONE,
            aims_at_receivers: false,
            longest_wait_ns: None,
        }
    }
}

/// Waits for a system call of a real server. The faults of its step strike just after that call. Unless the first of
/// them hits the caller anyway, the caller trades places with its first victim.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CallTrigger {
    /// The calls that count.
    pub calls: Calls,
    /// Each machine counts for itself. The first that reaches this number is the caller. At least 1.
    pub nth: u32,
    /// After this time, or when the next such step begins, it fires without a call.
    pub for_ns: u64,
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
pub(crate) const MAX_KINDS: u8 = 24;

impl Moment {
    /// A bit for each moment. A run looks only for moments whose bit is set, because a fault waits for them.
    pub(crate) fn bit(self) -> u32 {
        match self {
            Self::WriteStarts => 1,
            Self::LeaderElected => 1 << 1,
            Self::LeaderCommits => 1 << 2,
            Self::Restarted => 1 << 3,
            Self::Disturbed => 1 << 4,
            Self::Sent { kind } => 1 << (8 + kind % MAX_KINDS),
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

/// The system calls that a [`CallTrigger`] counts. All are about files, sockets or lines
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

/// What ends a [fast-forward](super::Effect::FastForward) of real servers. Only what happens after its
/// beginning counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Milestone {
    /// The call for which a [`CallTrigger`] waits.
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
