//! What the catalogue needs to draw plans for `raft-core`.

use sim::campaign::Mark;
use sim::faults::{Aim, Effect, Fault, Moment, Step, Trigger};
use sim::plan::{Operation, Outside};
use sim::{Choice, Clients, FaultClass, NodeSet, OperationClass, Plan, Subject};

use super::snapshot::PADDING;
use super::{RaftCore, Settings, own_settings};
use crate::cluster_files::Timeouts;
use crate::subjects::{CatalogueSubject, Focus};

const MS: u64 = 1_000_000;

impl CatalogueSubject for RaftCore {
    const ABOUT: &'static str = "the Raft of this project, with the key-value map on top";
    const FOCUSES: &'static [Focus] = Focus::ALL;
    const LONG_ONE_IN: u64 = 500;
    const HAS_FAULT_POINTS: bool = true;
    const SWARM_VISITS: &'static [&'static str] = &["lost_log", "slow_disks"];
    const REACHES: &'static [Mark] = Mark::ALL;
    const VARY_NODES: Option<fn(&mut Plan<Settings>, &mut Choice)> = Some(own_settings::vary_nodes);

    fn late_messages() -> Vec<(u8, Moment)> {
        let sent = |name| Moment::Sent { kind: kind(name) };
        let meetings = [
            // Replication and a snapshot cross each other.
            ("AppendEntries", sent("InstallSnapshot")),
            ("AppendEntriesReply", sent("InstallSnapshot")),
            ("InstallSnapshot", sent("AppendEntriesReply")),
            // The receiver has forgotten its request, or has sent a new one.
            ("RequestVoteReply", Moment::Restarted),
            ("ReadIndexReply", Moment::Restarted),
            ("PreVoteReply", sent("PreVote")),
            ("RequestVoteReply", sent("RequestVote")),
            ("ReadIndexReply", sent("ReadIndex")),
            // The receiver leads again, in a later term.
            ("AppendEntriesReply", Moment::LeaderElected),
            ("InstallSnapshotReply", Moment::LeaderElected),
            // The leader has given up its transfer, and takes commands again.
            ("TimeoutNow", Moment::LeaderCommits),
        ];
        meetings.map(|(name, moment)| (kind(name), moment)).into()
    }

    fn performs(_: OperationClass) -> bool {
        true
    }

    fn draw_settings(choice: &mut Choice) -> Settings {
        Settings::draw(choice)
    }

    fn bring_out(focus: Focus, settings: &mut Settings, choice: &mut Choice) {
        let some_nodes = |choice: &mut Choice| NodeSet(choice.below(1 << sim::subject::MAX_NODES) as u8);
        match focus {
            Focus::Elections => settings.preferred = some_nodes(choice),
            Focus::PreVote => {
                if choice.chance_ppm(500_000) {
                    settings.pre_vote = some_nodes(choice);
                }
            }
            Focus::CheckQuorum => settings.check_quorum = everyone(),
            Focus::Priorities => settings.preferred = NodeSet(choice.within((1, 126)) as u8),
            Focus::Reads => {
                settings.reads = true;
                settings.keys = choice.within((1, 4));
                settings.check_quorum = everyone();
                settings.lease_clock_drift_ppm = Some(0);
            }
            Focus::Sessions => {
                settings.sessions = true;
                settings.keys = choice.within((1, 16));
            }
            Focus::Snapshots => {
                settings.snapshots = Some((*choice.pick(&[1, 2, 5, 20]), *choice.pick(&[0, 0, 1, 5])));
                if choice.chance_ppm(250_000) {
                    settings.snapshot_bytes = (1, choice.within((1, 64)), choice.within((16, 64)));
                } else if choice.chance_ppm(500_000) {
                    // With these, a transfer over a slow link takes many terms.
                    (settings.pre_vote, settings.check_quorum) = (everyone(), everyone());
                    settings.snapshot_bytes.1 = 2 * settings.snapshot_bytes.0;
                }
            }
            Focus::Everything => {
                settings.sessions = choice.chance_ppm(600_000);
                favour_features(settings, choice);
            }
            Focus::Replication | Focus::Transfers | Focus::Membership | Focus::LostLogs | Focus::SlowDisks => {}
        }
    }

    fn timeouts(settings: &Settings) -> Timeouts {
        Timeouts { election_ms: settings.election_timeout_ms, heartbeat_ms: settings.heartbeat_ms }
    }

    fn set_timeouts(settings: &mut Settings, timeouts: Timeouts) {
        settings.election_timeout_ms = timeouts.election_ms;
        settings.heartbeat_ms = timeouts.heartbeat_ms;
    }

    fn bench_settings(timeouts: Timeouts) -> Settings {
        Settings {
            election_timeout_ms: timeouts.election_ms,
            heartbeat_ms: timeouts.heartbeat_ms,
            // Off, because some of the compared subjects lack them.
            pre_vote: NodeSet::default(),
            check_quorum: NodeSet::default(),
            ..Settings::default()
        }
    }

    fn lives_with(settings: &Settings) -> Vec<Outside> {
        let checks_quorum = settings.check_quorum == everyone();
        let has_pre_vote = settings.pre_vote == everyone();
        let connected = checks_quorum.then_some(Outside::Connected);
        let deaf = (checks_quorum && has_pre_vote).then_some(Outside::Deaf);
        connected.into_iter().chain(deaf).chain([Outside::HungDisk]).collect()
    }

    fn meets(_: FaultClass) -> bool {
        true
    }

    fn catch_up_ns(plan: &Plan<Settings>) -> u64 {
        let clients = match plan.clients {
            Clients::Closed { count, .. } => u64::from(count),
            Clients::Stream { .. } | Clients::Open { .. } => 1,
        };
        // The healed phase adds one client.
        let padding = if plan.settings.may_pad_snapshots() { PADDING as u64 } else { 0 };
        snapshot_catch_up_ns(plan, Settings::largest_snapshot(plan.settings.keys, clients + 1) + padding)
    }

    fn adjust(plan: &mut Plan<Settings>, choice: &mut Choice) {
        let retries_early = choice.chance_ppm(666_667);
        let longest_ns = plan.network.latency_ns.1;
        let short_timeout_ns = choice.within((2 * longest_ns, 8 * longest_ns + plan.disk.write_ns.1));
        // With a short timeout, clients retry while the first request is still under way.
        if let Clients::Closed { timeout_ns, .. } = &mut plan.clients
            && plan.settings.sessions
            && retries_early
        {
            *timeout_ns = short_timeout_ns;
        }
        let has = |is_it: fn(&Fault) -> bool| plan.faults().any(is_it);
        let may_fail = has(|it| matches!(it.effect, Effect::StallDisk)) && has(|it| matches!(it.effect, Effect::Crash));
        if may_fail && choice.chance_ppm(750_000) {
            add_failed_handover(plan);
        }
    }

    fn trust_clocks(settings: &mut Settings, drift_ppm: u32) {
        if let Some(trusted) = &mut settings.lease_clock_drift_ppm {
            *trusted = drift_ppm;
        }
    }
}

