//! How the settings of one node differ from those of its cluster. A node draws its own at each upgrade.
//!
//! They follow the rules that [`raft_core::Config`] gives for a cluster. No node is slower than the settings of the
//! cluster, so the bounds of the healed phase hold for each.

use sim::faults::{Effect, Fault, Step};
use sim::plan::{Operation, TimedOperation};
use sim::{Choice, NodeId, NodeSet, Plan};

use super::Settings;
use super::features::Feature;

/// In so many of a million plans, every node has its own settings from the start.
const VARIED_PPM: u32 = 300_000;

/// In some plans, upgrades every node before anything else happens.
pub(super) fn vary_nodes(plan: &mut Plan<Settings>, choice: &mut Choice) {
    if plan.nodes == 1 || !choice.chance_ppm(VARIED_PPM) {
        return;
    }
    let misses_change = choice.chance_ppm(330_000) && let_voter_miss_change(plan, choice);
    // This leaves room for nodes that are much slower than others.
    let factor = if misses_change { 4 } else { *choice.pick(&[1, 1, 1, 2, 4]) };
    plan.settings.election_timeout_ms.1 *= factor;
    if let Some(heal) = &mut plan.recovery {
        heal.election_timeout_ns.1 *= factor;
    }
    let upgrade = |node| Step::at(0, Fault::new(NodeSet::default().with(node), Effect::Upgrade, 0));
    plan.steps.splice(..0, NodeId::all(plan.nodes).map(upgrade));
}

/// Replaces the faults of a healed run by one: a voter is cut off, and misses a change of members. The new voters are
/// that one, another first voter, and a node that had no vote. Returns false if the plan does not allow that.
fn let_voter_miss_change(plan: &mut Plan<Settings>, choice: &mut Choice) -> bool {
    let is_change = |timed: &TimedOperation| matches!(timed.operation, Operation::ChangeMembership { .. });
    if plan.recovery.is_none() || plan.nodes < 4 || !plan.operations.iter().any(is_change) {
        return false;
    }
    let mut nodes: Vec<NodeId> = NodeId::all(plan.nodes).collect();
    let [stale, old, new] = [(); 3].map(|()| nodes.remove(choice.below(nodes.len() as u64) as usize));
    let side = NodeSet::default().with(stale);
    let voters = side.with(old).with(new);
    plan.members = NodeSet::all(plan.nodes).without(new);
    let (at_ns, operation) =
        (plan.duration_ns / 3, Operation::ChangeMembership { voters, learners: NodeSet::default() });
    // Among other faults, the change seldom succeeds.
    plan.steps = vec![Step::at(at_ns, Fault::new(side, Effect::Partition { peers: None }, plan.duration_ns))];
    plan.operations.retain(|timed| !is_change(timed));
    // There may be no leader at first.
    plan.operations.extend((0..4).map(|attempt| TimedOperation { at_ns: at_ns + attempt * at_ns / 2, operation }));
    true
}

/// Draws the settings of `node`, in a cluster with the settings `all`.
pub(super) fn draw(all: &Settings, node: NodeId, choice: &mut Choice) -> Settings {
    let mut own = all.upgraded(node, choice);
    own.election_timeout_ms = draw_timeouts(all.election_timeout_ms, choice);
    own.heartbeat_ms = all.heartbeat_ms.div_ceil(*choice.pick(&[1, 1, 1, 3]));
    // A lease needs timeouts that are at least as long on every other node.
    let may_lease = own.election_timeout_ms.0 == all.election_timeout_ms.0;
    own.lease_clock_drift_ppm = all.lease_clock_drift_ppm.filter(|_| may_lease).and_then(|drift_ppm| {
        *choice.pick(&[None, Some(drift_ppm), Some(drift_ppm), Some(drift_ppm.max(500_000)), Some(999_999)])
    });
    if choice.chance_ppm(200_000) {
        (own.append, own.in_flight) = ((usize::MAX, u64::MAX), (usize::MAX, u64::MAX));
        own.max_uncommitted_bytes = u64::MAX;
    }
    own.snapshots = all.snapshots.map(|(every, trailing)| {
        (*choice.pick(&[every, every, 1, 20]), *choice.pick(&[trailing, trailing, 0, 50, u64::MAX]))
    });
    let (chunk, in_flight, per_heartbeat) = all.snapshot_bytes;
    let mut larger = |bytes: u64| bytes.saturating_mul(*choice.pick(&[1, 1, 8, u64::MAX]));
    own.snapshot_bytes = (larger(chunk), larger(in_flight), larger(per_heartbeat));
    count_differences(all, &own);
    own
}

/// Draws a part of the cluster's range of election timeouts, often at one of its ends. The part is wide enough to break
/// ties (§5.2).
fn draw_timeouts((shortest, longest): (u64, u64), choice: &mut Choice) -> (u64, u64) {
    let least_width = longest.saturating_sub(shortest).min(shortest) / 2;
    let latest = (longest / 5 * 4).min(longest - least_width).max(shortest);
    let between = choice.within((shortest, latest));
    let start = *choice.pick(&[shortest, shortest, between, latest]);
    let earliest_end = (start + least_width.max(start / 4).max(1)).min(longest);
    let end = choice.within((earliest_end, longest.min(3 * start).max(earliest_end)));
    (start, *choice.pick(&[earliest_end, end]))
}

fn count_differences(all: &Settings, own: &Settings) {
    let (all_drift, own_drift) = (all.lease_clock_drift_ppm, own.lease_clock_drift_ppm);
    let trailing = |settings: &Settings| settings.snapshots.map(|(_, trailing)| trailing);
    Feature::OwnTimeouts.count_if(own.election_timeout_ms != all.election_timeout_ms);
    Feature::OwnHeartbeats.count_if(own.heartbeat_ms != all.heartbeat_ms);
    Feature::OwnLeases.count_if(all_drift.is_some() && own_drift.is_none());
    Feature::OwnDriftBound.count_if(own_drift.is_some() && own_drift != all_drift);
    Feature::OwnSnapshotLimits.count_if(all.snapshots.is_some() && own.snapshot_bytes != all.snapshot_bytes);
    Feature::OwnTrailingEntries.count_if(trailing(own) != trailing(all));
}

#[cfg(test)]
mod tests {
    use sim::choices::Choices;

    use super::*;

    #[test]
    fn nodes_keep_the_rules_that_span_a_cluster() {
        let mut widest = 1;
        for seed in 0..2_000 {
            let choice = &mut Choices::new(seed).plan();
            let mut all = Settings::draw(choice);
            all.election_timeout_ms.1 *= 1 + seed % 4;
            let nodes = [0, 1].map(|node| draw(&all, NodeId(node), choice));
            for (one, other) in [(&nodes[0], &nodes[1]), (&nodes[1], &all), (&all, &nodes[0])] {
                let (start, end) = one.election_timeout_ms;
                assert!(all.election_timeout_ms.0 <= start && start < end && end <= all.election_timeout_ms.1);
                assert!(2 * one.heartbeat_ms <= other.election_timeout_ms.0);
                let is_safe = other.check_quorum == all.check_quorum && other.election_timeout_ms.0 >= start;
                assert!(one.lease_clock_drift_ppm.is_none() || is_safe, "{one:?} {other:?}");
            }
            widest = widest.max(nodes[0].election_timeout_ms.0 / nodes[1].election_timeout_ms.1);
        }
        assert!(widest >= 5, "one node is at most {widest} times as slow as another");
    }
}
