//! Tests async programs: you write one `async fn`, and the simulator runs it on every node.
//!
//! Use this for a server that waits for messages, writes and timers with `.await`. A protocol that handles one input at a
//! time is a [`Subject`](crate::Subject). Everything that works for a subject works for a [`Program`] too: scenarios,
//! tapes, shrinking and the command line.
//!
//! # A first program
//!
//! This register keeps one value. Its first node serves all clients.
//!
//! ```should_panic
//! use sim::linearizability::{Access, Outcome, Value, Verb};
//! use sim::program::{Node, Process, Program, Request};
//! use sim::{Choice, Nemesis, NodeId, Scenario};
//!
//! pub struct Register;
//!
//! #[derive(Clone, Debug)]
//! pub enum Command {
//!     Read,
//!     Write(u64),
//! }
//!
//! impl Program for Register {
//!     type Settings = ();
//!     type Message = ();
//!     type Command = Command;
//!     type Answer = Outcome;
//!     /// A list of all values that were written.
//!     type Disk = Vec<u64>;
//!     type View = ();
//!
//!     const NAME: &'static str = "register";
//!
//!     /// Runs when a node starts, and again after each crash.
//!     async fn run(node: Node<Self>) -> Result<(), String> {
//!         let mut value = node.disk().last().copied();
//!         loop {
//!             let Request { command, client } = node.recv_request().await;
//!             match command {
//!                 _ if node.id() != NodeId(0) => client.redirect(Some(NodeId(0))),
//!                 Command::Read => client.answer(Outcome::Found(value.map(digest))),
//!                 Command::Write(new) => {
//!                     value = Some(new);
//!                     let _written = node.write(new);
//!                     client.answer(Outcome::Done);
//!                 }
//!             }
//!         }
//!     }
//!
//!     /// What clients ask for. Each writes another value.
//!     fn draw_command(_: &(), client: u16, number: u32, choice: &mut Choice) -> Command {
//!         match choice.chance_ppm(500_000) {
//!             true => Command::Read,
//!             false => Command::Write(u64::from(client) << 32 | u64::from(number)),
//!         }
//!     }
//!
//!     // These two tell the checker what a command does and what its answer says.
//!
//!     fn access(command: &Command) -> Option<Access> {
//!         let verb = match command {
//!             Command::Read => Verb::Get,
//!             Command::Write(new) => Verb::Put(digest(*new)),
//!         };
//!         Some(Access { key: 0, verb })
//!     }
//!
//!     fn outcome(answer: &Outcome) -> Option<Outcome> {
//!         Some(*answer)
//!     }
//! }
//!
//! fn digest(value: u64) -> Value {
//!     Value::of(&value.to_le_bytes())
//! }
//!
//! // The shortest and the longest timeout of the program in ns. They decide how long faults last.
//! let timeouts_ns = (100_000_000, 200_000_000);
//! let scenario = Scenario::<Process<Register>>::standard("crashes", Nemesis::crashes(), (), timeouts_ns);
//! sim::check(&scenario, 100);
//! ```
//!
//! # A failing seed
//!
//! `check` panics, because the register has a bug. The text has the shortest run that fails in the same way:
//!
//! ```text
//! scenario crashes of register fails with seed 0x6
//!
//!   linearizability (safety): key 0: the answer to client 1's request 28 is not linearizable
//!
//! A run that fails in the same way:
//!
//!   shrunk from 392 steps to 3 in 80 tries, and no step of them can be left out
//!
//!           ms  event   n1    n2    n3    what happened => what it changed
//! *      0.000      1   up    up    up    FAULT writes of {n1 n2} fail with a full disk for 0.000 ms;
//!                                         who stops is down for 49.128 ms more
//! *      0.000      2   up    up    up    c1 asks n1  Write(23)
//! *      7.000      4  [down] up    up    n1 write fails (Full)  => n1 crashes
//!       12.907      5   down  up    up    c1 ◀──  Done
//! *     49.128      6  [up]   up    up    FAULT ENDS ...  => n1 starts
//! *     49.128      7   up    up    up    c1 asks n1  Read
//!       63.023      9   up    up    up    c1 ◀──  Found(None)
//!
//! replay: RAFT_SIM_SEED=0x6 cargo test
//! ```
//!
//! Client 1 was told that its value is written, and then the register is empty. The node answered before the write was
//! durable. With `node.write(new).await`, all seeds pass:
//!
//! ```
//! # use sim::linearizability::{Access, Outcome, Value, Verb};
//! # use sim::program::{Node, Process, Program, Request};
//! # use sim::{Choice, Nemesis, NodeId, Scenario};
//! # pub struct Register;
//! # #[derive(Clone, Debug)]
//! # pub enum Command { Read, Write(u64) }
//! # impl Program for Register {
//! #     type Settings = ();
//! #     type Message = ();
//! #     type Command = Command;
//! #     type Answer = Outcome;
//! #     type Disk = Vec<u64>;
//! #     type View = ();
//! #     const NAME: &'static str = "register";
//! #     async fn run(node: Node<Self>) -> Result<(), String> {
//! #         let mut value = node.disk().last().copied();
//! #         loop {
//! #             let Request { command, client } = node.recv_request().await;
//! #             match command {
//! #                 _ if node.id() != NodeId(0) => client.redirect(Some(NodeId(0))),
//! #                 Command::Read => client.answer(Outcome::Found(value.map(digest))),
//! Command::Write(new) => {
//!     value = Some(new);
//!     node.write(new).await;
//!     client.answer(Outcome::Done);
//! }
//! #             }
//! #         }
//! #     }
//! #     fn draw_command(_: &(), client: u16, number: u32, choice: &mut Choice) -> Command {
//! #         match choice.chance_ppm(500_000) {
//! #             true => Command::Read,
//! #             false => Command::Write(u64::from(client) << 32 | u64::from(number)),
//! #         }
//! #     }
//! #     fn access(command: &Command) -> Option<Access> {
//! #         let verb = match command {
//! #             Command::Read => Verb::Get,
//! #             Command::Write(new) => Verb::Put(digest(*new)),
//! #         };
//! #         Some(Access { key: 0, verb })
//! #     }
//! #     fn outcome(answer: &Outcome) -> Option<Outcome> { Some(*answer) }
//! # }
//! # fn digest(value: u64) -> Value { Value::of(&value.to_le_bytes()) }
//! # let scenario = Scenario::<Process<Register>>::standard("crashes", Nemesis::crashes(), (), (100_000_000, 200_000_000));
//! # sim::check(&scenario, 100);
//! ```
//!
//! # What a program can do
//!
//! | To | call |
//! |---|---|
//! | send a message, and receive the next one | [`send`](Node::send), [`recv`](Node::recv) |
//! | send a request, and wait for its reply | [`call`](Node::call), or [`call_all`](Node::call_all) for a quorum |
//! | reply to a request | [`Reply::send`], with the `reply` of a [`Received`] message |
//! | serve clients | [`recv_request`](Node::recv_request), then [`Client::answer`] |
//! | store something | [`write`](Node::write), and read it with [`disk`](Node::disk) after a crash |
//! | wait | [`sleep`](Node::sleep), [`timeout`](Node::timeout) |
//! | do several things at once | [`spawn`](Node::spawn) |
//! | use TCP and files | the modules `sim::net` and `sim::fs`, with the feature `io` |
//! | draw a random number | [`random`](Node::random) |
//! | show the checkers more than the clients see | [`show`](Node::show), see [`View`] |
//!
//! A node has one thread, and its tasks take turns where they `.await`. Between two such points no time passes. If several
//! tasks are ready, the seed decides which of them runs first.
//!
//! # Several files
//!
//! Writes become durable in the order in which they were started. A program with several files sets [`Program::FILES`],
//! and [`Program::file`] says which record goes to which file. If the nemesis has
//! [`FaultClass::ReorderedWrites`](crate::FaultClass::ReorderedWrites), writes to different files then become durable in
//! any order.
//!
//! # tokio
//!
//! A program that uses tasks or timers of tokio sets [`Program::USES_TOKIO`]. Each node then has its own tokio runtime, with
//! one thread and a paused clock that the simulator moves. `tokio::spawn`, `tokio::task`, `tokio::time`, `tokio::sync` and
//! `select!` work as they are. If a run fails with `there is no reactor running`, `USES_TOKIO` is missing.
//!
//! This needs two settings. In `Cargo.toml`, enable the feature `tokio` of this crate. The handle of a [`Node`] is then `Send`,
//! so that the futures of `tokio::spawn` can hold it:
//!
//! ```toml
//! [dev-dependencies]
//! sim = { path = "../raft-sim/sim", features = ["tokio"] }
//! ```
//!
//! In `.cargo/config.toml`, set a flag, without which tokio's random choices would not come from the seed:
//!
//! ```toml
//! [build]
//! rustflags = ["--cfg", "tokio_unstable"]
//! ```
//!
//! If the environment variable `RUSTFLAGS` is set, as it often is in CI, cargo ignores these lines. Then add the flag to the
//! variable.
//!
//! - A run fails if it uses `tokio::net`, `tokio::fs`, `tokio::signal` or tokio's `spawn_blocking`. `sim::net`, `sim::fs` and
//!   `sim::signal` take their place.
//! - If any task panics, the run fails, even if the program expects the panic as a `JoinError`.
//! - Call [`check`](crate::check) from an ordinary `#[test]`, not from a `#[tokio::test]`.
//!
//! # Held tasks
//!
//! On a runtime with several workers, a task can fall behind at any time. So in a program on tokio, the seed stops tasks at
//! operations that would not have waited, such as taking a free lock. The task is then held for up to a quarter of the scenario's
//! shortest timeout, while the others go on and further inputs arrive. The [fault](crate::faults::Effect::HoldTasks) is
//! part of the plans of scenarios that are [standard](crate::Scenario::standard) or [have fault
//! points](crate::Scenario::with_buggify).
//!
//! - A task can be stopped at the operations that spend tokio's [budget](https://docs.rs/tokio/1/tokio/task/coop/), which include
//!   locks, channels and timers, and at the sockets, files, timers and inboxes of this crate. With the feature `hermetic`, a
//!   task is stopped before it asks for a lock, or when it has just got it. Without it, it always has the lock.
//! - With `hermetic`, a task of `tokio::spawn` may be held before it starts: at most one per poll, and two at a time.
//!   Such a hold ends early if a timer of the node is due. It also holds some of the tasks whose start was delayed
//!   earlier.
//! - With `hermetic`, a task may be held just after it has written to a socket. The write then returns `Pending`
//!   although its bytes were sent. No future of tokio or of this crate can complete before it. If the task drops the
//!   write anyway, for example because it is aborted, the run could not happen in reality, and no later failure is
//!   reported.
//! - [`Program::run`] and the tasks of [`Node::spawn`] are held all together, so they never interrupt each other. Once
//!   one of them has spawned a task into a `LocalSet`, they are held only before a poll.
//! - tokio goes on polling a held task of `tokio::spawn`, without any budget. So a future that needs none can still complete,
//!   such as that of a channel of the crate `futures`. Without `hermetic`, so can `Notify` and `yield_now`.
//! - No hold begins in the first step of a node, in the step in which it learns of a disk error, while it is busy, after the faults,
//!   in long runs, or under random priorities.
//! - No task is held if the program has [`heartbeat_ns`](Program::heartbeat_ns), [`patience_ns`](Program::patience_ns),
//!   [`election_timeout_ns`](Program::election_timeout_ns) or [`silence`](Program::silence). Their checkers would blame it for being late.
//!
//! [`Options`] has the choices for a program that runs on one thread.
//!
//! # Other crates
//!
//! Any future works that needs no runtime of its own, such as the channels of `futures`, and most of `tokio::sync` even in
//! programs that do not use tokio's runtime.
//!
//! A library that brings its own trait for runtimes finds the node that is running with [`Executor::current`].
//!
//! # Runs that do not repeat themselves
//!
//! The same seed must give the same run. A run that does not repeat itself fails as a
//! [divergence](crate::run::FailureKind::Divergence). These are the usual causes. The feature `hermetic` removes the
//! first three.
//!
//! | Cause | Use instead |
//! |---|---|
//! | the order of a `HashMap` or `HashSet` | a `BTreeMap` or `BTreeSet`, or sort before you send |
//! | `Instant::now` and `SystemTime::now` of the standard library | [`Node::now`], or `tokio::time::Instant` |
//! | random numbers from the operating system, as of `rand::rng` or `Uuid::new_v4` | [`Node::random`], [`Node::rng`] |
//! | `futures::select!` | `futures::select_biased!` |
//! | `tokio::select!` without `biased`, and `tokio::sync::watch` | the same with [`Program::USES_TOKIO`] |
//! | threads | [`Node::spawn`], `tokio::spawn` |
//! | a `static` that keeps its value from one run to the next | a value that `run` creates |
//!
//! # Limits
//!
//! - A loop that neither awaits nor asks the node for anything never ends, as in any async program.
//! - An [exhaustive search](crate::engine::explore) tries all orders of events, but only one order of the tasks that an
//!   event makes ready.

