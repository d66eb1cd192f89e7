//! Tests consensus protocols, and any other protocol between servers, in a simulated cluster.
//!
//! One seed is one whole run: the clocks of the nodes, the latency and loss of each message, partitions, disks, crashes
//! and the requests of clients. The same seed gives the same run, today and on another machine, so every failure can be
//! repeated.
//!
//! The protocol does no I/O itself. The simulator passes messages, requests and timeouts to it, and carries out what it
//! asks for. A protocol is either a state machine, as below, or an [async program](program).
//!
//! # A first test
//!
//! 1. Implement [`Subject`] for your protocol. It has six functions, and its [`Disk`] holds what survives a crash.
//! 2. Describe what may happen to it: a [`Scenario`] makes a [`Plan`] from each seed. Usually a [`Nemesis`] draws the
//!    faults: [`Nemesis::raft`] for a Raft, [`Nemesis::crashes`] for any other protocol that survives crashes.
//! 3. Call [`check`] in a test with the number of seeds to run.
//!
//! ```
//! use sim::subject::RequestId;
//! use sim::{Choice, Disk, Input, Nemesis, Outputs, Response, Scenario, Setup, Subject};
//!
//! /// A server that stores each client's command, and answers once the command is on its disk.
//! struct Store {
//!     waiting: Vec<RequestId>,
//! }
//!
//! #[derive(Clone, Default, Debug)]
//! struct Stored(Vec<u64>);
//!
//! impl Disk for Stored {
//!     type Write = u64;
//!
//!     fn write(&mut self, command: &u64) {
//!         self.0.push(*command);
//!     }
//! }
//!
//! impl Subject for Store {
//!     type Settings = ();
//!     type Message = ();
//!     type Command = u64;
//!     type Answer = ();
//!     type Disk = Stored;
//!
//!     const NAME: &'static str = "store";
//!     const MESSAGE_KINDS: &'static [&'static str] = &["None"];
//!
//!     fn start(_: Setup<'_, ()>, _: &Stored) -> Result<Self, String> {
//!         Ok(Self { waiting: Vec::new() })
//!     }
//!
//!     fn step(&mut self, _now_ns: u64, input: Input<Self>, out: &mut impl Outputs<Self>) {
//!         match input {
//!             Input::Request { id, command } => {
//!                 self.waiting.push(id);
//!                 out.write(command);
//!             }
//!             // Writes complete in the order in which they were started.
//!             Input::Written => {
//!                 let id = self.waiting.remove(0);
//!                 out.respond(id, Response::Done { answer: (), index: None });
//!             }
//!             _ => {}
//!         }
//!     }
//!
//!     fn deadline_ns(&self) -> Option<u64> {
//!         None
//!     }
//!
//!     fn message_kind(_: &()) -> u8 {
//!         0
//!     }
//!
//!     fn draw_command(_: &(), client: u16, number: u32, _: &mut Choice) -> u64 {
//!         u64::from(client) << 32 | u64::from(number + 1)
//!     }
//!
//!     fn command_digest(command: &u64) -> u64 {
//!         *command
//!     }
//! }
//!
//! // Without elections, the two times only say how long the faults of a run are.
//! let scenario = Scenario::<Store>::from_nemesis("store", Nemesis::crashes(), (), (100_000_000, 200_000_000));
//! sim::check(&scenario, 20);
//! ```
//!
//! The more of its state a subject shows, the more is checked: the tables at [`Subject`] say what follows from which
//! function. A test that passes says which checkers judged. If a seed fails, the test prints the shortest run that fails
//! in the same way, and writes a test that repeats it with [`check_tape`].
//!
//! # How a run works
//!
//! ```text
//!          seed ──▶ Scenario ──▶ Plan ──▶ World ──▶ RunReport
//!                                          │ next event: a message, a deadline, a write, a client, a fault
//!                                          ▼
//!                   Subject::step(now, input) ──▶ Outputs ──▶ network, disk, clients ──▶ new events
//!                                          │
//!                                          ▼
//!                                  checkers, trace hash
//! ```
//!
//! The plan decides the large things: the cluster, the settings, the faults and when they strike. The seed's [choices]
//! decide the small ones: each latency and each loss. Nothing else has an influence: no real clock, no thread, no order
//! of a hash map, no floating point.
//!
//! # Where to find the rest
//!
//! | To | look in |
//! |---|---|
//! | write a subject | [`subject`] |
//! | test an async program | [`program`] |
//! | describe runs and faults | [`plan`], [`faults`], [`choices`] |
//! | make runs and read their results | [`run`], [`campaign`], [`history`], [`environment`] |
//! | understand a failure | [`trace`], [`explain`], [`shrink`], [`tape`] |
//! | know what is checked | [`checkers`], [`linearizability`] |
//! | try all orders of events, or random ones | [`engine`] |
#![cfg_attr(feature = "proptest", doc = "| write property tests with proptest | [`strategies`] |")]
#![forbid(unsafe_code)]

