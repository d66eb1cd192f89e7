//! The faults that take servers out of a cluster: their kinds, their lengths and their victims.

use sim::faults::{Effect, Fault, Shape};
use sim::subject::HostSet;

use crate::cluster::Description;

/// True for a fault that keeps servers from working, or from hearing each other, for as long as it lasts.
pub(super) fn is_outage(fault: &Fault) -> bool {
    use Effect::{Crash, Cut, HoldCaller, Kill, OneWayPartition, Partition, Pause, ReorderingPause, Upgrade};
    matches!(fault.effect, Crash | Kill | Upgrade | Pause | ReorderingPause { .. } | HoldCaller)
        || matches!(fault.effect, Partition { .. } | OneWayPartition { .. } | Cut { .. })
}

/// False if `fault` stops more than half of the servers.
pub(super) fn spares_majority(fault: Fault, cluster: &Description) -> bool {
    match fault.effect {
        // One of two servers may take over too.
        Effect::Crash | Effect::Kill | Effect::Pause => 2 * fault.hosts.len() <= cluster.nodes.into(),
        _ => cluster.nodes > 1,
    }
}

/// True if servers lose their memory.
pub(super) fn stops_servers(fault: Fault) -> bool {
    matches!(fault.effect, Effect::Crash | Effect::CrashTogether { .. } | Effect::Kill | Effect::Upgrade)
}

/// True if servers keep their memory, and do not hear each other.
pub(super) fn parts_servers(fault: Fault) -> bool {
    cuts_servers(fault) || fault.effect == Effect::Pause
}

/// True if servers keep running, and do not hear each other.
pub(super) fn cuts_servers(fault: Fault) -> bool {
    matches!(fault.effect, Effect::Cut { shape: Shape::Isolated, .. } | Effect::Partition { .. })
}

pub(super) fn takes_out_servers(fault: Fault) -> bool {
    stops_servers(fault) || parts_servers(fault)
}

/// Those of `faults` that rounds may vary, aim and fit together. In a cluster of more than seven machines, faults hit
/// groups of machines, and stay as they were drawn.
pub(super) fn adaptable<'a>(faults: &'a [Fault], cluster: &Description) -> &'a [Fault] {
    if cluster.has_groups() { &[] } else { faults }
}

/// The hosts of the cluster without its client machines.
pub(super) fn servers(cluster: &Description) -> HostSet {
    HostSet::all(cluster.nodes)
}

/// The same fault on other servers, if it can have these `victims`.
pub(super) fn hitting(fault: Fault, victims: HostSet, cluster: &Description) -> Fault {
    let others = servers(cluster).difference(victims);
    let on_victims = Fault { hosts: victims, ..fault };
    match fault.effect {
        Effect::Crash | Effect::CrashTogether { .. } | Effect::Kill | Effect::FailWrites { .. } => on_victims,
        _ if others.is_empty() => fault,
        Effect::Pause | Effect::HoldCaller => on_victims,
        _ if victims.len() > 1 => fault,
        Effect::Upgrade | Effect::Partition { .. } => on_victims,
        // Client machines reach both sides, so that they can see stale data.
        Effect::Cut { shape: Shape::Isolated, .. } => Fault::isolation(victims, others, fault.for_ns),
        _ => fault,
    }
}
