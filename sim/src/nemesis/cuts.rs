//! The patterns of cut links that the nemesis draws.

use sim_engine::base::{MAX_NODES, NodeId, NodeSet};

/// A cut of the link from `from` to `to`, or in both directions: for each sender, the nodes that do not receive its
/// messages.
pub(super) fn link(from: NodeId, to: NodeId, is_both: bool) -> [NodeSet; MAX_NODES] {
    let mut deaf = [NodeSet::default(); MAX_NODES];
    deaf[from.index()] = NodeSet::default().with(to);
    if is_both {
        deaf[to.index()] = NodeSet::default().with(from);
    }
    deaf
}

/// A cut between `side` and the rest of `all`: for each sender, the nodes that do not receive its messages.
pub(super) fn split(side: NodeSet, all: NodeSet) -> [NodeSet; MAX_NODES] {
    std::array::from_fn(|node| match NodeId(node as u8) {
        node if side.contains(node) => all.difference(side),
        node if all.contains(node) => side,
        _ => NodeSet::default(),
    })
}

/// Cuts the nodes of `order` into two halves that are connected only through the first. Needs three nodes or more.
pub(super) fn bridge_over(order: &[NodeId]) -> [NodeSet; MAX_NODES] {
    let set_of = |nodes: &[NodeId]| nodes.iter().fold(NodeSet::default(), |set, node| set.with(*node));
    let rest = &order[1..];
    split(set_of(&rest[..rest.len() / 2]), set_of(rest))
}
