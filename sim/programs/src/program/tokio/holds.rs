//! Preempts ("holds") tasks, so that others overtake them as on a runtime with several workers.
//!
//! tokio gives each poll of a task a budget of operations. Once that is spent, its locks, channels and timers return `Pending`,
//! and tokio polls the task again later. So a task is stopped by leaving it a small budget, and kept waiting by leaving it none.
//! Nothing else changes: a held task keeps its place in the queue of a lock, for example.
//!
//! tokio looks at the budget only after it has taken a lock, and some of its futures have no budget. With the feature `hermetic`, a
//! task without a budget is therefore also [frozen](freeze_tokio): when it is about to take a lock, and while it is held.
//!
//! The tasks of the node's own executor need not be `Send`. Like those of a `LocalSet`, they are held all together.
//!
//! A task can also be held [after a write](super::writes), and [before it starts](super::workers).

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::task::{Context, Poll, Waker, ready};

use sim_freeze::freeze_tokio;
use tokio::task::{Id, coop};

use super::workers;
use super::writes::{self, Write};
use crate::program::busy;
use crate::program::origin::{self, Origin};
use sim_engine::base::{NodeId, in_ms};
use sim_engine::model::plan::HoldPoint;
use sim_engine::simulator::context::{RemarkKind, RunContext, TaskHold};

/// Held tasks stay in tokio's queue. It polls 61 tasks in a round, and that must leave room for those that are not held.
const MAX_HELD: usize = 32;
/// Bounds the loop in `leave_budget`. It is above tokio's budget of 128 operations per poll.
const MAX_OPERATIONS: usize = 256;

/// A task, or a group of tasks, that is held as a whole.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Task(Id),
    /// All tasks that were not started through tokio.
    OwnTasks,
    /// All tasks of the [worker](workers) with this number.
    Worker(usize),
    /// All tasks of a program that runs on one thread.
    All,
}

/// A hold in progress. The times are in ns on the node's clock.
struct Held {
    unit: Unit,
    since_ns: u64,
    until_ns: u64,
}

/// The holds of one node.
#[derive(Default)]
pub(super) struct Holds {
    held: Vec<Held>,
    /// The units that were released in this step. Their next poll is not stopped, so that they make progress.
    released: Vec<Unit>,
    /// The units that were stopped just after a socket write, each with the write whose result it still awaits.
    writes: Vec<(Unit, Write)>,
    /// The node, if tasks may be stopped in this step.
    node: Option<NodeId>,
    now_ns: u64,
    /// The polls in this step so far, without those of held tasks.
    polls: u32,
    /// True once the node has spawned a task into a `LocalSet`. Only its own tasks can run one.
    pub(super) has_local_set: bool,
}

/// How a poll is made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Polled {
    Freely,
    /// With a small budget. If the task spends that, it is held for this time in ns.
    UntilStop(u64),
    /// Without any budget.
    WhileHeld,
    /// Not at all: a hold has begun before it.
    Skipped,
}

// tokio's callbacks cannot reach the node's `Runtime`, so a `Loan` moves its holds into these variables for one step.
// All nodes share the thread, so the `Loan` resets the variables when it is dropped.
thread_local! {
    /// The holds of the node that is taking a step. Empty while `IS_ACTIVE` is false.
    static LENT: RefCell<Holds> = RefCell::default();
    /// True while `LENT` has the holds of a node. Most steps involve no hold, and the hooks then return early.
    static IS_ACTIVE: Cell<bool> = const { Cell::new(false) };
    /// How the current poll is made. `Freely` between polls.
    static POLLED: Cell<Polled> = const { Cell::new(Polled::Freely) };
    /// The hold that may stop the current poll. For writes and spawns, its `after` counts down.
    static PLANNED: Cell<Option<TaskHold>> = const { Cell::new(None) };
    /// Dropping this gives the current poll its whole budget back.
    static REFILL: Cell<Option<coop::RestoreOnPending>> = const { Cell::new(None) };
}

