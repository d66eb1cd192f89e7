//! A tokio runtime for each node of a program that [uses tokio](super::Program::USES_TOKIO).
//!
//! The clock of the runtime is paused, and the simulator moves it. All tasks run on the thread of the simulator, until each
//! of them waits for something.

mod holds;
mod panics;
mod tasks;
#[cfg(feature = "io")]
mod threads;
mod timers;
mod wakers;
mod watcher;
mod workers;
mod writes;

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::runtime::{Builder, LocalRuntime, RngSeed, RuntimeMetrics, TaskMeta};
use tokio::task::{Id, coop};

use self::panics::{begin_poll, end_poll, has_task_ended, repeat_swallowed_panic};
use super::origin::{Census, Origin};
use super::{busy, waits};
use holds::{Holds, Polled, Unit};
#[cfg_attr(not(feature = "io"), allow(unused_imports))]
pub(super) use holds::{are_own_tasks_held, operation, release_all, without_stops};
use sim_engine::base::{IS_HERMETIC, NodeId};
use sim_engine::simulator::context::RunContext;
use tasks::LiveTasks;
#[cfg(feature = "io")]
pub(super) use threads::{Threads, is_on_thread, run_blocking, unwind_thread, wait_for_file, without_pauses};
use timers::Timers;
pub(super) use watcher::check_subscriber;
use workers::{WORKERS, Worker};
#[cfg(feature = "io")]
pub(super) use writes::{poll_turn, poll_write};

/// The resolution of the runtime's clock.
///
/// tokio's timers fire at whole milliseconds, so a task that sleeps in a loop wakes at whole milliseconds. Shrinking
/// moves steps by a few nanoseconds, so that no two have the same time. With an exact clock, this small shift would
/// make each such sleep end a millisecond later. The shorter run would then hardly ever fail in the same way.
const RESOLUTION_NS: u64 = 10_000;

/// tokio makes a task yield after 128 operations that were ready at once. Such a poll counts as this number of others.
const FULL_POLL: u32 = 32;

/// The tasks and the timers that a program has started with functions of tokio.
pub(super) struct Runtime {
    runtime: LocalRuntime,
    workers: Vec<Worker>,
    /// Those of `runtime`.
    metrics: RuntimeMetrics,
    /// False as long as no task can have got to a worker.
    uses_workers: Cell<bool>,
    began_ns: u64,
    /// The time in ns that has passed since `began_ns` on the runtime's clock.
    passed_ns: Cell<u64>,
    timers: RefCell<Timers>,
    tasks: LiveTasks,
    holds: RefCell<Holds>,
    /// True if the program runs on one thread in production.
    is_on_one_thread: bool,
}

// Callbacks from tokio cannot access `Runtime`, so they use these variables. At most one runtime runs on each thread.
thread_local! {
    /// How often tasks were polled in this step of the node.
    static POLLS: Cell<u32> = const { Cell::new(0) };
    /// The task that was polled last in this step.
    static LAST_POLLED: Cell<Option<Id>> = const { Cell::new(None) };
    /// True if no task is ready, or if tokio must pause because the node is [busy].
    static IS_AT_REST: Cell<bool> = const { Cell::new(false) };
    /// Wakes the future that waits until no task is ready.
    static AT_REST: RefCell<Waker> = RefCell::new(Waker::noop().clone());
}

impl Runtime {
    /// Starts a runtime whose clock shows `now_ns`. `seed` decides what tokio draws at random: the order in which `select!`
    /// polls its branches, and the order in which the receivers of a `watch` channel are woken.
    pub(super) fn new(now_ns: u64, seed: u64, is_on_one_thread: bool) -> Self {
        let _aside = first_use_aside();
        if RunContext::with(|context| !context.stall.traced_polls.is_empty()) {
            wakers::watch();
        }
        let tasks = LiveTasks::default();
        let workers = if IS_HERMETIC && !is_on_one_thread { WORKERS } else { 0 };
        let worker = |number| Worker::new(build(seed.wrapping_add(number as u64 + 1), &tasks, Some(number)));
        let runtime = build(seed, &tasks, None);
        Self {
            metrics: runtime.metrics(),
            runtime,
            workers: (0..workers).map(worker).collect(),
            uses_workers: Cell::new(false),
            began_ns: now_ns,
            passed_ns: Cell::new(0),
            timers: RefCell::new(Timers::new(now_ns)),
            tasks,
            holds: RefCell::default(),
            is_on_one_thread,
        }
    }

