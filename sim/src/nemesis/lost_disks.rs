//! Runs in which servers return with an empty disk, or with an earlier copy of their disk.
//!
//! No protocol survives that together with any other fault: an old copy may never meet a server that knows better. So
//! these runs have only the faults below.

use super::allows;
use super::faults::shuffled;
use sim_engine::base::{Choice, Fixed, HostSet, NodeId, NodeSet};
use sim_engine::model::plan::{Effect, Fault, FaultClass, LONGEST_NS, Plan, Step};

/// The length of each phase of such a run, in timeouts. It has four.
const PHASE: u64 = 6;

/// The ways in which a run can lose disks.
#[derive(Debug)]
pub struct LostDisks {
    effects: Vec<Effect>,
    /// The number of servers. They have the lowest ids.
    servers: u8,
}

impl LostDisks {
    /// `None` unless `classes`, the faults that the scenario allows, have partitions and a class that replaces disks.
    #[must_use]
    pub fn of(classes: &[FaultClass], servers: u8, fixed: Fixed) -> Option<Self> {
        let empty = |is_of_majority| Effect::EmptyDisk { is_of_majority };
        let mut effects = vec![empty(false), empty(true), Effect::OldDisk];
        effects.retain(|effect| effect.class().is_some_and(|class| allows(classes, fixed, class)));
        let is_possible = servers >= 3 && !effects.is_empty() && allows(classes, fixed, FaultClass::Partition);
        is_possible.then_some(Self { effects, servers })
    }

    /// Replaces the faults of `plan`. `timeout_ns` is the longest election timeout.
    pub fn add_to<Settings>(&self, plan: &mut Plan<Settings>, timeout_ns: u64, choice: &mut Choice) {
        let phase_ns = (PHASE * timeout_ns).min(LONGEST_NS / 4);
        plan.duration_ns = 4 * phase_ns;
        (plan.members, plan.network) = (NodeSet::all(plan.nodes), plan.network.calm());
        plan.links.clear();
        plan.operations.clear();
        plan.clear_faults();
        plan.recovery.iter_mut().for_each(|recovery| recovery.outside.clear());

        let order = shuffled(choice, &Vec::from_iter(NodeId::all(self.servers)));
        let (minority, rest) = order.split_at((order.len() - 1) / 2);
        let (minority, rest) = (HostSet::from_iter(minority.iter().copied()), HostSet::from_iter(rest.iter().copied()));
        let (effect, down_ns) = (*choice.pick(&self.effects), choice.within((0, timeout_ns / 8)));
        let mut add = |phase, hosts, effect, for_ns| {
            plan.steps.push(Step::at(phase * phase_ns, Fault::new(hosts, effect, for_ns)));
        };
        let others_of = |hosts| Some(HostSet::all(self.servers).difference(hosts));
        if effect == (Effect::EmptyDisk { is_of_majority: true }) {
            // The empty servers must not found a second cluster.
            add(1, minority, Effect::Partition { peers: others_of(minority) }, 2 * phase_ns);
            add(1, rest, effect, down_ns);
            return;
        }
        let victim = HostSet::only(order[order.len() - 1]);
        if effect == Effect::OldDisk {
            // The copy is that of this restart. At its first start, the server may have had no data yet.
            add(1, victim, Effect::Crash, 0);
        }
        add(2, victim, effect, down_ns);
        // A minority misses the writes that the victim then loses. Later it is the victim's only company. A server
        // cannot tell that its disk is an old copy, so that first meets the informed servers for one phase.
        let alone_from = if effect == Effect::OldDisk { Some(3) } else { *choice.pick(&[None, Some(2), Some(3)]) };
        if let Some(phase) = alone_from {
            let informed = rest.difference(victim);
            add(1, minority, Effect::Partition { peers: others_of(minority) }, (phase - 1) * phase_ns);
            add(phase, informed, Effect::Partition { peers: others_of(informed) }, phase_ns);
        }
    }
}
