//! Runs an application on `raft-core` in simulated clusters, with the checkers of a Raft.
//!
//! The application keeps its own driver, storage and state machine, and does not depend on the simulator.
//!
//! 1. Write the server as a [`raft_core::driver::Driver`].
//! 2. In a test, implement [`Application`], which says what clients request.
//! 3. Call [`check`].
//!
//! `docs/adapters.md` is the guide, and `examples/raft-core-kv` is a crate to copy. [`Node`] is a [`sim::Subject`], so
//! the other functions of [`sim`] take it too.
//!
//! # Other state machines
//!
//! For any state machine, the simulator checks that each acknowledged command is committed, and that each query sees
//! all earlier commits. To check the contents of the answers too, the simulator needs `access` and `outcome`, or a
//! model of your state machine.
//!
//! | Your state machine | Implement in `Application` |
//! |---|---|
//! | is no map, such as a counter or a queue | `model_input`, `model_output` and `check_model`, with a `sim::linearizability::Model`. `examples/raft-core-kv/tests/adapter/model.rs` has one |
//! | applies entries with a delay, or keeps its state across restarts | `applied`, which returns the last entry that it has applied |
//! | ignores repeated commands | `takes_effect_once`. Clients then retry. The number of a request can be its idempotency key |
//!
//! # Configurations
//!
//! Each run draws a random `Config`: PreVote, CheckQuorum, leases and forwarded reads are on or off, and limits are
//! often small. If some fields are fixed in your application, override them in `Application::config`.
//!
//! To choose the faults, change `nemesis()`, and pass `scenario::<MyApplication>(nemesis)` to `sim::check`.
//!
//! `Config` documents what each of its settings assumes. The simulator keeps to that:
//!
//! | With | The simulator |
//! |---|---|
//! | leases | never sets or stops a clock, and keeps the drift within your bound. It checks `leases` instead of `read_confirmation` |
//! | PreVote or CheckQuorum off | does not require recovery beside a disruptive server: one that sends but cannot receive, or that was removed and is still connected |
//! | heartbeats slower than half the shortest election timeout, or a range of timeouts too narrow for the run's latency | checks only safety, since no leader may last |
//! | snapshots above 1,024 bytes | fails the run until you raise `Application::SNAPSHOT_BYTES`. It computes the time for recovery from that size |
//!
//! # Limits
//!
//! - The driver must give messages and deadlines to the core, and send its messages, in the same call of `handle`.
//! - Servers send each other only the messages of the core, so a driver cannot forward commands.
//! - The driver must propose each command unchanged, since the checkers recognise it by its hash. To refuse a command,
//!   it replies `Reply::NoEffect`, not `Reply::Done`.
//! - Each write is atomic, and a failed write restarts the server.
//! - The simulator chooses the ids and the first voters. Learners are added by membership changes.
//! - A driver that refuses every membership change, or takes no snapshots, makes a test of 100 seeds inconclusive. Opt
//!   out of `membership` or `snapshots` then.
#![forbid(unsafe_code)]

mod changes;
mod disk;
mod log;
mod members;
mod messages;
mod node;
mod plans;
mod settings;

use std::fmt::Debug;
use std::hash::Hash;

use raft_core::Config;
use raft_core::driver::{Driver, Storage};
use sim::engine::Fingerprint;
use sim::linearizability::{Op, Value, Verdict};

pub use self::node::Node;
pub use self::plans::{check, nemesis, scenario};
pub use self::settings::Settings;
#[doc(no_inline)]
pub use {
    raft_core::driver::Request,
    sim::Choice,
    sim::linearizability::{Access, Outcome, Verb},
};

type CommandOf<A> = <<A as Application>::Driver as Driver>::Command;
type RequestOf<A> = Request<CommandOf<A>, <<A as Application>::Driver as Driver>::Query>;
type AnswerOf<A> = <<A as Application>::Driver as Driver>::Answer;
type StorageOf<A> = <<A as Application>::Driver as Driver>::Storage;

/// What the simulator must know of an application. Implement it for an empty type of your test.
pub trait Application: Sized + 'static {
    /// One server. Its storage is a value in memory, which begins as the default. A clone of it must share nothing that
    /// changes.
    type Driver: Driver<
            Command: Hash + Debug,
            Query: Clone + Debug,
            Answer: Clone + Debug,
            Storage: Clone + Default + Debug + Storage<CommandOf<Self>, Write: Clone + Debug>,
        >;

    /// The name in reports and tapes.
    const NAME: &'static str = "application";

    /// No snapshot of a run has more bytes. The sizes of chunks and the time to recover follow from it.
    const SNAPSHOT_BYTES: u64 = 1024;

    /// The next request of a client. Put `number` into each command, so that no two of a run are equal: the checkers
    /// find a command in the logs by its hash. Draw everything else from `choice`.
    fn request(number: u64, choice: &mut Choice) -> RequestOf<Self>;

    /// The whole state of the state machine, for `same_state`. `None` while it is between two entries, as in the middle
    /// of restoring a snapshot.
    fn state(driver: &Self::Driver) -> Option<impl Hash>;

    /// The last entry that the state machine contains. Implement it if that applies entries later, or is durable.
    fn applied(driver: &Self::Driver) -> raft_core::LogIndex {
        driver.raft().last_applied()
    }

    /// What `request` reads or writes in a map, for `linearizability`. Implement [`outcome`](Self::outcome) too.
    fn access(request: &RequestOf<Self>) -> Option<Access> {
        let _ = request;
        None
    }

    /// What `answer` tells the client about its [`access`](Self::access).
    fn outcome(answer: &AnswerOf<Self>) -> Option<Outcome> {
        let _ = answer;
        None
    }

    /// For a state machine that is not a map: see [`sim::Subject::model_input`].
    fn model_input(request: &RequestOf<Self>) -> Option<String> {
        let _ = request;
        None
    }

    /// See [`sim::Subject::model_output`].
    fn model_output(answer: &AnswerOf<Self>) -> Option<String> {
        let _ = answer;
        None
    }

    /// See [`sim::Subject::check_model`].
    ///
    /// # Panics
    /// The default panics if a request has a [`model_input`](Self::model_input).
    fn check_model(history: &[Op<String, String>]) -> Verdict {
        assert!(history.is_empty(), "Application::model_input needs check_model");
        Verdict::Linearizable
    }

    /// True if `command` takes effect once, however often it is sent, and always gets the same answer. Clients then
    /// retry it. Only a map or a model shows that a retry was applied twice.
    fn takes_effect_once(command: &CommandOf<Self>) -> bool {
        let _ = command;
        false
    }

    /// The configuration of the server `drawn.id`. Each run draws other features and limits. Set the fields that are
    /// fixed in your application, except the id and the first members, which are filled in afterwards.
    fn config(drawn: Config) -> Config {
        drawn
    }
}

/// What stands for a value of the application in a [`Verb`] or an [`Outcome`].
pub fn digest(value: impl Hash) -> Value {
    Value::of(&Fingerprint::of(value).to_le_bytes())
}
