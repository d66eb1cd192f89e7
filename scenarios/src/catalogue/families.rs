//! The table of scenarios. To add one, add a [`Family`] here.

use sim::{FaultClass, Nemesis, OperationClass};

use super::family::Family;
use crate::subjects::Focus;

/// All scenarios but the fixed workload, in the order in which `raft-sim list` shows them. `is_paced` is
/// [`Options::paced`](sim::Options::paced).
pub(super) fn families(is_paced: bool) -> Vec<Family> {
    use FaultClass::{
        Ambush, BitRot, Bridge, ClientPartition, ClockBackward, ClockDrift, ClockForward, ClockFreeze, Clog, Crash,
        CrashInWrite, DiskFull, DiskStall, Duplication, IoError, Isolation, LinkCut, Loss, LostLog, LostWrite,
        LyingSync, OneWayPartition, Partition, Pause, ProcessCrash, Reordering, Ring, RollingUpgrade, ScatteredCuts,
        ShuffledRestart, SlowDisk, StaleReplay, SwizzleClog, TornWrite, UnevenLatency, Wipe,
    };
    use OperationClass::{ChangeMembership, TransferLeadership};
    let network = [Loss, Duplication, Reordering, StaleReplay, UnevenLatency];
    let cuts = [
        Partition,
        OneWayPartition,
        Isolation,
        Bridge,
        Ring,
        LinkCut,
        ScatteredCuts,
        Clog,
        SwizzleClog,
        ClientPartition,
    ];
    let faults = |more: &[FaultClass]| [&network, more].concat();
    let cuts_and = |more: &[FaultClass]| [&network[..], &cuts, more].concat();
    let usual = || usual(is_paced);
    vec![
        Family {
            name: "swarm",
            about: "everything at once: any cluster, any settings, each fault class on or off",
            nemesis: Nemesis {
                faults: FaultClass::ALL.iter().copied().filter(|class| class.must_survive()).collect(),
                operations: vec![TransferLeadership, ChangeMembership],
                ..of_swarm(is_paced)
            },
            features: None,
            focus: Focus::Everything,
        },
        Family {
            name: "elections",
            about: "frequent elections under almost no load: every kind of fault that can depose a leader",
            nemesis: Nemesis {
                nodes: vec![(2, 1), (3, 4), (4, 2), (5, 4), (6, 1), (7, 2)],
                faults: cuts_and(&[
                    Crash,
                    CrashInWrite,
                    LostWrite,
                    Pause,
                    ClockDrift,
                    ClockForward,
                    ClockBackward,
                    ClockFreeze,
                    Ambush,
                ]),
                clients: (1, 1),
                ..usual()
            },
            features: Some(&["pre_votes", "step_downs", "priority_refusals", "own_timeouts", "own_heartbeats"]),
            focus: Focus::Elections,
        },
        Family {
            name: "replication",
            about: "a busy log, a bad network and slow disks, with batches and windows from one entry to everything",
            nemesis: Nemesis {
                faults: faults(&[
                    Crash,
                    CrashInWrite,
                    RollingUpgrade,
                    LostWrite,
                    TornWrite,
                    SlowDisk,
                    DiskStall,
                    IoError,
                    DiskFull,
                    Ambush,
                ]),
                duration: (20, 40),
                clients: (30, 70),
                quiet_ppm: 0,
                ..usual()
            },
            features: Some(&["backpressure", "largest_limits", "joined_write_reports", "shared_ids"]),
            focus: Focus::Replication,
        },
        Family {
            name: "pre_vote",
            about: "nodes return from partitions and pauses; some ask for pre-votes before they campaign, some do not",
            nemesis: Nemesis { faults: cuts_and(&[Pause, Ambush]), ..usual() },
            features: Some(&["pre_votes"]),
            focus: Focus::PreVote,
        },
        Family {
            name: "check_quorum",
            about: "leaders lose their quorum: partitions of every kind against leaders that step down without one",
            nemesis: Nemesis { faults: cuts_and(&[Pause, ClockDrift, Ambush]), ..usual() },
            features: Some(&["step_downs"]),
            focus: Focus::CheckQuorum,
        },
        Family {
            name: "transfers",
            about: "leadership is transferred again and again, while nodes crash and links fail",
            nemesis: Nemesis {
                faults: faults(&[Partition, Crash, LostWrite, SlowDisk, Ambush]),
                operations: vec![TransferLeadership],
                operations_ppm: 1_000_000,
                ..usual()
            },
            features: Some(&["transfers", "transfers_done"]),
            focus: Focus::Transfers,
        },
        Family {
            name: "membership",
            about: "members are added and removed, one by one and in joint changes, while nodes crash and links fail",
            nemesis: Nemesis {
                nodes: vec![(2, 1), (3, 3), (4, 3), (5, 6), (6, 3), (7, 3)],
                faults: cuts_and(&[Crash, ShuffledRestart, Wipe, LostWrite, TornWrite, Pause, Ambush]),
                operations: vec![ChangeMembership],
                operations_ppm: 1_000_000,
                duration: (30, 60),
                ..usual()
            },
            features: Some(&["membership_changes", "joint_configurations", "memberships_rolled_back", "promotions"]),
            focus: Focus::Membership,
        },
        Family {
            name: "priorities",
            about: "some nodes are preferred as leaders, but none may win with a log that lacks committed entries",
            nemesis: Nemesis { faults: faults(&[Partition, Crash, Pause, Ambush]), ..usual() },
            features: Some(&["priority_refusals", "high_priorities"]),
            focus: Focus::Priorities,
        },
        Family {
            name: "reads",
            about: "reads by read index, by lease and through followers, with clocks as far apart as leases allow",
            nemesis: Nemesis {
                faults: cuts_and(&[Crash, LostWrite, Pause, ClockDrift, Ambush]),
                operations: vec![TransferLeadership, ChangeMembership],
                clients: (3, 8),
                ..usual()
            },
            features: Some(&[
                "read_index_reads",
                "lease_reads",
                "forwarded_reads",
                "lost_reads",
                "own_leases",
                "own_drift_bounds",
            ]),
            focus: Focus::Reads,
        },
        Family {
            name: "sessions",
            about: "clients retry requests, appends and compare-and-sets among them; each must take effect once",
            nemesis: Nemesis {
                faults: faults(&[Partition, OneWayPartition, Crash, LostWrite, Pause, SlowDisk]),
                operations: vec![TransferLeadership, ChangeMembership],
                clients: (2, 8),
                ..usual()
            },
            features: Some(&["snapshots_taken", "snapshots_installed"]),
            focus: Focus::Sessions,
        },
        Family {
            name: "snapshots",
            about: "logs are compacted often, down to after every entry; snapshots are sent in chunks from one byte on",
            nemesis: Nemesis {
                faults: faults(&[Partition, Crash, ProcessCrash, LostWrite, TornWrite, SlowDisk, Ambush]),
                operations: vec![ChangeMembership],
                ..usual()
            },
            features: Some(&[
                "snapshots_taken",
                "snapshots_sent",
                "snapshots_installed",
                "own_snapshot_limits",
                "reordered_loads",
                "late_snapshot_reports",
                "deleted_snapshots",
            ]),
            focus: Focus::Snapshots,
        },
        Family {
            name: "lost_log",
            about: "a follower has lost entries that it acknowledged: its leader must notice, and the follower stop",
            nemesis: Nemesis {
                faults: vec![Loss, Duplication, Reordering, LostLog],
                about: vec![LostLog],
                // The simulator cannot tell which nodes have stopped, and so which could form a healed quorum.
                heal_ppm: 0,
                ..usual()
            },
            features: Some(&["lost_logs", "lost_logs_noticed"]),
            focus: Focus::LostLogs,
        },
        Family {
            name: "lying_sync",
            about: "disks report writes as durable, and lose them in a crash: that server is gone for good. Nothing \
                    else may break while a quorum of the others has all entries; a cluster that lost more could lose \
                    acknowledged writes",
            nemesis: Nemesis {
                faults: cuts_and(&[Crash, LostWrite, LyingSync, Ambush]),
                about: vec![LyingSync],
                ..usual()
            },
            features: Some(&[]),
            focus: Focus::Everything,
        },
        Family {
            name: "bit_rot",
            about: "records go bad on disks: the server must notice when it starts and refuse to run, and is gone for \
                    good. Nothing else may break, as it would if the server went on with the records that are left",
            nemesis: Nemesis {
                faults: faults(&[Partition, Crash, LostWrite, BitRot, Ambush]),
                about: vec![BitRot],
                ..usual()
            },
            features: Some(&[]),
            focus: Focus::LostLogs,
        },
        Family {
            name: "slow_disks",
            about: "disks stall for longer than an election timeout: leaders hand over, nothing is acknowledged early",
            nemesis: Nemesis {
                faults: faults(&[Crash, LostWrite, TornWrite, SlowDisk, DiskStall, Ambush]),
                about: vec![DiskStall],
                clients: (2, 8),
                ..usual()
            },
            features: Some(&["slow_disk_handovers"]),
            focus: Focus::SlowDisks,
        },
    ]
}

/// What most scenarios have in common. Each overrides what makes it special.
fn usual(is_paced: bool) -> Nemesis {
    let nemesis = Nemesis { faults: Vec::new(), ..Nemesis::network() };
    if is_paced { Nemesis { duration: (10, 25), clients: (2, 6), heal_ppm: 500_000, ..nemesis } } else { nemesis }
}

/// How often the swarm has each size of cluster, operations, and a healed phase.
fn of_swarm(is_paced: bool) -> Nemesis {
    if !is_paced {
        return Nemesis { nodes: vec![(1, 1), (2, 1), (3, 6), (4, 3), (5, 8), (6, 2), (7, 2)], ..usual(false) };
    }
    // Clusters of three to five nodes show the most bugs for their cost.
    let nodes = vec![(1, 3), (2, 2), (3, 30), (4, 14), (5, 26), (6, 4), (7, 3)];
    Nemesis { nodes, operations_ppm: 930_000, heal_ppm: 600_000, ..usual(true) }
}