    /// Called before each step, in which the node's clock shows `clock_ns` and its tasks see `now_ns`. `node` is `None`
    /// if no task may be held in it. Returns false if all tasks are held.
    pub(super) fn begin_step(&self, node: Option<NodeId>, clock_ns: u64, now_ns: u64) -> bool {
        let mut holds = self.holds.borrow_mut();
        let is_timer_due = self.uses_workers.get() && self.is_timer_due(now_ns);
        holds.begin_step(node, clock_ns, is_timer_due);
        if !self.workers.is_empty() && holds.may_hold_spawn() {
            self.uses_workers.set(true);
        }
        !(self.is_on_one_thread && holds.hold_all())
    }

    /// The clock shows `now_ns`. Polls all tasks of the node until none is ready, or until the budget of the step is spent.
    ///
    /// `poll_tasks` polls the tasks that were not started through tokio. It returns true if it polled any.
    /// `ready_tasks` counts those of them that are ready.
    pub(super) fn run(&self, now_ns: u64, ready_tasks: &dyn Fn() -> u32, poll_tasks: &dyn Fn() -> bool) {
        let passed_ns = (now_ns - self.began_ns) / RESOLUTION_NS * RESOLUTION_NS;
        let passed = Duration::from_nanos(passed_ns - self.passed_ns.replace(passed_ns));
        sim_engine::base::hermetic::show_time(self.began_ns + passed_ns);
        POLLS.set(0);
        LAST_POLLED.set(None);
        let is_timer_due = self.is_timer_due(now_ns);
        let run_all = async {
            if !passed.is_zero() {
                let ready = ready_tasks();
                tokio::time::advance(passed).await;
                // If no task has run and none is held, only a timer can have woken one.
                if !is_timer_due && POLLS.get() == 0 && !holds::has_waiting() {
                    let is_woken =
                        ready_tasks() > ready || self.runtime.handle().metrics().worker_local_queue_depth(0) > 0;
                    assert!(!is_woken, "{}", timers::MISSED);
                }
            }
            run_tasks(&self.runtime, ready_tasks, poll_tasks).await;
        };
        let mut timers = self.timers.borrow_mut();
        let mut run_all = pin!(run_all);
        let run = || {
            if !self.uses_workers.get() {
                return watcher::block_on(&self.runtime, run_all);
            }
            self.workers.iter().for_each(|worker| worker.set_clock(passed_ns));
            self.block_on(None, run_all.as_mut());
            self.run_workers(ready_tasks, poll_tasks);
        };
        self.holds.borrow_mut().lend(|| timers.watch(now_ns, run));
        self.holds.borrow_mut().has_local_set |= watcher::take_local_spawn();
        repeat_swallowed_panic();
        let threads = self.sum(RuntimeMetrics::num_blocking_threads);
        assert!(
            threads == 0,
            "a task uses `spawn_blocking` or `tokio::fs`, so that the run depends on real threads. Use `sim::fs`"
        );
    }

    /// Runs the workers that are not held and the node's own runtime in turn, as long as they wake each other's tasks.
    fn run_workers(&self, ready_tasks: &dyn Fn() -> u32, poll_tasks: &dyn Fn() -> bool) {
        let is_woken = |runtime: &LocalRuntime| runtime.metrics().global_queue_depth() > 0;
        let free = || self.workers.iter().enumerate().filter(|(number, _)| !holds::is_held(Unit::Worker(*number)));
        loop {
            let before = POLLS.get();
            for (number, worker) in free().filter(|(_, worker)| worker.take_work()) {
                let run = async {
                    // This fires its timers.
                    tokio::task::yield_now().await;
                    run_tasks(&worker.runtime, &|| 0, &|| false).await;
                };
                self.block_on(Some(number), pin!(run));
            }
            // A disk error on a worker may have released tasks.
            if queued_tasks(&self.runtime) > 0 || ready_tasks() > 0 {
                self.block_on(None, pin!(run_tasks(&self.runtime, ready_tasks, poll_tasks)));
            }
            if POLLS.get() == before {
                busy::count_yield();
            }
            let has_work = |(_, worker): (usize, &Worker)| {
                is_woken(&worker.runtime) || holds::are_all_released() && queued_tasks(&worker.runtime) > 0
            };
            if busy::is_spent() || !free().any(has_work) {
                return;
            }
        }
    }

