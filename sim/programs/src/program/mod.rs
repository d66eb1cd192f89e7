//! Async programs as subjects. The module `sim::program` has their guide.

mod busy;
mod calls;
mod clients;
mod executor;
mod exit;
mod frames;
#[cfg(all(feature = "io", feature = "tokio"))]
#[doc(hidden)]
pub mod hosts;
mod inbox;
#[cfg(feature = "io")]
#[doc(hidden)]
pub mod io;
#[cfg(not(feature = "io"))]
#[path = "no_io.rs"]
#[doc(hidden)]
pub mod io;
mod local;
#[cfg(all(feature = "io", feature = "tokio"))]
#[doc(hidden)]
pub mod map_requests;
mod node;
#[cfg(all(feature = "io", feature = "tokio"))]
mod operator;
mod origin;
#[cfg(all(feature = "io", feature = "tokio"))]
mod per_run;
mod process;
mod promise;
#[cfg(all(feature = "io", feature = "tokio"))]
#[doc(hidden)]
pub mod script;
#[cfg(all(feature = "io", feature = "tokio"))]
#[doc(hidden)]
pub mod signal;
mod state;
#[cfg(all(feature = "tokio", tokio_unstable))]
mod tokio;
#[cfg(not(all(feature = "tokio", tokio_unstable)))]
#[path = "no_tokio.rs"]
mod tokio;
mod view;
mod waits;

use std::any::Any;
use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

use sim_engine::base::{About, Choice, NodeId};
use sim_engine::histories::linearizability::{Access, Op, Outcome, Verdict};
use sim_engine::histories::workload::Workload;
use sim_engine::simulator::subject::{
    Claim, ClusterState, Disk, LeadershipMessage, Options, Silence, assert_draws_nothing, digest_of, kind_of,
    note_default_invariant,
};

use calls::Says;
pub use calls::{Call, CallError, Packet, Replies};
pub use executor::{Elapsed, Executor, NodeRng, Sleep, Task};
pub use inbox::{Client, Incoming, Operator, OperatorRequest, Received, Reply, Request};
pub use node::Node;
pub use view::{Decided, RaftView, View};

