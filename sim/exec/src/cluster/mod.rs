//! The file that describes a cluster. `docs/cluster-file.md` explains its keys.

mod checkout;
mod checks;
mod choices;
mod date;
mod dense_settings;
mod faults;
mod focus;
mod goals;
mod misplaced;
mod origin;
mod parse;
mod portable;
mod programs;
mod raft;
mod roles;
mod rounds;
mod start;
mod stored;
mod suite;
mod tasks;
mod template;
mod updating;
mod workload;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use sim::NodeId;

pub(crate) use self::checkout::tell_once;
pub(crate) use self::date::{Certificates, Date};
pub(crate) use self::faults::Faults;
pub(crate) use self::goals::Goal;
pub(crate) use self::roles::Role;
#[cfg(feature = "command-line")]
pub(crate) use self::start::FIRST_START_ONE_IN;
pub(crate) use self::start::{FirstStarts, Start};
pub(crate) use self::suite::Suite;
pub(crate) use self::tasks::{Headers, OwnRequest, Task, parts_of_request, parts_of_url};
pub(crate) use self::template::{Machine, fill, split};
pub(crate) use self::workload::{Meaning, Operation, Protocol, ServedBy, Workload};

use self::choices::{Alternative, Alternatives};
use self::origin::Origin;
use self::programs::Program;
use self::start::Ready;
use self::template::short_command;
use crate::kernel::{Inputs, Moved, SearchPath};

/// The default of `storm_after`.
const STORM_AFTER: u64 = 10_000;

/// The settings of a run of real servers: the contents of a cluster file, and the hashes of the programs that it names.
#[derive(Clone)]
pub struct Cluster(pub(crate) Arc<Description>);

