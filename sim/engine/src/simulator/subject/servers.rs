//! What the machines of `sim-exec` tell a campaign, and each other.

use std::cell::RefCell;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::base::NodeId;
use crate::histories::linearizability::Value;
pub use crate::model::plan::ClientModel;
use crate::model::plan::Milestone;
use crate::simulator::context::{Named, RemarkKind, RunContext};

// The parts of a campaign's time, as `--json` and checkpoints name them.
pub const SET_UP: &str = "set_up";
pub const FIRST_BOOT: &str = "first_boot";
pub const RESTARTS: &str = "restarts";
pub const IDLE: &str = "idle";
pub const LOAD: &str = "load";
pub const FINAL_RECOVERY: &str = "final_recovery";
/// The time of client programs and commands. It is also counted in one of the parts above.
pub const OTHER_PROGRAMS: &str = "clients_and_commands";

thread_local! {
    /// Microseconds of real time, by part. They are kept outside the run, so that real time cannot leak into the run's
    /// report.
    pub static SPENT: RefCell<Named> = RefCell::default();
    /// The system calls that have failed because they are not simulated.
    pub static MISSING_CALLS: RefCell<Named> = RefCell::default();
}

/// Notes that this thread has spent real `time` on `part`.
pub fn spend(part: &str, time: Duration) {
    SPENT.with_borrow_mut(|spent| spent.add(part, time.as_micros() as u64));
}

/// Notes that a program has got `ENOSYS` for the system call `name`.
pub fn note_missing_call(name: &str) {
    MISSING_CALLS.with_borrow_mut(|calls| calls.add(name, 1));
}

/// Records that a server has returned a `value` that no client can have written. Reports show it as `text`.
pub fn note_foreign_value(value: Value, text: String) {
    RunContext::with(|context| context.foreign_values.push((value, text)));
}

/// Records the coverage goal `name`, and whether it is met now. A campaign expects some run to meet it. Unlike
/// [`sometimes_named`](super::sometimes_named), this counts at most once in a run.
pub fn note_goal(is_met: bool, name: &str) {
    let was_met = RunContext::with(|context| context.assertions.goals.0.iter().any(|it| it.0 == name && it.1 > 0));
    RunContext::with(|context| context.assertions.goals.add(name, (is_met && !was_met).into()));
}

/// Counts a stack trace that a server has printed. The summary of a campaign has a row for each `message`.
pub fn count_trace(message: &str) {
    RunContext::with(|context| context.assertions.traces.add_cause(message, 1));
}

/// Counts a request that a machine has refused because all copies of the client program were busy.
pub fn count_refused_request() {
    RunContext::with(|context| context.refused_requests += 1);
}

/// The clients that the plan of the current run has.
pub fn client_model() -> ClientModel {
    RunContext::with(|context| context.client_model)
}

/// Records, for reports, the `server` to which a client machine sends the request that it has just received.
pub fn note_asked(server: NodeId) {
    RunContext::remark(RemarkKind::AskedServer(server), &String::new);
}

/// Returns `, in {site}`, the suffix for the first line of a crash message. `site` is a function or a file. Also
/// registers the site, so that the digits in its name stay in the signature, where other numbers become `#`.
#[must_use]
pub fn in_crash_site(site: &str) -> String {
    let words = format!(", in {site}");
    RunContext::with(|context| {
        context.crash_sites.retain(|known| *known != words);
        context.crash_sites.push(words.clone());
    });
    words
}

/// Adds `count` to the system calls of the current run. They count towards budgets of work, such as the shrinker's.
pub fn note_system_calls(count: u64) {
    RunContext::with(|context| context.system_calls += count);
}

/// Tells shrinking that a power failure has lost a write whose sync had failed. The shrinker then looks for a single
/// failed sync and a single power failure that give the same result.
pub fn note_lost_failed_sync() {
    RunContext::with(|context| context.has_lost_failed_sync = true);
}

/// Calls `action` with the one value of type `T` that all machines of the current run share. The first call in a run
/// creates it with `T::default()`.
pub fn with_shared<T: Default + Send + 'static, R>(action: impl FnOnce(&mut T) -> R) -> R {
    let shared = RunContext::with(|context| {
        let known = context.values.iter().position(|(_, value)| value.0.is::<Mutex<T>>());
        if known.is_none() {
            context.values.push((0, Arc::new(AssertUnwindSafe(Box::new(Mutex::<T>::default())))));
        }
        Arc::clone(&context.values[known.unwrap_or(context.values.len() - 1)].1)
    });
    let value: &Mutex<T> = shared.0.downcast_ref().expect("it was found by its type");
    action(&mut value.lock().unwrap_or_else(PoisonError::into_inner))
}

/// If the plan waits for a milestone, calls `is_reached` with a number that identifies the wait, and with the
/// milestone. If it returns true, the wait ends.
pub fn check_milestone(is_reached: impl FnOnce(usize, Milestone) -> bool) {
    if RunContext::with(|context| context.milestone).is_some_and(|(wait, milestone)| is_reached(wait, milestone)) {
        RunContext::with(|context| context.milestone = None);
    }
}
