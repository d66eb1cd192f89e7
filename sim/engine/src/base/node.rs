//! The ids of nodes, and sets of nodes.

use std::fmt;
use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};

use super::hosts::{HostSet, Names};
use super::node_names;

/// The largest number of nodes in a [`NodeSet`], and in the cluster of a Raft. Other protocols may have
/// [`MAX_HOSTS`](crate::subject::MAX_HOSTS).
pub const MAX_NODES: usize = 7;

/// A node of the simulated cluster. The number counts from 0, and is printed from 1: `n1` is `NodeId(0)`. A tape
/// may have `0` or `"n1"` for it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(#[serde(deserialize_with = "node_names::node")] pub u8);

impl NodeId {
    #[inline(always)]
    #[doc(hidden)]
    pub fn index(self) -> usize {
        self.0 as usize
    }

    /// The id of this node after `gone` has left the cluster and the later nodes have moved down by one.
    #[doc(hidden)]
    pub fn renumbered_without(self, gone: Self) -> Self {
        Self(self.0 - u8::from(self > gone))
    }

    /// The nodes of a cluster with this many nodes.
    pub fn all(nodes: u8) -> impl Iterator<Item = Self> {
        (0..nodes).map(Self)
    }
}

impl From<NodeId> for u16 {
    fn from(node: NodeId) -> Self {
        node.0.into()
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Names::write(*self, f).unwrap_or_else(|| write!(f, "n{}", self.0 + 1))
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// One value for each possible node of a Raft.
///
/// Every event looks up several of these. The length is a power of two, so that an index can be masked instead of
/// checked. In a larger cluster, several nodes map to one value. That is harmless: such a cluster reports no Raft
/// state, so the values never change.
#[derive(Clone, PartialEq, Hash, Debug, Default)]
pub struct PerNode<T>([T; PER_NODE]);

const PER_NODE: usize = (MAX_NODES + 1).next_power_of_two();

impl<T> PerNode<T> {
    /// Calls `of` for each possible node.
    pub(crate) fn from_fn(mut of: impl FnMut(NodeId) -> T) -> Self {
        Self(std::array::from_fn(|place| of(NodeId(place as u8))))
    }

    /// The values for a cluster of `nodes` nodes, in order.
    pub(crate) fn first(&self, nodes: u8) -> &[T] {
        &self.0[..usize::from(nodes).min(MAX_NODES)]
    }

    /// Like `first`, but mutable.
    pub(crate) fn first_mut(&mut self, nodes: u8) -> &mut [T] {
        &mut self.0[..usize::from(nodes).min(MAX_NODES)]
    }
}

impl<T> Index<NodeId> for PerNode<T> {
    type Output = T;

    #[inline]
    fn index(&self, node: NodeId) -> &T {
        &self.0[node.index() % PER_NODE]
    }
}

impl<T> IndexMut<NodeId> for PerNode<T> {
    #[inline]
    fn index_mut(&mut self, node: NodeId) -> &mut T {
        &mut self.0[node.index() % PER_NODE]
    }
}

/// A set of nodes: bit k stands for `NodeId(k)`. A tape may have the mask `5`, or the names `["n1", "n3"]`.
#[derive(Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, Hash)]
pub struct NodeSet(#[serde(deserialize_with = "node_names::set")] pub u8);

impl NodeSet {
    /// All nodes of a cluster of `nodes` nodes. If the cluster has more than seven, the set has the first seven.
    #[must_use]
    pub fn all(nodes: u8) -> Self {
        Self((0xFF_u16 >> (8 - nodes.min(MAX_NODES as u8))) as u8)
    }

    /// True if `node` is in the set.
    #[must_use]
    pub fn contains(self, node: NodeId) -> bool {
        HostSet::from(self).contains(node)
    }

    /// This set with `node` added.
    #[must_use]
    pub fn with(self, node: NodeId) -> Self {
        Self(self.0 | 1 << node.0)
    }

    /// This set without `node`.
    #[must_use]
    pub fn without(self, node: NodeId) -> Self {
        HostSet::from(self).without(node).narrow()
    }

    /// True if every node of this set is also in `other`.
    #[must_use]
    pub fn is_within(self, other: Self) -> bool {
        self.0 & !other.0 == 0
    }

    /// The nodes that are in either set.
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The nodes that are in both sets.
    #[must_use]
    pub fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The nodes of this set that are not in `other`.
    #[must_use]
    pub fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// See [`HostSet::renumbered_without`].
    pub(crate) fn renumbered_without(self, gone: NodeId) -> Self {
        HostSet::from(self).renumbered_without(gone).narrow()
    }

    /// The nodes of the set, in order.
    #[inline]
    pub fn iter(mut self) -> impl Iterator<Item = NodeId> {
        std::iter::from_fn(move || {
            let lowest = std::num::NonZero::new(self.0)?.trailing_zeros();
            self.0 &= self.0 - 1;
            Some(NodeId(lowest as u8))
        })
    }

    /// The number of nodes in the set.
    #[must_use]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// True if the set is empty.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl FromIterator<NodeId> for NodeSet {
    fn from_iter<Nodes: IntoIterator<Item = NodeId>>(nodes: Nodes) -> Self {
        nodes.into_iter().fold(Self::default(), Self::with)
    }
}

impl fmt::Display for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for node in NodeId::all(MAX_NODES as u8).filter(|node| self.contains(*node)) {
            write!(f, "{separator}{node}")?;
            separator = " ";
        }
        Ok(())
    }
}

impl fmt::Debug for NodeSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{self}}}")
    }
}
