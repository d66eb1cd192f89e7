//! Tells the simulator when the cluster has reached the [`Milestone`] that the plan waits for.

use std::collections::BTreeSet;

use sim::NodeId;
use sim::faults::Milestone;
use sim::subject::RequestId;
use sim::subject::servers::{check_milestone, with_shared};

use crate::cluster::{Machine, ServedBy};

/// What has happened on a machine.
#[derive(Clone, Copy)]
pub(super) enum Fact {
    Asked {
        id: RequestId,
        server: NodeId,
    },
    Served {
        id: RequestId,
        server: NodeId,
        has_written: bool,
    },
    Syncs,
    /// A server has renamed, shortened or removed a file.
    Tidies,
}

/// What all machines have seen since a wait began.
#[derive(Default)]
struct Progress {
    wait: usize,
    /// Clients, and the numbers of their requests.
    asked: BTreeSet<(u16, u32)>,
    /// The servers that these requests have gone to, and those that have served one.
    tried: BTreeSet<NodeId>,
    served: BTreeSet<NodeId>,
    tidied: BTreeSet<NodeId>,
    has_written: bool,
}

pub(super) fn note(fact: Fact, Machine { cluster, node, .. }: Machine<'_>) {
    check_milestone(|wait, milestone| {
        with_shared(|progress: &mut Progress| {
            if progress.wait != wait {
                *progress = Progress { wait, ..Progress::default() };
            }
            match fact {
                Fact::Asked { id, server } => {
                    progress.asked.insert((id.client, id.number));
                    progress.tried.insert(server);
                }
                Fact::Served { id, server, has_written } if progress.asked.remove(&(id.client, id.number)) => {
                    progress.served.insert(server);
                    progress.has_written |= has_written;
                }
                Fact::Tidies => _ = progress.tidied.insert(node),
                Fact::Served { .. } | Fact::Syncs => {}
            }
            let have_all_served = || match cluster.workload.calls().is_some_and(|calls| calls.has_sessions()) {
                // Clients with sessions do not return to a server that they have left.
                true => progress.served == progress.tried,
                false => cluster.asked().iter().all(|server| progress.served.contains(server)),
            };
            match milestone {
                Milestone::Sync => matches!(fact, Fact::Syncs),
                Milestone::Write | Milestone::RequiredWrite => progress.has_written,
                Milestone::Compaction => 2 * progress.tidied.len() >= cluster.nodes.into(),
                Milestone::Recovery => {
                    progress.has_written && (cluster.workload.served_by == ServedBy::Leader || have_all_served())
                }
                _ => false,
            }
        })
    });
}
