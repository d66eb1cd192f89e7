//! What is known of the healed phase while it lasts.

use super::growing::Newcomer;
use super::load::Load;
use crate::base::node::{NodeId, NodeSet};
use crate::plan::operation::OperationClass;
use crate::subject::RequestId;

/// The healed set, how it is doing, and what it must still do. Times are nanoseconds.
#[derive(Clone, Debug)]
pub(in crate::world) struct HealedPhase {
    /// The nodes that work normally and must recover together.
    pub(in crate::world) healed: NodeSet,
    /// Nodes without a vote that are not in the healed set and work normally too
    /// ([`Outside::Connected`](crate::plan::heal::Outside::Connected)).
    pub(in crate::world) bystanders: NodeSet,
    /// Voters outside the healed set that are connected and whose [disk hangs](crate::plan::heal::Outside::HungDisk).
    /// One of them may lead at first.
    pub(in crate::world) hung: NodeSet,
    /// True if the plan allows bystanders.
    pub(in crate::world) may_have_bystanders: bool,
    /// The number of [membership changes](crate::world::view::View::membership_changes) that the healed set was last
    /// adapted to.
    pub(in crate::world) membership_changes: u64,
    /// The longest election timeout. Most other times of the phase are multiples of it.
    pub(in crate::world) election_timeout_ns: u64,
    /// When the healed set must have settled.
    pub(in crate::world) deadline_ns: u64,
    /// How long the healed set may take to settle. It has the same time again after an operation.
    pub(in crate::world) bound_ns: u64,
    /// The operation that an operator asks for once the healed set has settled. `None` if there is none, or once it was
    /// asked for.
    pub(in crate::world) planned_operation: Option<OperationClass>,
    /// True once the operator has asked for the removal of voters. After that, the healed set may only grow.
    pub(in crate::world) has_shrunk: bool,
    /// The node that the operator wants to lead the healed set. `None` as soon as the node leads.
    pub(in crate::world) transfer_to: Option<NodeId>,
    /// The node that an operator has asked a vote for. `None` as soon as it votes.
    pub(in crate::world) newcomer: Option<Newcomer>,
    /// The steady writes during a recovery or a transfer. The healed set does not settle before they end.
    pub(in crate::world) load: Option<Load>,
    /// The number of the probing client, which sends writes until one is answered.
    pub(in crate::world) probe: u16,
    /// The last node that the client asked without a hint about the leader.
    pub(in crate::world) last_asked: NodeId,
    /// The number of hints in a row that the client has followed since then.
    pub(in crate::world) hints_followed: usize,
    /// True as long as the client only reads. It writes once a read is answered.
    pub(in crate::world) is_idle: bool,
    /// The log index of the client's write. `None` until a write is answered.
    pub(in crate::world) write_index: Option<u64>,
    /// True if the client has asked for another write because a new leader had not committed the answered one.
    pub(in crate::world) has_asked_again: bool,
    /// The leader of the healed set and its term, at the time when the healed set settled. `None` until then.
    pub(in crate::world) settled_under: Option<(NodeId, u64)>,
    /// The requests that the nodes of the healed set got after it had settled. They must answer them.
    pub(in crate::world) final_requests: Vec<FinalRequest>,
}

/// A request to a node of the settled healed set.
#[derive(Clone, Debug)]
pub(in crate::world) struct FinalRequest {
    pub(in crate::world) node: NodeId,
    pub(in crate::world) id: RequestId,
    pub(in crate::world) demand: Demand,
    /// True once the node has answered that the command took effect.
    pub(in crate::world) is_done: bool,
}

/// What a node must do with a request to the settled healed set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::world) enum Demand {
    /// Answer it. The node may refuse it, because it may not lead.
    Answer,
    /// Carry it out. It is a write.
    Write,
    /// Carry it out. It is a read.
    Read,
}
