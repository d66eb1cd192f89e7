//! What each task waits for, as far as the simulator knows. Only recorded runs keep this, for the report of a stall.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::Display;

use super::Executor;
use super::origin::{self, Origin};
use crate::base::sort_by_key;

pub(super) const TIMER: &str = "a timer";
pub(super) const DISK: &str = "the disk";
const INSIDE: &str = "something inside the node, such as a channel or another task";

thread_local! {
    static IS_ON: Cell<bool> = const { Cell::new(false) };
    /// What the task that is being polled has found pending.
    static PENDING: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// The waits of the tasks of one node, by the ids of the tasks.
#[derive(Default)]
pub(super) struct Waits(RefCell<BTreeMap<String, (Origin, String)>>);

/// Called before the tasks of a node run.
#[inline]
pub(super) fn begin_step(is_recorded: bool) {
    IS_ON.set(is_recorded);
}

#[inline]
pub(super) fn is_on() -> bool {
    IS_ON.get()
}

/// Called when something is pending. `what` follows the words "waits for".
#[inline]
pub(super) fn note(what: &dyn Fn() -> String) {
    if is_on() {
        PENDING.with_borrow_mut(|pending| pending.push(what()));
    }
}

/// Called after each poll of a task.
#[inline]
pub(super) fn end_poll(task: &dyn Display, origin: Origin, has_ended: bool) {
    if is_on() {
        Executor::current().waits().keep(task.to_string(), origin, has_ended);
    }
}

impl Waits {
    fn keep(&self, task: String, origin: Origin, has_ended: bool) {
        let mut pending = PENDING.take();
        sort_by_key(&mut pending, Clone::clone);
        pending.dedup();
        let what = if pending.is_empty() { INSIDE.to_owned() } else { pending.join(", or ") };
        let mut waits = self.0.borrow_mut();
        if has_ended {
            waits.remove(&task)
        } else {
            waits.insert(task, (origin, what))
        };
    }

    /// One line for the tasks that were spawned at one place and wait for the same.
    pub(super) fn describe(&self) -> Vec<String> {
        let mut waits: Vec<(Origin, String)> = self.0.borrow().values().cloned().collect();
        sort_by_key(&mut waits, |(_, what)| what.clone());
        let lines_of = |same: &[(Origin, String)]| {
            let origins: Vec<Origin> = same.iter().map(|(origin, _)| *origin).collect();
            origin::describe(&origins).into_iter().map(|tasks| format!("{tasks}: {}", same[0].1)).collect::<Vec<_>>()
        };
        waits.chunk_by(|one, other| one.1 == other.1).flat_map(lines_of).collect()
    }
}
