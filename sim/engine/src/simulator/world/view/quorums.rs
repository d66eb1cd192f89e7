//! Which configurations count, and which disks have the committed log. The simulator needs to know this to choose the
//! healthy quorum, and to destroy no more disks than Raft survives.

use super::{Cluster, View};
use crate::base::{Membership, NodeId, NodeSet};
use crate::simulator::subject::AnyAdapter;

impl Cluster {
    /// True if the cluster can lose the disk of `node`, after those of `gone`: everything on this disk is committed,
    /// and a quorum of the other nodes has it, in every configuration that counts.
    pub(crate) fn can_do_without(&self, adapter: &dyn AnyAdapter, gone: NodeSet, node: NodeId) -> bool {
        // An entry that is not committed may soon be, because this node has acknowledged it.
        if adapter.disk(node).state().last_index > self.view.committed.last_index() {
            return false;
        }
        let holders = self.holders(adapter).difference(gone).without(node);
        let memberships = self.view.current_memberships(NodeSet::all(self.plan.nodes));
        memberships.iter().all(|membership| membership.is_quorum(holders))
    }

    /// The nodes whose disks hold the whole committed log.
    pub(crate) fn holders(&self, adapter: &dyn AnyAdapter) -> NodeSet {
        let last = self.view.committed.last_index();
        let last_entry = self.view.committed.at(last);
        // Since logs match, a disk with the last entry has all entries before it.
        let holds_all = |node: &NodeId| {
            let disk = adapter.disk(*node);
            disk.state().snapshot_index >= last || disk.entry(last) == last_entry
        };
        NodeId::all(self.plan.nodes).filter(holds_all).fold(NodeSet::default(), NodeSet::with)
    }
}

impl View {
    /// A number that changes whenever a node uses another configuration, or more is committed. A commit may rule out a
    /// configuration that another log has at the same index.
    pub(crate) fn membership_changes(&self) -> u64 {
        self.configurations.changes() + self.committed.last_index()
    }

    /// The configurations by which decisions may be made from now on: the last committed one, and those in the logs of
    /// `nodes` that may still follow it. If the logs do not decide the quorums, these are the configurations that
    /// `nodes` show.
    pub(crate) fn current_memberships(&self, nodes: NodeSet) -> Vec<Membership> {
        let nodes = NodeId::all(self.servers).filter(|node| nodes.contains(*node));
        match self.configurations.latest_committed() {
            Some(latest) if self.configurations.decide_quorums() => {
                let committed = self.committed.last_index();
                nodes.filter_map(|node| self.configurations.open(node, committed)).chain([latest]).collect()
            }
            _ => nodes.map(|node| self.membership_of(node)).collect(),
        }
    }

    /// The configurations that say who has a vote: the [current](Self::current_memberships) ones. If the logs do not
    /// decide the quorums, they are the one shown by the node that has applied most, and those that its voters among
    /// `nodes` show. A voter that has not heard of a change may still need the nodes that the change removes.
    pub(crate) fn latest_memberships(&self, nodes: NodeSet) -> Vec<Membership> {
        if self.configurations.decide_quorums() {
            return self.current_memberships(NodeSet::all(self.servers));
        }
        let most_applied = NodeId::all(self.servers).max_by_key(|node| self.nodes[*node].seen.applied_index);
        let latest = most_applied.map_or(self.everyone, |node| self.membership_of(node));
        let voters = NodeId::all(self.servers).filter(|node| latest.is_voter(*node) && nodes.contains(*node));
        voters.map(|node| self.membership_of(node)).chain([latest]).collect()
    }

    fn membership_of(&self, node: NodeId) -> Membership {
        self.nodes[node].seen.membership.unwrap_or(self.everyone)
    }
}