mod busy;
mod calls;
mod clients;
mod executor;
mod exit;
mod frames;
#[cfg(all(feature = "io", feature = "tokio"))]
pub(crate) mod hosts;
mod inbox;
#[cfg(feature = "io")]
pub(crate) mod io;
#[cfg(not(feature = "io"))]
#[path = "no_io.rs"]
mod io;
mod local;
#[cfg(all(feature = "io", feature = "tokio"))]
pub mod map;
#[cfg(all(feature = "io", feature = "tokio"))]
mod map_scenario;
mod node;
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

use crate::base::{About, Choice, NodeId};
use crate::histories::linearizability::{Access, Op, Outcome, Verdict};
use crate::histories::workload::Workload;
use crate::simulator::subject::{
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
/// [`NoClients`](crate::NoClients). All other functions are optional, and have the same names and meanings as those of
/// [`Subject`](crate::Subject), whose tables list the checkers that each one enables. The functions that depend on the
/// state of a node are in the [`View`].
///
/// A scenario takes the program as [`Process<MyProgram>`](Process).
pub trait Program: Sized + 'static {
    /// What an operator configures, the same on every node of a run. It is part of the [plan](crate::plan::Plan), so it
    /// must be plain data. Use `()` where there is nothing to configure.
    type Settings: Clone + Debug + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// What nodes send each other, requests and replies alike.
    type Message: Clone + Debug + 'static;
    /// What clients ask the service to do.
    type Command: Clone + Debug + 'static;
    /// What the service returns for a command.
    type Answer: Clone + Debug + 'static;
    /// What a node still has after a crash. A `Vec<Record>` is a list of records, to which each write adds one. A `sim::fs::Drive`
    /// has files.
    type Disk: Disk<Write: 'static> + 'static;
    /// What the program [shows](Node::show) the checkers. Use `()` to have only the clients' view checked.
    type View: View;

    /// The name of the program, as users write it on the command line and as tapes and reports show it.
    const NAME: &'static str;

    /// The program. It starts on each node at the beginning of a run, and again after each crash. A crash drops all of its
    /// tasks, and only the [disk](Node::disk) is left.
    ///
    /// `Ok` ends this task only: others that it has [spawned](Node::spawn) go on. The run fails if no task is left, because
    /// such a node would never do anything again. A node that leaves the cluster on purpose waits for
    /// [`std::future::pending`].
    ///
    /// # Errors
    /// Return an error if the program cannot continue. The run then fails, unless a fault has damaged the disk and the
    /// error comes before the first `await` that has to wait.
    ///
    /// After an error of `sim::fs` that a fault has caused, and after a signal, any result ends the process instead. Its tasks are
    /// dropped, the node restarts later, and the run goes on.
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

    /// True if the program uses tasks or timers of tokio, such as `tokio::spawn` and `tokio::time::sleep`. This needs the
    /// feature `tokio` of this crate: see [tokio](self#tokio).
    const USES_TOKIO: bool = false;

    // ---- TCP, and clients that are programs ----

    /// True if the program uses `sim::net`. This needs the feature `io` of this crate.
    const USES_TCP: bool = Self::CLIENT_HOSTS > 0;

    /// The number of extra nodes that run [`run_client`](Self::run_client) instead of [`run`](Self::run). They receive
    /// all commands, and reach the servers as real clients do. Faults affect them too.
    ///
    /// They come after the servers: with three servers, `n4` is the first. A nemesis adds them to each of its clusters. It drops the
    /// clusters that grow beyond seven nodes, unless no smaller one is left. In a plan that you write yourself, `nodes` includes them.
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

    /// The names of the message types. For an enum that derives `Debug`, name its variants. Faults then strike some types
    /// and not others, and reports and tapes name the types.
    const MESSAGE_KINDS: &'static [&'static str] = &["Message"];

    /// The type of a message, as an index into [`MESSAGE_KINDS`](Self::MESSAGE_KINDS). By default it is the name with which
    /// the `Debug` text of the message begins.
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
    /// [`Subject::claim`](crate::Subject::claim).
    fn claim(from: NodeId, to: NodeId, message: &Self::Message) -> Option<Claim> {
        let _ = (from, to, message);
        None
    }

    /// What `message` tells its receiver about leadership. See
    /// [`Subject::says_of_leader`](crate::Subject::says_of_leader).
    fn says_of_leader(message: &Self::Message) -> Option<LeadershipMessage> {
        let _ = message;
        None
    }

    /// The leader's term, if `message` tells a leader that its sender follows it. See
    /// [`Subject::follows_leader_of`](crate::Subject::follows_leader_of).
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

    /// Ready-made clients with their checker, instead of [`draw_command`](Self::draw_command): see [`workload`](crate::workload).
    const WORKLOAD: Option<Workload<Self::Command, Self::Answer>> = None;

    /// A number that identifies this command among all commands of the run, and is not 0. By default it is computed from
    /// the `Debug` text of the command, which must therefore not depend on the order of a hash map.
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

    /// `command` as text for [`check_model`](Self::check_model), if it does more than an [`access`](Self::access) can say:
    /// for example, a transaction on several keys. A violation quotes this text.
    fn model_input(command: &Self::Command) -> Option<String> {
        let _ = command;
        None
    }

    /// The answer to a command that has a [`model_input`](Self::model_input), as text. `None` if the outcome is unknown.
    fn model_output(answer: &Self::Answer) -> Option<String> {
        let _ = answer;
        None
    }

    /// Checks the history of the commands that have a [`model_input`](Self::model_input). It is called at the end of a
    /// run. See [`Subject::check_model`](crate::Subject::check_model).
    ///
    /// # Panics
    /// The default panics if there are such commands, since they would go unchecked.
    fn check_model(history: &[Op<String, String>]) -> Verdict {
        assert!(history.is_empty(), "Program::model_input returns commands, but check_model is not implemented");
        Verdict::Linearizable
    }

    /// See [`Subject::command_kind`](crate::Subject::command_kind).
    fn command_kind(command: &Self::Command) -> Option<&'static str> {
        let _ = command;
        None
    }

    /// True if the command takes effect once, however often a client repeats it. Clients then repeat requests whose outcome
    /// they do not know.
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
    /// [`Subject::EVENTUALLY`](crate::Subject::EVENTUALLY).
    const EVENTUALLY: Option<Condition<Self>> = None;

    /// A condition on the views of all nodes that is checked once, at the end of a run. See
    /// [`Subject::AT_END`](crate::Subject::AT_END).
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

    /// True if nodes with these settings rely on clocks that drift within bounds, as leases do. Clocks are then not set or
    /// stopped, and [`check`](crate::check) does not run their seeds under random priorities.
    fn trusts_clocks(settings: &Self::Settings) -> bool {
        let _ = settings;
        false
    }

    /// Other settings for a node that restarts in a rolling upgrade. `None` where no setting may differ from node to node.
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
    /// [`Subject::CHECKERS`](crate::Subject::CHECKERS).
    const CHECKERS: &'static [About] = &[];

    /// False if nodes with these settings grow by design. See [`Subject::is_bounded`](crate::Subject::is_bounded).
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
    /// [`Subject::name_in_hints`](crate::Subject::name_in_hints).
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
    /// handles each message as soon as it arrives. See [`Subject::silence`](crate::Subject::silence).
    #[doc(alias = "leader stickiness")]
    fn silence(settings: &Self::Settings, node: NodeId) -> Option<Silence> {
        let _ = (settings, node);
        None
    }

    /// True if a node uses PreVote. See [`Subject::asks_first`](crate::Subject::asks_first).
    #[doc(alias = "PreVote")]
    fn asks_first(settings: &Self::Settings, node: NodeId) -> bool {
        let _ = (settings, node);
        false
    }

    /// The CheckQuorum timeout: the longest time that a node leads without hearing from a quorum. See
    /// [`Subject::patience_ns`](crate::Subject::patience_ns).
    #[doc(alias = "CheckQuorum timeout")]
    fn patience_ns(settings: &Self::Settings, node: NodeId) -> Option<u64> {
        let _ = (settings, node);
        None
    }

    /// The longest time that a leader may send a member nothing. See [`Subject::heartbeat_ns`](crate::Subject::heartbeat_ns).
    fn heartbeat_ns(settings: &Self::Settings, node: NodeId) -> Option<u64> {
        let _ = (settings, node);
        None
    }

    /// The shortest and the longest election timeout. Only for a program that handles each message as soon as it arrives.
    /// See [`Subject::election_timeout_ns`](crate::Subject::election_timeout_ns).
    fn election_timeout_ns(settings: &Self::Settings, node: NodeId) -> Option<(u64, u64)> {
        let _ = (settings, node);
        None
    }
}

/// The type of [`Program::EVENTUALLY`] and [`Program::AT_END`]. The error says what does not hold.
pub type Condition<P> =
    fn(&ClusterState<'_, <P as Program>::View, <P as Program>::Settings, <P as Program>::Disk>) -> Result<(), String>;

/// A running node of the program `P`, as a [`Subject`](crate::Subject). Name it wherever a subject is asked for:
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
    /// True while the node waits for a blocking sync. Its tasks do not run, and what they have asked for since the sync waits.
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
