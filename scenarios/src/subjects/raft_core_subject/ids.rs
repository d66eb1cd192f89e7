//! Converts ids and roles between the core's types and the simulator's.

use raft_core::{ProposalId, ReadId, RoleName};
use sim::subject::Role;
use sim::{NodeId, RequestId};

/// The simulator counts nodes from 0, and the core from 1.
pub(crate) fn core_id(node: NodeId) -> raft_core::NodeId {
    raft_core::NodeId(u64::from(node.0) + 1)
}

/// The inverse of [`core_id`].
pub(crate) fn sim_id(node: raft_core::NodeId) -> NodeId {
    NodeId((node.0 - 1) as u8)
}

/// A role of the core, as the simulator knows it.
pub(crate) fn sim_role(role: RoleName) -> Role {
    match role {
        RoleName::Follower => Role::Follower,
        RoleName::PreCandidate => Role::PreCandidate,
        RoleName::Candidate => Role::Candidate,
        RoleName::Leader => Role::Leader,
    }
}

pub(super) fn proposal_id(id: RequestId) -> ProposalId {
    ProposalId(number(id))
}

pub(super) fn read_id(id: RequestId) -> ReadId {
    ReadId(number(id))
}

/// The id of proposals that an operator requested. No client waits for their outcome.
pub(super) const OPERATION: ProposalId = ProposalId(u64::MAX);

/// The request that [`proposal_id`] or [`read_id`] made `number` of.
pub(super) fn request_id(number: u64) -> RequestId {
    RequestId { client: (number >> 32) as u16, number: number as u32 }
}

fn number(id: RequestId) -> u64 {
    u64::from(id.client) << 32 | u64::from(id.number)
}
