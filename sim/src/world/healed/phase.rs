//! What is known of the healed phase while it lasts.

use super::calm::Calm;
use super::growing::Newcomer;
use super::leftovers::Leftovers;
use super::livelock::Sample;
use super::load::Load;
use super::serving::Serving;
use super::split_votes::Leaderless;
use crate::base::{NodeId, NodeSet};
use crate::schedule::OperationClass;
use crate::subject::RequestId;

/// The healed set, how it is doing, and what it must still do. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct HealedPhase {
    /// The nodes that work normally and must recover together.
    pub(crate) healed: NodeSet,
    /// Nodes without a vote that are not in the healed set and work normally too
    /// ([`Connected`](crate::schedule::OutsideState::Connected)).
    pub(crate) bystanders: NodeSet,
    /// Voters outside the healed set that are connected and whose [disk
    /// hangs](crate::schedule::OutsideState::HungDisk). One of them may lead at first.
    pub(crate) hung: NodeSet,
    /// True if the plan allows bystanders.
    pub(crate) may_have_bystanders: bool,
    /// The number of [membership changes](crate::world::view::View::membership_changes) that the healed set was last
    /// adapted to.
    pub(crate) membership_changes: u64,
    /// True while a change of members from the time of the faults may go on.
    pub(crate) has_earlier_change: bool,
    /// The longest election timeout. Most other times of the phase are multiples of it.
    pub(crate) election_timeout_ns: u64,
    /// When the healed set must have settled.
    pub(crate) deadline_ns: u64,
    /// How long the healed set may take to settle. It has the same time again after an operation.
    pub(crate) bound_ns: u64,
    /// The operation that an operator asks for once the healed set has settled. `None` if there is none, or once it was
    /// asked for.
    pub(crate) planned_operation: Option<OperationClass>,
    /// True once the operator has asked for the removal of voters. After that, the healed set may only grow.
    pub(crate) has_shrunk: bool,
    /// The working voter that this removal was about, and the term in which it was asked for.
    pub(crate) dismissed: Option<(NodeId, u64)>,
    /// True if the phase has a calm time that has not begun.
    pub(crate) awaits_calm: bool,
    /// `None` outside of that time.
    pub(super) calm: Option<Box<Calm>>,
    /// The node that the operator wants to lead the healed set. `None` as soon as the node leads.
    pub(crate) transfer_to: Option<NodeId>,
    /// The node that an operator has asked a vote for. `None` as soon as it votes.
    pub(crate) newcomer: Option<Newcomer>,
    /// The steady writes during a recovery or a transfer. The healed set does not settle before they end.
    pub(crate) load: Option<Load>,
    /// The number of the probing client, which sends writes until one is answered.
    pub(crate) probe: u16,
    /// The last node that the client asked without a hint about the leader.
    pub(crate) last_asked: NodeId,
    /// The number of hints in a row that the client has followed since then.
    pub(crate) hints_followed: usize,
    /// True as long as the client waits for the work from the time of the faults to end.
    pub(crate) is_quiet: bool,
    /// True as long as the client only reads. It writes once a read is answered.
    pub(crate) is_idle: bool,
    /// The log index of the client's write. `None` until a write is answered.
    pub(crate) write_index: Option<u64>,
    /// True if the client has asked for another write because a new leader had not committed the answered one.
    pub(crate) has_asked_again: bool,
    /// The leader of the healed set and its term, at the time when the healed set settled. `None` until then.
    pub(crate) settled_under: Option<(NodeId, u64)>,
    /// How many uncommitted entries that leader had when the time in which nothing may change began. During a
    /// promotion, the number of busy writes: a leader may hold them back, and append them all after the load.
    pub(crate) backlog: u64,
    /// The requests that the nodes of the healed set got after it had settled. They must answer them.
    pub(crate) final_requests: Vec<FinalRequest>,
    /// `None` unless members have yet to show that they serve.
    pub(super) serving: Option<Serving>,
    /// `None` unless the settled healed set has work in progress that it must end.
    pub(super) leftovers: Option<Leftovers>,
    /// `None` unless split votes are counted.
    pub(super) leaderless: Option<Leaderless>,
    /// The first check for a livelock since the last commit.
    pub(super) stalled_since: Option<Sample>,
    /// The earlier deadline that a livelock has caused.
    pub(super) livelock_ends_ns: Option<u64>,
}

/// A request to a node of the settled healed set.
#[derive(Clone, Debug)]
pub(crate) struct FinalRequest {
    pub(crate) node: NodeId,
    pub(crate) id: RequestId,
    pub(crate) demand: Demand,
    /// How many requests the node has got for this demand, with this one.
    pub(crate) attempts: usize,
    /// True once the node has answered that the command took effect.
    pub(crate) is_done: bool,
}

/// What a node must do with a request to the settled healed set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Demand {
    /// Answer it. The node may refuse it, because it may not lead.
    Answer,
    /// Carry it out. It is a write.
    Write,
    /// Carry it out. It is a read.
    Read,
}
