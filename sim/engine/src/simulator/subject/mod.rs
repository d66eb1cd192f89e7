//! What you write to test a protocol: the trait [`Subject`], and the types that its functions take and return.

#[doc(hidden)]
pub mod adapter;
mod claim;
mod condition;
mod default_invariant;
mod disk;
#[doc(hidden)]
pub mod explorable;
mod input;
mod machine;
mod names;
mod observation;
mod options;
mod output;
mod platform;
pub(crate) mod replayed;
#[doc(hidden)]
pub mod segments;
#[doc(hidden)]
pub mod servers;
pub(crate) mod synchronous;
#[doc(hidden)]
pub mod system;
mod within;

// What the files of this layer and of higher ones import.
#[doc(hidden)]
pub use self::adapter::{
    Adapter, AnyAdapter, AnyNode, AnyPlan, AnySettings, Command, Searched, SearchedSubject, SubjectInfo,
};
pub(crate) use self::adapter::{
    AnyDisk, AnyInput, ConditionKind, DiskChange, DiskState, Driver, ElectionRules, Handle, Invariant, Leadership,
    SearchedAdapter, Shown,
};
#[doc(hidden)]
pub use self::explorable::Explorable;

use std::any::Any;
use std::fmt::{Debug, Write};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::base::{About, Choice, Fingerprint};
use crate::histories::linearizability::{Access, Op, Outcome, Verdict};
use crate::histories::workload::Workload;
use crate::model::plan::WriteError;

#[doc(hidden)]
pub use claim::ImplicitClaim;
pub use claim::{Candidacy, Claim, LeadershipMessage, Promise, Silence};
#[doc(hidden)]
pub use condition::assert_draws_nothing;
pub(crate) use condition::has_values;
pub use condition::{ClusterState, Condition, NoClients};
#[doc(hidden)]
pub use default_invariant::{check_invariant_is_asked, has_own_invariant, was_called as note_default_invariant};
pub use disk::Disk;
#[doc(hidden)]
pub use input::ShownClient;
pub use input::{Input, RequestId, Setup};
#[doc(hidden)]
pub use machine::{Deployment, Machine, MachineEvent, count_exit, note_asked_server, note_on_request, sometimes_named};
#[doc(hidden)]
pub use machine::{RealFiles, TapePaths, Updated};
#[doc(hidden)]
pub use names::kind_of;
pub(crate) use names::name_of;
pub use observation::{AppliedDigest, LogEntry, Observation, Role, TermAndVote};
pub use options::Options;
#[doc(hidden)]
pub use options::Sign;
pub use output::{ChangeOutcome, Outputs, Response};
#[doc(hidden)]
pub use platform::Platform;
#[doc(hidden)]
pub use system::{Layout, System, find_hosts};
pub use within::PassedOn;
pub(crate) use within::delegate_to_inner;

/// The minimum number of task polls that a node may spend without a break before the recovery phase reports that it
/// never comes to rest. The node may be doing a long but finite job. A failing test makes about ten such runs, so a
/// larger number would delay its report by minutes in a debug build.
#[doc(hidden)]
pub const POLLS_TO_REST: u32 = 1_000_000;

/// The patterns that turn log lines into facts of Raft. Only the crate `sim-histories` knows their type.
#[doc(hidden)]
pub type AnyPatterns = Arc<AssertUnwindSafe<Box<dyn Any + Send + Sync>>>;

/// The default of [`Subject::command_digest`].
#[doc(hidden)]
pub fn digest_of<Command: Debug, Answer>(workload: Option<Workload<Command, Answer>>, command: &Command) -> u64 {
    match workload.and_then(|workload| (workload.call_of)(command)) {
        Some(call) => call.digest(),
        None => Fingerprint::of_words(command).max(1),
    }
}

pub use self::replayed::Replayed;
pub use self::synchronous::Synchronous;
pub use crate::base::blocks::Blocks;
pub use crate::base::hosts::{HostSet, MAX_HOSTS};
pub use crate::base::membership::Membership;
pub use crate::base::node::{MAX_NODES, NodeId, NodeSet};