    /// Runs `future` on a worker, or on the node's own runtime.
    fn block_on(&self, worker: Option<usize>, mut future: Pin<&mut dyn Future<Output = ()>>) {
        let runtime = worker.map_or(&self.runtime, |number| &self.workers[number].runtime);
        workers::offer(&self.workers, worker, &mut || watcher::block_on(runtime, future.as_mut()));
    }

    fn sum(&self, count: fn(&RuntimeMetrics) -> usize) -> usize {
        let workers = if self.uses_workers.get() { &self.workers[..] } else { &[] };
        workers.iter().fold(count(&self.metrics), |sum, worker| sum + count(&worker.runtime.metrics()))
    }

    fn is_timer_due(&self, now_ns: u64) -> bool {
        self.timers.borrow().next_ns().is_some_and(|due_ns| due_ns <= now_ns)
    }

    /// When the next timer is due or the next task is released, in ns on the node's clock.
    pub(super) fn deadline_ns(&self) -> Option<u64> {
        let holds = self.holds.borrow();
        let timer_ns = self.timers.borrow().next_ns().filter(|_| !holds.is_held(Unit::All));
        timer_ns.into_iter().chain(holds.deadline_ns()).min()
    }

    /// The number of tasks that have not ended.
    pub(super) fn tasks(&self) -> usize {
        self.sum(RuntimeMetrics::num_alive_tasks)
    }

    /// The number of tasks that were woken from outside their runtime, and have not run since.
    pub(super) fn woken_tasks(&self) -> usize {
        self.sum(RuntimeMetrics::global_queue_depth)
    }

    /// Where the tasks that have not ended were spawned.
    pub(super) fn census(&self) -> Census {
        self.tasks.census().clone()
    }

    /// Drops all tasks. `drop_tasks` drops those that tokio does not know.
    pub(super) fn stop(self, drop_tasks: impl FnOnce()) {
        // What a task owns may end a span of the crate `tracing`, or use the runtime, while it is dropped.
        self.timers.into_inner().watch_end(|| {
            let context = self.runtime.enter();
            drop_tasks();
            drop(context);
            for runtime in [self.runtime].into_iter().chain(self.workers.into_iter().map(|worker| worker.runtime)) {
                let mut runtime = Some(runtime);
                sim_engine::base::ignore_panic(&mut || drop(runtime.take()));
            }
        });
    }
}

fn build(seed: u64, tasks: &LiveTasks, worker: Option<usize>) -> LocalRuntime {
    panics::note_tasks_of_panics();
    let mut builder = Builder::new_current_thread();
    tasks.watch(&mut builder, worker);
    let runtime = builder
        .enable_time()
        .start_paused(true)
        .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
        .on_before_task_poll(|task| {
            begin_poll();
            waits::begin_poll();
            holds::begin_poll(Unit::Task(task.id()), Some(task.spawned_at()));
        })
        .on_after_task_poll(count_poll)
        .on_thread_park(end_wait)
        .build_local(Default::default());
    runtime.expect("a runtime without I/O needs nothing that could fail")
}

/// The number of tasks that are ready or held.
fn queued_tasks(runtime: &LocalRuntime) -> usize {
    let metrics = runtime.metrics();
    metrics.worker_local_queue_depth(0) + metrics.global_queue_depth()
}