/// A program that runs on every node of a simulated cluster. The [module](self) has an example.
///
/// [`run`](Self::run) is required. So is [`draw_command`](Self::draw_command), unless the [`Command`](Self::Command) is
/// [`NoClients`](sim_engine::NoClients). All other functions are optional, and have the same names and meanings as
/// those of [`Subject`](sim_engine::Subject), whose tables list the checkers that each one enables. The functions that
/// depend on the state of a node are in the [`View`].
///
/// A scenario takes the program as [`Process<MyProgram>`](Process).
pub trait Program: Sized + 'static {
    /// What an operator configures, the same on every node of a run. It is part of the [plan](sim_engine::plan::Plan),
    /// so it must be plain data. Use `()` where there is nothing to configure.
    type Settings: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// What nodes send each other, requests and replies alike.
    type Message: Clone + Debug + 'static;
    /// What clients ask the service to do.
    type Command: Clone + Debug + 'static;
    /// What the service returns for a command.
    type Answer: Clone + Debug + 'static;
    /// What a node still has after a crash. A `Vec<Record>` is a list of records, to which each write adds one. A
    /// `sim::fs::Drive` has files.
    type Disk: Disk<Write: 'static> + 'static;
    /// What the program [shows](Node::show) the checkers. Use `()` to have only the clients' view checked.
    type View: View;

    /// The name of the program, as users write it on the command line and as tapes and reports show it.
    const NAME: &'static str;

    /// The program. It starts on each node at the beginning of a run, and again after each crash. A crash drops all of
    /// its tasks, and only the [disk](Node::disk) is left.
    ///
    /// `Ok` ends this task only: others that it has [spawned](Node::spawn) go on. The run fails if no task is left,
    /// because such a node would never do anything again. A node that leaves the cluster on purpose waits for
    /// [`std::future::pending`].
    ///
    /// # Errors
    /// Return an error if the program cannot continue. The run then fails, unless a fault has damaged the disk and the
    /// error comes before the first `await` that has to wait.
    ///
    /// After an error of `sim::fs` that a fault has caused, and after a signal, any result ends the process instead.
    /// Its tasks are dropped, the node restarts later, and the run goes on.
    fn run(node: Node<Self>) -> impl Future<Output = Result<(), String>> + 'static;

    /// The next command of a client. `number` counts the requests of this client from 0. Put `client` and `number` into
    /// the command, so that no two commands of a run are equal. Draw everything else, such as a key, from `choice`.
    ///
    /// Reads may be equal, unless the program shows them in a log or among its [decided](Node::decide) commands.
    fn draw_command(settings: &Self::Settings, client: u16, number: u32, choice: &mut Choice) -> Self::Command {
        let _ = (settings, client, number, choice);
        const { assert_draws_nothing::<Self::Command>(Self::WORKLOAD.is_some()) };
        unreachable!("the simulator draws no commands from this protocol")
    }

    /// True if the program uses tasks or timers of tokio, such as `tokio::spawn` and `tokio::time::sleep`. This needs
    /// the feature `tokio` of this crate: see [tokio](self#tokio).
    const USES_TOKIO: bool = false;

    // ---- TCP, and clients that are programs ----

    /// True if the program uses `sim::net`. This needs the feature `io` of this crate.
    const USES_TCP: bool = Self::CLIENT_HOSTS > 0;

    /// The number of extra nodes that run [`run_client`](Self::run_client) instead of [`run`](Self::run). They receive
    /// all commands, and reach the servers as real clients do. Faults affect them too.
    ///
    /// They come after the servers: with three servers, `n4` is the first. A nemesis adds them to each of its clusters.
    /// It drops the clusters that grow beyond seven nodes, unless no smaller one is left. In a plan that you write
    /// yourself, `nodes` includes them.
    const CLIENT_HOSTS: u8 = 0;

    /// The program of a [client host](Self::CLIENT_HOSTS). Most make the service's own client, and end with
    /// [`Node::for_each_command`]. It starts again after each crash.
    ///
    /// # Errors
    /// Return an error if the client cannot continue. The run then fails.
    fn run_client(node: Node<Self>) -> impl Future<Output = Result<(), String>> + 'static {
        let _ = node;
        std::future::ready(Err("Program::CLIENT_HOSTS is set, but `run_client` is not implemented".to_owned()))
    }

    /// Resolves host names of your own for `sim::net`, in addition to `n1`, `n2` and so on. `None` for an unknown name.
    fn node_of_host(name: &str) -> Option<NodeId> {
        let _ = name;
        None
    }

    // ---- Messages ----

    /// The names of the message types. For an enum that derives `Debug`, name its variants. Faults then strike some
    /// types and not others, and reports and tapes name the types.
    const MESSAGE_KINDS: &'static [&'static str] = &["Message"];

    /// The type of a message, as an index into [`MESSAGE_KINDS`](Self::MESSAGE_KINDS). By default it is the name with
    /// which the `Debug` text of the message begins.
    ///
    /// # Panics
    /// The default panics if `MESSAGE_KINDS` has several names and none of them matches the message.
    fn message_kind(message: &Self::Message) -> u8 {
        kind_of(message, Self::MESSAGE_KINDS, "Program")
    }

    /// The text that timelines show for a message, in a few words.
    fn describe(message: &Self::Message) -> String {
        format!("{message:?}")
    }

    /// The promise that the sender makes by sending `message`, such as a vote. See
    /// [`Subject::claim`](sim_engine::Subject::claim).
    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        let _ = (from, to, message);
        None
    }

    /// What `message` tells its receiver about leadership. See
    /// [`Subject::says_of_leader`](sim_engine::Subject::says_of_leader).
    fn says_of_leader(message: &Self::Message) -> Option<LeadershipMessage> {
        let _ = message;
        None
    }

    /// The leader's term, if `message` tells a leader that its sender follows it. See
    /// [`Subject::follows_leader_of`](sim_engine::Subject::follows_leader_of).
    fn follows_leader_of(message: &Self::Message) -> Option<u64> {
        let _ = message;
        None
    }

    /// Checks `message` against the limits in its sender's settings. Return `None` if it is within them. Otherwise
    /// return a description, such as "5 entries in one message, and its settings allow 4", and the run fails.
    fn over_limit(settings: &Self::Settings, message: &Self::Message) -> Option<String> {
        let _ = (settings, message);
        None
    }

    // ---- Clients' operations ----

    /// Ready-made clients with their checker, instead of [`draw_command`](Self::draw_command): see
    /// [`workload`](sim_engine::workload).
    const WORKLOAD: Option<Workload<Self::Command, Self::Answer>> = None;

    /// A number that identifies this command among all commands of the run, and is not 0. By default it is computed
    /// from the `Debug` text of the command, which must therefore not depend on the order of a hash map.
    fn command_digest(command: &Self::Command) -> u64 {
        digest_of(Self::WORKLOAD, command)
    }

    /// What `command` reads or writes in a map from keys to values. Together with [`outcome`](Self::outcome), this
    /// enables the checker `linearizability`.
    fn access(command: &Self::Command) -> Option<Access> {
        let _ = command;
        None
    }

    /// What `answer` tells the client about its [`access`](Self::access).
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

    /// The answer to a command that has a [`model_input`](Self::model_input), as text. `None` if the outcome is
    /// unknown.
    fn model_output(answer: &Self::Answer) -> Option<String> {
        let _ = answer;
        None
    }

    /// Checks the history of the commands that have a [`model_input`](Self::model_input). It is called at the end of a
    /// run. See [`Subject::check_model`](sim_engine::Subject::check_model).
    ///
    /// # Panics
    /// The default panics if there are such commands, since they would go unchecked.
    fn check_model(history: &[Op<String, String>]) -> Verdict {
        assert!(history.is_empty(), "Program::model_input returns commands, but check_model is not implemented");
        Verdict::Linearizable
    }

    /// See [`Subject::command_kind`](sim_engine::Subject::command_kind).
    fn command_kind(command: &Self::Command) -> Option<&'static str> {
        let _ = command;
        None
    }

    /// True if the command takes effect once, however often a client repeats it. Clients then repeat requests whose
    /// outcome they do not know.
    fn takes_effect_once(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// True if `command` is a read that a leader answers only after confirming its leadership, as with ReadIndex: a
    /// quorum must reply to a message that the leader sent after the read arrived.
    fn is_confirmed_read(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    // ---- Conditions of your own ----

    /// A condition of your own that must hold at every moment, with [`Options::with_invariant`].
    /// `nodes` has what each node shows, and `None` for a node that is down. `disks` has the disks of all nodes.
    ///
    /// # Errors
    /// Describe the violation, with the nodes and the values involved. The run then fails.
    fn invariant(nodes: &[Option<&Self::View>], disks: &[Self::Disk]) -> Result<(), String> {
        let _ = (nodes, disks);
        note_default_invariant();
        Ok(())
    }

    /// A condition on the views of all nodes that must become true after the faults, and then stay true. See
    /// [`Subject::EVENTUALLY`](sim_engine::Subject::EVENTUALLY).
    const EVENTUALLY: Option<Condition<Self>> = None;

    /// A condition on the views of all nodes that is checked once, at the end of a run. See
    /// [`Subject::AT_END`](sim_engine::Subject::AT_END).
    const AT_END: Option<Condition<Self>> = None;

    // ---- Files ----

    /// The number of files that the program writes.
    const FILES: u8 = 1;

    /// The file that a record is written to, from 0 to [`FILES`](Self::FILES) - 1.
    fn file(record: &<Self::Disk as Disk>::Write) -> u8 {
        let _ = record;
        0
    }

    // ---- Settings and reports ----

    /// Further choices about how the program is run.
    const OPTIONS: Options = Options::new();

    /// True if nodes with these settings rely on clocks that drift within bounds, as leases do. Clocks are then not set
    /// or stopped, and `check` does not run their seeds under random priorities.
    fn trusts_clocks(settings: &Self::Settings) -> bool {
        let _ = settings;
        false
    }

    /// Other settings for a node that restarts in a rolling upgrade. `None` where no setting may differ from node to
    /// node.
    fn upgraded(settings: &Self::Settings, node: NodeId, choice: &mut Choice) -> Option<Self::Settings> {
        let _ = (settings, node, choice);
        None
    }

    /// Simpler versions of `settings` for the shrinker to try. Always return the same number of them, in the same
    /// order.
    fn simpler_settings(settings: &Self::Settings) -> Vec<Self::Settings> {
        let _ = settings;
        Vec::new()
    }

    /// Further checkers. [`Node::violate`] reports one of the program's own. See
    /// [`Subject::CHECKERS`](sim_engine::Subject::CHECKERS).
    const CHECKERS: &'static [About] = &[];

    /// False if nodes with these settings grow by design. See [`Subject::is_bounded`](sim_engine::Subject::is_bounded).
    fn is_bounded(settings: &Self::Settings) -> bool {
        let _ = settings;
        true
    }

    /// The names of the program's coverage goals, such as a code path that some run should take. [`Node::exercised`]
    /// reports that one was reached.
    const FEATURES: &'static [&'static str] = &[];

    /// The [`FEATURES`](Self::FEATURES) that are too rare to require of an ordinary campaign.
    const MARKS: &'static [&'static str] = &[];

    /// Only for adapters whose users implement another trait than this one. See
    /// [`Subject::name_in_hints`](sim_engine::Subject::name_in_hints).
    fn name_in_hints(item: &str) -> Option<String> {
        const IN_VIEW: &[&str] = &[
            "observe",
            "log_entry",
            "log_membership",
            "state_digest",
            "observe_progress",
            "lease_vouchers",
            "decided",
            "sizes",
        ];
        Some(match item.split_once("::") {
            Some(("Subject", function)) if IN_VIEW.contains(&function) => format!("View::{function}"),
            Some(("Subject", function)) => format!("Program::{function}"),
            Some(("Outputs", function @ ("write" | "hears_term"))) => format!("Node::{function}"),
            Some(("Outputs", "respond")) => "Client::answer".to_owned(),
            Some(("Response", "Done")) => "Client::answer_at".to_owned(),
            _ => item.to_owned(),
        })
    }

    // ---- Only for a Raft ----

    /// Leader stickiness: how long a node ignores candidates after it has heard from a leader. Only for a program that
    /// handles each message as soon as it arrives. See [`Subject::silence`](sim_engine::Subject::silence).
    #[doc(alias = "leader stickiness")]
    fn silence(settings: &Self::Settings, node: NodeId) -> Option<Silence> {
        let _ = (settings, node);
        None
    }

    /// True if a node uses PreVote. See [`Subject::asks_first`](sim_engine::Subject::asks_first).
    #[doc(alias = "PreVote")]
    fn asks_first(settings: &Self::Settings, node: NodeId) -> bool {
        let _ = (settings, node);
        false
    }

    /// The CheckQuorum timeout: the longest time that a node leads without hearing from a quorum. See
    /// [`Subject::patience_ns`](sim_engine::Subject::patience_ns).
    #[doc(alias = "CheckQuorum timeout")]
    fn patience_ns(settings: &Self::Settings, node: NodeId) -> Option<u64> {
        let _ = (settings, node);
        None
    }

    /// The longest time that a leader may send a member nothing. See
    /// [`Subject::heartbeat_ns`](sim_engine::Subject::heartbeat_ns).
    fn heartbeat_ns(settings: &Self::Settings, node: NodeId) -> Option<u64> {
        let _ = (settings, node);
        None
    }

    /// The shortest and the longest election timeout. Only for a program that handles each message as soon as it
    /// arrives. See [`Subject::election_timeout_ns`](sim_engine::Subject::election_timeout_ns).
    fn election_timeout_ns(settings: &Self::Settings, node: NodeId) -> Option<(u64, u64)> {
        let _ = (settings, node);
        None
    }
}

