//! The abstract state of the cluster, and when it is taken.
//!
//! Taking it after every event would cost too much. So it is taken after events that change much: another
//! role, term, vote or configuration, a truncated log, an installed snapshot, an operation, and the start or end of a
//! fault. If no such event happens for a while, it is taken too.

use std::hash::Hasher;

use crate::base::{Fingerprint, HostSet, NodeId, NodeSet, unordered};
use crate::subject::{AnyAdapter, Role};
use crate::world::{Observer, Simulator};

/// An abstract state of a cluster. A subject has at most 2^20 of them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct State(pub(crate) u32);

/// The most events between two states.
const LONGEST_GAP: u64 = 128;

/// What may be true of a cluster. A state has a bit for each. "The front" is the node with the latest term: its leader,
/// or else the node with the best log. Nodes that are down count only for [`Stopped`](Self::Stopped).
#[derive(Clone, Copy)]
enum Fact {
    /// The front leads.
    Leader,
    /// A node leads an earlier term.
    StaleLeader,
    Candidate,
    PreCandidate,
    /// A member has an earlier term than the front.
    TermBehind,
    /// The log of a member is a part of the front's log.
    LogBehind,
    /// A log ends with an entry that the front does not have.
    LogDiffers,
    /// A member lacks entries that the front has compacted.
    NeedsSnapshot,
    /// The front has entries that no node has committed.
    Uncommitted,
    /// The first of these is of an earlier term.
    UncommittedOfEarlierTerm,
    /// The configuration of the front is joint.
    Joint,
    /// A member has another configuration than the front.
    ConfigurationsDiffer,
    /// The front leads, and cannot exchange messages with a quorum.
    NoQuorum,
    /// The front does not know of the latest commit. Without roles: some node does not.
    CommitBehind,
    WriteUnderWay,
    OperationUnderWay,
    /// A node is down or paused.
    Stopped,
    /// A link is cut or clogged.
    LinkClosed,
    /// A disk is slow, stalls, fails or lies.
    DiskFault,
    /// The front leads, and is not among the new voters.
    LeaderLeaves,
}

impl Fact {
    fn when(self, holds: bool) -> u32 {
        u32::from(holds) << self as u32
    }
}

impl<O: Observer> Simulator<O> {
    /// Asks for the state after the current event.
    pub(crate) fn note_large_change(&mut self) {
        self.pause_after = 0;
    }

    /// Executes events until a state is due, and returns it. `None` if the run has ended.
    pub(crate) fn run_to_next_state(&mut self, adapter: &mut dyn AnyAdapter) -> Option<State> {
        self.run_until(adapter, self.trace.events + LONGEST_GAP).then(|| self.abstract_state(adapter))
    }

    /// The state between two events.
    pub(crate) fn abstract_state(&self, adapter: &dyn AnyAdapter) -> State {
        let (mut facts, up, now_ns) = (0, self.cluster.running, self.cluster.now_ns);
        let nodes = self.cluster.plan.nodes;
        for node in self.cluster.members(up) {
            let host = &self.hosts[node];
            let is_slow = host.stalled_until_ns > now_ns || host.slow.is_some_and(|(_, until_ns)| until_ns > now_ns);
            facts |= Fact::WriteUnderWay.when(!host.writes.is_empty())
                | Fact::OperationUnderWay.when(host.operations > 0)
                | Fact::DiskFault.when(is_slow || host.failing.is_some() || host.disk_before_lie.is_some())
                | Fact::LinkClosed.when(!self.links.closed_from(node).is_empty());
        }
        facts |= Fact::Stopped.when(up.difference(self.paused) != HostSet::all(nodes));
        State(
            facts
                | if self.cluster.view.shows_roles {
                    self.facts_of_raft(up.narrow())
                } else {
                    self.facts_without_roles(adapter, up)
                },
        )
    }

