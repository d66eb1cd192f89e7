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
//!                                         a node that stops is down for 49.128 ms more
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
//!   write anyway, for example because it is aborted, the run could not happen in reality, so it passes with a warning,
//!   whatever happens next.
//! - [`Program::run`] and the tasks of [`Node::spawn`] are held all together, so they never interrupt each other. Once
//!   one of them has spawned a task into a `LocalSet`, they are held only before a poll.
//! - tokio goes on polling a held task of `tokio::spawn`, without any budget. So a future that needs none can still complete,
//!   such as that of a channel of the crate `futures`. Without `hermetic`, so can `Notify` and `yield_now`.
//! - No hold begins in the first step of a node, in the step in which it learns of a disk error, while it is busy, after the faults,
//!   in long runs, or under random priorities.
//! - No task is held if the program has [`heartbeat_ns`](Program::heartbeat_ns), [`patience_ns`](Program::patience_ns),
//!   [`election_timeout_ns`](Program::election_timeout_ns) or [`silence`](Program::silence). Their checkers would blame it for being late.
//!
//! [`Options`](crate::Options) has the choices for a program that runs on one thread.
//!
//! ## Races that are not found
//!
//! - A task is preempted only at an `.await` of tokio or `sim`. So no other task runs between two uses of an atomic or
//!   a `std::sync::Mutex`, between reading a flag and `notified()`, or directly after a channel's `send`.
//! - A preempted task never loses a race against a timer that is longer than its hold. In a `Test` with a script, a
//!   hold lasts only a few milliseconds.
//! - `JoinHandle::abort` ends a started task at once, even a preempted one. Code that sleeps after `abort`, instead of
//!   awaiting the task, has a race that the simulator therefore misses.
//! - A race that needs two preemptions at once, or that involves the very first requests, can take several hundred
//!   seeds. Run a few thousand now and then.
//! - No task is preempted in an application on openraft.
//!
//! # Busy waits
//!
//! A loop that yields, but never ends, fails the run. There is one exception. If another task of the node waits for a
//! timer, a message or a write, that task might still end the loop, so the test only warns. The run then fails only if
//! the node spins from the end of the faults through the whole recovery phase. `sim/programs/src/program/busy.rs` has
//! the exact limits.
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
//! To find such runs, the simulator makes two comparisons:
//!
//! - The simulator repeats each failing seed, and each passing seed that is a multiple of 64. If the time, the node or
//!   the message type of an event differs, the seed fails.
//! - `sim::check` and the command `fuzz` also repeat the first 2,000 events of their first three seeds, and compare the
//!   `Debug` text of messages, requests and answers. A difference in that text is only a warning, because a correct
//!   program may print a `HashMap` in any order.
//!
//! Even with `hermetic`, the following can also make two runs of a seed differ:
//!
//! | What | What to do |
//! |---|---|
//! | `ahash`, `foldhash` and the default hasher of `hashbrown`, whose keys come from addresses | use the standard hasher, or one with fixed keys |
//! | `fastrand`, which uses the id of the thread; `RDRAND`, `RDTSC`, and system calls without libc (`rustix`) | seed it from `Node::random`, or pass a clock in |
//! | a `HashMap` that was made outside the run, as in the settings | use a `BTreeMap` |
//! | the contents of real files, writes to a file that was opened outside the run, the number of processors from `sysconf`, environment variables, child processes | keep them out of nodes |
//! | the system's clock and randomness in the exhaustive search, `explore` | do not use them in a program that you explore. Its behaviour must depend only on its state |
//!
//! # What a node sees with `hermetic`
//!
//! | In a node or its dependencies | With the feature |
//! |---|---|
//! | `Instant::now` | the node's clock; with tokio, in steps of 10 µs. If a fault sets the clock back, it stands still |
//! | `SystemTime::now`, `time`, `gettimeofday`, `timespec_get` | the [date of the run](crate::Scenario::with_date) plus the node's clock, with every clock fault |
//! | the order of the standard `HashMap` and `HashSet` | derived from the seed, the node, and how often the node has started |
//! | `getrandom` 0.1 to 0.4, `Uuid::new_v4`, `getentropy`, `arc4random`, `/dev/urandom` | the same |
//! | `rand::rng()` and `thread_rng()` | one generator for each run, seeded by the first node that uses it |
//! | `available_parallelism` | 4, on every machine |
//! | a read of a real file, or `Path::exists` | it works. If the run fails, its report names the paths |
//! | a write to `/dev/null`, `/dev/stdout` or `/dev/stderr` | it works. A change of any other real file fails the run |
//!
//! Time stands still while a node handles one event, such as a message. After 100,000 reads of the clock for one event,
//! each further read advances it by a microsecond. So a loop that polls the clock still ends.
//!
//! Your other code in a run, such as destructors, `invariant` and `draw_command`, also gets simulated time and random
//! numbers. Random numbers that `describe` or a checker draws do not affect the nodes. Outside runs, and on other
//! threads, everything is real.
//!
//! Each run has a new thread, so it inherits no thread-local variables from its test or from earlier runs. The stack has
//! 8 MiB, or `RUST_MIN_STACK`. A `World` that you step by hand has no such thread, so `rand::rng()` keeps the state that
//! it had on yours. Use `run_seed`, or step the `World` on a new thread.
//!
//! A `static` that is initialised on first use does no harm, unless it stores a time or a random value. The run that
//! initialises it may then differ from a later run of the same seed.
//!
//! # What a stalled task waits for
//!
//! The report of a stall says what each task waits for, and in which line of your source. To name that line, it needs
//! debug information, which cargo's test profile has by default. `debug = "line-tables-only"` is enough. Without debug
//! information, or if a task waits inside a dependency, the report shows only where the task was spawned. For a
//! `select!` or a `join!`, it shows one branch.
//!
//! # Hangs and exits
//!
//! A hang is reported on all systems, and `process::exit`, an abort or a stack overflow on Unix. `_exit` is reported only
//! with the feature `hermetic`. After a hang or an exit, a test ends with code 101. The command line ends with 3 for a
//! hang, and 4 for an exit. An abort or an overflow kills the process with a signal.
//!
//! A watchdog thread detects hangs. It allows a node 10 seconds of real time for each event, and the final check of the
//! clients' history 30 times as long. `RAFT_SIM_WATCHDOG=60` sets another limit, and 0 switches it off. Time in which the
//! process is stopped does not count. On Linux, a node that waits for a processor gets more time. On Linux and Windows,
//! the watchdog does nothing while a debugger is attached.
//!
//! # Panics in a node
//!
//! | Panic | Result |
//! |---|---|
//! | It unwinds out of a step, or ends a task | The run fails with the panic's message and location |
//! | It directly follows an injected error of `sim::fs` | No failure: the node restarts |
//! | The program catches it with `catch_unwind` | No failure. If the run later fails on a poisoned lock, the report names this panic too |
//! | A destructor panics when the simulator crashes its node, or at the end of a run | No failure: a real crash runs no destructors |
//! | A destructor panics while another panic unwinds its task or node | Rust aborts. The report has both panics, in order |
//!
//! Rust also aborts if two destructors of one task or `Subject` panic at a simulated crash. To avoid that, let your `Drop`
//! do nothing while `std::thread::panicking()` is true.
//!
//! # Limits
//!
//! - A loop that neither awaits nor asks the node for anything never ends, as in any async program.
//! - An [exhaustive search](crate::engine::explore) tries all orders of events, but only one order of the tasks that an
//!   event makes ready.

#[cfg(all(feature = "io", feature = "tokio"))]
pub mod map;

#[doc(inline)]
pub use sim_programs::program::*;
