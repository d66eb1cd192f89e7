//! What an operator sets, and what a node restarts from.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::ops::Range;
use core::time::Duration;

use crate::entry::Entry;
use crate::ids::{LogIndex, LogPosition, NodeId, Term, TermAndVote};
use crate::membership::{Membership, MembershipError};
use crate::snapshot::Snapshot;

/// The settings of one node.
///
/// Nodes may have different settings, and a node may restart with other ones. Only these rules span nodes:
///
/// - **The first members.** `voters` and `learners` are the same on all nodes that the cluster began with.
/// - **Heartbeats.** Each node's `heartbeat_interval` is at most half of every node's `election_timeout.start`.
///   Otherwise followers campaign against a live leader. That is safe, but without `pre_vote` it deposes the leader.
/// - **Leases.** While any node has leases, every node has `check_quorum`, and an `election_timeout.start` at least as
///   long as that node's. Otherwise a read by lease can be stale. The others need no leases themselves.
///
/// # Progress
///
/// A majority whose nodes can reach each other elects a leader and commits, under these conditions. Safety needs none
/// of them.
///
/// - While the members change, it is a majority of the old voters and of the new ones, even if the change is not
///   committed. So adding a voter that is down can stop the cluster until that voter is up.
/// - An election takes a round trip and two writes, on the slowest of those disks. **Every** node's `election_timeout`
///   starts well above that, and its range is wider than that (§5.6).
/// - No node's timeouts are more than 100 times as long as another's.
/// - Nodes outside the majority may be down or cut off. If one is heard but hears nobody, or is removed but still runs,
///   every node needs `pre_vote` and `check_quorum`.
/// - No leader is kept in office by a follower whose disk hangs. Such a follower still answers, so it counts for
///   `check_quorum`. If the leader reaches no quorum without it, nothing is committed until the disk or a link
///   recovers, or an operator stops one of the two.
/// - The links between its nodes have enough [bandwidth](Config#bandwidth).
///
/// # Bandwidth
///
/// On a link that keeps the order of messages, as TCP does, heartbeats wait behind entries and parts of snapshots. Each
/// of these counts as a heartbeat once it has arrived. So the link must carry the largest message within
/// `election_timeout.start` minus `heartbeat_interval`. With the defaults, that is 100 ms:
///
/// | Message | Its limit | The link needs |
/// |---|---|---|
/// | a part of a snapshot | `snapshot_chunk_bytes`, 256 KiB | 21 Mbit/s |
/// | an append | `max_bytes_per_append`, 1 MiB | 84 Mbit/s |
/// | a larger command, which goes alone | none | 80 Mbit/s for each MB |
///
/// For a slower link, lower the two limits, raise the timeouts, or call
/// [`Raft::note_incoming_data`](crate::Raft::note_incoming_data) while a message arrives. Otherwise the follower
/// campaigns, and a leader that needs it steps down. With `pre_vote`, a snapshot then still gets through as long as the
/// same server is elected again: each term resumes it. If servers with different snapshots take turns as leader, the
/// transfer starts over each time, and the cluster may never commit again.
///
/// In any case, a follower catches up only if its link is faster than the writes. A read that needs its reply waits
/// behind the bytes in flight.
///
/// # Changing a running cluster
///
/// Restart one node at a time, and finish each step on all nodes before the next.
///
/// | To | Steps |
/// |---|---|
/// | turn leases on | 1. Set `check_quorum`, and the same `election_timeout`. 2. Set `lease_clock_drift_ppm`. |
/// | turn leases off | 1. Unset `lease_clock_drift_ppm`. Only then may `check_quorum` be turned off. |
/// | raise timeouts | 1. Raise `election_timeout`. 2. Raise `heartbeat_interval`. |
/// | lower timeouts | 1. Lower `heartbeat_interval`. 2. Lower `election_timeout`. |
/// | change timeouts, with leases | 1. Turn leases off. 2. Change the timeouts as above. 3. Turn leases on. |
///
/// Reads by [lease](crate::ReadMode::Lease) go on while leases are off, at the cost of a round of heartbeats.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node.
    pub id: NodeId,
    /// The voters that the cluster began with: the same on every node that it began with, and nobody on a node that is
    /// added later. What log and snapshot say of the members comes before it.
    pub voters: Vec<NodeId>,
    /// The learners that the cluster began with.
    pub learners: Vec<NodeId>,

    /// An election timeout is drawn uniformly from this range, anew for each campaign (§5.2). Its start should
    /// be several times `heartbeat_interval`, which should be several times a round trip (§5.6). A slow disk on one
    /// voter needs [longer timeouts](Config#progress) on all nodes.
    pub election_timeout: Range<Duration>,
    /// A leader lets no follower hear nothing for longer than this.
    pub heartbeat_interval: Duration,
    /// Whether a server asks around before it campaigns (dissertation §9.6), so that one that would not be elected
    /// disturbs nobody. That others hear a leader counts against it only where they have `check_quorum`: a leader that
    /// never steps down may be heard and hear nobody.
    pub pre_vote: bool,
    /// Whether a leader that hears nothing from a quorum for an election timeout steps down, and a server that is in
    /// touch with a leader ignores those who campaign against it (dissertation §6.2, §4.2.3). A restarted server counts
    /// as in touch for its shortest election timeout.
    pub check_quorum: bool,
    /// How fast any two clocks of the cluster drift apart at most, in microseconds a second, below a million; `None`: no
    /// leases. A lease counts on nobody being elected meanwhile, so all nodes must keep the [rule for leases](Config).
    pub lease_clock_drift_ppm: Option<u32>,
    /// Which of several servers with equally long logs should rather lead: the higher. A server refuses to vote for one
    /// of lower priority, unless that one's log is further. Transfers and servers without a vote ignore this.
    /// 0 for all: no preference.
    pub priority: u32,
    /// Whether a follower asks its leader on behalf of its clients' reads, or refuses them.
    pub forward_reads: bool,

    /// The most entries one append carries. At least 1.
    pub max_entries_per_append: usize,
    /// The most bytes of entries one append carries; a larger entry goes alone. At least 1.
    pub max_bytes_per_append: u64,
    /// The most appends with entries sent ahead of a follower's acknowledgement. At least 1.
    pub max_appends_in_flight: usize,
    /// No further append is sent ahead of a follower's acknowledgement while so many bytes are. At least 1.
    pub max_bytes_in_flight: u64,
    /// The most bytes of entries that a leader takes before they are committed. It takes a larger proposal alone, and a
    /// change of membership always. At least 1.
    pub max_uncommitted_bytes: u64,

    /// How many entries stay in the log when it is compacted, so that a follower that is a little behind needs no
    /// snapshot. A leader keeps earlier ones too for a follower that is catching up by a snapshot, as long as these
    /// have no more bytes than its new snapshot. Within that bound, the follower resumes after an outage of any length.
    pub trailing_entries: u64,
    /// The most bytes of a snapshot one message carries. At least 1.
    pub snapshot_chunk_bytes: u64,
    /// The most bytes that one transfer of a snapshot loads or sends ahead of the follower's acknowledgement.
    /// At least 1. A follower that makes no progress is sent single bytes until it does.
    pub snapshot_bytes_in_flight: u64,
    /// The most bytes that one transfer of a snapshot sends in each heartbeat interval. At least 1.
    pub snapshot_bytes_per_heartbeat: u64,
}

