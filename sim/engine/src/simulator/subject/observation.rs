//! What a Raft node shows the checkers.

pub use crate::base::Role;
use crate::base::{Membership, NodeId};

/// The term of a node, and its vote in that term.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct TermAndVote {
    /// The latest term that the node has seen.
    pub term: u64,
    /// The node that it has voted for in that term.
    pub voted_for: Option<NodeId>,
}

/// The state of a Raft node, as the checkers see it. Indexes count from 1, and 0 stands for no entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Observation {
    /// Its term and vote in memory.
    pub term_and_vote: TermAndVote,
    /// Its role.
    pub role: Role,
    /// The highest index that it knows to be committed.
    pub commit_index: u64,
    /// The index of the last entry that its state machine has applied.
    pub applied_index: u64,
    /// A digest of everything that its state machine has applied. `None` where the subject does not compute it.
    pub applied: Option<AppliedDigest>,
    /// The index of the last entry in its log, in memory.
    pub last_index: u64,
    /// The lowest index at which the log has changed since the last observation. `None` if the log has not changed. A
    /// lower index is allowed: 1 is always correct, but makes the checkers slower. Replacing entries by a snapshot of
    /// them is no change.
    pub log_changed_from: Option<u64>,
    /// The last index that a snapshot covers, by compaction or because the leader sent it. 0 where there is none. Each
    /// entry must be observed once before a snapshot replaces it. So a lone voter that appends, commits and applies an
    /// entry in one step compacts it in a later step, or calls [`Outputs::show`](super::Outputs::show) first.
    pub snapshot_index: u64,
    /// The configuration in force for this node, which decides what a quorum is. `None` where every node of the cluster
    /// always votes.
    pub membership: Option<Membership>,
}

/// A digest of all entries that a state machine has applied, in order. Store it in each snapshot, so that a node that
/// loads the snapshot can continue the digest.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct AppliedDigest(u64);

impl AppliedDigest {
    /// The digest as a number, for storing it in a snapshot.
    #[must_use]
    pub fn to_bits(self) -> u64 {
        self.0
    }

    /// The digest from the number that [`to_bits`](Self::to_bits) returned.
    #[must_use]
    pub fn from_bits(bits: u64) -> Self {
        Self(bits)
    }

    /// Adds an applied entry. `digest` is [`LogEntry::digest`], or [`LogEntry::NO_COMMAND`] for an entry without a
    /// command.
    pub fn give(&mut self, digest: u64) {
        // A rolling hash that depends on the order. Adding 1 makes a `digest` of 0 change the empty hash too.
        self.0 = (self.0.rotate_left(5) ^ digest).wrapping_mul(0x9E37_79B9_7F4A_7C15).wrapping_add(1);
    }
}

/// Identifies a log entry. Equal entries have equal values. Different entries have different ones, except by chance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct LogEntry {
    /// The term in which a leader created the entry.
    pub term: u64,
    /// [`Subject::command_digest`](super::Subject::command_digest) of the command in the entry, or
    /// [`LogEntry::NO_COMMAND`].
    pub digest: u64,
}

impl LogEntry {
    /// The digest of an entry without a client's command.
    pub const NO_COMMAND: u64 = 0;
}
