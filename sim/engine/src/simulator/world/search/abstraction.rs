//! The abstract state of the cluster: a few bits that summarise it, so that the variety of runs can be counted.
//!
//! Computing it after every event would cost too much. So it is computed after events that change much: another role,
//! term, vote or configuration, a truncated log, an installed snapshot, an operation, and the start or end of a fault.
//! It is also computed if no such event happens for a while.

use std::hash::Hasher;

use crate::base::{Fingerprint, HostSet, NodeId, NodeSet, unordered};
use crate::simulator::subject::{AnyAdapter, Role};
use crate::simulator::world::Simulator;

/// An abstract state of a cluster. A subject has at most 2^20 of them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct State(pub u32);

/// The maximum number of events between two states.
const MAX_GAP: u64 = 128;

/// What may be true of a cluster. A state has a bit for each. "The front" is the node with the latest term: its leader,
/// or else the node with the best log. Nodes that are down count only for [`Stopped`](Self::Stopped).
#[derive(Clone, Copy)]
enum Flag {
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

impl Flag {
    /// This flag's bit if it `holds`, and 0 otherwise. The bit's number is the position of the variant.
    fn when(self, holds: bool) -> u32 {
        u32::from(holds) << self as u32
    }
}

impl Simulator {
    /// Asks for the state after the current event.
    pub(crate) fn note_large_change(&mut self) {
        self.pause_after = 0;
    }

    /// Executes the remaining events, and adds the distinct states of the run to `states`.
    pub fn run_with_states(&mut self, adapter: &mut dyn AnyAdapter, states: &mut Vec<State>) {
        // A filter of 4,096 bits, with one bit set for each visited state. It spares most searches in `states`.
        let mut filter = [0_u64; 64];
        self.run_with_pauses(adapter, self.trace.events + MAX_GAP, &mut |sim, adapter| {
            let state = sim.abstract_state(adapter);
            // The highest 12 bits of a multiplicative hash.
            let hash = state.0.wrapping_mul(0x9E37_79B1) as usize >> 20;
            let (word, bit) = (&mut filter[hash / 64], 1 << (hash % 64));
            if *word & bit == 0 || states.iter().rev().all(|visited| *visited != state) {
                *word |= bit;
                states.push(state);
            }
            Some(sim.trace.events + MAX_GAP)
        });
    }

    /// The state between two events.
    pub(crate) fn abstract_state(&self, adapter: &dyn AnyAdapter) -> State {
        let mut flags = 0;
        let up = self.cluster.running;
        let now_ns = self.cluster.now_ns;
        let nodes = self.cluster.plan.nodes;
        for node in self.cluster.members(up) {
            let host = &self.hosts[node];
            let is_slow = host.stalled_until_ns > now_ns || host.slow.is_some_and(|(_, until_ns)| until_ns > now_ns);
            flags |= Flag::WriteUnderWay.when(!host.writes.is_empty())
                | Flag::OperationUnderWay.when(host.operations > 0)
                | Flag::DiskFault.when(is_slow || host.failing.is_some() || host.disk_before_lie.is_some())
                | Flag::LinkClosed.when(!self.links.closed_from(node).is_empty());
        }
        flags |= Flag::Stopped.when(up.difference(self.paused) != HostSet::all(nodes));
        flags |= if self.cluster.view.shows_roles {
            self.flags_of_raft(up.narrow())
        } else {
            self.flags_without_roles(adapter, up)
        };
        State(flags)
    }

    /// The flags about roles, logs and configurations. `up` are the running nodes.
    fn flags_of_raft(&self, up: NodeSet) -> u32 {
        let cluster = &self.cluster;
        let view = &cluster.view;
        let Some(front) = self.front(up) else { return 0 };
        let ahead = cluster.seen(front);
        let log = &view.nodes[front].log;
        let membership = cluster.membership_of(front);
        let term = ahead.term_and_vote.term;
        let mut flags = 0;
        // The nodes that exchange messages with the front. The loop removes those that cannot send to it.
        let mut in_touch = up.difference(self.paused.union(self.links.closed_from(front)).narrow());
        for node in cluster.members(up) {
            let seen = cluster.seen(node);
            let own_log = &view.nodes[node].log;
            let is_term_behind = seen.term_and_vote.term < term;
            flags |= match seen.role {
                Role::Follower => 0,
                Role::PreCandidate => Flag::PreCandidate.when(true),
                Role::Candidate => Flag::Candidate.when(true),
                Role::Leader => Flag::Leader.when(!is_term_behind) | Flag::StaleLeader.when(is_term_behind),
            };
            if node == front || !membership.members().contains(node) {
                continue;
            }
            let differs = own_log.last().is_some_and(|last| log.get(own_log.len() - 1) != Some(last));
            flags |= Flag::TermBehind.when(is_term_behind)
                | Flag::LogBehind.when(!differs && own_log.len() < log.len())
                | Flag::LogDiffers.when(differs)
                | Flag::NeedsSnapshot.when(seen.last_index < ahead.snapshot_index)
                | Flag::ConfigurationsDiffer.when(seen.membership != ahead.membership);
            if self.links.closed_from(node).contains(front) {
                in_touch = in_touch.without(node);
            }
        }
        let uncommitted = log.get(view.committed.last_index() as usize);
        flags
            | Flag::Uncommitted.when(uncommitted.is_some())
            | Flag::UncommittedOfEarlierTerm.when(uncommitted.is_some_and(|entry| entry.term < term))
            | Flag::CommitBehind.when(ahead.commit_index < view.committed.last_index())
            | Flag::Joint.when(membership.is_joint())
            | Flag::LeaderLeaves.when(ahead.role == Role::Leader && !membership.voters.contains(front))
            | Flag::NoQuorum.when(ahead.role == Role::Leader && !membership.is_quorum(in_touch))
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

    /// For a protocol that is not a Raft, a hash replaces the flags for roles, logs and configurations. It covers the
    /// kinds of messages under way, open requests, and the distinct [statuses](crate::Subject::status) of the nodes
    /// without their digits.
    fn flags_without_roles(&self, adapter: &dyn AnyAdapter, up: HostSet) -> u32 {
        let cluster = &self.cluster;
        // One bit for each kind of message. Kinds whose numbers are equal modulo 64 share a bit.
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
        // The remainder keeps only the bits below that of `CommitBehind`. The flags from there on keep their meaning.
        let hash = Fingerprint::of((kinds, unordered(statuses), has_requests)) as u32 % Flag::CommitBehind.when(true);
        let is_behind = |node| cluster.seen(node).commit_index < cluster.view.committed.last_index();
        hash | Flag::CommitBehind.when(cluster.members(up).any(is_behind))
    }
}