/// Reports show this.
impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let commands: Vec<String> = self.0.roles().iter().map(|role| self.0.with_choices(&role.command)).collect();
        f.write_str(&commands.join("; ").split_whitespace().collect::<Vec<_>>().join(" "))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Description {
    pub(crate) nodes: u8,
    /// The host names of the servers. By default, `n1`, `n2` and so on.
    #[serde(default)]
    pub(crate) names: Vec<String>,
    /// `None` in a file with roles.
    pub(crate) command: Option<String>,
    #[serde(default)]
    pub(crate) role: Vec<Role>,
    /// Further arguments for the first node, when the whole cluster starts.
    pub(crate) bootstrap: Option<String>,
    /// Commands for each machine, before its servers first start.
    #[serde(default)]
    pub(crate) setup: Vec<String>,
    /// Commands for the first machine, once its servers run.
    #[serde(default)]
    pub(crate) cluster_setup: Vec<String>,
    ready: Option<Ready>,
    ready_within: Option<Span>,
    /// It succeeds on the machine whose server leads.
    pub(crate) leader: Option<Task>,
    #[serde(default, deserialize_with = "raft::word_or_table", skip_serializing_if = "Option::is_none")]
    pub(crate) raft: Option<raft::Raft>,
    pub(crate) first_starts: Option<FirstStarts>,
    pub(crate) stop_signal: Option<String>,
    /// A server that has not ended so long after its `stop_signal` is killed. By default, none is.
    pub(crate) kill_after: Option<Span>,
    /// The real CPU time that a thread may use between two system calls.
    pub(crate) longest_computation: Option<Span>,
    /// The longest step in which time passes for a thread that only polls.
    #[serde(skip_serializing_if = "Option::is_none")]
    busy_wait_step: Option<Span>,
    /// So many needless messages from one server to another are a storm. The limits for livelocks follow from it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) storm_after: Option<u32>,
    /// What a node runs after a rolling upgrade.
    pub(crate) upgrade: Option<String>,
    /// What a node runs once it has lost its disk.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rejoin: Option<String>,
    /// Further arguments, by the id of the node.
    #[serde(default)]
    pub(crate) extra: BTreeMap<String, String>,
    /// One element of `{peers}` and `{others}`.
    #[serde(default = "default_peer")]
    pub(crate) peer: String,
    /// The longest of the server's important timeouts.
    pub(crate) timeout: Span,
    #[serde(default)]
    pub(crate) env: BTreeMap<String, String>,
    /// What each disk has at the start, by path.
    #[serde(default)]
    pub(crate) files: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) share: Vec<String>,
    /// By default, two or what the seed of a dense run chooses.
    #[serde(skip_serializing_if = "Option::is_none")]
    cpus: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    file_system: Option<FileSystemKind>,
    /// By default, `server/trial.rs` chooses it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) date: Option<Date>,
    /// True if a machine has a new address after each power failure.
    #[serde(default)]
    pub(crate) moves: bool,
    /// True if a server that ends by itself is started again.
    #[serde(default)]
    pub(crate) may_exit: bool,
    /// Only stored files have it. True if a recent disk error excuses any abort. False if nothing excuses an abort or a
    /// crash, not even `may_exit`.
    #[serde(skip_serializing_if = "Option::is_none")]
    excuse_aborts: Option<bool>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    choices: Alternatives,
    #[serde(default)]
    pub(crate) workload: Workload,
    #[serde(default)]
    pub(crate) operation: Vec<OwnOperation>,
    #[serde(default)]
    pub(crate) check: Vec<OwnCheck>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) goal: Vec<Goal>,
    /// A run fails if a server prints a line that has one of these texts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) fail_on: Vec<String>,
    #[serde(default)]
    pub(crate) faults: Faults,
    /// What the file [opts out of](sim::Scenario::without).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) without: Vec<String>,

    /// The folder of the file. This and the following fields are in a tape, and not in the file.
    #[serde(default)]
    pub(crate) dir: String,
    /// The programs and scripts that commands name, by their word in the command.
    #[serde(default)]
    programs: BTreeMap<String, Program>,
    #[serde(default)]
    pub(crate) path: SearchPath,
    /// The machine model that these settings are written for. `stored.rs` converts those of older models.
    #[serde(default = "stored::first_model")]
    model: u32,
    #[serde(default)]
    pub(crate) start: Start,
    /// The choices in which the seed has not taken the usual alternative.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    chosen: BTreeMap<String, Alternative>,
    /// The waits of processes may end so much later than they are due.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) timer_slack: Option<Span>,
    /// While the faults last, a server's thread needs this time for each read from its disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) read_time: Option<Span>,
    /// So much later than usual the run begins, on the wall clocks of all machines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) begins_after: Option<Span>,
    /// Early tapes lack it.
    #[serde(default)]
    origin: Origin,
    /// True for a tape that was made on machines which behaved differently from today's.
    #[serde(skip)]
    has_outdated_machines: bool,
    /// True for a tape that has all folders of its maker's `PATH`.
    #[serde(skip)]
    has_whole_path: bool,
    /// See [`Cluster::for_early_shards`].
    #[serde(skip)]
    draws_early_plans: bool,
    /// All that a seed can choose from the whole file, in words.
    #[serde(skip)]
    alternatives: Vec<String>,
    /// What the user should know about a date that the file has left open.
    #[serde(skip)]
    pub(crate) notes_on_date: Vec<String>,
    #[serde(skip)]
    pub(crate) inputs: Arc<Inputs>,
    /// See `portable.rs`.
    #[serde(skip)]
    project: Option<PathBuf>,
    /// For a tape, where its cluster file is now.
    #[serde(skip)]
    pub(crate) todays_file: Option<PathBuf>,
    /// How processes see the folder of the file.
    #[serde(skip)]
    pub(crate) view: Moved,
    /// What a tape cannot find on this machine. The tape still opens, but no machine of it boots.
    #[serde(skip)]
    pub(crate) missing: Option<String>,
}

