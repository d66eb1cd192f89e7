//! What the catalogue needs to draw plans for `kvstore`: nearly the same as for `raft-core`.
//!
//! The mode is not drawn. It follows from the drawn settings, by the rule in `settings.rs`.

use sim::faults::{Aim, Effect, Moment, Step, Trigger};
use sim::plan::Outside;
use sim::{Choice, FaultClass, OperationClass, Plan, Subject};

use super::{KvstoreServer, ServerSettings, largest_snapshot};
use crate::cluster_files::Timeouts;
use crate::subjects::raft_core_subject::{RaftCore, snapshot_catch_up_ns};
use crate::subjects::{CatalogueSubject, Focus};

impl CatalogueSubject for KvstoreServer {
    const ABOUT: &'static str =
        "the server of this project, with its real encoding of messages and files, on a disk of sectors";
    const LONG_ONE_IN: u64 = 100;
    const HAS_FAULT_POINTS: bool = true;
    const SURVIVES: &'static [FaultClass] = &[FaultClass::BitRot];
    const FOCUSES: &'static [Focus] = Focus::ALL;

    fn meets(class: FaultClass) -> bool {
        RaftCore::meets(class)
    }

    fn late_messages() -> Vec<(u8, Moment)> {
        RaftCore::late_messages()
    }

    fn performs(class: OperationClass) -> bool {
        RaftCore::performs(class)
    }

    fn draw_settings(choice: &mut Choice) -> ServerSettings {
        let mut settings = RaftCore::draw_settings(choice);
        // Snapshots have from some hundred to some thousand bytes. Tiny chunks would take the whole run to send.
        let (chunk, in_flight, per_heartbeat) = settings.snapshot_bytes;
        settings.snapshot_bytes = (chunk.max(64), in_flight.max(64), per_heartbeat.max(1_024));
        settings.into()
    }

    fn bring_out(focus: Focus, settings: &mut ServerSettings, choice: &mut Choice) {
        let mut cluster = settings.cluster.clone();
        match focus {
            // `raft-core` favours frequent snapshots. Those of kvstore take too much time for that.
            Focus::Everything => cluster.sessions = choice.chance_ppm(600_000),
            _ => RaftCore::bring_out(focus, &mut cluster, choice),
        }
        *settings = cluster.into();
    }

    fn timeouts(settings: &ServerSettings) -> Timeouts {
        RaftCore::timeouts(&settings.cluster)
    }

    fn set_timeouts(settings: &mut ServerSettings, timeouts: Timeouts) {
        let mut cluster = settings.cluster.clone();
        RaftCore::set_timeouts(&mut cluster, timeouts);
        *settings = cluster.into();
    }

    fn bench_settings(timeouts: Timeouts) -> ServerSettings {
        RaftCore::bench_settings(timeouts).into()
    }

    fn lives_with(settings: &ServerSettings) -> Vec<Outside> {
        RaftCore::lives_with(&settings.cluster)
    }

    fn catch_up_ns(plan: &Plan<ServerSettings>) -> u64 {
        let cluster = &plan.settings.cluster;
        snapshot_catch_up_ns(&plan.with_settings(cluster.clone()), largest_snapshot(cluster))
    }

    /// A snapshot that is on its way is on a disk only for a moment. So in plans with bit rot, some of it strikes then.
    fn adjust(plan: &mut Plan<ServerSettings>, choice: &mut Choice) {
        let kind = Self::MESSAGE_KINDS.iter().position(|kind| *kind == "InstallSnapshotReply").unwrap_or(0) as u8;
        let rot = plan.faults().find(|fault| fault.effect == Effect::BitRot).copied();
        for fault in rot.iter().cycle().take(3) {
            let (at_ns, nth) = (choice.below(plan.duration_ns), choice.within((1, 3)) as u32);
            let trigger = Some(Trigger { nth, ..Trigger::new(Moment::Sent { kind }, Aim::There) });
            plan.steps.push(Step::new(at_ns, trigger, *fault));
        }
    }

    fn trust_clocks(settings: &mut ServerSettings, drift_ppm: u32) {
        RaftCore::trust_clocks(&mut settings.cluster, drift_ppm);
    }
}
