//! What the catalogue needs to draw plans for `kvstore-go`.

use sim::faults::{Effect, Fault, Step};
use sim::{Choice, Clients, FaultClass, Network, NodeId, NodeSet, OperationClass, Plan};

use super::{KvstoreGo, Settings};
use crate::cluster_files::Timeouts;
use crate::subjects::{CatalogueSubject, Focus};

const MS: u64 = 1_000_000;

impl CatalogueSubject for KvstoreGo {
    const ABOUT: &'static str = "the Raft of the Go program that kvstore replaces, rebuilt with all its faults";
    const FOCUSES: &'static [Focus] = &[Focus::Elections, Focus::Replication];

    /// A server starts again with the settings that it had.
    const WITHOUT_EFFECT: &'static [FaultClass] = &[FaultClass::RollingUpgrade];

    /// The program has no disk that could fail.
    fn meets(class: FaultClass) -> bool {
        use FaultClass::{
            BitRot, CrashInWrite, DiskFull, DiskStall, IoError, LostLog, LostWrite, LyingSync, SlowDisk, TornWrite,
            Wipe,
        };
        !matches!(
            class,
            LostWrite
                | TornWrite
                | SlowDisk
                | LostLog
                | CrashInWrite
                | DiskStall
                | IoError
                | DiskFull
                | LyingSync
                | BitRot
                | Wipe
        )
    }

    fn performs(_: OperationClass) -> bool {
        false
    }

    fn draw_settings(choice: &mut Choice) -> Settings {
        let shortest_ms = choice.within((100, 300));
        Settings {
            election_timeout_ms: (shortest_ms, shortest_ms + choice.within((50, 2 * shortest_ms))),
            // From the program's usual interval to nearly the longest with which followers do not campaign.
            heartbeat_ms: *choice.pick(&[50, 150, 500, 1_500]),
            // Operators get this wrong: a cluster grows, and the number stays the same.
            majority: match choice.below(8) {
                0 => Some(choice.within((1, sim::subject::MAX_NODES as u64)) as u8),
                1..=3 => Some(2),
                4 => Some(3),
                _ => None,
            },
            keys: *choice.pick(&[1, 3, 10, 1_000]),
        }
    }

    fn bring_out(_: Focus, _: &mut Settings, _: &mut Choice) {}

    /// The timeouts of followers, which are longer than the settings say. They decide when a server campaigns.
    fn timeouts(settings: &Settings) -> Timeouts {
        let of_follower = |timeout_ms| timeout_ms + Settings::FOLLOWER_WAITS_LONGER_MS;
        let (shortest_ms, longest_ms) = settings.election_timeout_ms;
        Timeouts {
            election_ms: (of_follower(shortest_ms), of_follower(longest_ms)),
            heartbeat_ms: settings.heartbeat_ms,
        }
    }

    /// Makes half of the runs gentle, since most others fail early: a server that has an entry never votes again, and
    /// the first lost or reordered message is a violation. Gentle runs have few slow requests and a reliable network,
    /// so that one leader can follow another. If they have partitions, these cut off one server at a time, for long
    /// enough to elect another leader.
    fn adjust(plan: &mut Plan<Settings>, choice: &mut Choice) {
        let longest_ns = Self::timeouts(&plan.settings).election_ms.1 * MS;
        if choice.chance_ppm(500_000) {
            return;
        }
        plan.clients = Clients::Closed { count: 2, think_ns: (longest_ns / 4, longest_ns), timeout_ns: longest_ns / 2 };
        plan.links.clear();
        plan.network = Network { loss_ppm: 0, duplication_ppm: 0, reordering_ppm: 0, stale_ppm: 0, ..plan.network };
        if plan.nodes <= 3
            || !plan.steps.iter().any(|timed| timed.has(|effect| matches!(effect, Effect::Partition { .. })))
        {
            return;
        }
        // The program needs one acknowledgement more than the majority to commit. Most clusters do not get it while a
        // server is cut off, so the majority is set lower.
        plan.settings.majority = Some(plan.nodes - 3);
        let isolation = |at_ns| {
            let side = NodeSet::default().with(NodeId(choice.below(plan.nodes.into()) as u8));
            Step::at(at_ns, Fault::new(side, Effect::Partition { peers: None }, 5 * longest_ns))
        };
        let starts = (0..).map(|number| (1 + 6 * number) * longest_ns).take_while(|at_ns| *at_ns < plan.duration_ns);
        plan.steps = starts.map(isolation).collect();
    }

    fn set_timeouts(settings: &mut Settings, timeouts: Timeouts) {
        settings.election_timeout_ms = timeouts.election_ms;
        settings.heartbeat_ms = timeouts.heartbeat_ms;
    }

    fn bench_settings(timeouts: Timeouts) -> Settings {
        Settings {
            election_timeout_ms: timeouts.election_ms,
            heartbeat_ms: timeouts.heartbeat_ms,
            majority: None,
            keys: 1_000,
        }
    }
}