impl Holds {
    /// Called before a step at `now_ns`. If `node` is `None`, all tasks are released, and none is stopped. A timer
    /// that is due releases all workers, since it may be one of theirs.
    pub(super) fn begin_step(&mut self, node: Option<NodeId>, now_ns: u64, is_timer_due: bool) {
        let Self { held, released, .. } = self;
        released.clear();
        held.retain(|held| {
            // A clock that is set back must not make a hold longer.
            let goes_on = node.is_some()
                && (held.since_ns..held.until_ns).contains(&now_ns)
                && !(is_timer_due && matches!(held.unit, Unit::Worker(_)));
            released.extend((!goes_on).then_some(held.unit));
            goes_on
        });
        // A hold would make a busy node look idle, and so hide its busy loop.
        self.node = node.filter(|node| next_hold(*node).is_some() && !busy::is_busy());
        (self.now_ns, self.polls) = (now_ns, 0);
    }

    /// For a program on one thread. Returns true if no task may run in this step.
    pub(super) fn hold_all(&mut self) -> bool {
        if let Some(node) = self.node.take()
            && self.held.is_empty()
            && self.released.is_empty()
            && let Some(hold) = next_hold(node)
        {
            self.hold(node, Unit::All, hold.each_ns, &|| "all tasks".to_owned());
        }
        self.is_held(Unit::All)
    }

    /// Calls `run` with these holds in the thread-local `LENT`, where the hooks around each poll find them.
    pub(super) fn lend(&mut self, run: impl FnOnce()) {
        let is_active =
            self.node.is_some() || !self.held.is_empty() || !self.released.is_empty() || !self.writes.is_empty();
        let _loan = is_active.then(|| Loan::of(self));
        run();
    }

    /// When the next task is released, in ns on the node's clock.
    pub(super) fn deadline_ns(&self) -> Option<u64> {
        self.held.iter().map(|held| held.until_ns).min()
    }

    /// True if a task that is spawned in this step may start late.
    pub(super) fn may_hold_spawn(&self) -> bool {
        self.node.and_then(next_hold).is_some_and(|hold| hold.at == HoldPoint::Spawn)
    }

    pub(super) fn is_held(&self, unit: Unit) -> bool {
        self.held.iter().any(|held| held.unit == unit)
    }

    /// Starts a hold of `unit` for `for_ns`, counts it against the node's fault, and notes it in the timeline as
    /// `name`.
    fn hold(&mut self, node: NodeId, unit: Unit, for_ns: u64, name: &dyn Fn() -> String) {
        self.held.push(Held { unit, since_ns: self.now_ns, until_ns: self.now_ns.saturating_add(for_ns.max(1)) });
        RunContext::change_process(node, |faults| faults.hold.iter_mut().for_each(|hold| hold.times -= 1));
        RunContext::remark(RemarkKind::Fault, &|| format!("HELD for {}: {}", in_ms(for_ns), name()));
    }

    /// Decides how the next poll of `unit` is made, and reduces its tokio budget to match.
    fn begin_poll(&mut self, unit: Unit, origin: Origin) -> Polled {
        let write = self.writes.iter().position(|(stopped, _)| *stopped == unit);
        if let Some(place) = write {
            writes::resume(self.writes.swap_remove(place).1, self.is_held(unit));
        }
        if self.is_held(unit) {
            // Without a budget, `select!` would not get to the write.
            if write.is_none() {
                leave_budget(0);
            }
            freeze_tokio(true);
            return Polled::WhileHeld;
        }
        // Bit k of `hold.polls` says whether the k-th poll of this step may be stopped. Polls after the 64th never are.
        let bit = 1_u64.checked_shl(self.polls).unwrap_or(0);
        self.polls += 1;
        if let Some(place) = self.released.iter().position(|released| *released == unit) {
            self.released.swap_remove(place);
            return Polled::Freely;
        }
        let hold = self.node.and_then(next_hold).filter(|hold| hold.polls & bit != 0 && self.held.len() < MAX_HELD);
        let Some((node, hold)) = self.node.zip(hold).filter(|_| write.is_none()) else { return Polled::Freely };
        // If the future that runs a `LocalSet` were stopped, the tasks of the set would overtake it.
        if unit == Unit::OwnTasks && self.has_local_set {
            self.hold(node, unit, hold.each_ns, &|| origin::describe(&[origin]).concat());
            return Polled::Skipped;
        }
        PLANNED.set(Some(hold));
        if hold.at == HoldPoint::Spawn {
            workers::begin_poll();
        }
        if matches!(hold.at, HoldPoint::Write | HoldPoint::Spawn) {
            return Polled::Freely;
        }
        leave_budget(hold.after);
        Polled::UntilStop(hold.each_ns)
    }

