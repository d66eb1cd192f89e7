//! The checker `leftovers`: the [sizes](crate::Options::empty_when_idle) of work in progress come down to 0 in an idle
//! cluster.

use crate::base::{About, NodeId};
use crate::model::findings::Finding;
use crate::simulator::subject::{AnyAdapter, AnyNode};
use crate::simulator::world::Simulator;
use crate::simulator::world::recovery::stages::STABLE_FOR;

pub(crate) const LEFTOVERS: About = About {
    name: "leftovers",
    property: "once a Raft cluster has recovered and is idle, the queues and tables that are declared as \
               `empty_when_idle` are empty",
};

/// The sizes that have been above 0 at every look so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Leftovers {
    /// Each with its node, its name and its latest value.
    sizes: Vec<(NodeId, &'static str, u64)>,
    looks: u64,
}

impl Leftovers {
    /// Called when the healthy quorum under `leader` has stayed settled. An idle cluster may do some work of its own,
    /// so a size must be 0 only at one of several looks. Returns true if there is to be another one.
    pub(super) fn look_again(&mut self, sim: &mut Simulator, adapter: &dyn AnyAdapter, leader: NodeId) -> bool {
        let names = sim.cluster.subject.options.empty_when_idle;
        let mut sizes = Vec::new();
        for node in sim.working_members(leader).filter(|_| !names.is_empty()) {
            let all = sim.cluster.node(adapter, node).map(AnyNode::sizes).unwrap_or_default();
            if let Some(name) = names.iter().find(|name| all.iter().all(|(other, _)| other != *name)) {
                sim.fail(Finding::UnknownSize { name: (*name).to_owned(), node });
            }
            let left = all.into_iter().filter(|(name, size)| *size > 0 && names.contains(name));
            sizes.extend(left.map(|(name, size)| (node, name, size)));
        }
        if self.looks > 0 {
            sizes.retain(|&(node, name, _)| self.sizes.iter().any(|earlier| (earlier.0, earlier.1) == (node, name)));
        }
        self.sizes = sizes;
        self.looks += 1;
        let Some(&(node, name, size)) = self.sizes.first() else { return false };
        // Work for a broken member counts too. A leader may give that up only after a long time.
        if self.looks < 2 * STABLE_FOR {
            return true;
        }
        sim.fail(Finding::Leftovers { node, size, name: name.to_owned() });
        false
    }
}
