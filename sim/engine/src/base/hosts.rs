//! Sets and names of up to 64 hosts. A [`NodeSet`] has room for seven, the limit for the checkers of Raft.

use std::cell::RefCell;
use std::fmt;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::node::{MAX_NODES, NodeId, NodeSet};

/// The largest number of nodes in a run, for a protocol that does not report Raft state.
pub const MAX_HOSTS: usize = 64;

/// Some hosts of a run, such as those that a fault hits. A [`NodeId`] and a [`NodeSet`] convert into it.
// Bit k stands for `NodeId(k)`.
#[derive(Clone, Copy, PartialEq, Eq, Default, Hash)]
pub struct HostSet(u64);

impl HostSet {
    /// The empty set.
    pub const NONE: Self = Self(0);

    /// All nodes of a cluster of `nodes`.
    #[inline]
    #[must_use]
    pub const fn all(nodes: u8) -> Self {
        Self(!u64::MAX.unbounded_shl(nodes as u32))
    }

    /// The set that has only `node`.
    #[inline]
    #[must_use]
    pub fn only(node: NodeId) -> Self {
        Self(1_u64.wrapping_shl(node.0.into()))
    }

    /// True if `node` is in the set.
    #[inline]
    #[must_use]
    pub fn contains(self, node: NodeId) -> bool {
        self.0.wrapping_shr(node.0.into()) & 1 == 1
    }

    /// The set with `node` added.
    #[inline]
    #[must_use]
    pub fn with(self, node: NodeId) -> Self {
        self.union(Self::only(node))
    }

    /// The set with `node` removed.
    #[inline]
    #[must_use]
    pub fn without(self, node: NodeId) -> Self {
        self.difference(Self::only(node))
    }

    /// The hosts that are in either set.
    #[inline]
    #[must_use]
    pub fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The hosts that are in both sets.
    #[inline]
    #[must_use]
    pub fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    /// The hosts that are in this set and not in `other`.
    #[inline]
    #[must_use]
    pub fn difference(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// True if all its hosts are in `other`.
    #[inline]
    #[must_use]
    pub fn is_within(self, other: Self) -> bool {
        self.difference(other).is_empty()
    }

    /// True if it has no host.
    #[inline]
    #[must_use]
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// The number of its hosts.
    #[must_use]
    pub fn len(self) -> usize {
        self.0.count_ones() as usize
    }

    /// The node with the lowest number.
    #[must_use]
    pub fn first(self) -> Option<NodeId> {
        self.iter().next()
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

    /// The set after `gone` has left the cluster and each later node's number has gone down by one.
    pub(crate) fn renumbered_without(self, gone: NodeId) -> Self {
        let before = Self::all(gone.0);
        self.intersection(before).union(Self(self.0 >> 1).difference(before))
    }

    /// The same set as a [`NodeSet`]. Only for the cluster of a Raft, which has at most [`MAX_NODES`] nodes.
    #[inline]
    #[doc(hidden)]
    pub fn narrow(self) -> NodeSet {
        NodeSet(self.0 as u8)
    }
}

impl From<NodeSet> for HostSet {
    #[inline]
    fn from(nodes: NodeSet) -> Self {
        Self(nodes.0.into())
    }
}

impl From<NodeId> for HostSet {
    fn from(node: NodeId) -> Self {
        Self::only(node)
    }
}

impl FromIterator<NodeId> for HostSet {
    fn from_iter<I: IntoIterator<Item = NodeId>>(nodes: I) -> Self {
        nodes.into_iter().fold(Self::NONE, Self::with)
    }
}

/// Prints like a [`NodeSet`], but abbreviates more than seven consecutive nodes, as in `n1..n9`.
impl fmt::Debug for HostSet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<NodeId> = self.iter().collect();
        let mut words = Vec::new();
        for row in nodes.chunk_by(|one, next| one.0 + 1 == next.0) {
            match row {
                [first, .., last] if row.len() > MAX_NODES => words.push(format!("{first}..{last}")),
                _ => words.extend(row.iter().map(NodeId::to_string)),
            }
        }
        write!(f, "{{{}}}", words.join(" "))
    }
}

