//! Hooks for a subject whose nodes are whole machines with real processes, such as the subject of `sim-exec`.

use std::fmt::Debug;
use std::io;
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use super::{AnyPatterns, Subject};
use crate::base::{NodeId, RequestId};
use crate::histories::workload::Workload;
use crate::model::findings::Failure;
use crate::model::plan::{CallTrigger, Fault, Plan};
use crate::simulator::context::{RemarkKind, RunContext};

/// The value of [`Subject::MACHINE`].
///
/// Such a node stays up when a fault kills, pauses or upgrades its processes, sets its clock or fails its writes. The
/// simulator notifies the node, and the node carries out the fault itself. Runs of machines are slow, so the shrinker
/// reduces only their plans, and no single steps.
#[derive(Debug)]
#[non_exhaustive]
pub struct Machine<S: Subject> {
    pub(super) notify: fn(&mut S, MachineEvent),
    pub(super) report: fn(&mut S) -> (u64, Option<String>),
    pub(super) export: fn(&S::Disk, &Path) -> io::Result<()>,
    pub(super) describe: fn(&S::Settings) -> Deployment,
    pub(super) prepare: fn(&S::Settings) -> Result<(), Failure>,
    pub(super) begin: fn(&mut S),
    pub(super) awaited_call: fn(&mut S) -> Option<(u32, String)>,
    pub(super) locate: Locate<S::Settings>,
    pub(super) update: Update<S::Settings>,
}

/// The function `locate` of `Machine::with_tapes`. Its arguments are the settings, the tape and the cluster file.
type Locate<Settings> = fn(&Settings, Option<&Path>, Option<&Path>) -> Result<Settings, String>;

/// The function `update` of `Machine::with_tapes`.
type Update<Settings> = fn(&Settings) -> Result<Option<Updated<Settings>>, String>;

/// What a cluster file makes of the settings of a tape, if it has changed since.
pub struct Updated<Settings> {
    /// Those of the file, with what the tape's seed has chosen.
    pub settings: Settings,
    /// Some plans of the file, to which that of the tape must be fitted. Empty if the file draws the same as then.
    pub plans: Vec<Plan<Settings>>,
}

/// The real files that the runs of a cluster file have read so far.
pub trait RealFiles: Debug + Send + Sync + RefUnwindSafe {
    /// Those that have changed since a run first read them.
    fn changed(&self) -> Vec<String>;

    /// The files and their hashes, for a checkpoint.
    fn record(&self) -> Value;

    /// Adds the files in the `record` of an earlier process.
    ///
    /// # Errors
    /// Those that have changed since. Nothing is added then.
    fn adopt(&self, record: &Value) -> Result<(), Vec<String>>;
}

/// The arguments for [`Machine::with_tapes`].
#[derive(Clone, Copy, Default)]
pub struct TapePaths<'a> {
    pub tape: Option<&'a Path>,
    /// The cluster file that the user has named on the command line, if any.
    pub cluster: Option<&'a Path>,
}

impl<S: Subject> Machine<S> {
    /// - `notify` tells a node of an event. A step with [`Input::DeadlineReached`](super::Input::DeadlineReached)
    ///   follows.
    /// - `report` is called after each step. It returns a digest of what the processes have done, for the trace hash,
    ///   and a description of the simulator's limit that they have hit, if any. Hitting a limit ends the run.
    /// - `export` writes the files of a disk into a new folder.
    #[must_use]
    pub const fn new(
        notify: fn(&mut S, MachineEvent),
        report: fn(&mut S) -> (u64, Option<String>),
        export: fn(&S::Disk, &Path) -> io::Result<()>,
    ) -> Self {
        Self {
            notify,
            report,
            export,
            describe: |_| Deployment::default(),
            prepare: |_| Ok(()),
            begin: |_| {},
            awaited_call: |_| None,
            locate: |settings, _, _| Ok(settings.clone()),
            update: |_| Ok(None),
        }
    }

    /// Adds the hooks for a cluster whose settings describe its deployment.
    ///
    /// - `describe` returns the `Deployment` for the given settings.
    /// - `prepare` is called before each run, on a thread of its own. It may make other runs. An error is the failure
    ///   of this run.
    /// - `begin` tells each node that the cluster is [ready](Deployment::ready_within). A step with
    ///   [`Input::DeadlineReached`](super::Input::DeadlineReached) follows.
    #[must_use]
    pub const fn with_deployment(
        self,
        describe: fn(&S::Settings) -> Deployment,
        prepare: fn(&S::Settings) -> Result<(), Failure>,
        begin: fn(&mut S),
    ) -> Self {
        Self { describe, prepare, begin, ..self }
    }

    /// Adds the hooks for settings that contain paths of real files. `locate` is called for each tape that is read. It
    /// gets the settings, the path of the tape if that is known, and the file that the user has named with the
    /// subject's option, if any. It returns the settings with the paths on the computer that reads the tape, or one
    /// line that says what is missing. `update` gets that result before the tape serves as a regression test.
    ///
    /// The key `origin` of such settings may describe the computer that made the run. The shards of a campaign may
    /// differ in it.
    #[must_use]
    pub const fn with_tapes(self, locate: Locate<S::Settings>, update: Update<S::Settings>) -> Self {
        Self { locate, update, ..self }
    }