pub mod campaign;
pub mod checkers;
pub mod choices;
// It measures wall time and reads its environment. No code of a run calls it.
#[allow(clippy::disallowed_methods)]
#[cfg(feature = "command-line")]
pub mod command_line;
pub mod engine;
pub mod environment;
pub mod explain;
pub mod faults;
pub mod guided;
pub mod history;
pub mod linearizability;
pub mod plan;
pub mod program;
pub mod queue;
pub mod run;
pub mod shrink;
pub mod states;
#[cfg(feature = "proptest")]
pub mod strategies;
pub mod subject;
pub mod tape;
#[doc(hidden)]
pub mod text_file;
pub mod trace;

mod adapter_hints;
mod any_scenario;
mod any_world;
mod atlas;
mod blocks;
mod cargo_test;
mod checked_world;
mod clients;
mod clock;
mod coverage;
mod facts;
mod failure;
mod fault;
mod folder;
mod heal;
mod in_words;
mod judges;
mod latency;
mod marks;
mod membership;
mod model_history;
mod nemesis;
mod network;
mod node;
mod operation;
mod page;
mod parallel;
mod plan_error;
mod plan_text;
mod replayed;
mod runner;
mod scenario;
mod second_run;
mod synchronous;
mod totals;
mod view;
mod world;

// What a first test needs.
#[cfg(feature = "command-line")]
pub use command_line::command_line;
pub use nemesis::Nemesis;
pub use runner::check;
pub use scenario::Scenario;
#[doc(inline)]
pub use {
    campaign::{Campaign, CampaignReport},
    choices::Choice,
    faults::FaultClass,
    program::Program,
    run::replay_tape,
    runner::check_tape,
    subject::{Disk, Input, NodeId, Outputs, Response, Setup, Subject},
};

// Everything else is documented in its module, and can be used under its short path too.
#[doc(hidden)]
pub use {
    campaign::{FeatureCounts, Mark, MarkCounts, RUNS_THAT_MEET_ALL, RUNS_THAT_REACH_ALL, Totals, never_met},
    engine::{Engine, Explorable, Pct, explore},
    faults::{Aim, Fault, FaultCounts, Moment, Shape, TimedFault, Trigger, WriteError},
    history::{ClientOp, History, Stamp},
    plan::{
        Clients, DiskPlan, Heal, LatencyShape, LinkLatency, Network, Operation, OperationClass, Outside, Plan,
        PlanError, TimedOperation,
    },
    run::{
        Failure, FailureKind, RunReport, Violation, World, finish, record_seed, record_tape, run_plan, run_seed,
        run_tape,
    },
    shrink::{
        FILES, Shrinking, Shrunk, USUAL_EVENTS, shrink_seed, shrink_summary, shrink_tape, spell_out, write_folder,
    },
    subject::{
        AppliedDigest, Blocks, Candidacy, Claim, LeadershipMessage, LogEntry, MAX_NODES, Membership, NodeSet,
        Observation, PassedOn, Promise, Replayed, RequestId, Role, Silence, Synchronous, TermAndVote,
    },
    tape::{Tape, TapeError},
};
#[doc(hidden)]
#[expect(deprecated, reason = "the old names of `LeadershipMessage` and `shrink_summary`")]
pub use {shrink::how_far, subject::OfLeader};