/// In JSON, the set is a list of node numbers, counted from 0. Names such as `"n1"` are accepted too.
impl Serialize for HostSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

impl<'de> Deserialize<'de> for HostSet {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let nodes = Vec::<NodeId>::deserialize(deserializer)?;
        match nodes.iter().find(|node| node.index() >= MAX_HOSTS) {
            Some(NodeId(number)) => Err(de::Error::custom(format!("{number} is no node: they count from 0 to 63"))),
            None => Ok(nodes.into_iter().collect()),
        }
    }
}

/// The host of the current run that has this name.
pub(crate) fn host_named(name: &str) -> Option<NodeId> {
    NodeId::all(MAX_HOSTS as u8).find(|host| host.to_string() == name)
}

/// One value for each node of a cluster.
#[derive(Clone, Debug)]
pub struct PerHost<T>(pub(crate) Vec<T>);

impl<T> PerHost<T> {
    pub fn from_fn(nodes: u8, of: impl FnMut(NodeId) -> T) -> Self {
        Self(NodeId::all(nodes).map(of).collect())
    }
}

impl<T> Index<NodeId> for PerHost<T> {
    type Output = T;

    #[inline]
    fn index(&self, node: NodeId) -> &T {
        &self.0[node.index()]
    }
}

impl<T> IndexMut<NodeId> for PerHost<T> {
    #[inline]
    fn index_mut(&mut self, node: NodeId) -> &mut T {
        &mut self.0[node.index()]
    }
}

/// The names of the hosts of a run. By default there are none, and nodes are shown as `n1`, `n2` and so on.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Names(Option<Arc<[String]>>);

thread_local! {
    /// The names by which this thread prints a [`NodeId`].
    static IN_USE: RefCell<Names> = RefCell::default();
}

impl Names {
    pub fn new(names: Vec<String>) -> Self {
        Self(Some(names.into()))
    }

    pub fn all(&self) -> &[String] {
        self.0.as_deref().unwrap_or_default()
    }

    /// This thread prints nodes by these names, until the result is dropped.
    pub fn enter(&self) -> UsedNames {
        UsedNames(self.clone().replace_used())
    }

    /// Like [`enter`](Self::enter), but nothing restores the previous names. Returns those names.
    pub(crate) fn replace_used(self) -> Self {
        IN_USE.try_with(|used| used.replace(self)).unwrap_or_default()
    }

    /// True if this thread prints nodes by names.
    pub fn are_in_use() -> bool {
        IN_USE.with_borrow(|used| !used.all().is_empty())
    }

    /// Writes the name of `node`. Returns `None` if it has no name.
    pub(super) fn write(node: NodeId, f: &mut fmt::Formatter<'_>) -> Option<fmt::Result> {
        IN_USE.try_with(|used| used.borrow().all().get(node.index()).map(|name| f.write_str(name))).ok()?
    }
}

/// Holds the names that the thread had before, and restores them.
#[must_use = "it has no effect once it is dropped"]
pub struct UsedNames(Names);

impl Drop for UsedNames {
    fn drop(&mut self) {
        std::mem::take(&mut self.0).replace_used();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_has_room_for_64_nodes_and_names_the_ends_of_a_long_row() {
        assert_eq!((HostSet::all(64).len(), HostSet::all(0).len()), (64, 0));
        let set = HostSet::all(20).without(NodeId(2)).with(NodeId(63));
        assert_eq!(format!("{set:?}"), "{n1 n2 n4..n20 n64}");
        assert_eq!(format!("{:?}", set.renumbered_without(NodeId(0))), "{n1 n3..n19 n63}");
        assert_eq!(format!("{:?}", HostSet::all(7)), format!("{:?}", NodeSet::all(7)));
    }

    #[test]
    fn names_are_used_until_they_are_dropped() {
        let used = Names::new(vec!["db".to_owned()]).enter();
        assert_eq!(format!("{:?}", HostSet::all(2)), "{db n2}");
        drop(used);
        assert_eq!(NodeId(0).to_string(), "n1");
    }
}
