//! Cluster configurations: which nodes vote.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::node::{NodeId, NodeSet};

/// A cluster configuration: which nodes vote, and which only receive the log (dissertation chapter 4).
///
/// In Raft, a configuration is in force for a node from the moment it is appended to the node's log, committed or not,
/// until the log loses it again.
///
/// ```
/// use sim::subject::Membership;
/// use sim::{NodeId, NodeSet};
///
/// let [n1, n2, n3] = [0, 1, 2].map(|node| NodeSet::default().with(NodeId(node)));
/// let of_three = Membership::of_all(3);
/// assert!(of_three.is_quorum(n1.union(n3)) && !of_three.is_quorum(n2));
///
/// // During a change from three voters to one, both groups must agree.
/// let joint = Membership { voters: n1, outgoing: of_three.voters, learners: NodeSet::default() };
/// assert!(joint.is_quorum(n1.union(n2)) && !joint.is_quorum(n1) && !joint.is_quorum(n2.union(n3)));
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, Hash)]
pub struct Membership {
    /// The nodes that vote.
    pub voters: NodeSet,
    /// The nodes that voted before a change and still vote until it is complete. Empty unless the configuration is
    /// joint.
    pub outgoing: NodeSet,
    /// The nodes that receive the log and do not vote.
    pub learners: NodeSet,
}

impl Membership {
    /// The configuration in which all nodes of a cluster of `nodes` vote.
    #[must_use]
    pub fn of_all(nodes: u8) -> Self {
        let voters = NodeId::all(nodes).fold(NodeSet::default(), NodeSet::with);
        Self { voters, ..Self::default() }
    }

    /// True if `nodes` contains a majority of the voters and, in a joint configuration, also a majority of the outgoing
    /// voters. Always false where there are no voters.
    #[must_use]
    pub fn is_quorum(self, nodes: NodeSet) -> bool {
        is_majority(nodes, self.voters) && (!self.is_joint() || is_majority(nodes, self.outgoing))
    }

    /// True in the middle of a change, when the old voters must agree too.
    #[must_use]
    pub fn is_joint(self) -> bool {
        !self.outgoing.is_empty()
    }

    /// All nodes in the configuration: voters, outgoing voters and learners.
    #[must_use]
    pub fn members(self) -> NodeSet {
        self.voters.union(self.outgoing).union(self.learners)
    }

    /// True if `node` is a voter or an outgoing voter.
    #[must_use]
    pub fn is_voter(self, node: NodeId) -> bool {
        self.voters.contains(node) || self.outgoing.contains(node)
    }

    /// True if `node` receives the log and has no vote.
    #[must_use]
    pub fn is_learner(self, node: NodeId) -> bool {
        self.learners.contains(node) && !self.is_voter(node)
    }
}

fn is_majority(nodes: NodeSet, of: NodeSet) -> bool {
    2 * nodes.intersection(of).len() > of.len()
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.voters)?;
        if self.is_joint() {
            write!(f, " with {{{}}}", self.outgoing)?;
        }
        if !self.learners.is_empty() {
            write!(f, ", learners {{{}}}", self.learners)?;
        }
        Ok(())
    }
}

impl fmt::Debug for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
