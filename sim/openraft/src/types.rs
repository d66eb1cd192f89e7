//! What the simulator needs of an application's types, and how openraft's ids and configurations are shown to the checkers.

use std::collections::BTreeSet;
use std::fmt::Debug;

use openraft::impls::{leader_id_adv, leader_id_std};
use openraft::type_config::alias::{CommittedLeaderIdOf, LeaderIdOf};
use openraft::vote::RaftLeaderId;
use openraft::{Entry, EntryPayload, RaftTypeConfig, Vote};
use sim::{Membership, NodeId, NodeSet};

use crate::runtime::Runtime;

/// The types that `declare_raft_types!` makes, if the declaration has the line `AsyncRuntime = sim_openraft::Runtime`.
///
/// Commands and answers must be `Clone`, since a simulated network delivers some messages twice. All types that are not named
/// below may be your own.
pub trait Types:
    RaftTypeConfig<
        D: Clone,
        R: Clone + Debug,
        NodeId = u64,
        Node: Default,
        Term = u64,
        LeaderId: LeaderNumber,
        Vote = Vote<<Self as RaftTypeConfig>::LeaderId>,
        Payload = EntryPayload<<Self as RaftTypeConfig>::D, u64, <Self as RaftTypeConfig>::Node>,
        Entry = Entry<
            <<Self as RaftTypeConfig>::LeaderId as RaftLeaderId>::Committed,
            EntryPayload<<Self as RaftTypeConfig>::D, u64, <Self as RaftTypeConfig>::Node>,
        >,
        AsyncRuntime = Runtime,
    >
{
}

impl<C> Types for C where
    C: RaftTypeConfig<
            D: Clone,
            R: Clone + Debug,
            NodeId = u64,
            Node: Default,
            Term = u64,
            LeaderId: LeaderNumber,
            Vote = Vote<<C as RaftTypeConfig>::LeaderId>,
            Payload = EntryPayload<<C as RaftTypeConfig>::D, u64, <C as RaftTypeConfig>::Node>,
            Entry = Entry<
                <<C as RaftTypeConfig>::LeaderId as RaftLeaderId>::Committed,
                EntryPayload<<C as RaftTypeConfig>::D, u64, <C as RaftTypeConfig>::Node>,
            >,
            AsyncRuntime = Runtime,
        >
{
}

/// A leader id as a single number, in the order in which leaders follow each other. The checkers take it for the term.
///
/// With `leader_id_std`, a term has one leader, and the number is the term. With `leader_id_adv`, openraft's default, a term
/// can have one leader for each node, which come in the order of their ids. The number is then ten times the term plus the
/// node: 53 stands for node 3 in term 5.
pub trait LeaderNumber: RaftLeaderId<Term = u64, NodeId = u64> {
    /// The number of this leader or candidate.
    fn number(&self) -> u64;

    /// The number of the leader that has created a log entry.
    fn number_of(creator: &Self::Committed) -> u64;
}

impl LeaderNumber for leader_id_std::LeaderId<u64, u64> {
    fn number(&self) -> u64 {
        self.term
    }

    fn number_of(creator: &Self::Committed) -> u64 {
        creator.term
    }
}

impl LeaderNumber for leader_id_adv::LeaderId<u64, u64> {
    fn number(&self) -> u64 {
        10 * self.term + self.node_id
    }

    fn number_of(creator: &Self::Committed) -> u64 {
        creator.number()
    }
}

pub(crate) type VoteOf<C> = Vote<LeaderIdOf<C>>;
pub(crate) type LogIdOf<C> = openraft::LogId<CommittedLeaderIdOf<C>>;
pub(crate) type EntryOf<C> = <C as RaftTypeConfig>::Entry;
pub(crate) type SnapshotMetaOf<C> = openraft::SnapshotMeta<CommittedLeaderIdOf<C>, u64, <C as RaftTypeConfig>::Node>;

/// The number of the candidate or leader that a vote is for.
pub(crate) fn number<C: Types>(vote: &VoteOf<C>) -> u64 {
    vote.leader_id.number()
}

/// The number of the leader that has created a log entry.
pub(crate) fn creator<C: Types>(id: &LogIdOf<C>) -> u64 {
    LeaderIdOf::<C>::number_of(&id.leader_id)
}

/// The index of a log id. 0 stands for no entry, and for the one with which the cluster was founded.
pub(crate) fn index<C: Types>(id: Option<&LogIdOf<C>>) -> u64 {
    id.map_or(0, |id| id.index)
}

/// The simulator counts nodes from 0. Timelines show them from 1, and so does openraft.
pub(crate) fn to_openraft(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

/// The node with this id of openraft.
pub(crate) fn to_sim(id: u64) -> NodeId {
    NodeId((id - 1) as u8)
}

/// The ids of `nodes`.
pub(crate) fn ids(nodes: NodeSet) -> BTreeSet<u64> {
    NodeId::all(sim::MAX_NODES as u8).filter(|node| nodes.contains(*node)).map(to_openraft).collect()
}

/// The configuration as the checkers see it.
pub(crate) fn membership<N: openraft::Node>(membership: &openraft::Membership<u64, N>) -> Membership {
    membership_of(membership.get_joint_config(), &mut membership.learner_ids())
}

fn membership_of(configs: &[BTreeSet<u64>], learners: &mut dyn Iterator<Item = u64>) -> Membership {
    let set = |ids: &mut dyn Iterator<Item = u64>| ids.fold(NodeSet::default(), |set, id| set.with(to_sim(id)));
    let (voters, outgoing) = match configs {
        [] => return Membership::default(),
        [voters] => (set(&mut voters.iter().copied()), NodeSet::default()),
        [outgoing, .., voters] => (set(&mut voters.iter().copied()), set(&mut outgoing.iter().copied())),
    };
    Membership { voters, outgoing, learners: set(learners) }
}
