//! Faults in clusters of more than seven nodes, and in those with roles.
//!
//! A [`Fault`] names at most seven nodes. In a [`GroupFault`], each of them stands for a group of hosts.

use serde::{Deserialize, Serialize};

use super::Fault;
use crate::base::{HostSet, MAX_HOSTS, MAX_NODES, NodeId, NodeSet};
use crate::schedule::{Shape, WriteError};

/// A fault whose nodes stand for groups of hosts. [`Fault::on_groups`] makes one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct GroupFault {
    fault: Inner,
    pub(super) groups: Groups,
    /// The hosts that it never strikes, even if a trigger aims at them.
    #[serde(default, skip_serializing_if = "has_none")]
    pub(super) spared: HostSet,
}

/// For each node that a fault can name, the hosts that it stands for.
pub(crate) type Groups = [HostSet; MAX_NODES];

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
pub(super) fn has_none(hosts: &HostSet) -> bool {
    hosts.is_empty()
}

/// Repeats the variants of `Fault` that name sets of nodes. A `Fault` is `Copy`, so it cannot contain another one.
macro_rules! inner {
    ($($variant:ident { $($field:ident: $type:ty),* })*) => {
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
        #[serde(into = "Fault", try_from = "Fault")]
        enum Inner {
            $($variant { $($field: $type),* },)*
        }

        impl From<Inner> for Fault {
            fn from(inner: Inner) -> Self {
                match inner {
                    $(Inner::$variant { $($field),* } => Self::$variant { $($field),* },)*
                }
            }
        }

        impl TryFrom<Fault> for Inner {
            type Error = &'static str;

            fn try_from(fault: Fault) -> Result<Self, Self::Error> {
                match fault {
                    $(Fault::$variant { $($field),* } => Ok(Self::$variant { $($field),* }),)*
                    _ => Err("this fault names no set of nodes, so it cannot hit groups"),
                }
            }
        }
    };
}

inner! {
    Partition { side: NodeSet, for_ns: u64 }
    OneWayPartition { from: NodeSet, to: NodeSet, for_ns: u64 }
    Cut { shape: Shape, deaf: [NodeSet; MAX_NODES], for_ns: u64 }
    ClientPartition { nodes: NodeSet, for_ns: u64 }
    Clog { from: NodeSet, to: NodeSet, room: u16, is_swizzled: bool, for_ns: u64 }
    Crash { nodes: NodeSet, down_ns: u64 }
    CrashTogether { nodes: NodeSet, down_ns: u64, apart_ns: u64, order: [u8; MAX_NODES] }
    Upgrade { nodes: NodeSet, down_ns: u64 }
    StepClock { nodes: NodeSet, by_ns: i64 }
    FreezeClock { nodes: NodeSet, for_ns: u64 }
    StallDisk { nodes: NodeSet, for_ns: u64 }
    FailWrites { nodes: NodeSet, error: WriteError, for_ns: u64, down_ns: u64 }
    Pause { nodes: NodeSet, for_ns: u64 }
    SlowDisk { nodes: NodeSet, extra_ns: u64, for_ns: u64 }
    ProcessCrash { nodes: NodeSet, down_ns: u64 }
    CrashInCompoundWrite { nodes: NodeSet, down_ns: u64 }
    HoldTasks { nodes: NodeSet, polls: u64, after: u8, each_ns: u64, times: u32 }
    DelayFiles { nodes: NodeSet, operations: u64, each_ns: u64 }
    FillDisk { nodes: NodeSet, room_bytes: u32, for_ns: u64 }
    Terminate { nodes: NodeSet, down_ns: u64 }
    HoldThreads { nodes: NodeSet, one_in: u32, longest_ns: u64, for_ns: u64 }
    ReorderingPause { nodes: NodeSet, for_ns: u64, apart_ns: u64 }
    HoldCaller { nodes: NodeSet, for_ns: u64 }
}

/// The groups in which each node stands for itself.
pub(crate) fn single_nodes() -> Groups {
    std::array::from_fn(|node| HostSet::only(NodeId(node as u8)))
}

impl Fault {
    /// The same fault, in which `NodeId(k)` stands for the nodes in `groups[k]`. That is how a plan names a node after
    /// the seventh. A fault that names no set of nodes stays as it is.
    ///
    /// ```
    /// use sim::faults::Fault;
    /// use sim::subject::{NodeId, NodeSet};
    ///
    /// let crash = Fault::Crash { nodes: NodeSet::all(1), down_ns: 1_000_000 };
    /// let crash_of_n9_and_n40 = crash.on_groups(&[&[NodeId(8), NodeId(39)]]);
    /// ```
    ///
    /// # Panics
    /// If there are more than seven groups, or a node is not below [`MAX_HOSTS`].
    #[must_use]
    pub fn on_groups(self, groups: &[&[NodeId]]) -> Self {
        assert!(groups.len() <= MAX_NODES, "{} groups; the limit is {MAX_NODES}", groups.len());
        let is_possible = |node: &NodeId| node.index() < MAX_HOSTS;
        assert!(groups.iter().all(|group| group.iter().all(is_possible)), "a run has at most {MAX_HOSTS} nodes");
        let group =
            |place| groups.get(place).map_or(HostSet::NONE, |group: &&[NodeId]| group.iter().copied().collect());
        self.spread(std::array::from_fn(group), HostSet::NONE)
    }

    /// The same fault on `groups`, without the `spared` hosts. A fault that has groups keeps them.
    pub(crate) fn spread(self, groups: Groups, spared: HostSet) -> Self {
        match self {
            Self::OnGroups(outer) => Self::OnGroups(GroupFault { spared: outer.spared.union(spared), ..outer }),
            Self::Step(step) => Self::Step(step.sparing(spared)),
            _ => Inner::try_from(self).map_or(self, |fault| Self::OnGroups(GroupFault { fault, groups, spared })),
        }
    }

    /// Its groups keep only these `hosts`.
    pub(crate) fn limit_groups(&mut self, hosts: HostSet) {
        if let Self::OnGroups(outer) = self {
            outer.groups = outer.groups.map(|group| group.intersection(hosts));
        }
    }
}

impl GroupFault {
    /// The fault whose nodes stand for the groups.
    pub(super) fn inner(&self) -> Fault {
        self.fault.into()
    }

    /// All hosts in its groups.
    pub(super) fn hosts(&self) -> HostSet {
        self.groups.iter().fold(HostSet::NONE, |all, group| all.union(*group))
    }
}