    /// Called after a poll that left `write` pending. Holds the unit, and stores the write for its next poll.
    fn keep_write(&mut self, unit: Unit, origin: Origin, write: Write) {
        if !self.is_held(unit) {
            let Some(node) = self.node else { return writes::abandon() };
            self.hold(node, unit, write.held_ns, &|| origin::describe(&[origin]).concat() + ", just after its write");
        }
        self.writes.push((unit, write));
    }
}

/// The fault that may hold tasks of `node`. `None` if there is none, or if it has used up its number of holds.
fn next_hold(node: NodeId) -> Option<TaskHold> {
    RunContext::process(node).hold.filter(|hold| hold.times > 0)
}

/// A guard that keeps a node's holds in `LENT`. Dropping it moves them back, also after a panic.
struct Loan<'a>(&'a mut Holds);

impl<'a> Loan<'a> {
    fn of(holds: &'a mut Holds) -> Self {
        LENT.set(std::mem::take(holds));
        IS_ACTIVE.set(true);
        Self(holds)
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        *self.0 = LENT.take();
        IS_ACTIVE.set(false);
        // A panic may have skipped `end_poll`. Clear the state of that poll, so that the next node on this thread does
        // not inherit a planned hold, a pending write or a frozen tokio.
        POLLED.set(Polled::Freely);
        PLANNED.set(None);
        writes::end_poll(true);
        thaw();
    }
}

/// Releases all tasks, and stops no further one in this step.
#[cfg_attr(not(feature = "io"), allow(dead_code))]
pub(in crate::program) fn release_all() {
    if IS_ACTIVE.get() {
        LENT.with_borrow_mut(|holds| {
            holds.node = None;
            holds.released.extend(holds.held.drain(..).map(|held| held.unit));
        });
    }
}

/// True if tasks are held, or were released and have not run yet.
#[inline]
pub(super) fn has_waiting() -> bool {
    IS_ACTIVE.get() && LENT.with_borrow(|holds| !holds.held.is_empty() || !holds.released.is_empty())
}

/// True if the tasks that were not started through tokio must wait.
#[inline]
pub(in crate::program) fn are_own_tasks_held() -> bool {
    is_held(Unit::OwnTasks)
}

#[inline]
pub(super) fn is_held(unit: Unit) -> bool {
    IS_ACTIVE.get() && LENT.with_borrow(|holds| holds.is_held(unit))
}

/// True if no task is held, so that each task in a queue of tokio can run.
pub(super) fn are_all_released() -> bool {
    LENT.with_borrow(|holds| holds.held.is_empty())
}

/// True if a hold of `unit` may begin now.
pub(super) fn may_hold(unit: Unit) -> bool {
    LENT.with_borrow(|holds| holds.node.is_some() && !holds.is_held(unit) && !holds.released.contains(&unit))
}

/// Holds a worker, because of the new task that it has got.
pub(super) fn hold_worker(worker: usize, for_ns: u64, origin: Origin) {
    let name = || origin::describe(&[origin]).concat() + ", before it starts";
    LENT.with_borrow_mut(|holds| holds.node.inspect(|node| holds.hold(*node, Unit::Worker(worker), for_ns, &name)));
}

/// Counts down the planned hold at a write or a spawn of the current poll. If the hold is due at this one, returns its
/// length in ns.
#[inline]
pub(super) fn pass(point: HoldPoint) -> Option<u64> {
    let hold = PLANNED.get().filter(|hold| hold.at == point)?;
    PLANNED.set(hold.after.checked_sub(1).map(|after| TaskHold { after, ..hold }));
    (hold.after == 0).then_some(hold.each_ns)
}

/// True inside `tokio::task::unconstrained`.
pub(super) fn is_unconstrained() -> bool {
    leave_budget(0);
    let _refill = REFILL.take();
    coop::has_budget_remaining()
}