impl Config {
    /// Settings for `id` among `voters` in one data centre: elections after 150 to 300 ms of
    /// silence, as in the paper (§9.3), heartbeats every 50 ms, with pre-votes and the quorum checked, without leases.
    #[must_use]
    pub fn new(id: NodeId, voters: Vec<NodeId>) -> Self {
        Self {
            id,
            voters,
            learners: Vec::new(),
            election_timeout: Duration::from_millis(150)..Duration::from_millis(300),
            heartbeat_interval: Duration::from_millis(50),
            pre_vote: true,
            check_quorum: true,
            lease_clock_drift_ppm: None,
            priority: 0,
            forward_reads: true,
            max_entries_per_append: 1024,
            max_bytes_per_append: 1 << 20,
            max_appends_in_flight: 256,
            max_bytes_in_flight: 16 << 20,
            max_uncommitted_bytes: 64 << 20,
            trailing_entries: 1024,
            snapshot_chunk_bytes: 256 << 10,
            snapshot_bytes_in_flight: 1 << 20,
            snapshot_bytes_per_heartbeat: 8 << 20,
        }
    }

    /// Settings for a node that waits to be added to a running cluster.
    #[must_use]
    pub fn joining(id: NodeId) -> Self {
        Self::new(id, Vec::new())
    }

