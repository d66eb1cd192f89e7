//! The subjects that come with the project, and what the catalogue must know about a subject to draw plans for it.

pub mod kvstore_go;
#[cfg(feature = "full")]
pub mod kvstore_operators;
#[cfg(feature = "full")]
pub mod kvstore_subject;
pub mod raft_core_subject;
#[cfg(test)]
mod stories;
#[cfg(feature = "full")]
mod subject_name;
#[cfg(feature = "tikv-raft")]
pub mod tikv_raft;

use sim::campaign::Mark;
use sim::plan::Outside;
use sim::{Choice, FaultClass, OperationClass, Plan, Subject};

#[cfg(feature = "full")]
pub use self::subject_name::SubjectName;
use crate::cluster_files::Timeouts;

/// The part of Raft that a scenario tests: the settings of its runs are drawn to exercise that part.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Focus {
    /// No part above the others. Every subject takes part.
    Everything,
    /// Leader elections.
    Elections,
    /// Log replication.
    Replication,
    /// PreVote: nodes ask for pre-votes before they campaign.
    PreVote,
    /// CheckQuorum: leaders step down when they hear from no quorum.
    CheckQuorum,
    /// Leadership transfers.
    Transfers,
    /// Changes of membership.
    Membership,
    /// Priorities: nodes that are preferred as leaders.
    Priorities,
    /// Reads that write nothing to the log.
    Reads,
    /// Sessions, in which clients retry requests that got no reply.
    Sessions,
    /// Snapshots that replace parts of the log.
    Snapshots,
    /// Followers that have lost durable log entries, and leaders that notice it.
    LostLogs,
    /// Disks that stall for longer than an election timeout.
    SlowDisks,
}

impl Focus {
    /// Every focus, for subjects that support them all.
    pub const ALL: &'static [Self] = &[
        Self::Everything,
        Self::Elections,
        Self::Replication,
        Self::PreVote,
        Self::CheckQuorum,
        Self::Transfers,
        Self::Membership,
        Self::Priorities,
        Self::Reads,
        Self::Sessions,
        Self::Snapshots,
        Self::LostLogs,
        Self::SlowDisks,
    ];
}

/// Changes a drawn plan.
type VaryNodes<Settings> = fn(&mut Plan<Settings>, &mut Choice);

