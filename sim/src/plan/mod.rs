//! What one run is given, as plain data: the [`Plan`], and the types of its fields.
//!
//! A plan decides the large things of a run, and the seed the small ones, such as each latency and each loss. Both
//! together are the whole run. A plan can be printed, edited and shrunk.

#[doc(hidden)]
pub mod faults;
mod narrowing;
pub(crate) mod nemesis;
pub(crate) mod parts;
pub(crate) mod text;

// What the files of this layer and of higher ones import.
pub(crate) use self::nemesis::short_plans::ShortPlans;
pub(crate) use self::nemesis::{
    AimedErrors, BUSY_ONE_IN, HostRole, LostSnapshot, Nemesis, Pace, add_busy_operator, add_compound_crashes,
    add_fault_points, add_first_hold, add_held_tasks, add_holds, add_straggler, add_sync_crashes, fit_latencies,
    harms_its_hosts, hasten, lengthen, make_burst_run, make_race_run, services, shrink_knobs_of_first_fault_points, spread, vary_held_tasks,
};

pub use crate::schedule::{
    AskedStages, Burst, Clients, DiskPlan, LatencyShape, LinkLatency, Network, Operation, OperationClass, Outside, Plan, PlanError, RecoveryPhase, TimedOperation,
};