    pub(crate) fn validate(&self) -> Result<Membership, ConfigError> {
        let initial = Membership::new(self.voters.iter().copied(), self.learners.iter().copied())
            .map_err(ConfigError::Membership)?;
        if self.voters.is_empty() && !self.learners.is_empty() {
            return Err(ConfigError::Membership(MembershipError::NoVoterLeft));
        }
        if self.heartbeat_interval.is_zero() {
            return Err(ConfigError::HeartbeatIntervalZero);
        }
        if self.election_timeout.is_empty() {
            return Err(ConfigError::ElectionTimeoutEmpty);
        }
        if self.heartbeat_interval >= self.election_timeout.start {
            return Err(ConfigError::HeartbeatTooSlow);
        }
        if let Some(drift_ppm) = self.lease_clock_drift_ppm {
            if drift_ppm >= 1_000_000 {
                return Err(ConfigError::ClockDriftTooLarge { drift_ppm });
            }
            if !self.check_quorum {
                return Err(ConfigError::LeaseWithoutCheckQuorum);
            }
        }
        self.validate_bounds()?;
        Ok(initial)
    }

    fn validate_bounds(&self) -> Result<(), ConfigError> {
        let bounds = [
            ("max_entries_per_append", self.max_entries_per_append as u64),
            ("max_bytes_per_append", self.max_bytes_per_append),
            ("max_appends_in_flight", self.max_appends_in_flight as u64),
            ("max_bytes_in_flight", self.max_bytes_in_flight),
            ("max_uncommitted_bytes", self.max_uncommitted_bytes),
            ("snapshot_chunk_bytes", self.snapshot_chunk_bytes),
            ("snapshot_bytes_in_flight", self.snapshot_bytes_in_flight),
            ("snapshot_bytes_per_heartbeat", self.snapshot_bytes_per_heartbeat),
        ];
        match bounds.into_iter().find(|(_, bound)| *bound == 0) {
            Some((field, _)) => Err(ConfigError::BoundZero { field }),
            None => Ok(()),
        }
    }
}

/// What a node's disk holds when it starts; [`Restored::default`] for a new node.
#[derive(Clone, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Restored<P> {
    /// The last term and vote that were made durable.
    pub term_and_vote: TermAndVote,
    /// The node's latest snapshot, which the state machine has been restored from.
    pub snapshot: Option<Arc<Snapshot>>,
    /// The place right before the first of `entries`: any place up to the last entry of the snapshot.
    pub base: LogPosition,
    /// The durable log after `base`.
    pub entries: Vec<Entry<P>>,
    /// A snapshot that was on its way from a leader, and how many of its bytes are there. The driver may drop some or all.
    pub staged: Option<(Arc<Snapshot>, u64)>,
}

impl<P> Default for Restored<P> {
    fn default() -> Self {
        Self {
            term_and_vote: TermAndVote::default(),
            snapshot: None,
            base: LogPosition::ORIGIN,
            entries: Vec::new(),
            staged: None,
        }
    }
}

