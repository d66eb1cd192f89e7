//! What each task waits for, as far as the simulator knows. Only recorded runs keep this, for the report of a stall.

use std::cell::{Cell, RefCell};
use std::fmt::Display;

use litemap::LiteMap;

use super::Executor;
use super::frames::Frames;
use super::origin::{self, Origin};
use sim_engine::base::panics::on_any_machine;
use sim_engine::base::{NodeId, sort_by_key};
use sim_engine::simulator::context::RunContext;

pub(super) const TIMER: &str = "a timer";
pub(super) const DISK: &str = "the disk";
const INSIDE: &str = "something inside the node, such as a channel or another task";

thread_local! {
    static IS_ON: Cell<bool> = const { Cell::new(false) };
    /// What the task that is being polled has found pending.
    static PENDING: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    /// `None` unless the current poll is [traced](sim_engine::simulator::context::Stall::traced_polls).
    static FRAMES: RefCell<Option<Frames>> = const { RefCell::new(None) };
}

/// The waits of the tasks of one node.
#[derive(Default)]
pub(super) struct Waits {
    by_task: RefCell<LiteMap<String, Wait>>,
    /// The call that has added this host to its `Test`.
    pub(super) added_at: Cell<Origin>,
}

/// What the last poll of a task has left.
struct Wait {
    origin: Origin,
    what: String,
    poll: u64,
    frames: Option<Frames>,
}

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
        note_place();
    }
}

/// Called when a future is about to return `Pending`, even if nobody knows for what.
pub(super) fn note_place() {
    FRAMES.with_borrow_mut(|frames| frames.iter_mut().for_each(Frames::capture));
}

/// True in the last poll of a stalled task, if the run is made to find out where that waits.
#[inline]
#[cfg(all(feature = "tokio", tokio_unstable))]
pub(super) fn is_traced() -> bool {
    is_on() && FRAMES.with_borrow(Option::is_some)
}

/// Called before each poll of a task.
#[inline]
pub(super) fn begin_poll() {
    if is_on() {
        let is_traced = RunContext::with(|RunContext { stall, .. }| {
            stall.polls += 1;
            stall.traced_polls.contains(&stall.polls)
        });
        FRAMES.set(is_traced.then(Frames::new));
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
        let wait = Wait { origin, what, poll: RunContext::with(|context| context.stall.polls), frames: FRAMES.take() };
        let mut waits = self.by_task.borrow_mut();
        if has_ended {
            waits.remove(&task)
        } else {
            waits.insert(task, wait)
        };
    }

    /// Adds the waits to the notes of the run: one line for the tasks that were spawned at one place and wait alike.
    pub(super) fn report(&self, node: NodeId) {
        let by_task = self.by_task.borrow();
        let mut waits: Vec<(Origin, String)> =
            by_task.values().map(|wait| (wait.origin, self.describe(wait))).collect();
        sort_by_key(&mut waits, |(_, what)| what.clone());
        RunContext::with(|RunContext { stall, .. }| {
            stall.last_polls.extend(by_task.values().map(|wait| wait.poll));
            for same in waits.chunk_by(|one, other| one.1 == other.1) {
                let origins: Vec<Origin> = same.iter().map(|(origin, _)| *origin).collect();
                stall
                    .waits
                    .extend(origin::describe(&origins).iter().map(|tasks| format!("{node}, {tasks}: {}", same[0].1)));
            }
        });
    }

    fn describe(&self, Wait { origin, what, frames, .. }: &Wait) -> String {
        match (frames.as_ref().and_then(Frames::describe), self.added_at.get().filter(|_| origin.is_none())) {
            (Some(lines), _) => format!("{what}, at {lines}"),
            (None, Some(at)) => format!("{what}, in the closure at {}:{}", on_any_machine(at.file()), at.line()),
            (None, None) => what.clone(),
        }
    }
}
