//! Further runtimes of a node, on which new tasks start late.
//!
//! tokio polls the tasks of a runtime in the order in which they became ready, and no hook can skip one. But
//! `tokio::spawn` uses the runtime that is current, and tells the [watcher](super::watcher) just before it looks. So a
//! late task is diverted to another runtime, a *worker*, which is then held as a whole. The task stays there.
//!
//! No hook follows a spawn, so the worker stays current until the next spawn or the end of the poll. Timers may thus
//! belong to any worker, and all clocks must agree. They start from `Instant::now`, so this needs `hermetic`.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::pin::{Pin, pin};
use std::task::{Context, Waker};
use std::time::Duration;

use tokio::runtime::{Handle, LocalRuntime};

use super::holds::{self, Unit};
use crate::program::origin::Origin;
use sim_engine::base::ignore_panic;
use sim_engine::model::plan::HoldPoint;

/// So many tasks of a node can be late at once.
pub(super) const WORKERS: usize = 2;

pub(super) struct Worker {
    pub(super) runtime: LocalRuntime,
    /// The time in ns that has passed on its clock.
    passed_ns: Cell<u64>,
    /// True if its clock has reached another millisecond since it has last fired its timers.
    is_behind: Cell<bool>,
}

/// The state of a poll in which a task may be diverted.
struct Diversion {
    /// The [`nesting`] as long as the program has not entered a runtime itself.
    nesting: Option<String>,
    /// Keeps a worker current. It is a future, because the guard borrows its handle.
    entered: Option<Pin<Box<dyn Future<Output = ()>>>>,
}

thread_local! {
    /// The workers of the running node that may get a task, with their numbers.
    static OFFERED: RefCell<Vec<(usize, Handle)>> = const { RefCell::new(Vec::new()) };
    static DIVERSION: Cell<Option<Diversion>> = const { Cell::new(None) };
    /// The worker that is held if it gets a task in this poll, and for how many ns.
    static CHOSEN: Cell<Option<(usize, u64)>> = const { Cell::new(None) };
}

impl Worker {
    pub(super) fn new(runtime: LocalRuntime) -> Self {
        Self { runtime, passed_ns: Cell::new(0), is_behind: Cell::new(false) }
    }

    /// Moves its clock, and runs no task.
    pub(super) fn set_clock(&self, passed_ns: u64) {
        let before_ns = self.passed_ns.replace(passed_ns);
        self.is_behind.set(self.is_behind.get() || passed_ns / 1_000_000 > before_ns / 1_000_000);
        let (_entered, advance) =
            (self.runtime.enter(), tokio::time::advance(Duration::from_nanos(passed_ns - before_ns)));
        let _ = pin!(advance).poll(&mut Context::from_waker(Waker::noop()));
    }

    /// True if a timer may be due, or a task is in its queue. The caller then runs it.
    pub(super) fn take_work(&self) -> bool {
        self.is_behind.take() || super::queued_tasks(&self.runtime) > 0
    }
}

/// Lets the polls that `run` makes divert tasks to `workers`, except to the one that is `running`.
pub(super) fn offer(workers: &[Worker], running: Option<usize>, run: &mut dyn FnMut()) {
    let others = workers.iter().enumerate().filter(|(number, _)| Some(*number) != running);
    OFFERED.set(others.map(|(number, worker)| (number, worker.runtime.handle().clone())).collect());
    run();
    OFFERED.take();
}

/// Stands for the current runtime and the number of guards that have entered one. These must be dropped in order.
/// `None` inside `spawn_local`, where tokio lets nobody enter.
fn nesting() -> Option<String> {
    let mut text = None;
    ignore_panic(&mut || text = Some(format!("{:?}", Handle::current().enter())));
    text
}

/// Called before a poll in which a task may be diverted.
pub(super) fn begin_poll() {
    DIVERSION.set(Some(Diversion { nesting: nesting(), entered: None }));
}

/// Called when tokio is about to spawn a task.
pub(super) fn begin_spawn() {
    let Some(mut diversion) = DIVERSION.take() else { return };
    if nesting() == diversion.nesting {
        if diversion.entered.is_some() {
            return;
        }
        let is_free = |(number, _): &&(usize, Handle)| holds::may_hold(Unit::Worker(*number));
        if let Some(for_ns) = holds::pass(HoldPoint::Spawn)
            && let Some((number, handle)) = OFFERED.with_borrow(|offered| offered.iter().find(is_free).cloned())
        {
            CHOSEN.set(Some((number, for_ns)));
            let entered = diversion.entered.insert(Box::pin(async move {
                let _entered = handle.enter();
                pending::<()>().await;
            }));
            let _ = entered.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            diversion.nesting = nesting();
        }
    }
    DIVERSION.set(Some(diversion));
}

/// Called when `worker` has got a task. After `Handle::spawn`, that need not be the chosen one.
pub(super) fn end_spawn(worker: usize, origin: Origin) {
    if let Some((_, for_ns)) = CHOSEN.take().filter(|(chosen, _)| *chosen == worker) {
        holds::hold_worker(worker, for_ns, origin);
    }
}

/// Makes the runtime current again that has made the poll.
pub(super) fn end_poll() {
    CHOSEN.set(None);
    drop(DIVERSION.take());
}

/// Calls [`end_poll`] if a poll panics, before tokio drops its own guards.
pub(super) struct OnPanic;

impl Drop for OnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            end_poll();
        }
    }
}
