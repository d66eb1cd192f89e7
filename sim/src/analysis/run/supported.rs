//! The faults and runs that a scenario gets because its subject supports them.

use crate::nemesis::Nemesis;
use sim_engine::base::{Choices, NodeId, NodeSet};
use sim_engine::model::plan::FaultClass::{Crash, LostWrite, ProcessCrash, RollingUpgrade, TornWrite};
use sim_engine::simulator::subject::{AnySettings, Setup};
use sim_engine::simulator::world::nodes::machines::try_start;

/// Adds the fault classes that accompany crashes, if `nemesis` has crashes and the subject supports them: torn writes,
/// killed processes and rolling upgrades. Every disk supports torn writes, since by default they are simply lost.
pub(crate) fn add_supported_faults(nemesis: &mut Nemesis, settings: &AnySettings) {
    let (subject, has) = (&settings.subject, |class| nemesis.faults.contains(&class));
    let supported = [
        (TornWrite, has(Crash) && has(LostWrite) && subject.has_disk),
        (ProcessCrash, has(Crash) && subject.has_cache),
        (RollingUpgrade, has(Crash) && settings.can_upgrade()),
    ];
    let missing = supported.map(|(class, is_supported)| (is_supported && !has(class)).then_some(class));
    nemesis.faults.extend(missing.into_iter().flatten());
}

/// Starts a trial node with these `settings`. True if its `Subject::sizes` returns at least one size, such as
/// the length of its log. The scenario then gets long runs, which check that the sizes level off.
pub(super) fn names_sizes(settings: &AnySettings) -> bool {
    let (node, jitter) = (NodeId(0), Choices::new(0).jitter(NodeId(0), 0, None));
    let setup = Setup { node, nodes: 3, members: NodeSet::all(3), now_ns: 0, settings: &(), jitter };
    try_start(settings, setup, 0, None) == Ok(true)
}