/// A protocol under test. One value of the type is one running node.
///
/// The simulator calls [`start`](Self::start) when a node starts, also after a crash, and [`step`](Self::step) for
/// everything that happens to it afterwards. During a step the node sends messages, writes to its disk and answers
/// clients by calling [`Outputs`]. Only its [`Disk`] survives a crash.
///
/// A node uses no clock, thread, I/O or random numbers of its own: the simulator gives it the time and
/// [randomness](Setup::jitter). So the same seed always gives the same run.
///
/// # The basic functions
///
/// | Function | The simulator calls it | What it does |
/// |---|---|---|
/// | [`start`](Self::start) | when a node starts, also after a crash | makes the node from its settings and the contents of its disk |
/// | [`step`](Self::step) | for each message, request, finished write and deadline | handles that one input |
/// | [`deadline_ns`](Self::deadline_ns) | after each step | returns when the node wants to be woken next |
/// | [`message_kind`](Self::message_kind) | for each message that a node sends | returns the type of the message |
/// | [`draw_command`](Self::draw_command) | when a client sends a new request | returns the command that the client sends |
/// | [`command_digest`](Self::command_digest) | when a client sends a command | returns a number that identifies the command |
///
/// The first three are required. So is `draw_command`, unless the [`Command`](Self::Command) is [`NoClients`].
///
/// A node that sends or writes before anything happens to it does that in [`after_start`](Self::after_start). A node
/// whose state changes between two messages of one step calls [`Outputs::show`] before each change.
///
/// Beside these, a subject names five types, and has a [`NAME`](Self::NAME). The [front page](crate#a-first-test) shows
/// a complete subject. `sim/examples/token_ring.rs` is a small protocol with an invariant, `examples/own-protocol` is a
/// crate whose protocol shows what it has decided, and `scenarios/src/subjects/raft_core_subject` is a whole Raft.
///
/// With these functions alone, a run fails where a node panics, [stops](Outputs::stop), [refuses a
/// message](Outputs::refuse) or answers a request that nobody sent, where timers or messages multiply without end, and
/// where the same seed gives another run.
///
/// # What else a subject can show
///
/// All other functions are optional. Each one lets the checkers see more, and they then check more after every event.
/// The second column says what is checked, with the names of the [checkers](crate::checkers).
///
/// ## The state of a Raft
///
/// | Function | What is checked |
/// |---|---|
/// | [`observe`](Self::observe) and [`log_entry`](Self::log_entry) | every property of Figure 3 of the Raft paper, and that clients are told the truth (`acknowledged`). A plan may have a [recovery phase](crate::plan::RecoveryPhase) (`liveness`) |
/// | [`Observation::membership`], [`log_membership`](Self::log_membership), [`coming_memberships`](Self::coming_memberships) | quorums are those of the configuration in force, and configurations change by Raft's rules (`membership`) |
/// | [`Observation::snapshot_index`], [`snapshot_term`](Self::snapshot_term), [`Observation::applied`] | a snapshot stands for what is committed (`snapshots`, `applied`) |
/// | [`state_digest`](Self::state_digest) | state machines are deterministic, and a snapshot holds all of their state (`same_state`) |
/// | [`observe_progress`](Self::observe_progress) | a leader knows what its followers have acknowledged (`progress_order`) |
/// | [`lease_vouchers`](Self::lease_vouchers) | a node on whose promise a lease rests votes for nobody meanwhile (`leases`) |
///
/// ## The state of any other protocol
///
/// | Function | What is checked |
/// |---|---|
/// | [`invariant`](Self::invariant), with [`Options::with_invariant`](crate::Options::with_invariant) | your own condition on all nodes and all disks (`invariant`) |
/// | [`EVENTUALLY`](Self::EVENTUALLY) | your own condition on all nodes becomes true after the faults, and stays true (`liveness`) |
/// | [`AT_END`](Self::AT_END) | your own condition on all nodes, once, at the end of the run (`invariant`) |
/// | [`CHECKERS`](Self::CHECKERS), [`Outputs::violate`] | your own rules for single steps, each under its own name |
/// | [`sizes`](Self::sizes), [`Disk::sizes`], [`is_bounded`](Self::is_bounded) | memory and disk level off in long runs (`growth`) |
/// | [`decided`](Self::decided), with [`Options::shows_decided`](crate::Options::shows_decided) | all nodes decide the same commands in the same order, and only commands that a client sent (`decided`). Clients are told the truth about them (`acknowledged`) |
///
/// ## What messages promise, and when a node campaigns
///
/// | Function | What is checked |
/// |---|---|
/// | [`claim`](Self::claim) | no message promises what a crash could take back (`promises`, `one_vote`, `election_quorum`). A leader hands over only to a node that has all of its log (`handovers`) |
/// | [`silence`](Self::silence), [`says_of_leader`](Self::says_of_leader), `claim` | a node that has just heard from a leader votes for no other node (`silence`). No node votes for a candidate whose log is older than its own (`election_restriction`) |
/// | [`asks_first`](Self::asks_first), `claim` | a node begins a term only if a quorum would vote for it in that term (`pre_vote`) |
/// | [`patience_ns`](Self::patience_ns) | a leader that has not heard from a quorum for this long steps down (`check_quorum`) |
/// | [`follows_leader_of`](Self::follows_leader_of), `patience_ns`, `silence`, `claim` | a leader that hears from a quorum stays in office, and refuses pre-votes (`steady_leader`) |
/// | [`heartbeat_ns`](Self::heartbeat_ns) | a leader sends each member a message in each heartbeat interval (`heartbeats`) |
/// | [`over_limit`](Self::over_limit), with [`Options::with_limits`](crate::Options::with_limits) | no message is larger than the settings of its sender allow (`limits`) |
/// | [`election_timeout_ns`](Self::election_timeout_ns), `says_of_leader` | a voter that hears from no leader campaigns after its election timeout, not earlier and not later (`election_timeout`) |
///
/// ## Clients' operations
///
/// | Function | What is checked |
/// |---|---|
/// | [`WORKLOAD`](Self::WORKLOAD) | a set, a log, a queue, transactions, a lock or registers keep the guarantees that you name |
/// | [`access`](Self::access) and [`outcome`](Self::outcome) | what clients saw is linearizable (`linearizability`). With `observe` or `decided`, a node that answers a read also has everything that was committed when the read came (`linearizable_reads`) |
/// | [`model_input`](Self::model_input), [`model_output`](Self::model_output), [`check_model`](Self::check_model) | further commands, such as transactions, are linearizable by your own model (`linearizability`) |
/// | [`takes_effect_once`](Self::takes_effect_once) | a request that a client repeats takes effect once and gets the same answer (`exactly_once`) |
/// | [`is_confirmed_read`](Self::is_confirmed_read) | a leader answers a read only after a quorum has answered a message that it sent after the read came (`read_confirmation`) |
/// | [`Options::ends_requests`](crate::Options::ends_requests) | every request and every operation comes to an end (`liveness`) |
/// | [`Options::progresses_under_load`](crate::Options::progresses_under_load) | followers catch up and transfers succeed while a client writes all the time (`liveness`) |
/// | [`Options::promotes_by_rounds`](crate::Options::promotes_by_rounds) | a lone voter promotes a learner under such load too |
/// | [`Options::reads_when_idle`](crate::Options::reads_when_idle), [`is_confirmed_read`](Self::is_confirmed_read) | a new leader answers reads before anybody writes (`liveness`) |
///
/// ## Settings and reports
///
/// | Function | What it is for |
/// |---|---|
/// | [`status`](Self::status) | what a node is doing, for timelines |
/// | [`trusts_clocks`](Self::trusts_clocks) | keeps clocks from being set or stopped where the protocol relies on them |
/// | [`upgraded`](Self::upgraded) | lets a node restart with other settings, as in a rolling upgrade |
/// | [`simpler_settings`](Self::simpler_settings) | lets shrinking simplify the settings |
/// | [`FEATURES`](Self::FEATURES), [`MARKS`](Self::MARKS) | count what runs exercise of the protocol, and name its [`sometimes`](crate::sometimes) assertions |
/// | [`describe`](Self::describe) | shortens messages in timelines |
///
/// ## Disks
///
/// | Function | What is checked, or what it is for |
/// |---|---|
/// | [`Disk::term_and_vote`], [`Disk::log_entry`] and the rest of [`Disk`] | what is committed is on the disks of a quorum (`durability`), and a node keeps its term and vote across a crash |
/// | [`write_failed`](Self::write_failed) | lets a node go on after a failed write |
/// | [`Options::writes_may_overtake`](crate::Options::writes_may_overtake), [`overtaken`](Self::overtaken), [`file`](Self::file) | let writes complete in another order than they were started |
/// | [`Options::applies_only_durable`](crate::Options::applies_only_durable), [`Options::leads_only_by_durable_votes`](crate::Options::leads_only_by_durable_votes) | promises about the disk that Raft does not ask for |
///
/// Without `observe` and `decided`, the checkers see no log. [`Response::Done`] then names no index, and only the
/// history of the clients itself is checked (`linearizability`). Without `observe`, the simulator does not know who
/// leads, so clients must be on the network: not [`Open`](crate::plan::Clients::Open).
///
/// # How to connect an existing implementation
///
/// | An implementation that | is connected like this |
/// |---|---|
/// | tells its driver what must be durable before a message may leave | It asks for a [write](Outputs::write), and sends what depends on it when it gets [`Input::Written`] |
/// | writes to disk inside its step and continues when the write returns | Wrap it in [`Synchronous`], which delays the rest of the step until the write is durable |
/// | is an async program | Implement `Program` instead of this trait |
/// | is driven by ticks | Its deadline is its next tick. It can [report them](Options::reports_ticks) |
/// | collects outputs until its driver fetches them | Draw from [`Setup::jitter`] whether to fetch them now, so that outputs of several steps are sometimes merged (`scenarios/src/subjects/tikv_raft`, `drains_late_ppm`) |
/// | serialises its messages | Its [`Message`](Self::Message) is the bytes, and each copy is decoded where it arrives (`scenarios/src/subjects/kvstore_subject`) |
/// | relies on connections (TCP) | Set `Nemesis::keeps_order`: messages on a link arrive in order, and messages that are cut off leave a gap |
/// | starts writes that may complete in any order | Set [`Options::writes_may_overtake`](crate::Options::writes_may_overtake) |
/// | can neither be cloned nor compared | Wrap it in [`Replayed`] for an exhaustive search |
/// | has no disk | Its [`Disk`] holds nothing, and a restarted node is a new server (`scenarios/src/subjects/kvstore_go`) |
pub trait Subject: Sized {
    /// What an operator configures, the same on every node of a run. It is part of the [plan](crate::plan::Plan), so it
    /// must be plain data. Use `()` where there is nothing to configure.
    type Settings: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// What nodes send each other.
    type Message: Clone + Debug;
    /// What clients ask the service to do.
    type Command: Clone + Debug;
    /// What the service returns for a command.
    type Answer: Clone + Debug;
    /// What a node still has after a crash.
    type Disk: Disk;