fn default_peer() -> String {
    "{address}".to_owned()
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FileSystemKind {
    #[serde(alias = "journaling")]
    Journalling,
    Posix,
    Ext4,
}

/// A task that runs at random times while the faults last.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnOperation {
    /// This and the next three keys are its [`Task`].
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expect: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    headers: Headers,
    /// The ids of the servers that run it. By default, all.
    pub(crate) nodes: Option<Vec<u8>>,
    /// The mean pause between two runs on one server.
    pub(crate) every: Option<Span>,
    /// It is killed after this time.
    pub(crate) within: Option<Span>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// True if only half of the runs have it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    optional: bool,
    /// The names of the workloads whose runs have it. By default, all.
    #[serde(skip_serializing_if = "Option::is_none")]
    workloads: Option<Vec<String>>,
}

impl OwnOperation {
    pub(crate) fn task(&self) -> Task {
        Task::of(self.command.as_ref(), self.request.as_ref(), self.expect.as_ref(), &self.headers)
    }

    /// What reports call it.
    pub(crate) fn title(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.task().title())
    }
}

/// A task that must succeed once the cluster has recovered.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnCheck {
    /// This and the next three keys are its [`Task`].
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    expect: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    headers: Headers,
    /// The ids of the servers that run it. By default, all.
    pub(crate) nodes: Option<Vec<u8>>,
    /// The names of the workloads whose runs have it. By default, all.
    #[serde(skip_serializing_if = "Option::is_none")]
    workloads: Option<Vec<String>>,
}

impl OwnCheck {
    pub(crate) fn task(&self) -> Task {
        Task::of(self.command.as_ref(), self.request.as_ref(), self.expect.as_ref(), &self.headers)
    }
}

impl Description {
    pub(crate) fn storm_after(&self) -> u64 {
        self.storm_after.map_or(STORM_AFTER, u64::from)
    }

    pub(crate) fn file_system(&self) -> FileSystemKind {
        self.file_system.unwrap_or(FileSystemKind::Ext4)
    }

    /// `None` if it depends on the abort.
    pub(crate) fn excuses_aborts(&self) -> Option<bool> {
        self.excuse_aborts
    }

    pub(crate) fn date(&self) -> Date {
        self.date.unwrap_or(Date::USUAL)
    }

    /// True if a check or an operation runs on only one server.
    pub(crate) fn has_lone_task(&self) -> bool {
        let mut all = self.check.iter().map(|it| &it.nodes).chain(self.operation.iter().map(|it| &it.nodes));
        all.any(|ids| matches!(ids.as_deref(), Some([_])))
    }

    pub(crate) fn cpus(&self) -> u8 {
        self.cpus.unwrap_or(2)
    }

    /// A real scheduler may keep a thread waiting for 10 ms too.
    pub(crate) fn busy_wait_step_ns(&self) -> u64 {
        self.busy_wait_step.map_or((self.timeout.0 / 100).min(10_000_000), |step| step.0)
    }

    /// True if `node` is a server, and among these `ids` if there are any.
    pub(crate) fn runs_on(&self, ids: Option<&Vec<u8>>, node: NodeId) -> bool {
        !self.is_client(node) && ids.is_none_or(|ids| ids.contains(&(node.0 + 1)))
    }
}

/// A time in nanoseconds, written like `1s 500ms`.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(into = "String")]
pub(crate) struct Span(pub(crate) u64);

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(SpanVisitor)
    }
}

struct SpanVisitor;

impl Visitor<'_> for SpanVisitor {
    type Value = Span;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a time such as \"500ms\" or \"2s\"")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Span, E> {
        let time = humantime::parse_duration(text).map_err(|_| E::invalid_value(Unexpected::Str(text), &self))?;
        let ns = u64::try_from(time.as_nanos()).ok().filter(|ns| *ns < 1 << 60);
        ns.map(Span).ok_or_else(|| E::custom(format!("{text:?} is too long")))
    }
}

impl From<Span> for String {
    fn from(span: Span) -> Self {
        humantime::format_duration(Duration::from_nanos(span.0)).to_string()
    }
}
