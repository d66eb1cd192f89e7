//! The faults that take servers out of a cluster: their kinds, their lengths and their victims.

use sim::NodeId;
use sim::faults::{Fault, Shape};
use sim::subject::{MAX_NODES, NodeSet};

use crate::cluster::Description;

/// The length of a fault that keeps servers from working, or from hearing each other. `None` for other faults.
pub(super) fn length_of(fault: &mut Fault) -> Option<&mut u64> {
    use Fault::{Crash, Cut, OneWayPartition, Partition, Pause, ProcessCrash, ReorderingPause, Upgrade};
    match fault {
        Crash { down_ns, .. } | ProcessCrash { down_ns, .. } | Upgrade { down_ns, .. } => Some(down_ns),
        Pause { for_ns, .. } | ReorderingPause { for_ns, .. } => Some(for_ns),
        Fault::HoldCaller { for_ns, .. } => Some(for_ns),
        Partition { for_ns, .. } | OneWayPartition { for_ns, .. } | Cut { for_ns, .. } => Some(for_ns),
        _ => None,
    }
}

/// False if `fault` stops more than half of the servers.
pub(super) fn spares_majority(fault: Fault, cluster: &Description) -> bool {
    use Fault::{Crash, Pause, ProcessCrash};
    let (Crash { nodes, .. } | ProcessCrash { nodes, .. } | Pause { nodes, .. }) = fault else {
        return cluster.nodes > 1;
    };
    // One of two servers may take over too.
    2 * nodes.len() <= cluster.nodes.into()
}

/// True if servers lose their memory.
pub(super) fn stops_servers(fault: Fault) -> bool {
    use Fault::{Crash, CrashTogether, ProcessCrash, Upgrade};
    matches!(fault, Crash { .. } | CrashTogether { .. } | ProcessCrash { .. } | Upgrade { .. })
}

/// True if servers keep their memory, and do not hear each other.
pub(super) fn parts_servers(fault: Fault) -> bool {
    cuts_servers(fault) || matches!(fault, Fault::Pause { .. })
}

/// True if servers keep running, and do not hear each other.
pub(super) fn cuts_servers(fault: Fault) -> bool {
    matches!(fault, Fault::Cut { shape: Shape::Isolated, .. } | Fault::Partition { .. })
}

pub(super) fn takes_out_servers(fault: Fault) -> bool {
    stops_servers(fault) || parts_servers(fault)
}

/// As many of the servers as a fault can name. The faults of larger clusters name groups, and count as no outages.
pub(super) fn servers(cluster: &Description) -> NodeSet {
    NodeSet::all(cluster.nodes.min(MAX_NODES as u8))
}

/// The same fault on other servers, if it can have these `victims`.
pub(super) fn hitting(mut fault: Fault, victims: NodeSet, cluster: &Description) -> Fault {
    use Fault::{Crash, CrashTogether, Cut, FailWrites, Partition, Pause, ProcessCrash, Upgrade};
    let others = servers(cluster).difference(victims);
    match &mut fault {
        Crash { nodes, .. } | CrashTogether { nodes, .. } | ProcessCrash { nodes, .. } | FailWrites { nodes, .. } => {
            *nodes = victims;
        }
        _ if others.is_empty() => {}
        Pause { nodes, .. } | Fault::HoldCaller { nodes, .. } => *nodes = victims,
        _ if victims.len() > 1 => {}
        Upgrade { nodes, .. } | Partition { side: nodes, .. } => *nodes = victims,
        // Client machines reach both sides, so that they can see stale data.
        Cut { shape: Shape::Isolated, deaf, .. } => {
            *deaf = std::array::from_fn(|node| match NodeId(node as u8) {
                node if victims.contains(node) => others,
                node if others.contains(node) => victims,
                _ => NodeSet::default(),
            });
        }
        _ => {}
    }
    fault
}
