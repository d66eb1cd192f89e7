//! The feature `hermetic`: which simulated machine the code of a subject sees, outside the steps of nodes.
//!
//! The functions here do nothing without the feature. `world/nodes/machines.rs` has the machines of the nodes.

use std::{panic, thread};

use sim_system::{Machine, Refused};

use super::caller::Caller;
use super::pulse::Scope;
use super::shortage::start_needed_thread;

/// True if the clock and the entropy of the standard library belong to the run: the feature `hermetic` is on, and the
/// platform supports it.
pub const IS_HERMETIC: bool = sim_system::IS_HERMETIC;

/// The stack of a run's thread is as large as that of a main thread, unless `RUST_MIN_STACK` asks for more.
const STACK_BYTES: usize = 8 << 20;

/// The streams of entropy of a run.
#[derive(Clone, Copy)]
pub(crate) enum Stream {
    /// For each start of each node.
    Node,
    /// For each command that a client draws.
    Command,
    /// For the rest of an event, such as the functions of a disk. It begins anew with each event.
    Simulator,
    /// For each [`Aside`].
    #[cfg(feature = "hermetic")]
    Aside,
}

/// The machine for the time between the steps of nodes. Its clocks show `now_ns`, the time of the simulator.
pub(crate) fn machine_of_simulator(seed: u64, now_ns: u64) -> Machine {
    Machine::new(seed, [Stream::Simulator as u64, 0, 0], now_ns)
}

/// Called once the thread has a machine of the simulator. `date_s` is that of the plan.
#[inline(always)]
pub(crate) fn show_date(date_s: Option<u64>) {
    if IS_HERMETIC && date_s.is_some() {
        Machine::with_current(|machine| *machine = machine.with_date(date_s));
    }
}

/// Advances the machine's clocks to `now_ns`. Called in a step whose node is given a time slightly later than that of
/// its clock.
#[inline(always)]
pub(crate) fn advance_to(now_ns: u64) {
    if IS_HERMETIC {
        Machine::with_current(|machine| machine.set_clocks(now_ns));
    }
}

/// Called before the tasks of a program run. `Instant` then agrees with their timers, which round the time to `now_ns`.
#[inline(always)]
pub fn show_time(now_ns: u64) {
    if IS_HERMETIC {
        Machine::with_current(|machine| machine.shift_clocks_to(now_ns));
    }
}

/// Called before the tasks of a node run. Makes `SystemTime` lag by as much as scripts have set the wall clock back.
#[inline(always)]
pub fn show_wall_lag(lag_ns: impl FnOnce() -> u64) {
    if IS_HERMETIC {
        let lag_ns = lag_ns();
        Machine::with_current(|machine| machine.set_wall_lag(lag_ns));
    }
}

thread_local! {
    /// Set by a node if the preemption of a task has made it do something that no real program can. The simulator reads
    /// and clears the flag after the step, even if the step panics, and then reports no failure of this run.
    pub static IS_UNREAL: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
    /// Set by a node that has looked for one of its simulated files on the real disk, where it does not exist.
    pub static MISSED_FILE: std::cell::Cell<Option<String>> = const { std::cell::Cell::new(None) };
}

/// While this exists, entropy and keys of hash maps come from a stream that is thrown away afterwards.
///
/// It is for code that runs in some runs of a seed and not in others: descriptions, checkers, and work that is done once
/// in a process. Such code must not change what nodes draw later.
#[must_use = "it has no effect once it is dropped"]
pub struct Aside(#[cfg(feature = "hermetic")] Option<Machine>);

impl Aside {
    #[cfg_attr(not(feature = "hermetic"), inline(always))]
    pub fn new() -> Self {
        Self(
            #[cfg(feature = "hermetic")]
            Machine::current().and_then(|machine| Machine::install(Some(machine.beside([Stream::Aside as u64, 0, 0])))),
        )
    }
}

#[cfg(feature = "hermetic")]
impl Drop for Aside {
    fn drop(&mut self) {
        if self.0.is_some() {
            Machine::install(self.0);
        }
    }
}

/// Calls `run` on a new thread, so that it finds no thread-local variables of earlier runs, such as the generator of
/// `rand::rng`. Without the feature, it calls `run` on this thread.
pub fn on_new_thread(seed: u64, run: &mut (dyn FnMut() + Send)) {
    if !IS_HERMETIC {
        return run();
    }
    let (_outside, caller) = (Scope::outside(), Caller::current());
    let wanted = std::env::var_os("RUST_MIN_STACK").and_then(|bytes| bytes.to_str()?.parse().ok());
    let name = thread::current().name().unwrap_or("run").to_owned();
    let builder = || thread::Builder::new().stack_size(STACK_BYTES.max(wanted.unwrap_or(0))).name(name.clone());
    let ended = start_needed_thread("", &mut || {
        let run = || {
            let _called = caller.enter();
            Machine::new(seed, [Stream::Simulator as u64, 1, 0], 0).seed_new_thread();
            run();
        };
        thread::scope(|threads| builder().spawn_scoped(threads, run).map(thread::ScopedJoinHandle::join))
    });
    ended.unwrap_or_else(|payload| panic::resume_unwind(payload));
}

/// Describes a refused call and what to use instead. The caller puts the name of the node before the text.
pub(crate) fn describe(refused: Refused) -> &'static str {
    match refused {
        Refused::Thread => {
            "starts a real thread, as `thread::spawn`, `spawn_blocking` or `tokio::fs` do. The simulator cannot \
             control it: use `Node::spawn`, `tokio::spawn` or `sim::fs::spawn_blocking`, and `sim::fs` or `Node::write` for files"
        }
        Refused::Socket => {
            "opens a real socket, or looks up a host. The simulator cannot control that: use `node.send` and \
             `node.recv` of its `Node`, `sim::net`, or `Outputs::send`"
        }
        Refused::File => {
            "changes a real file, as `std::fs` does. No crash would undo that: use `sim::fs::blocking` for `std::fs`, or \
             `Node::write` or `Outputs::write`"
        }
        Refused::Sleep => {
            "blocks its thread, as `thread::sleep` or `recv_timeout` do. No other task runs meanwhile: use \
             `Node::sleep`, `tokio::time::sleep` or `Subject::deadline_ns`"
        }
    }
}

/// Like [`describe`], for a [`MISSED_FILE`].
pub(crate) fn describe_missed(path: &str) -> String {
    format!(
        "looks for {path:?} on the real disk, as `Path::exists` and `std::fs` do, and misses its own file there: use \
         `sim::fs::try_exists` or `sim::fs::blocking`"
    )
}
