//! All that differs between state machines, services and machines with real servers.

use crate::model::plan::{Effect, FaultClass, WriteError};

/// What the nodes of a subject run on. Other code tests these properties, and never compares platforms.
#[derive(Debug)]
pub struct Platform {
    // ---- Faults ----
    /// Returns the fault class of an effect that the node carries out itself, after the simulator has notified it.
    /// Returns `None` if the simulator carries out the effect.
    pub(crate) own_faults: fn(&Effect) -> Option<FaultClass>,
    /// True if nodes are told when all faults are over.
    pub(crate) ends_own_faults: bool,
    /// True if faults can wait for the system calls of nodes.
    pub(crate) counts_calls: bool,
    /// True if faults can hit the tasks, sockets and files inside a process.
    pub is_service: bool,

    // ---- Nodes ----
    /// True if the user has written the subject. Reports then have hints about its traits, and with the feature
    /// `hermetic`, the subject is isolated from the real machine.
    pub is_users_code: bool,
    /// True if clients run on the nodes, so that a crash ends their sessions.
    pub(crate) has_clients_on_nodes: bool,
    /// True if a run that does not repeat itself shows a limit of the simulator, and no mistake of the subject.
    pub promises_determinism: bool,
    /// True if nodes use the models of sockets and files whatever the subject declares, and their disks can be
    /// exported.
    pub has_kernel: bool,

    // ---- Reports ----
    /// The word that reports use for the crash of a node.
    pub(crate) crash: &'static str,
    /// What reports call the nodes that are no client hosts. `None` if they count all nodes.
    pub server: Option<&'static str>,
    /// In the report of a stalled run, the headings above the lists of what the nodes are doing. Each list but the last
    /// has one of a node's `waiting_tasks`, and the last has the rest.
    pub(crate) stalled_headings: &'static [&'static str],
    /// True if the error of the subject's `EVENTUALLY` condition says why requests fail, such as a wrong port.
    pub(crate) explains_stalls: bool,
    /// True if runs have so many events that a report has a story, and plots of the load.
    pub has_story: bool,

    // ---- How much is done with each run ----
    /// True if a run takes so long that it is watched for interruptions, and campaigns show their progress by runs.
    pub is_slow: bool,
    /// True if even a short campaign must exercise all features.
    pub needs_all_features: bool,
    /// The number of seeds that `fuzz` runs if the user gives no number. `None` for the default of the program.
    pub seeds: Option<u64>,
    /// `(size, compared)`: the number of sample runs that find out which state the subject exposes, and how many of
    /// them are repeated to check determinism. On a slow platform, only the plans of the sample are read.
    pub sample: (usize, usize),
    /// The lowest seed whose run a campaign repeats to check determinism, even if the run passes. Every 64th seed after
    /// it is repeated too. It is above 0 on a slow platform, so that a campaign has some results first.
    pub first_repeated: u64,
    /// After the faults, a condition must stay true for the time limit of recovery divided by this number.
    pub(crate) stable_part: u64,
    /// True if recovery is checked at length: the checks take account of the requests from the time of the faults, and
    /// some runs go on until the recovery deadline.
    pub has_long_recovery: bool,
    /// True if recovery begins with a read of every key that was written, and needs a write to succeed.
    pub(crate) reads_all_keys: bool,
    /// True if log lines may change a run, so that a timeline needs a second run without them.
    pub distrusts_log_lines: bool,
    /// True if a scenario may have long runs, and shrinking may try other seeds and take a default time.
    pub has_further_runs: bool,
    /// The number of variations of a tape that are cheap enough to try in any case.
    pub nearby_runs: u64,
    /// The default budget of `shrink`, in the work of its runs.
    pub shrink_work: u64,
    /// True if a run may execute its events in another order than by time, as with random priorities.
    pub has_other_orders: bool,
    /// False if only the plan of a failing run is shrunk.
    pub shrinks_steps: bool,
    /// True if shrinking keeps the time before the first fault, which nodes need to start.
    pub keeps_start: bool,
}

impl Platform {
    pub(crate) const STATE_MACHINES: Self = Self {
        own_faults: |_| None,
        ends_own_faults: false,
        counts_calls: false,
        is_service: false,
        is_users_code: true,
        has_clients_on_nodes: false,
        promises_determinism: false,
        has_kernel: false,
        crash: "crash",
        server: None,
        stalled_headings: &["If a node is stalled, one of these tasks may wait for ever"],
        explains_stalls: false,
        has_story: false,
        is_slow: false,
        needs_all_features: false,
        seeds: None,
        sample: (20, 3),
        first_repeated: 0,
        stable_part: 4,
        has_long_recovery: true,
        reads_all_keys: false,
        distrusts_log_lines: true,
        has_further_runs: true,
        nearby_runs: 1_000,
        shrink_work: 30_000_000,
        has_other_orders: true,
        shrinks_steps: true,
        keeps_start: false,
    };

    /// Programs that use tokio, sockets or files.
    pub const SERVICES: Self = Self { is_service: true, shrink_work: 3_000_000, ..Self::STATE_MACHINES };

    /// A `sim::Test` with clients, or with checks after the run. Its scripts and checks rely on timing, and on no
    /// message being lost except through the test's own faults.
    pub const SCRIPTED_SERVICES: Self = Self { has_other_orders: false, shrinks_steps: false, ..Self::SERVICES };

    /// Machines with real servers. Their runs take about a second. Their trace hashes cover the contents of messages.
    pub(crate) const MACHINES: Self = Self {
        own_faults: faults_of_machines,
        ends_own_faults: true,
        counts_calls: true,
        is_service: false,
        is_users_code: false,
        has_clients_on_nodes: true,
        promises_determinism: true,
        has_kernel: true,
        // Users of real servers take a crash for the end of a process.
        crash: "power failure",
        server: Some("server"),
        stalled_headings: &["The last news from the machines", "Their threads"],
        explains_stalls: true,
        has_story: true,
        is_slow: true,
        needs_all_features: true,
        seeds: Some(100),
        sample: (64, 0),
        first_repeated: 7,
        stable_part: 40,
        has_long_recovery: false,
        reads_all_keys: true,
        distrusts_log_lines: false,
        has_further_runs: false,
        nearby_runs: 10,
        shrink_work: 2_400_000,
        has_other_orders: false,
        shrinks_steps: false,
        keeps_start: true,
    };
}

/// The `own_faults` of machines. A machine stays up while its processes are killed, its clock is set, or its writes
/// fail.
fn faults_of_machines(effect: &Effect) -> Option<FaultClass> {
    Some(match effect {
        Effect::Kill => FaultClass::ProcessCrash,
        Effect::Pause | Effect::ReorderingPause { .. } => FaultClass::Pause,
        Effect::HoldThreads { .. } | Effect::HoldCaller => FaultClass::Pause,
        Effect::BitRot => FaultClass::BitRot,
        Effect::Upgrade => FaultClass::RollingUpgrade,
        Effect::StepClock { by_ns: ..0 } => FaultClass::ClockBackward,
        Effect::StepClock { .. } => FaultClass::ClockForward,
        Effect::FailWrites { error: WriteError::Io, .. } => FaultClass::IoError,
        Effect::FailWrites { .. } => FaultClass::DiskFull,
        _ => return None,
    })
}