    fn facts_of_raft(&self, up: NodeSet) -> u32 {
        let (cluster, view) = (&self.cluster, &self.cluster.view);
        let Some(front) = self.front(up) else { return 0 };
        let (ahead, log, membership) = (cluster.seen(front), &view.nodes[front].log, cluster.membership_of(front));
        let term = ahead.term_and_vote.term;
        let (mut facts, mut in_touch) = (0, up.difference(self.paused.union(self.links.closed_from(front)).narrow()));
        for node in cluster.members(up) {
            let (seen, own_log) = (cluster.seen(node), &view.nodes[node].log);
            let is_term_behind = seen.term_and_vote.term < term;
            facts |= match seen.role {
                Role::Follower => 0,
                Role::PreCandidate => Fact::PreCandidate.when(true),
                Role::Candidate => Fact::Candidate.when(true),
                Role::Leader => Fact::Leader.when(!is_term_behind) | Fact::StaleLeader.when(is_term_behind),
            };
            if node == front || !membership.members().contains(node) {
                continue;
            }
            let differs = own_log.last().is_some_and(|last| log.get(own_log.len() - 1) != Some(last));
            facts |= Fact::TermBehind.when(is_term_behind)
                | Fact::LogBehind.when(!differs && own_log.len() < log.len())
                | Fact::LogDiffers.when(differs)
                | Fact::NeedsSnapshot.when(seen.last_index < ahead.snapshot_index)
                | Fact::ConfigurationsDiffer.when(seen.membership != ahead.membership);
            if self.links.closed_from(node).contains(front) {
                in_touch = in_touch.without(node);
            }
        }
        let uncommitted = log.get(view.committed.last_index() as usize);
        facts
            | Fact::Uncommitted.when(uncommitted.is_some())
            | Fact::UncommittedOfEarlierTerm.when(uncommitted.is_some_and(|entry| entry.term < term))
            | Fact::CommitBehind.when(ahead.commit_index < view.committed.last_index())
            | Fact::Joint.when(membership.is_joint())
            | Fact::LeaderLeaves.when(ahead.role == Role::Leader && !membership.voters.contains(front))
            | Fact::NoQuorum.when(ahead.role == Role::Leader && !membership.is_quorum(in_touch))
    }

    /// The node with the latest term: its leader, or else the node with the best log and the highest commit index.
    fn front(&self, up: NodeSet) -> Option<NodeId> {
        let cluster = &self.cluster;
        let office = |node| (cluster.seen(node).term_and_vote.term, cluster.seen(node).role == Role::Leader);
        let progress = |node| {
            (cluster.view.last_position(node), cluster.seen(node).commit_index, cluster.seen(node).snapshot_index)
        };
        let highest = cluster.members(up).map(office).max()?;
        cluster.members(up).filter(|node| office(*node) == highest).max_by_key(|node| progress(*node))
    }

    /// For a protocol that is no Raft, a hash takes the bits of roles, logs and configurations. It covers the kinds of
    /// messages under way, open requests, and the distinct [statuses](crate::Subject::status) of the nodes without
    /// their digits.
    fn facts_without_roles(&self, adapter: &dyn AnyAdapter, up: HostSet) -> u32 {
        let cluster = &self.cluster;
        let mut kinds = 0_u64;
        adapter.for_each_message(&mut |kind| kinds |= 1 << (kind % 64));
        let status_of = |node| {
            let mut hash = Fingerprint::default();
            let _aside = crate::base::Aside::new();
            let status = cluster.node(adapter, node)?.status()?;
            status.chars().filter(|c| c.is_alphabetic()).for_each(|c| hash.write_u32(c.into()));
            Some(hash.finish())
        };
        let mut statuses: Vec<u64> = cluster.members(up).filter_map(status_of).collect();
        statuses.sort_unstable();
        statuses.dedup();
        let has_requests = cluster.members(up).any(|node| !self.hosts[node].requests.is_empty());
        let hash = Fingerprint::of((kinds, unordered(statuses), has_requests)) as u32 % Fact::CommitBehind.when(true);
        let is_behind = |node| cluster.seen(node).commit_index < cluster.view.committed.last_index();
        hash | Fact::CommitBehind.when(cluster.members(up).any(is_behind))
    }
}