    /// Adds the hook for machines that count system calls for a [`CallTrigger`]. `awaited_call` is called after each
    /// step. If the step has ended with the call that the fault waits for, it returns a number for the kind of that
    /// call and a description, such as `syncs /data/log`. Otherwise it returns `None`.
    #[must_use]
    pub const fn with_awaited_call(self, awaited_call: fn(&mut S) -> Option<(u32, String)>) -> Self {
        Self { awaited_call, ..self }
    }
}

/// How a cluster of [machines](Machine) is deployed.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Deployment {
    /// The names of all machines. If there are none, they are `n1`, `n2` and so on.
    pub names: Vec<String>,
    /// The number of machines that run only clients. They have the highest ids. They get all requests, and only faults
    /// of the network reach them.
    pub client_hosts: u8,
    /// The time limit for the start of the cluster. If it is set, faults and clients begin once [`Subject::EVENTUALLY`]
    /// is true, and the times of the plan count from then. The run fails if the condition is not true within this
    /// limit.
    pub ready_within: Option<Duration>,
    /// A suffix for the signature and the first line of each failure, such as ` (in a first start)`.
    pub remark: &'static str,
    /// Takes the place of [`Subject::WORKLOAD`], which only converts commands and answers.
    pub workload: Option<Workload>,
    /// The name that the cluster file gives its workload. A campaign counts the requests of each workload.
    pub workload_name: Option<String>,
    /// The operations on keys that the cluster file declares, such as `cas`, even if this run leaves them out. A
    /// campaign names those that no run has tried.
    pub operations: Vec<&'static str>,
    /// True if the polls of a log are watches. Some clients then keep a watch open for a long time, or wait far ahead
    /// of the log.
    pub has_watches: bool,
    /// True if the cluster file has checks that run after recovery. The simulator then sends the machines
    /// [`MachineEvent::Recovered`].
    pub has_checks: bool,
    /// The processes that a kill or a pause can hit [one by one](Fault::role): the name of each, and its machines.
    pub roles: Vec<(String, Vec<NodeId>)>,
    /// The file that describes the cluster. Its name is in the titles and the folders of reports.
    pub file: Option<PathBuf>,
    /// Each entry is `(feature, condition, warning)`. A campaign prints the warning if no run has the feature. If the
    /// condition names another feature, it does so only if some run has that one. No run has the feature `""`.
    pub expected: &'static [(&'static str, Option<&'static str>, &'static str)],
    /// A description of each alternative in the cluster file that the seed has chosen. Each failure ends with this
    /// list.
    pub choices: Vec<String>,
    /// Every value that `choices` can contain, for any seed. A campaign counts the runs with each value.
    pub alternatives: Vec<String>,
    /// If one of these changes, a campaign does not continue its earlier runs.
    #[doc(hidden)]
    pub real_files: Option<Arc<dyn RealFiles>>,
    /// The patterns that find Raft facts in log lines. `None` unless the servers must log such facts.
    #[doc(hidden)]
    pub raft_patterns: Option<AnyPatterns>,
    /// True if the servers flush each fact at once.
    #[doc(hidden)]
    pub has_all_lines: bool,
    /// The stages that the keys of a stored cluster file opt out of.
    #[doc(hidden)]
    pub skipped_stages: Vec<&'static str>,
    /// True if clients ask only some of the servers.
    #[doc(hidden)]
    pub has_unasked_servers: bool,
    /// The threshold for a livelock: the number of packets and syncs beyond those that elapsed time, requests and
    /// applied entries explain. `None` if the run does not look for livelocks.
    #[doc(hidden)]
    pub needless_messages: Option<u64>,
}

/// An event of which the simulator notifies a [`Machine`].
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum MachineEvent {
    /// A fault begins on the machine. If the fault has a [role](Fault::role), it hits only that process.
    Begins(Fault),
    /// A fault is over. The machine may have started after the fault began.
    Ends(Fault),
    /// A step of the plan begins to wait for a system call. The machine must count the calls that match this trigger.
    CountCalls(CallTrigger),
    /// All faults are over.
    Healed,
    /// The cluster has recovered from the faults, so the machine may run its checks. [`Subject::EVENTUALLY`] must
    /// become true once more.
    Recovered,
    /// All faults are over, but the machine must send no request until it is told [`Healed`](Self::Healed).
    Quiet,
}

/// Like [`sometimes`](crate::sometimes), with a name that need not be among the features.
pub fn sometimes_named(condition: bool, name: &str) {
    RunContext::with(|context| context.assertions.named.add(name, condition.into()));
}

/// Counts a process that has ended without being killed. The summary of a campaign has a row for each `cause`.
pub fn count_exit(cause: &str) {
    RunContext::with(|context| context.assertions.exits.add_cause(cause, 1));
}

/// Records, for reports, the server to which a client machine sends the request that it has just received. `name`
/// returns the server's host name, and is called only in a recorded run.
pub fn note_asked_server(name: &dyn Fn() -> String) {
    if let Some(server) = RunContext::is_recorded().then(name).as_deref().and_then(crate::base::host_named) {
        RunContext::remark(RemarkKind::AskedServer(server), &String::new);
    }
}

/// Records a client's `note` about the request `id`, for reports. Does nothing unless the run is recorded.
pub fn note_on_request(id: RequestId, note: &str) {
    RunContext::remark(RemarkKind::OnRequest(id), &|| note.to_owned());
}
