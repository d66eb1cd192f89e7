//! What the machines of `sim-exec` tell a campaign, and each other.

use std::cell::RefCell;
use std::time::Duration;

use crate::context::{Named, RunContext};

// The parts of a campaign's time, as `--json` and checkpoints name them.
pub(crate) const SET_UP: &str = "set_up";
pub const FIRST_BOOT: &str = "first_boot";
pub const RESTARTS: &str = "restarts";
pub const IDLE: &str = "idle";
pub const LOAD: &str = "load";
pub const FINAL_RECOVERY: &str = "final_recovery";
/// This time is also in one of the parts above.
pub const OTHER_PROGRAMS: &str = "clients_and_commands";

/// The assertion for a goal has this name, followed by that of the goal and a quotation mark.
pub(crate) const GOAL: &str = "the goal \"";

thread_local! {
    /// Microseconds of real time, by part. They are kept outside the run, so that they can reach no report of it.
    pub(crate) static SPENT: RefCell<Named> = RefCell::default();
}

/// Notes that this thread has spent real `time` on `part`.
pub fn spend(part: &str, time: Duration) {
    SPENT.with_borrow_mut(|spent| spent.add(part, time.as_micros() as u64));
}

/// Like [`sometimes_named`](super::sometimes_named), but it counts at most once in a run.
pub fn note_goal(is_met: bool, name: &str) {
    let name = format!("{GOAL}{name}\"");
    let was_met = RunContext::with(|context| context.assertions.named.0.iter().any(|it| it.0 == name && it.1 > 0));
    super::sometimes_named(is_met && !was_met, &name);
}

/// Counts a request to the servers.
pub fn add_demand() {
    RunContext::with(|context| context.demand += 1);
}

/// The requests that all machines of this run have [counted](add_demand).
#[must_use]
pub fn demand() -> u64 {
    RunContext::with(|context| context.demand)
}