/// Lets `runtime` poll its tasks until they rest. The other arguments are those of [`Runtime::run`].
async fn run_tasks(runtime: &LocalRuntime, ready_tasks: &dyn Fn() -> u32, poll_tasks: &dyn Fn() -> bool) {
    let is_idle = || ready_tasks() == 0 && queued_tasks(runtime) == 0;
    loop {
        let before = POLLS.get();
        let has_polled = poll_tasks();
        if busy::is_spent() {
            // Tasks that have yielded are only woken while the runtime runs.
            break tokio::task::yield_now().await;
        }
        at_rest().await;
        // A task may have woken others, or have started a timer that is due at once.
        // The poll of a held task is not counted, although it may have woken another.
        let is_unseen = holds::has_waiting() && !are_own_tasks_held() && ready_tasks() > 0;
        if !has_polled && POLLS.get() == before && !is_unseen || !busy::is_busy() && !busy::is_spent() && is_idle() {
            break;
        }
        busy::count_yield();
    }
}

/// Polls a task that was not started through tokio.
///
/// The task gets tokio's budget of operations, so that a loop over tokio's futures returns here. Unless the node is busy, it
/// then goes on at once, before any other task.
pub(super) fn poll_task(
    origin: Origin,
    mut task: Pin<&mut dyn Future<Output = ()>>,
    context: &mut Context<'_>,
) -> Poll<()> {
    let _on_panic = workers::OnPanic;
    loop {
        // Dropping this restores the budget.
        let _budget = coop::poll_proceed(&mut Context::from_waker(Waker::noop()));
        let result = match holds::begin_poll(Unit::OwnTasks, origin) {
            Polled::Skipped => Poll::Pending,
            // Nothing wakes the task after this poll, so any waker will do.
            _ if waits::is_traced()
                && let Some(waker) = wakers::watched() =>
            {
                task.as_mut().poll(&mut Context::from_waker(waker))
            }
            _ => task.as_mut().poll(context),
        };
        check_subscriber();
        let polled = holds::end_poll(Unit::OwnTasks, origin, result.is_ready());
        if result.is_ready() || polled != Polled::Freely || coop::has_budget_remaining() {
            return result;
        }
        busy::count_poll(origin, FULL_POLL);
        if busy::is_busy() || busy::is_spent() {
            return result;
        }
    }
}

/// The first runtime of a process, and the first that runs on a thread, draw keys for hash maps. Later ones do not. So
/// these keys must not be those of a node.
fn first_use_aside() -> sim_engine::base::Aside {
    thread_local!(static HAS_RUN: Cell<bool> = const { Cell::new(false) });
    let aside = sim_engine::base::Aside::new();
    if IS_HERMETIC
        && !HAS_RUN.replace(true)
        && let Ok(runtime) = Builder::new_current_thread().build()
    {
        runtime.block_on(async {});
    }
    aside
}

/// Called after tokio has polled a task.
fn count_poll(task: &TaskMeta<'_>) {
    let polled = holds::end_poll(Unit::Task(task.id()), Some(task.spawned_at()), has_task_ended());
    end_poll(task.id());
    check_subscriber();
    waits::end_poll(&task.id(), Some(task.spawned_at()), has_task_ended());
    if polled == Polled::WhileHeld {
        // It is always ready again, so tokio would never come to rest.
        return end_wait();
    }
    POLLS.set(POLLS.get() + 1);
    let is_full = polled == Polled::Freely && !coop::has_budget_remaining();
    busy::count_poll(Some(task.spawned_at()), if is_full { FULL_POLL } else { 1 });
    if LAST_POLLED.replace(Some(task.id())) == Some(task.id()) && !is_full {
        busy::count_yield();
    }
    // In a busy node, the other tasks get their turn although those of tokio never rest.
    if busy::is_busy() || busy::is_spent() {
        end_wait();
    }
}

/// Completes [`at_rest`].
fn end_wait() {
    IS_AT_REST.set(true);
    AT_REST.with_borrow(Waker::wake_by_ref);
}

/// Completes when no task is ready, or when a task of a busy node was polled.
async fn at_rest() {
    IS_AT_REST.set(false);
    poll_fn(|context| {
        if IS_AT_REST.get() {
            return Poll::Ready(());
        }
        AT_REST.with_borrow_mut(|waker| waker.clone_from(context.waker()));
        Poll::Pending
    })
    .await;
}