/// The number of a type of messages.
fn kind(name: &str) -> u8 {
    RaftCore::MESSAGE_KINDS.iter().position(|kind| *kind == name).expect("a type of raft-core") as u8
}

/// The disk of a leader hangs as the faults end, and the successor that it asks does not hear of that. If that leader
/// is outside the healed set, its disk hangs for good.
fn add_failed_handover(plan: &mut Plan<Settings>) {
    let Some(heal) = plan.recovery.as_mut().filter(|heal| heal.outside.contains(&Outside::HungDisk)) else { return };
    heal.outside = vec![Outside::HungDisk];
    let timeout_ns = plan.settings.election_timeout_ms.1 * MS;
    let (at_ns, nodes, for_ns) = (plan.duration_ns.saturating_sub(3 * timeout_ns), NodeSet(1), 5 * timeout_ns);
    let asks = Moment::Sent { kind: kind("TimeoutNow") };
    for (moment, aim, fault) in [
        (Moment::LeaderCommits, Aim::There, Fault::new(nodes, Effect::StallDisk, for_ns)),
        (asks, Aim::Peer, Fault::new(nodes, Effect::Crash, for_ns)),
    ] {
        plan.steps.push(Step::new(at_ns, Some(Trigger::new(moment, aim)), fault));
    }
}