impl<P> Restored<P> {
    pub(crate) fn validate(&self) -> Result<(), ConfigError> {
        let TermAndVote { term, voted_for } = self.term_and_vote;
        if term > Term::LIMIT || term == Term(0) && voted_for.is_some() {
            return Err(ConfigError::RestoredTermOutOfRange { term });
        }
        self.validate_log()?;
        self.validate_places()
    }

    /// Peers refuse an entry or a snapshot at index 0 or of term 0, and the start of a log has no other term.
    fn validate_places(&self) -> Result<(), ConfigError> {
        let base = (self.base != LogPosition::ORIGIN).then_some(self.base);
        let first = self.entries.first().map(|entry| LogPosition { index: self.base.index.next(), term: entry.term });
        let places = [base, first, self.snapshot.as_ref().map(|snapshot| snapshot.last)];
        match places.into_iter().flatten().find(|place| place.index == LogIndex(0) || place.term == Term(0)) {
            Some(position) => Err(ConfigError::RestoredPositionZero { position }),
            None => Ok(()),
        }
    }

    fn validate_log(&self) -> Result<(), ConfigError> {
        let applied = self.snapshot.as_ref().map_or(LogPosition::ORIGIN, |snapshot| snapshot.last);
        let last_index = self.last_index().0;
        // What peers send ends at the limit, and what this node appended may follow: no log comes near twice that.
        let is_absurd = self.base.index.0 > 2 * LogIndex::LIMIT.0;
        if is_absurd || self.base.index > applied.index || applied.index.0 > last_index {
            return Err(ConfigError::RestoredLogApart { base: self.base.index, snapshot: applied.index });
        }
        let terms = core::iter::once(self.base.term).chain(self.entries.iter().map(|entry| entry.term));
        if let Some(offset) = terms.clone().zip(terms.skip(1)).position(|(earlier, later)| later < earlier) {
            let index = LogIndex(self.base.index.0 + offset as u64 + 1);
            return Err(ConfigError::RestoredTermsOutOfOrder { index });
        }
        let at_snapshot = match (applied.index.0 - self.base.index.0).checked_sub(1) {
            Some(offset) => self.entries[offset as usize].term,
            None => self.base.term,
        };
        if at_snapshot != applied.term {
            return Err(ConfigError::RestoredLogContradictsSnapshot { index: applied.index });
        }
        if self.entries.last().map_or(self.base.term, |entry| entry.term) > self.term_and_vote.term {
            return Err(ConfigError::RestoredTermTooOld);
        }
        match &self.staged {
            Some((snapshot, received)) if *received > snapshot.size => {
                Err(ConfigError::RestoredChunkBeyondEnd { received: *received, size: snapshot.size })
            }
            _ => Ok(()),
        }
    }
}