/// The type of [`Program::EVENTUALLY`] and [`Program::AT_END`]. The error says what does not hold.
pub type Condition<P> =
    fn(&ClusterState<'_, <P as Program>::View, <P as Program>::Settings, <P as Program>::Disk>) -> Result<(), String>;

/// A running node of the program `P`, as a [`Subject`](sim_engine::Subject). Name it wherever a subject is asked for:
/// `Scenario<Process<MyProgram>>`.
// It is defined here because the test that is written for a failing run names it by this path.
pub struct Process<P: Program> {
    node: Node<P>,
    /// What the checkers see.
    view: P::View,
    /// The time of the last step, as the simulator gave it.
    stepped_ns: u64,
    /// For a host of a `Test`: the number of tasks that its last step has left woken.
    woken_tasks: usize,
    /// An empty list, kept for its memory.
    spare: Vec<node::Ask<P>>,
    /// True while the node waits for a blocking sync. Its tasks do not run, and what they have asked for since the sync
    /// waits.
    is_blocked: bool,
}

/// What the sockets and files of a node start with.
#[cfg_attr(not(feature = "io"), expect(dead_code))]
struct IoSetup<'a> {
    node: NodeId,
    /// With the client hosts.
    nodes: u8,
    uses_tcp: bool,
    disk: &'a dyn Any,
    seed: u64,
    node_of_host: fn(&str) -> Option<NodeId>,
    /// Adds to what the program has asked for.
    ask: Box<dyn Fn(IoAsk)>,
}

/// What sockets and files ask the simulator for.
#[cfg_attr(not(feature = "io"), expect(dead_code))]
enum IoAsk {
    Send(NodeId, io::Segment),
    /// A write of the program's disk.
    Write(Box<dyn Any>),
    /// The node dials without a pause. This is the detail of the failure.
    Storm(String),
    /// Everything later waits for the last write.
    Block,
}
