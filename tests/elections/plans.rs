//! Plans and settings for elections: any cluster, with faults, changes of leader and changes of members.

use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use scenarios::subjects::CatalogueSubject;
use scenarios::subjects::raft_core_subject::{RaftCore, Settings};
use sim::faults::{Effect, Fault, Step};
use sim::plan::Outside;
use sim::strategies::any_plan_of;
use sim::{FaultClass, Nemesis, NodeId, NodeSet, OperationClass, Plan, Subject};

pub(crate) const MS: u64 = 1_000_000;

/// The states of nodes outside the healed set that a Raft survives with any settings.
const HARMLESS: [Outside; 4] = [Outside::Down, Outside::Paused, Outside::CutOff, Outside::Mute];

/// A cluster of 1 to 7 nodes with one client, and up to three seconds of faults. In most plans, a quorum must then
/// recover.
pub(crate) fn any_plan() -> impl Strategy<Value = Plan<Settings>> {
    use FaultClass::{
        Ambush, ClockDrift, Crash, CrashInWrite, Duplication, Isolation, LinkCut, Loss, LostWrite, OneWayPartition,
        Partition, Pause, Reordering, RollingUpgrade, SlowDisk, StaleReplay, TornWrite,
    };
    let network = [Loss, Duplication, Reordering, StaleReplay, Partition, OneWayPartition, Isolation, LinkCut];
    let nodes = [Crash, CrashInWrite, LostWrite, TornWrite, SlowDisk, Pause, ClockDrift, Ambush, RollingUpgrade];
    let nemesis = Nemesis {
        nodes: (1..=7).map(|nodes| (nodes, 1)).collect(),
        message_kinds: RaftCore::MESSAGE_KINDS.len() as u8,
        operations: vec![OperationClass::TransferLeadership, OperationClass::ChangeMembership],
        operations_ppm: 500_000,
        heal_ppm: 800_000,
        outside: [&HARMLESS[..], &[Outside::Deaf, Outside::Connected, Outside::HungDisk]].concat(),
        duration: (2, 15),
        clients: (1, 1),
        ..Nemesis::plain(&[&network[..], &nodes].concat())
    };
    let plans = any_plan_of(nemesis, any_settings(), (100 * MS, 200 * MS));
    let knobs = prop_oneof![Just(0), Just(u64::MAX), any::<u64>()];
    (plans, any_nodes(), knobs).prop_map(|(plan, varied, groups)| {
        with_small_knobs(fit_settings(fit_heal(with_own_settings(plan, varied))), groups)
    })
}

/// Upgrades `nodes` at the start. Each then draws settings of its own, such as a part of the range of timeouts.
fn with_own_settings(mut plan: Plan<Settings>, nodes: NodeSet) -> Plan<Settings> {
    let upgrade = |node| Step::at(0, Fault::new(NodeSet::default().with(node), Effect::Upgrade, 0));
    plan.steps.splice(..0, NodeId::all(plan.nodes).filter(|node| nodes.contains(*node)).map(upgrade));
    plan
}

/// Makes the [knobs](sim::knob) of `groups` small. One knob is the spread of the first election timeouts: if it is
/// small, votes split.
fn with_small_knobs(plan: Plan<Settings>, groups: u64) -> Plan<Settings> {
    Plan { small_knobs: groups, ..plan }
}

/// Fits the healed phase to the settings, which are drawn apart from it. Removes the phase if the timeouts are too
/// close together for the network and the disks: Raft then promises no progress (§5.6).
fn fit_heal(mut plan: Plan<Settings>) -> Plan<Settings> {
    let (shortest_ms, longest_ms) = plan.settings.election_timeout_ms;
    let vote_ns = plan.network.latency_ns.1 + plan.disk.write_ns.1;
    plan.recovery.take_if(|_| 2 * vote_ns > (longest_ms - shortest_ms) * MS);
    let (catch_up_ns, survived) = (RaftCore::catch_up_ns(&plan), RaftCore::lives_with(&plan.settings));
    // An upgrade may turn PreVote and CheckQuorum off.
    let is_upgraded = plan.steps.iter().any(|timed| timed.has(|effect| matches!(effect, Effect::Upgrade)));
    if let Some(heal) = &mut plan.recovery {
        heal.election_timeout_ns = (shortest_ms * MS, longest_ms * MS);
        heal.catch_up_ns = catch_up_ns;
        heal.outside.retain(|state| HARMLESS.contains(state) || survived.contains(state) && !is_upgraded);
    }
    plan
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