    /// The name of the protocol, as users write it on the command line and as tapes and reports show it.
    const NAME: &'static str;
    /// The names of the message types, for reports, timelines and tapes. [`message_kind`](Self::message_kind) returns
    /// an index into this list.
    const MESSAGE_KINDS: &'static [&'static str] = &["Message"];

    // ---- The basic functions ----

    /// Makes a node from the contents of its disk. Called at the beginning of a run, with an empty disk, and again
    /// after each crash.
    ///
    /// # Errors
    /// Where the node cannot work with this disk or these settings. The run then fails with
    /// [`FailureKind::Crash`](crate::model::findings::FailureKind::Crash), unless a fault has damaged that disk.
    fn start(setup: Setup<'_, Self::Settings>, disk: &Self::Disk) -> Result<Self, String>;

    /// Lets a node that has just [started](Self::start) send messages and start writes before anything happens to it.
    /// Called once after each start. By default a node does nothing then.
    ///
    /// `now_ns` is the time in nanoseconds on the node's own clock.
    fn after_start(&mut self, now_ns: u64, out: &mut impl Outputs<Self>) {
        let _ = (now_ns, out);
    }

    /// Handles one input. Everything that the node wants done in return goes to `out` during the call.
    ///
    /// `now_ns` is the time in nanoseconds on the node's own clock. That clock may run fast or slow, and faults may set
    /// it back.
    fn step(&mut self, now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>);

    /// When the node wants to be woken, in nanoseconds on its own clock; `None` for never. Called after each step. At
    /// that time the node gets [`Input::DeadlineReached`], unless another input has changed the deadline before.
    ///
    /// Handling a deadline must move it. A node that leaves it in the past is woken again at once, and after 2,000
    /// times at one instant the run fails (`runaway`).
    fn deadline_ns(&self) -> Option<u64>;

    /// The type of a message, as an index into [`MESSAGE_KINDS`](Self::MESSAGE_KINDS).
    /// By default it is the name with which the `Debug` text of the message begins.
    fn message_kind(message: &Self::Message) -> u8 {
        kind_of(message, Self::MESSAGE_KINDS, "Subject")
    }

    /// The next command of a client. `number` counts the requests of this client from 0. Put `client` and `number` into
    /// the command, so that no two commands of a run are equal. Draw everything else, such as a key, from `choice`.
    ///
    /// Required, unless there is a [`WORKLOAD`](Self::WORKLOAD), or the [`Command`](Self::Command) is [`NoClients`].
    fn draw_command(settings: &Self::Settings, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        let _ = (settings, client, number, choice);
        const { assert_draws_nothing::<Self::Command>(Self::WORKLOAD.is_some()) };
        unreachable!("the simulator draws no commands from this protocol")
    }

    /// A number that identifies this command among all commands of the run, and is not
    /// [`LogEntry::NO_COMMAND`] (0). The checkers compare it with [`LogEntry::digest`] to find the command in logs.
    /// By default it is computed from the `Debug` text of the command.
    fn command_digest(command: &Self::Command) -> u64 {
        digest_of(Self::WORKLOAD, command)
    }

    // ---- The state of a Raft ----

    /// The state of a Raft node that the checkers look at. Called after every step of the node. `None`, the default,
    /// for every other protocol.
    fn observe(&mut self) -> Option<Observation> {
        None
    }

    /// False while the node is in the middle of a step, so that the checkers must not look at its state yet:
    /// [`Synchronous`] returns false while it waits for a write. Until this is true again, the checkers keep what the
    /// node showed before, and [`invariant`](Self::invariant) gets `None` for it.
    fn shows_state(&self) -> bool {
        true
    }

    /// The entry at `index` of the node's log, counted from 1. `None` where a snapshot has replaced it.
    fn log_entry(&self, index: u64) -> Option<LogEntry> {
        let _ = index;
        None
    }

    /// The cluster configuration that the entry at `index` of the node's log holds. `None` where it holds none. Called
    /// when the checkers see an entry for the first time in any log. If the entry holds a configuration, it is also
    /// called for every other log that gets the entry.
    ///
    /// A subject that implements this function must follow Raft's rules for membership changes. For a subject that only
    /// shows its [`membership`](Observation::membership), the checkers use that configuration only to count quorums.
    fn log_membership(&self, index: u64) -> Option<Membership> {
        let _ = index;
        None
    }

    /// The configurations that entries in the node's log will bring into force once they are applied. Only for
    /// protocols whose changes take effect then. Where a change takes effect as soon as it is in the log,
    /// [`log_membership`](Self::log_membership) is enough.
    fn coming_memberships(&self) -> impl Iterator<Item = Membership> {
        std::iter::empty()
    }

    /// The term of the last log entry that the node's snapshot covers, as the node remembers it.
    fn snapshot_term(&self) -> Option<u64> {
        None
    }

    /// A digest of the whole state of the node's state machine. Equal states must have equal digests, also where a node
    /// got its state from a snapshot. Called when [`observe`](Self::observe) or [`decided`](Self::decided) shows that
    /// the node has applied more. A subject whose state is too large to be read each time may return `None` at some of
    /// these calls.
    fn state_digest(&self) -> Option<u64> {
        None
    }

    /// For each follower of a leader, learners included: `(node, match_index, next_index)`. A match index that comes
    /// from a snapshot must be acknowledged with a [`Promise::Log`] like any other.
    fn observe_progress(&self) -> impl Iterator<Item = (NodeId, u64, u64)> {
        std::iter::empty()
    }

    /// The nodes that back this node's lease at `now_ns` on its own clock: they have promised to ignore candidates for
    /// a while, and until then the node may answer reads without asking anyone. Empty where the node holds no lease at
    /// that time.
    fn lease_vouchers(&self, now_ns: u64) -> NodeSet {
        let _ = now_ns;
        NodeSet::default()
    }

    // ---- The state of any other protocol ----

    /// A condition of your own that must hold at every moment. Called after each step and each crash, with the option
    /// [`with_invariant`](crate::Options::with_invariant). `nodes` has `None` for each node that is down, or that is in
    /// the [middle of a step](Self::shows_state). `disks` has the disks of all nodes.
    ///
    /// # Errors
    /// A text that names the nodes and the values that break the condition. The run then fails in the checker
    /// `invariant` with this text.
    fn invariant(nodes: &[Option<&Self>], disks: &[Self::Disk]) -> Result<(), String> {
        let _ = (nodes, disks);
        default_invariant::was_called();
        Ok(())
    }

    /// A condition on all nodes that must become true after the faults, and then stay true: for example, that all
    /// replicas agree. It switches on the check of liveness in every scenario of the
    /// subject.
    ///
    /// ```
    /// # use sim::subject::{Condition, NodeId};
    /// # use sim::{Input, NoClients, Outputs, Setup, Subject};
    /// # struct Replica { value: u64 }
    /// impl Subject for Replica {
    ///     const EVENTUALLY: Option<Condition<Self>> = Some(|cluster| {
    ///         let newest = cluster.running().map(|(_, replica)| replica.value).max();
    ///         match cluster.running().find(|(_, replica)| Some(replica.value) != newest) {
    ///             Some((id, replica)) => Err(format!("{id} has only the value {}", replica.value)),
    ///             None => Ok(()),
    ///         }
    ///     });
    ///     // ...
    /// #   type Settings = ();
    /// #   type Message = u64;
    /// #   type Command = NoClients;
    /// #   type Answer = NoClients;
    /// #   type Disk = ();
    /// #   const NAME: &'static str = "replica";
    /// #   fn start(_: Setup<'_, ()>, _: &()) -> Result<Self, String> { Ok(Self { value: 0 }) }
    /// #   fn step(&mut self, _: u64, _: Input<Self>, _: &mut impl Outputs<Self>) {}
    /// #   fn deadline_ns(&self) -> Option<u64> { None }
    /// }
    /// ```
    const EVENTUALLY: Option<Condition<Self>> = None;

    /// A condition on all nodes that is checked once, at the end of a run in which the cluster has recovered. Like
    /// [`EVENTUALLY`](Self::EVENTUALLY), it switches on the check of liveness. If there is no `EVENTUALLY`, the cluster
    /// first runs until the recovery deadline, so that it can settle.
    const AT_END: Option<Condition<Self>> = None;

    /// Further checkers for this subject: its own, which a step reports with [`Outputs::violate`], and those of
    /// [`checkers`](crate::checkers) that a subject must ask for. Users can switch each of them off.
    ///
    /// To add a checker, put its name and its rule here. When a node sees that the rule is broken, it calls
    /// `violate(name, detail)`. The run then fails under that name, and a test can opt out of it.
    ///
    /// A node can also fail a run with `stop(text)`, which is reported as a crash. If you later replace `stop` with
    /// `violate` and keep the text, the saved runs and the `--known` signatures of that failure still match.
    ///
    /// Some checkers test a promise that not every Raft makes, so a subject gets them only if it lists them here:
    /// `LATER_TERMS`, `MEMBERS_SERVE`, `CHANGES_END`, `SPLIT_VOTES`, `HUNG_DISKS`, `LEADER_DUTIES` and
    /// `STRANDED_REQUESTS`. The documentation of each says what it needs from your Raft.
    const CHECKERS: &'static [About] = &[];

    /// Sizes that must level off in long runs, such as `("open sessions", 12)`. A
    /// failure names the one that grew. [`Disk::sizes`] has those of the disk.
    fn sizes(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// True if the user's code reports a size of its own. Programs override this, because their `sizes` also include
    /// sizes that the simulator measures.
    #[doc(hidden)]
    fn names_sizes(&self) -> bool {
        !self.sizes().is_empty()
    }

    /// False if nodes with these settings grow by design, for example because they never compact their log. Such
    /// settings get no long runs.
    fn is_bounded(settings: &Self::Settings) -> bool {
        let _ = settings;
        true
    }

    /// Where the tasks of the node were spawned, for the report of a stalled node. Only programs have tasks. A
    /// [machine](Self::MACHINE) returns the last output of its server instead.
    #[doc(hidden)]
    fn waiting_tasks(&self) -> Vec<String> {
        Vec::new()
    }

    /// For a node whose tasks run without a break, returns `(since_ns, polls, places)`: when they became busy, how many
    /// polls count towards `POLLS_TO_REST`, and where the tasks were spawned. `None` if the node is idle at `now_ns`.
    /// Both times are on the node's own clock.
    #[doc(hidden)]
    fn busy_tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)> {
        let _ = now_ns;
        None
    }

    /// Only for a subject whose node is a whole machine with real processes.
    #[doc(hidden)]
    const MACHINE: Option<Machine<Self>> = None;

    /// Only for programs: see `Program::USES_TCP`.
    #[doc(hidden)]
    const USES_TCP: bool = false;

    /// Only for programs: see `Program::CLIENT_HOSTS`.
    #[doc(hidden)]
    const CLIENT_HOSTS: u8 = 0;

    /// The sequence that the node has decided, from position `from` on, counted from 1: for each position the
    /// [digest](Self::command_digest) of its command, or [`LogEntry::NO_COMMAND`]. A node that decides out of order
    /// shows the part before its first gap. After a restart a node may show less than before, until it has learned the
    /// rest again.
    ///
    /// Called after each step, with `from` set to the last position that the node has shown. Needs the option
    /// [`shows_decided`](crate::Options::shows_decided).
    fn decided(&self, from: u64) -> impl Iterator<Item = u64> {
        let _ = from;
        std::iter::empty()
    }

    // ---- What messages promise, and when a node campaigns ----

    /// What node `from` asserts by sending `message` to `to`: a vote, an acknowledgement, a pre-vote or a transfer of
    /// leadership. `None` for all other messages.
    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        let _ = (from, to, message);
        None
    }

    /// What `message` tells its receiver about leadership. The checkers use it to check the receiver's votes and its
    /// [`silence`](Self::silence). `None` for messages that neither come from a leader nor ask for a vote.
    fn says_of_leader(message: &Self::Message) -> Option<LeadershipMessage> {
        let _ = message;
        None
    }

    /// The leader's term, if `message` tells a leader that its sender follows it. Examples are the replies to an
    /// append, to a heartbeat and to a part of a snapshot. The checkers use it to decide whether a leader was right to
    /// step down. `None` for all other messages.
    fn follows_leader_of(message: &Self::Message) -> Option<u64> {
        let _ = message;
        None
    }

    /// The size of `message` in bytes. It sets the transfer time on the slow link in the [calm](crate::checkers::CALM)
    /// stage of a Raft's recovery. It is enough to count entries and snapshots. By default, messages take no bandwidth.
    fn message_bytes(message: &Self::Message) -> u64 {
        let _ = message;
        0
    }

    /// Describes how `message` exceeds a limit in the settings of its sender, such as "5 entries in one message, and
    /// its settings allow 4". `None` if the message is within all limits. Called for every message, with the option
    /// [`with_limits`](crate::Options::with_limits).
    fn over_limit(settings: &Self::Settings, message: &Self::Message) -> Option<String> {
        let _ = (settings, message);
        None
    }

    /// Leader stickiness: for how long `node`, with these settings, ignores candidates after it has heard from a
    /// leader. `None` where it does not ignore them, or where this time is not known.
    #[doc(alias = "stickiness", alias = "leader stickiness")]
    fn silence(settings: &Self::Settings, node: NodeId) -> Option<Silence> {
        let _ = (settings, node);
        None
    }

    /// True if `node`, with these settings, uses PreVote: it campaigns only after a quorum has said that it would vote
    /// for it ([`Claim::WouldVote`]), or after a leader has asked it to campaign ([`Claim::HandsOver`]).
    #[doc(alias = "PreVote", alias = "pre_vote")]
    fn asks_first(settings: &Self::Settings, node: NodeId) -> bool {
        let _ = (settings, node);
        false
    }

    /// The CheckQuorum timeout: the longest time in nanoseconds that `node`, with these settings, goes on leading
    /// without hearing from a quorum. It must notice this at a deadline of its own. `None` if the node does not use
    /// CheckQuorum.
    #[doc(alias = "CheckQuorum", alias = "check_quorum")]
    fn patience_ns(settings: &Self::Settings, node: NodeId) -> Option<u64> {
        let _ = (settings, node);
        None
    }

    /// The shortest and the longest election timeout of `node`, with these settings, in nanoseconds. The node must
    /// notice the timeout at a deadline of its own.
    ///
    /// Return `None`, the default, in three cases:
    ///
    /// - The timeout is not known.
    /// - The node restarts its timer only once its vote is durable.
    /// - It also restarts its timer for other reasons than a [message from a leader](Self::says_of_leader) or a vote
    ///   that it gives, for example at every later term.
    ///
    /// Needs [`says_of_leader`](Self::says_of_leader) for messages of leaders and of candidates.
    fn election_timeout_ns(settings: &Self::Settings, node: NodeId) -> Option<(u64, u64)> {
        let _ = (settings, node);
        None
    }

    /// The longest time in nanoseconds that `node`, with these settings, may lead without sending a message to some
    /// member. `None` if it is not known. Otherwise a leader must always have a deadline, also while it waits for a
    /// write.
    fn heartbeat_ns(settings: &Self::Settings, node: NodeId) -> Option<u64> {
        let _ = (settings, node);
        None
    }

    /// Only for adapters whose users implement another trait than this one. Reports call it before they advise users to
    /// implement or check an `item`, such as `Subject::claim` or `Outputs::write`. Returns the name by which those
    /// users know the item, or `None` if they have no such item.
    fn name_in_hints(item: &str) -> Option<String> {
        Some(item.to_owned())
    }

    // ---- Clients' operations ----

    /// Ready-made clients with their checker: see [`workload`](crate::workload). The commands are then
    /// [`Call`](crate::workload::Call)s, the answers are [`Reply`](crate::workload::Reply)s, and
    /// [`draw_command`](Self::draw_command) is not needed. It switches on the check of
    /// liveness in every scenario of the subject.
    const WORKLOAD: Option<Workload<Self::Command, Self::Answer>> = None;

    /// What `command` reads or writes in a map from keys to values. The history of a run is checked against such a map.
    /// `None` for commands that are no operation on a map.
    fn access(command: &Self::Command) -> Option<Access> {
        let _ = command;
        None
    }

    /// What `answer` tells the client about its [`access`](Self::access). `None` where it does not say what the command
    /// did.
    fn outcome(answer: &Self::Answer) -> Option<Outcome> {
        let _ = answer;
        None
    }

    /// `command` as text for [`check_model`](Self::check_model), if it does more than an [`access`](Self::access) can
    /// say: for example, a transaction on several keys. A violation quotes this text.
    fn model_input(command: &Self::Command) -> Option<String> {
        let _ = command;
        None
    }

    /// The answer to a command that has a [`model_input`](Self::model_input), as text. `None` where it does not say
    /// what the command did.
    fn model_output(answer: &Self::Answer) -> Option<String> {
        let _ = answer;
        None
    }

    /// Checks the history of the commands that have a [`model_input`](Self::model_input), at the end of a run. Call
    /// [`linearizability::check`](crate::linearizability::check) with your own
    /// [`Model`](crate::linearizability::Model), and keep the order of `history`.
    ///
    /// # Panics
    /// The default panics if there are such commands: nothing would check them.
    fn check_model(history: &[Op<String, String>]) -> Verdict {
        assert!(history.is_empty(), "Subject::model_input returns commands, but check_model is not implemented");
        Verdict::Linearizable
    }

    /// The kind of `command`, such as `"deposit"`. After the faults, the service must carry out each kind.
    ///
    /// By default it is the first word of the command's `Debug` text, which for an enum is its variant. Commands with
    /// the same first word then count as one kind. Each of them must still get a response, but the checker does not
    /// notice if one of them is always refused.
    fn command_kind(command: &Self::Command) -> Option<&'static str> {
        let _ = command;
        None
    }

    /// True if the command takes effect once, however often a client sends it under one [`RequestId`], and gets the
    /// same answer each time. Clients then repeat a request whose outcome they do not know.
    fn takes_effect_once(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// True if `command` is a read that a leader answers without its log and without relying on clocks: only after a
    /// quorum has answered a message that the leader sent after the read came.
    fn is_confirmed_read(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    // ---- Settings and reports ----

    /// Further choices about how the protocol is run.
    const OPTIONS: Options = Options::new();

    /// What the node is doing, in a few words, such as `leads round 4`. Timelines show it each time it changes. For
    /// protocols that do not show the state of a Raft.
    fn status(&self) -> Option<String> {
        None
    }

    /// True if nodes with these settings rely on clocks that drift within bounds, as leases do. A plan in which clocks
    /// are set or stopped is then refused.
    fn trusts_clocks(settings: &Self::Settings) -> bool {
        let _ = settings;
        false
    }

    /// Returns the new settings with which `node` restarts in a rolling upgrade. `settings` are those of the plan.
    /// Change only what may differ from node to node. `None`, the default, where no setting may differ.
    fn upgraded(settings: &Self::Settings, node: NodeId, choice: &mut Choice) -> Option<Self::Settings> {
        let _ = (settings, node, choice);
        None
    }

    /// Simpler versions of `settings` that shrinking tries, each simpler in one respect. The list must always have the
    /// same length and the same order.
    fn simpler_settings(settings: &Self::Settings) -> Vec<Self::Settings> {
        let _ = settings;
        Vec::new()
    }

    /// The names of things that a run may exercise in the protocol, such as the installation of a snapshot. A step
    /// reports one with [`Outputs::exercised`], and reports say how often each happened. A long
    /// campaign must exercise each of them, unless its scenario leaves it out.
    const FEATURES: &'static [&'static str] = &[];

    /// Those of the [`FEATURES`](Self::FEATURES) that are rare. They are reported together with the
    /// `Mark`s that every Raft has, and only very long
    /// campaigns must reach them.
    const MARKS: &'static [&'static str] = &[];

    /// The text that timelines show for a message, in a few words.
    fn describe(message: &Self::Message) -> String {
        // With room for a usual message. `format!` would grow the text several times.
        let mut text = String::with_capacity(96);
        write!(text, "{message:?}").expect("the `Debug` of a message returns no error");
        text
    }

    /// Only for `sim::raft`: a short description of what the message means in Raft. A short report shows it in front of
    /// a message whose text it has to cut.
    #[doc(hidden)]
    fn meaning_in_words(_message: &Self::Message) -> Option<String> {
        None
    }

    // ---- Disks ----

    /// Tells the node that its oldest unfinished write has failed, and with it every write started later. Returns true
    /// if the node goes on; it must then write again what it still needs. By default the node stops, which is no
    /// failure of the run, and starts again from its disk when writes succeed again.
    fn write_failed(&mut self, now_ns: u64, error: WriteError, out: &mut impl Outputs<Self>) -> bool {
        let _ = (now_ns, error, out);
        false
    }

    /// Tells the node that a write is durable before writes that were started earlier, which a crash may still lose.
    /// Called only with the option [`writes_may_overtake`](crate::Options::writes_may_overtake).
    ///
    /// `place` is the position of the durable write among the unfinished ones, where the oldest has 0. The write then
    /// leaves that list, and those behind it move up. `place` is never 0, since the oldest write completes with
    /// [`Input::Written`].
    fn overtaken(&mut self, now_ns: u64, place: usize, out: &mut impl Outputs<Self>) {
        let _ = (now_ns, place, out);
    }

    /// The file that `write` goes to. Writes to the same file complete in the order in which they were started, also
    /// with the option [`writes_may_overtake`](crate::Options::writes_may_overtake). `None`, the default, for a write
    /// that may overtake all others.
    fn file(write: &<Self::Disk as Disk>::Write) -> Option<u8> {
        let _ = write;
        None
    }
}
