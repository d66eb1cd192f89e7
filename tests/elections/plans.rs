//! Plans and settings for elections: any cluster, with faults, changes of leader and changes of members.

use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::strategies::any_plan_of;
use sim::{FaultClass, Nemesis, NodeSet, OperationClass, Plan, Subject};

const MS: u64 = 1_000_000;

/// A cluster of 1 to 7 nodes for up to three seconds, with one client.
pub(crate) fn any_plan() -> impl Strategy<Value = Plan<Settings>> {
    use FaultClass::{
        Ambush, ClockDrift, Crash, CrashInWrite, Duplication, Isolation, LinkCut, Loss, LostWrite, OneWayPartition,
        Partition, Pause, Reordering, SlowDisk, StaleReplay, TornWrite,
    };
    let network = [Loss, Duplication, Reordering, StaleReplay, Partition, OneWayPartition, Isolation, LinkCut];
    let nodes = [Crash, CrashInWrite, LostWrite, TornWrite, SlowDisk, Pause, ClockDrift, Ambush];
    let nemesis = Nemesis {
        nodes: (1..=7).map(|nodes| (nodes, 1)).collect(),
        message_kinds: RaftCore::MESSAGE_KINDS.len() as u8,
        operations: vec![OperationClass::TransferLeadership, OperationClass::ChangeMembership],
        operations_ppm: 500_000,
        duration: (2, 15),
        clients: (1, 1),
        ..Nemesis::plain(&[network, nodes].concat())
    };
    any_plan_of(nemesis, any_settings(), (100 * MS, 200 * MS)).prop_map(fit_settings)
}

/// Settings for seven nodes.
fn any_settings() -> impl Strategy<Value = Settings> {
    let timing = (50u64..200, 10u64..200, 2u64..8);
    let switches = (any_nodes(), any_nodes(), any_nodes(), any::<bool>(), any::<bool>());
    let windows = (1usize..8, 1u64..400, 1usize..16, 1u64..400, 1u64..1_000);
    let snapshots = option::of((1u64..20, 0u64..20));
    let snapshot_bytes = (1u64..64, 64u64..4_096, 1_024u64..8_192);
    (timing, switches, windows, snapshots, snapshot_bytes).prop_map(
        |((shortest_ms, width_ms, share), switches, windows, snapshots, snapshot_bytes)| {
            let (pre_vote, check_quorum, preferred, has_leases, promotes) = switches;
            Settings {
                election_timeout_ms: (shortest_ms, shortest_ms + width_ms),
                heartbeat_ms: shortest_ms / share,
                pre_vote,
                check_quorum,
                lease_clock_drift_ppm: has_leases.then_some(0),
                preferred,
                forward_reads: true,
                append: (windows.0, windows.1),
                in_flight: (windows.2, windows.3),
                max_uncommitted_bytes: windows.4,
                snapshots,
                snapshot_bytes,
                promotes,
                keys: 4,
                reads: true,
                sessions: true,
            }
        },
    )
}

/// Nobody, everybody, or some.
fn any_nodes() -> impl Strategy<Value = NodeSet> {
    let all = NodeSet::all(7);
    prop_oneof![select(vec![NodeSet::default(), all]), (0..=all.0).prop_map(NodeSet)]
}

/// The settings for the nodes that the cluster has. Leases need CheckQuorum on all of them, and must allow for the drift
/// of their clocks.
fn fit_settings(mut plan: Plan<Settings>) -> Plan<Settings> {
    let all = NodeSet::all(plan.nodes);
    let settings = &mut plan.settings;
    for nodes in [&mut settings.pre_vote, &mut settings.check_quorum, &mut settings.preferred] {
        *nodes = nodes.intersection(all);
    }
    let most_ppm = plan.clock_drift_ppm.iter().map(|drift| drift.unsigned_abs()).max().unwrap_or(0);
    let may_lease = settings.lease_clock_drift_ppm.is_some() && settings.check_quorum == all;
    settings.lease_clock_drift_ppm = may_lease.then_some(2 * most_ppm + most_ppm / 4);
    plan
}
