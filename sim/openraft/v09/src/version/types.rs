//! What the simulator needs of an application's types, and one name for each type that differs between versions.

use std::fmt::Debug;

use openraft::error::{CheckIsLeaderError, ClientWriteError, Fatal, ForwardToLeader, RaftError};
use openraft::impls::OneshotResponder;
use openraft::raft::{AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, Membership, RaftTypeConfig, SnapshotMeta, Vote};
use sim::NodeSet;

use crate::runtime::Runtime;
use crate::service::Service;
use crate::types::ids;

/// The types that `declare_raft_types!` makes, if the declaration has the line `AsyncRuntime = sim_openraft_09::Runtime`.
///
/// Commands, answers and snapshots must be `Clone`, since a simulated network delivers some messages twice. The usual
/// `Cursor<Vec<u8>>` is. All types that are not named below may be your own.
pub trait Types:
    RaftTypeConfig<
        D: Clone + Debug,
        R: Clone + Debug,
        NodeId = u64,
        Entry = Entry<Self>,
        SnapshotData: Clone + Debug,
        Responder = OneshotResponder<Self>,
        AsyncRuntime = Runtime,
    >
{
}

impl<C> Types for C where
    C: RaftTypeConfig<
            D: Clone + Debug,
            R: Clone + Debug,
            NodeId = u64,
            Entry = Entry<C>,
            SnapshotData: Clone + Debug,
            Responder = OneshotResponder<C>,
            AsyncRuntime = Runtime,
        >
{
}

/// openraft's handle of a node of the service `S`.
pub type Raft<S> = openraft::Raft<<S as Service>::Types>;

/// A snapshot as nodes send it to each other.
pub type Snapshot<S> = openraft::Snapshot<<S as Service>::Types>;

type IdOf<C> = <C as RaftTypeConfig>::NodeId;
pub(crate) type NodeOf<C> = <C as RaftTypeConfig>::Node;
pub(crate) type DataOf<S> = <<S as Service>::Types as RaftTypeConfig>::SnapshotData;
pub(crate) type AppendResponseOf<C> = AppendEntriesResponse<IdOf<C>>;
pub(crate) type VoteRequestOf<C> = VoteRequest<IdOf<C>>;
pub(crate) type VoteResponseOf<C> = VoteResponse<IdOf<C>>;
pub(crate) type SnapshotResponseOf<C> = SnapshotResponse<IdOf<C>>;
pub(crate) type FatalOf<C> = Fatal<IdOf<C>>;
pub(crate) type ForwardOf<C> = ForwardToLeader<u64, NodeOf<C>>;
pub(crate) type ReadErrorOf<C> = RaftError<u64, CheckIsLeaderError<u64, NodeOf<C>>>;
pub(crate) type WriteErrorOf<C> = RaftError<u64, ClientWriteError<u64, NodeOf<C>>>;
pub(crate) type VoteOf<C> = Vote<IdOf<C>>;
pub(crate) type LogIdOf<C> = LogId<IdOf<C>>;
pub(crate) type EntryOf<C> = Entry<C>;
pub(crate) type SnapshotMetaOf<C> = SnapshotMeta<u64, NodeOf<C>>;
pub(crate) type StorageResult<T> = Result<T, openraft::StorageError<u64>>;

/// A leader as a single number, in the order in which leaders follow each other. The checkers take it for the term.
///
/// With openraft's feature `single-term-leader`, the number is the term, and otherwise ten times the term plus the node. The
/// feature removes the node from the type, and this crate cannot ask for the feature. So it compares ids instead.
fn leader_number(id: CommittedLeaderId<u64>) -> u64 {
    let is_of = |node: u64| id == CommittedLeaderId::new(id.term, node);
    if is_of(0) && is_of(1) {
        return id.term;
    }
    10 * id.term + (0..10).find(|node| is_of(*node)).expect("a cluster has at most 7 nodes")
}

/// The number of the candidate or leader that a vote is for.
pub(crate) fn number<C: Types>(vote: &VoteOf<C>) -> u64 {
    leader_number(CommittedLeaderId::new(vote.leader_id.term, candidate::<C>(vote)))
}

/// The number of the leader that has created a log entry.
pub(crate) fn creator<C: Types>(id: &LogIdOf<C>) -> u64 {
    leader_number(id.leader_id)
}

/// The candidate or leader that a vote is for. 0 before the first vote.
pub(crate) fn candidate<C: Types>(vote: &VoteOf<C>) -> u64 {
    vote.leader_id.voted_for().unwrap_or(0)
}

/// The entry at index 0, as `Raft::initialize` would write it.
pub(crate) fn founding_entry<C: Types>(members: NodeSet) -> EntryOf<C> {
    Entry { log_id: LogId::default(), payload: EntryPayload::Membership(Membership::new(vec![ids(members)], ())) }
}
