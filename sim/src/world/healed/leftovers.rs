//! The checker `leftovers`: the [sizes](crate::Options::empty_when_idle) of work in progress come down to 0 in an idle cluster.

use super::bound::STABLE_FOR;
use crate::base::{About, NodeId};
use crate::findings::Finding;
use crate::subject::{AnyAdapter, AnyNode};
use crate::world::{Observer, Simulator};

pub(crate) const LEFTOVERS: About = About {
    name: "leftovers",
    property: "in an idle Raft cluster that has recovered, nothing is left of the work in progress that the subject names",
};

/// The sizes that were not 0 at any look so far.
#[derive(Clone, Debug)]
pub(crate) struct Leftovers {
    sizes: Vec<(NodeId, &'static str, u64)>,
    looks: u64,
}

impl<O: Observer> Simulator<O> {
    /// Called when the healed set under `leader` has stayed settled. An idle cluster may do some work of its own, so a size must be 0
    /// only at one of several looks. Returns true if there is to be another one.
    pub(super) fn look_for_leftovers(&mut self, adapter: &dyn AnyAdapter, leader: NodeId) -> bool {
        let names = self.cluster.subject.options.empty_when_idle;
        let mut sizes = Vec::new();
        for node in self.working_members(leader).filter(|_| !names.is_empty()) {
            let all = self.cluster.node(adapter, node).map(AnyNode::sizes).unwrap_or_default();
            if let Some(name) = names.iter().find(|name| all.iter().all(|(other, _)| other != *name)) {
                self.fail(Finding::UnknownSize { name: (*name).to_owned(), node });
            }
            let left = all.into_iter().filter(|(name, size)| *size > 0 && names.contains(name));
            sizes.extend(left.map(|(name, size)| (node, name, size)));
        }
        let Some(phase) = &mut self.healed_phase else { return false };
        let mut looks = 1;
        if let Some(before) = phase.leftovers.take() {
            sizes.retain(|now| before.sizes.iter().any(|earlier| (earlier.0, earlier.1) == (now.0, now.1)));
            looks += before.looks;
        }
        let Some(&(node, name, size)) = sizes.first() else { return false };
        // With lasting faults, work for a broken member counts too. A leader may give that up only after a long time.
        if looks < STABLE_FOR * (1 + u64::from(self.cluster.subject.options.has_lasting_faults)) {
            phase.leftovers = Some(Leftovers { sizes, looks });
            return true;
        }
        self.fail(Finding::Leftovers { node, size, name: name.to_owned() });
        false
    }
}