/// Why a node cannot start.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum ConfigError {
    /// The voters and learners that the cluster began with make no cluster.
    Membership(MembershipError),
    /// `heartbeat_interval` is zero.
    HeartbeatIntervalZero,
    /// `election_timeout` holds no duration.
    ElectionTimeoutEmpty,
    /// `heartbeat_interval` reaches `election_timeout`'s start: followers would campaign against a live leader.
    HeartbeatTooSlow,
    /// `lease_clock_drift_ppm` is a million or more: no lease would ever hold.
    ClockDriftTooLarge {
        /// What was set.
        drift_ppm: u32,
    },
    /// Leases without `check_quorum`: a new leader could be elected while the old one's lease holds.
    LeaseWithoutCheckQuorum,
    /// A bound is 0: nothing could ever be sent.
    BoundZero {
        /// The field.
        field: &'static str,
    },
    /// The restored log does not reach from before the snapshot's end to it or beyond.
    RestoredLogApart {
        /// Where the log begins.
        base: LogIndex,
        /// The last entry of the snapshot.
        snapshot: LogIndex,
    },
    /// The restored log's terms fall at this index.
    RestoredTermsOutOfOrder {
        /// The first entry whose term is below its predecessor's.
        index: LogIndex,
    },
    /// The restored log has an entry of another term where the snapshot ends.
    RestoredLogContradictsSnapshot {
        /// The last entry of the snapshot.
        index: LogIndex,
    },
    /// The restored log has an entry of a later term than the restored one.
    RestoredTermTooOld,
    /// More of a snapshot is staged than it has.
    RestoredChunkBeyondEnd {
        /// The bytes staged.
        received: u64,
        /// The bytes it has.
        size: u64,
    },
    /// The restored term is above [`Term::LIMIT`], or is 0 and has a vote.
    RestoredTermOutOfRange {
        /// That term.
        term: Term,
    },
    /// The restored snapshot, base or first entry has index 0 or term 0. Both start at 1.
    RestoredPositionZero {
        /// Its index and term.
        position: LogPosition,
    },
    /// The restored snapshot has no voter, though [`Config::voters`] has some. The snapshot's members would count, and
    /// no server would ever lead.
    RestoredSnapshotWithoutVoters,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Membership(error) => write!(f, "the initial membership: {error}"),
            Self::HeartbeatIntervalZero => write!(f, "the heartbeat interval is zero"),
            Self::ElectionTimeoutEmpty => write!(f, "the election timeout's range is empty"),
            Self::HeartbeatTooSlow => {
                write!(f, "the heartbeat interval is not shorter than the shortest election timeout")
            }
            Self::ClockDriftTooLarge { drift_ppm } => {
                write!(f, "no lease holds with clocks that drift {drift_ppm} ppm")
            }
            Self::LeaseWithoutCheckQuorum => write!(f, "leases need check_quorum"),
            Self::BoundZero { field } => write!(f, "{field} is 0"),
            Self::RestoredLogApart { base, snapshot } => {
                write!(f, "the restored log begins after {base} and does not meet the snapshot's end at {snapshot}")
            }
            Self::RestoredTermsOutOfOrder { index } => write!(f, "the restored log's term falls at entry {index}"),
            Self::RestoredLogContradictsSnapshot { index } => {
                write!(f, "the restored log has another term at {index} than the snapshot that ends there")
            }
            Self::RestoredTermTooOld => write!(f, "the restored term is older than the restored log's last entry"),
            Self::RestoredChunkBeyondEnd { received, size } => {
                write!(f, "{received} bytes are staged of a snapshot of {size}")
            }
            Self::RestoredTermOutOfRange { term: Term(0) } => write!(f, "the restored vote is in term 0"),
            Self::RestoredTermOutOfRange { term } => write!(f, "the restored term {term} is above {}", Term::LIMIT),
            Self::RestoredPositionZero { position: LogPosition { index, term } } => {
                write!(f, "the restored log or snapshot has index {index} with term {term}, but both start at 1")
            }
            Self::RestoredSnapshotWithoutVoters => write!(f, "the restored snapshot has no voter"),
        }
    }
}

impl core::error::Error for ConfigError {}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a server holds that has compacted all of its log, up to `index`.
    fn compacted_to(index: u64) -> Restored<u64> {
        let base = LogPosition { index: LogIndex(index), term: Term(1) };
        let snapshot = Snapshot { last: base, membership: Arc::default(), size: 0, checksum: 0 };
        let term_and_vote = TermAndVote { term: Term(1), voted_for: None };
        Restored { term_and_vote, base, snapshot: Some(snapshot.into()), ..Restored::default() }
    }

    #[test]
    fn a_log_may_begin_beyond_what_peers_may_send_but_not_where_no_log_gets() {
        for index in [LogIndex::LIMIT.0, LogIndex::LIMIT.0 + 1_000, 2 * LogIndex::LIMIT.0] {
            assert_eq!(compacted_to(index).validate(), Ok(()), "{index}");
        }
        for index in [2 * LogIndex::LIMIT.0 + 1, u64::MAX] {
            assert!(compacted_to(index).validate().is_err(), "{index}");
        }
    }
}