/// A subject that the catalogue can draw plans for.
pub trait CatalogueSubject: Subject + 'static {
    /// What `raft-sim list` says of the subject.
    const ABOUT: &'static str;

    /// The rare states that a long campaign with any settings must reach, beside the subject's own
    /// [`MARKS`](Subject::MARKS). By default none: a campaign that misses them is not reported.
    const REACHES: &'static [Mark] = &[];

    /// One in so many runs of the swarm is [long](sim::Scenario::with_long_runs), or none if this is 0. Such a run has
    /// about as many events as ten others.
    const LONG_ONE_IN: u64 = 0;

    /// Whether the subject has [fault points](sim::buggify). Only the swarm enables them.
    const HAS_FAULT_POINTS: bool = false;

    /// The faults outside Raft's contract that the subject promises to survive. Its swarm has them too.
    const SURVIVES: &'static [FaultClass] = &[];

    /// The scenarios from which its swarm takes a few of its runs, since the faults that they are about are rare there
    /// or absent.
    const SWARM_VISITS: &'static [&'static str] = &[];

    /// Gives the nodes of a drawn plan settings of their own from the start. A subject that has this also gets rolling
    /// upgrades in every scenario that is not about one fault of disks. It is not called if files give the timeouts.
    const VARY_NODES: Option<VaryNodes<Self::Settings>> = None;

    /// The focuses that the subject supports. It takes no part in scenarios that have another focus.
    const FOCUSES: &'static [Focus];

    /// Whether faults of this class can affect the subject, and so may be drawn for its runs. By default true, except
    /// for the classes that need the subject's help.
    fn meets(class: FaultClass) -> bool {
        // For these, the subject must say which settings an upgrade may change, or which records can rot or be lost.
        !matches!(class, FaultClass::RollingUpgrade | FaultClass::BitRot | FaultClass::LostLog)
    }

    /// Classes that [`meets`](Self::meets) lets in although they have no effect of their own on the subject. Reports do
    /// not name them. Without them, every seed would have another plan than before.
    const WITHOUT_EFFECT: &'static [FaultClass] = &[];

    /// The message types that should arrive late, each with its moment: see [`sim::Scenario::with_late_messages`].
    fn late_messages() -> Vec<(u8, sim::faults::Moment)> {
        Vec::new()
    }

    /// Whether the subject supports operations of this class.
    fn performs(class: OperationClass) -> bool;

    /// Draws random settings that are valid together. The catalogue calls this once for each plan.
    fn draw_settings(choice: &mut Choice) -> Self::Settings;

    /// Changes the settings so that the run exercises `focus`. Called right after
    /// [`draw_settings`](Self::draw_settings).
    fn bring_out(focus: Focus, settings: &mut Self::Settings, choice: &mut Choice);

    /// The timeouts that these settings give the nodes. Plans measure durations in the longest election timeout.
    fn timeouts(settings: &Self::Settings) -> Timeouts;

    /// Replaces the timeouts with those of an operator's configuration file.
    fn set_timeouts(settings: &mut Self::Settings, timeouts: Timeouts);

    /// The settings of the fixed workload: these timeouts, and no feature that other subjects lack.
    fn bench_settings(timeouts: Timeouts) -> Self::Settings;

    /// The states of nodes outside the healed core, beside those of the scenario, that a cluster with these settings
    /// tolerates although its members still hear from such nodes.
    fn lives_with(settings: &Self::Settings) -> Vec<Outside> {
        let _ = settings;
        Vec::new()
    }

    /// How much longer the healed phase must wait for a node that is far behind, in ns: the time that it takes to send
    /// the node what it lacks, where the settings make that slow.
    fn catch_up_ns(plan: &Plan<Self::Settings>) -> u64 {
        let _ = plan;
        0
    }

    /// Changes a drawn plan, for a subject that would not get far in the usual runs. The catalogue calls this last,
    /// after everything else is drawn.
    fn adjust(plan: &mut Plan<Self::Settings>, choice: &mut Choice) {
        let _ = (plan, choice);
    }

    /// Tells the settings how far clocks may be trusted, as for leases: in this run, the slowest loses at most
    /// `drift_ppm` against the fastest.
    fn trust_clocks(settings: &mut Self::Settings, drift_ppm: u32) {
        let _ = (settings, drift_ppm);
    }
}

/// Refuses timeouts that are no range, or so long that times in nanoseconds could overflow. A subject calls this when a
/// node starts, because a tape may have any settings.
///
/// # Errors
/// One line with the wrong value.
fn check_timeouts((shortest_ms, longest_ms): (u64, u64), heartbeat_ms: u64) -> Result<(), String> {
    const DAY_MS: u64 = 86_400_000;
    if shortest_ms == 0 || shortest_ms > longest_ms || longest_ms > DAY_MS {
        return Err(format!("election timeouts of {shortest_ms} to {longest_ms} ms are no range within 1 to {DAY_MS}"));
    }
    if heartbeat_ms == 0 || heartbeat_ms > DAY_MS {
        return Err(format!("a heartbeat interval of {heartbeat_ms} ms is not between 1 and {DAY_MS}"));
    }
    Ok(())
}

/// The names of `COUNT` coverage goals, without the sentences that define them.
#[cfg(feature = "full")]
const fn names<const COUNT: usize>(definitions: &[(&'static str, &'static str)]) -> [&'static str; COUNT] {
    let mut all = [""; COUNT];
    let mut place = 0;
    while place < COUNT {
        all[place] = definitions[place].0;
        place += 1;
    }
    all
}