/// Makes those settings more likely with which a short run executes more of the code. All others remain possible.
fn favour_features(settings: &mut Settings, choice: &mut Choice) {
    // Long appends need all limits to be large at once, as they are by default.
    if choice.chance_ppm(50_000) {
        let Settings { append, in_flight, max_uncommitted_bytes, snapshots, .. } = Settings::default();
        *settings = Settings { append, in_flight, max_uncommitted_bytes, snapshots, ..*settings };
        return;
    }
    if choice.chance_ppm(400_000) {
        settings.pre_vote = everyone();
    }
    if choice.chance_ppm(400_000) {
        (settings.check_quorum, settings.lease_clock_drift_ppm) = (everyone(), Some(0));
    }
    if choice.chance_ppm(150_000) {
        settings.preferred = NodeSet(choice.below(1 << sim::subject::MAX_NODES) as u8);
    }
    settings.reads |= choice.chance_ppm(500_000);
    // A short run must compact its log early, or no follower needs a snapshot.
    if choice.chance_ppm(550_000) {
        settings.snapshots = Some((*choice.pick(&[1, 2, 2, 2, 5, 5]), *choice.pick(&[0, 0, 1])));
    }
    // Room for a few entries, so that the limit is reached.
    if choice.chance_ppm(333_333) {
        settings.max_uncommitted_bytes = 300;
    }
    // Fewer heartbeats, and timeouts that are close enough for candidates to meet.
    let (shortest_ms, longest_ms) = &mut settings.election_timeout_ms;
    if choice.chance_ppm(400_000) {
        settings.heartbeat_ms = *shortest_ms / 2;
    }
    if choice.chance_ppm(500_000) {
        *longest_ms = *shortest_ms + choice.within((*shortest_ms / 4, *shortest_ms));
    }
}

/// How much longer the healed phase must wait, in ns: for elections that rivals delay, and, if
/// snapshots are on, to send a snapshot of `size` bytes.
///
/// A snapshot is sent in chunks, each after the previous one was acknowledged. The settings limit how many bytes are
/// sent between two heartbeats. The time is doubled: the log may be compacted further in the meantime, and then the
/// node needs another snapshot.
pub(crate) fn snapshot_catch_up_ns(plan: &Plan<Settings>, size: u64) -> u64 {
    let elections_ns = rival_elections_ns(plan);
    let Settings { snapshots: Some(_), heartbeat_ms, snapshot_bytes: (part, _, rate), .. } = plan.settings else {
        return elections_ns;
    };
    let round_trip_ns = 2 * plan.network.latency_ns.1 + plan.disk.write_ns.1;
    elections_ns.saturating_add(2 * (size.div_ceil(part) * round_trip_ns + size.div_ceil(rate) * heartbeat_ms * MS))
}

/// All nodes that a cluster can have.
fn everyone() -> NodeSet {
    NodeSet::all(sim::subject::MAX_NODES as u8)
}

/// How much longer elections may take if some servers campaign without a pre-vote, in ns.
///
/// Suppose that server A campaigns without a pre-vote but cannot win, and that B could win but is not in A's
/// configuration. A raises the term at each timeout, and sends B no vote requests. B learns of the new term only when
/// its own vote requests are refused. This repeats as long as B campaigns after A.
///
/// B soon outpaces an A that is faster. With equal timeouts, they may meet in the same term again and again. Timeouts
/// are drawn anew each time, so the gap between A and B is a random walk over one timeout T, in steps of the
/// spread d between timeouts. It takes about (T/d)^2 timeouts. In one of a million cases it takes more than 64 times as
/// many.
fn rival_elections_ns(plan: &Plan<Settings>) -> u64 {
    let changes_members = plan.members != NodeSet::all(plan.nodes)
        || plan.operations.iter().any(|timed| matches!(timed.operation, Operation::ChangeMembership { .. }));
    let asking = plan.settings.pre_vote.intersection(NodeSet::all(plan.nodes)).len();
    let is_upgraded = plan.steps.iter().any(|timed| timed.has(|effect| matches!(effect, Effect::Upgrade)));
    let all_ask = asking == usize::from(plan.nodes) && !is_upgraded;
    if !changes_members || all_ask {
        return 0;
    }
    let (shortest_ms, longest_ms) = plan.settings.election_timeout_ms;
    // The spread of an upgraded node can be a fifth of its timeout.
    let spread_ms = (longest_ms - shortest_ms).min(if is_upgraded { longest_ms / 5 } else { u64::MAX }).max(1);
    let ns =
        u128::from(longest_ms).saturating_pow(3).saturating_mul(u128::from(64 * MS)) / u128::from(spread_ms).pow(2);
    u64::try_from(ns).unwrap_or(u64::MAX)
}