/// Called before each poll, when tokio has already set the poll's budget. Returns how the poll is to be made.
#[inline]
pub(super) fn begin_poll(unit: Unit, origin: Origin) -> Polled {
    if IS_ACTIVE.get() {
        POLLED.set(LENT.with_borrow_mut(|holds| holds.begin_poll(unit, origin)));
    }
    POLLED.get()
}

/// Called when a task begins to wait for a lock, a semaphore, a channel or a timer of tokio.
#[inline]
pub(super) fn begin_operation() {
    if PLANNED.get().is_some_and(|hold| hold.at == HoldPoint::Operation) && !coop::has_budget_remaining() {
        freeze_tokio(true);
    }
}

/// Called when a task is spawned into a `LocalSet`. The current poll is not stopped any more.
pub(super) fn note_local_set() {
    if IS_ACTIVE.get() {
        LENT.with_borrow_mut(|holds| holds.has_local_set = true);
        drop(REFILL.take());
        PLANNED.set(PLANNED.get().filter(|hold| hold.at != HoldPoint::Write));
        freeze_tokio(false);
    }
}

/// Called after each poll, while its remaining budget is still set. Starts a hold if the task has spent a reduced
/// budget. `has_ended` is true if the task has completed. Returns how the poll was made.
#[inline]
pub(super) fn end_poll(unit: Unit, origin: Origin, has_ended: bool) -> Polled {
    if !IS_ACTIVE.get() {
        return Polled::Freely;
    }
    PLANNED.set(None);
    workers::end_poll();
    if let Some(write) = writes::end_poll(has_ended) {
        LENT.with_borrow_mut(|holds| holds.keep_write(unit, origin, write));
    }
    let polled = POLLED.replace(Polled::Freely);
    if polled != Polled::Freely {
        thaw();
    }
    if let Polled::UntilStop(for_ns) = polled
        && !has_ended
        && !coop::has_budget_remaining()
    {
        LENT.with_borrow_mut(|holds| {
            holds.node.inspect(|node| holds.hold(*node, unit, for_ns, &|| origin::describe(&[origin]).concat()));
        });
    }
    polled
}

/// Polls a socket, a file, a timer or an inbox of the simulator. A task can be stopped there as at those of tokio.
#[inline]
pub(in crate::program) fn operation<T>(context: &Context<'_>, poll: impl FnOnce() -> Poll<T>) -> Poll<T> {
    ready!(writes::poll_turn(context));
    let budget = match POLLED.get() {
        Polled::Freely => None,
        _ => Some(ready!(coop::poll_proceed(&mut Context::from_waker(context.waker())))),
    };
    let value = ready!(poll());
    budget.inspect(coop::RestoreOnPending::made_progress);
    Poll::Ready(value)
}

/// Calls `work` so that no hold can stop it. It is for blocking work, which in production has its own thread and no
/// tokio budget.
pub(in crate::program) fn without_stops(work: &mut dyn FnMut()) {
    let (polled, planned) = (POLLED.replace(Polled::Freely), PLANNED.take());
    if polled == Polled::Freely {
        // A hold at a write or a spawn is planned in such a poll too.
        work();
    } else {
        freeze_tokio(false);
        let _ = pin!(coop::unconstrained(async { work() })).poll(&mut Context::from_waker(Waker::noop()));
    }
    POLLED.set(polled);
    PLANNED.set(planned);
}

/// Spends the tokio budget of the current poll until only `operations` operations are left. Dropping the guard in
/// `REFILL` undoes this.
fn leave_budget(operations: u8) {
    let mut spent = Vec::new();
    while coop::has_budget_remaining()
        && spent.len() < MAX_OPERATIONS
        && let Poll::Ready(unit) = coop::poll_proceed(&mut Context::from_waker(Waker::noop()))
    {
        spent.push(unit);
    }
    // Each of these that is dropped restores the budget that was there before it.
    (0..operations).for_each(|_| drop(spent.pop()));
    spent.iter().skip(1).for_each(coop::RestoreOnPending::made_progress);
    REFILL.set(spent.into_iter().next());
}

/// Ends the restrictions of a poll: unfreezes tokio, and discards `REFILL` without restoring the budget.
fn thaw() {
    REFILL.take().inspect(coop::RestoreOnPending::made_progress);
    freeze_tokio(false);
}
