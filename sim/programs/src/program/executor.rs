//! The executor of one node: tasks on a single thread, and timers in virtual time.

use std::cell::{Cell, OnceCell, RefCell, RefMut};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::fmt;
use std::future::poll_fn;
use std::ops::Range;
use std::panic::{self, AssertUnwindSafe, Location};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Wake, Waker, ready};
use std::time::Duration;

use rand::TryRng;

use super::busy::{self, Budget, Busy, Turn};
use super::exit::Exit;
use super::io::Io;
use super::local::Local;
use super::origin::{self, Census, Origin};
use super::promise::Promise;
use super::tokio;
use super::waits::{self, Waits};
use sim_engine::base::clock::HORIZON_NS;
use sim_engine::base::last_words::{names_disk_error, names_other_bug};
use sim_engine::base::panics::text_of;
use sim_engine::base::{Choice, NodeId};
use sim_engine::simulator::context::{RemarkKind, RunContext};
use sim_engine::simulator::subject::Options;
use sim_engine::simulator::subject::System;

/// The order of ready tasks changes once in this period, about 134 ms. The period is long, so that a step keeps its order when
/// a tape moves it by nanoseconds. It is no round number, because timers are often due at round times.
const ORDER_PERIOD_NS: u64 = 1 << 27;

/// In one of so many [periods](ORDER_PERIOD_NS), blocking work begins only after [`SLOW_THREAD`].
const SLOW_THREADS_ONE_IN: u64 = 4;
const SLOW_THREAD: Duration = Duration::from_millis(1);

/// Each step allows this number of polls, even if the tasks of tokio have used up its budget.
const FEWEST_POLLS: u32 = 16;

/// The tasks, the timers and the random numbers of one node.
///
/// A [`Node`](super::Node) has all of these functions too. Use the executor for code that does not know the type of the
/// program, such as the runtime that a library asks for. A clone is the same executor.
#[derive(Clone)]
pub struct Executor(Local<State>);

struct State {
    node: NodeId,
    phase: Cell<Phase>,
    /// The time in ns on the node's clock. It never runs back, although that clock may be set back.
    now_ns: Cell<u64>,
    /// What that clock shows.
    clock_ns: Cell<u64>,
    slots: RefCell<Vec<Slot>>,
    /// The slots without a task.
    free: RefCell<Vec<usize>>,
    /// One bit for each slot, 64 in a word: set if its task must be polled.
    ready: RefCell<Vec<Arc<AtomicU64>>>,
    /// The number of tasks that have not ended.
    tasks: Cell<usize>,
    /// Sorted by time in ns and number. Most timers are added near one end, where this is faster than a tree.
    timers: RefCell<VecDeque<((u64, u64), Waker)>>,
    next_timer: Cell<u64>,
    random: RefCell<Choice>,
    /// Decides the order of tasks, together with the time.
    order: u64,
    busy: Busy,
    is_ahead: Cell<bool>,
    /// False if no task may be [held up](super#held-tasks) in the next step. In its first step, a node must show what it has found
    /// on its disk.
    may_hold: Cell<bool>,
    /// The slot whose task was stopped by a hold. It goes on before the others.
    stopped: Cell<Option<usize>>,
    /// The runtime of a program that uses tokio.
    tokio: RefCell<Option<tokio::Runtime>>,
    /// The sockets and files of a program that uses some.
    io: OnceCell<Io>,
    exit: Exit,
    waits: Waits,
    /// The test that this node is a host of.
    system: OnceCell<System>,
    #[cfg(feature = "io")]
    threads: tokio::Threads,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The node is not being stepped.
    Rests,
    Runs,
    /// The node has crashed, and its tasks are being dropped.
    Stops,
}

type Body = Pin<Box<dyn Future<Output = ()>>>;

/// The place of a task. It keeps its waker when the next task takes its place.
struct Slot {
    task: Option<Body>,
    /// `None` while the task is polled.
    waker: Option<Waker>,
    origin: Origin,
}

impl Slot {
    /// Takes the task out, with its waker, to poll it.
    fn take(&mut self) -> Option<(Body, Waker)> {
        // Where the task has ended, the waker must stay for the next one.
        let task = self.task.take()?;
        self.waker.take().map(|waker| (task, waker))
    }
}

/// Marks one slot as ready.
struct SlotWaker {
    word: Arc<AtomicU64>,
    bit: u64,
}

impl Wake for SlotWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.word.fetch_or(self.bit, Ordering::Relaxed);
    }
}

thread_local! {
    static CURRENT: RefCell<Option<Executor>> = const { RefCell::new(None) };
}

/// Restores what was there before, also when a task panics.
struct Entered {
    executor: Executor,
    outer: Option<Executor>,
    before: Phase,
}

impl Drop for Entered {
    fn drop(&mut self) {
        self.executor.0.phase.set(self.before);
        CURRENT.set(self.outer.take());
    }
}

impl Executor {
    pub(super) fn new(node: NodeId, now_ns: u64, mut random: Choice, options: Options) -> Self {
        let Ok(order) = random.try_next_u64();
        let tokio = options.uses_tokio.then(|| tokio::Runtime::new(now_ns, order, options.is_on_one_thread));
        Self(Local::new(State {
            node,
            phase: Cell::new(Phase::Rests),
            now_ns: Cell::new(now_ns),
            clock_ns: Cell::new(now_ns),
            slots: RefCell::default(),
            free: RefCell::default(),
            ready: RefCell::default(),
            tasks: Cell::new(0),
            timers: RefCell::default(),
            next_timer: Cell::new(0),
            random: RefCell::new(random),
            order,
            busy: Busy::default(),
            is_ahead: Cell::new(false),
            may_hold: Cell::new(false),
            stopped: Cell::new(None),
            tokio: RefCell::new(tokio),
            io: OnceCell::new(),
            exit: Exit::default(),
            waits: Waits::default(),
            system: OnceCell::new(),
            #[cfg(feature = "io")]
            threads: tokio::Threads::default(),
        }))
    }

    /// The executor whose task is running.
    ///
    /// # Panics
    /// Outside the tasks of a node.
    #[must_use]
    #[inline]
    pub fn current() -> Self {
        let current = CURRENT.with_borrow(Clone::clone);
        current.expect("no task of a simulated node is running here")
    }

    /// `None` outside the tasks of a node.
    #[cfg(feature = "io")]
    pub(super) fn try_current() -> Option<Self> {
        CURRENT.try_with(|current| current.borrow().clone()).ok()?
    }

    #[inline]
    pub(super) fn io(&self) -> Option<&Io> {
        self.0.io.get()
    }

    pub(super) fn start_io(&self, setup: super::IoSetup<'_>) {
        self.0.io.get_or_init(|| Io::new(setup));
    }

    #[inline]
    pub(super) fn exit(&self) -> &Exit {
        &self.0.exit
    }

    #[cfg(feature = "io")]
    pub(super) fn threads(&self) -> &tokio::Threads {
        &self.0.threads
    }

    /// False while the node crashes or exits.
    #[cfg(all(feature = "io", feature = "tokio"))]
    pub(super) fn goes_on(&self) -> bool {
        self.0.phase.get() == Phase::Runs && !self.0.exit.has_happened.get()
    }

    #[cfg_attr(not(all(feature = "io", feature = "tokio")), allow(dead_code))]
    pub(super) fn system(&self) -> &OnceCell<System> {
        &self.0.system
    }

    pub(super) fn waits(&self) -> &Waits {
        &self.0.waits
    }

    pub(super) fn node(&self) -> NodeId {
        self.0.node
    }

    /// The number of tasks that have not ended.
    pub(super) fn tasks(&self) -> usize {
        self.0.tasks.get() + self.0.tokio.borrow().as_ref().map_or(0, tokio::Runtime::tasks)
    }

    /// Describes the tasks that have not ended, with one entry for each line of source code that spawned some. Call it
    /// between steps, when all of them wait.
    pub(super) fn waiting_tasks(&self) -> Vec<String> {
        let mut origins = self.census_of_tokio().origins();
        origins.extend(self.0.slots.borrow().iter().filter(|slot| slot.task.is_some()).map(|slot| slot.origin));
        origin::describe(&origins)
    }

    fn census_of_tokio(&self) -> Census {
        self.0.tokio.borrow().as_ref().map(tokio::Runtime::census).unwrap_or_default()
    }

    /// Adds the numbers of tasks, sockets and open files to `sizes`, by the places that have made them.
    pub(super) fn add_sizes(&self, sizes: &mut Vec<(&'static str, u64)>) {
        let mut tasks = self.census_of_tokio();
        for slot in self.0.slots.borrow().iter() {
            slot.origin.inspect(|at| tasks.count(origin::TASKS, at, slot.task.is_some().into()));
        }
        tasks.add_to(sizes);
        self.io().inspect(|io| io.census().add_to(sizes));
    }

    /// See [`Busy::tasks`].
    pub(super) fn busy_tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)> {
        self.0.busy.tasks(now_ns)
    }

    // ---- Time ----

    /// The time on the node's clock. It never runs back: where a fault sets the clock back, the time stands still until
    /// the clock has caught up.
    #[must_use]
    #[inline]
    pub fn now(&self) -> Duration {
        Duration::from_nanos(self.now_ns())
    }

    /// Like [`now`](Self::now), in nanoseconds.
    #[must_use]
    #[inline]
    pub fn now_ns(&self) -> u64 {
        self.0.now_ns.get()
    }

    /// Completes after `duration` on the node's clock.
    pub fn sleep(&self, duration: Duration) -> Sleep {
        self.sleep_until_ns(self.now_ns().saturating_add(in_ns(duration)))
    }

    /// Completes when the node's clock shows `time`, as [`now`](Self::now) returns it.
    pub fn sleep_until(&self, time: Duration) -> Sleep {
        self.sleep_until_ns(in_ns(time))
    }

    /// Like [`sleep_until`](Self::sleep_until), in nanoseconds.
    #[inline]
    pub fn sleep_until_ns(&self, at_ns: u64) -> Sleep {
        Sleep { executor: self.clone(), at_ns, timer: None, turn: Turn::default() }
    }

    /// Waits for `future` for at most `duration` on the node's clock. On a timeout, the future is dropped.
    ///
    /// # Errors
    /// If `duration` passes before the future completes.
    pub fn timeout<F: Future>(
        &self,
        duration: Duration,
        future: F,
    ) -> impl Future<Output = Result<F::Output, Elapsed>> + use<F> {
        let mut sleep = self.sleep(duration);
        async move {
            let mut future = pin!(future);
            poll_fn(|context| {
                ready!(sleep.turn.poll(context));
                match future.as_mut().poll(context) {
                    Poll::Ready(output) => Poll::Ready(Ok(output)),
                    Poll::Pending => Pin::new(&mut sleep).poll(context).map(|()| Err(Elapsed)),
                }
            })
            .await
        }
    }

    /// When the node must be stepped next, in ns on its clock.
    pub(super) fn deadline_ns(&self) -> Option<u64> {
        if self.is_ahead() {
            return Some(self.now_ns());
        }
        let timer_ns = self.next_timer_ns();
        self.0
            .busy
            .next_tick_ns()
            .map_or(timer_ns, |tick_ns| Some(timer_ns.map_or(tick_ns, |at_ns| at_ns.min(tick_ns))))
    }

    /// When the next timer is due, in ns on the node's clock.
    fn next_timer_ns(&self) -> Option<u64> {
        let own_ns = self.0.timers.borrow().front().map(|((at_ns, _), _)| *at_ns);
        let tokio_ns = self.0.tokio.borrow().as_ref().and_then(tokio::Runtime::deadline_ns);
        own_ns.into_iter().chain(tokio_ns).min()
    }

    // ---- Random numbers ----

    /// A random number in `range`, which must not be empty. All are equally likely.
    #[must_use]
    pub fn random(&self, range: Range<u64>) -> u64 {
        assert!(!range.is_empty(), "there is no number in {range:?}");
        let Ok(drawn) = self.rng().try_next_u64();
        let below = (u128::from(drawn) * u128::from(range.end - range.start)) >> 64;
        range.start + below as u64
    }

    /// The node's random numbers for a library that takes a generator of the crate `rand`.
    #[must_use]
    pub fn rng(&self) -> NodeRng {
        NodeRng(self.clone())
    }

    // ---- Tasks ----

    /// Starts a task. Dropping the returned handle does not cancel it. It ends at the latest when the node goes down.
    #[track_caller]
    pub fn spawn<F: Future<Output: 'static> + 'static>(&self, future: F) -> Task<F::Output> {
        self.spawn_boxed(Box::pin(future))
    }

    /// Starts a task that calls `work`. See [`Node::spawn_blocking`](super::Node::spawn_blocking).
    #[track_caller]
    pub fn spawn_blocking<T: 'static>(&self, work: impl FnOnce() -> T + 'static) -> Task<T> {
        let executor = self.clone();
        self.spawn(async move {
            executor.wait_for_thread().await;
            let (mut work, mut output) = (Some(work), None);
            tokio::without_stops(&mut || output = work.take().map(|work| work()));
            executor.wait_for_blocking_sync().await;
            output.expect("the work was called")
        })
    }

    /// Like [`spawn_blocking`](Self::spawn_blocking), on a thread of its own if there can be one.
    #[cfg(all(feature = "io", feature = "tokio"))]
    #[track_caller]
    pub(super) fn spawn_thread(&self, work: Box<dyn FnOnce() + Send>) -> Task<()> {
        let executor = self.clone();
        self.spawn(async move {
            executor.wait_for_thread().await;
            tokio::run_blocking(work).await;
            executor.wait_for_blocking_sync().await;
        })
    }

    /// Now and then a thread is slow to start, so that other things happen first.
    async fn wait_for_thread(&self) {
        let drawn = self.0.random.borrow().turned(self.0.order ^ !(self.now_ns() / ORDER_PERIOD_NS));
        if drawn.is_multiple_of(SLOW_THREADS_ONE_IN) {
            self.sleep(SLOW_THREAD).await;
        }
    }

    async fn wait_for_blocking_sync(&self) {
        poll_fn(|context| self.io().map_or(Poll::Ready(()), |io| io.poll_unblocked(context))).await;
    }

    /// Compiled once for each type of output. A program has far fewer of them than types of futures.
    #[track_caller]
    fn spawn_boxed<T: 'static>(&self, mut future: Pin<Box<dyn Future<Output = T>>>) -> Task<T> {
        let output = Local::new(Promise::new());
        let promise = output.clone();
        self.start(Box::pin(poll_fn(move |context| future.as_mut().poll(context).map(|output| promise.keep(output)))));
        Task(output)
    }

    #[track_caller]
    fn start(&self, task: Body) {
        if self.check_use("spawns a task") && !self.0.exit.has_happened.get() {
            self.add(Some(Location::caller()), task);
        }
    }

    /// Adds a task, which runs when the node is stepped next.
    pub(super) fn add(&self, origin: Origin, task: Body) {
        let State { slots, free, tasks, .. } = &*self.0;
        tasks.set(tasks.get() + 1);
        let place = free.borrow_mut().pop().unwrap_or_else(|| self.add_slot());
        let slot = &mut slots.borrow_mut()[place];
        slot.task = Some(task);
        slot.origin = origin;
        if let Some(waker) = &slot.waker {
            waker.wake_by_ref();
        }
    }

    fn add_slot(&self) -> usize {
        let (mut slots, mut ready) = (self.0.slots.borrow_mut(), self.0.ready.borrow_mut());
        let place = slots.len();
        if place / 64 == ready.len() {
            ready.push(Arc::default());
        }
        let waker = SlotWaker { word: Arc::clone(&ready[place / 64]), bit: 1 << (place % 64) };
        slots.push(Slot { task: None, waker: Some(Arc::new(waker).into()), origin: None });
        place
    }

    /// Checks that a task of this node is running, which `does` something. Returns false if the node has crashed and its
    /// tasks are being dropped: what they do then has no effect.
    ///
    /// # Panics
    /// If something else uses the node.
    #[inline]
    pub(super) fn check_use(&self, does: &str) -> bool {
        let (node, phase) = (self.0.node, self.0.phase.get());
        assert!(
            phase != Phase::Rests,
            "{node} {does}, but none of its tasks is running: something else has its handle"
        );
        tokio::check_subscriber();
        phase == Phase::Runs
    }

    /// Makes this the [current](Self::current) executor until the returned value is dropped.
    fn enter(&self, phase: Phase) -> Entered {
        let before = self.0.phase.replace(phase);
        Entered { executor: self.clone(), outer: CURRENT.replace(Some(self.clone())), before }
    }

    /// Makes this the [current](Self::current) executor of a thread for blocking work, until the result is dropped.
    #[cfg(all(feature = "io", feature = "tokio", tokio_unstable))]
    pub(super) fn enter_thread(&self) -> impl Sized + use<> {
        struct Leaves;
        impl Drop for Leaves {
            fn drop(&mut self) {
                CURRENT.set(None);
            }
        }
        CURRENT.set(Some(self.clone()));
        Leaves
    }

    /// The node's clock shows `now_ns`.
    #[inline]
    pub(super) fn set_time(&self, now_ns: u64) {
        self.0.clock_ns.set(now_ns);
        if now_ns >= self.now_ns() {
            self.0.now_ns.set(now_ns);
            self.0.is_ahead.set(false);
        }
    }

    /// No task is held in the next step.
    pub(super) fn release_tasks(&self) {
        self.0.may_hold.set(false);
    }

    /// Fires the timers that are due, and polls tasks until none is ready, or until the node is [busy].
    pub(super) fn run(&self) {
        let exit = &self.0.exit;
        if self.is_ahead() || exit.has_happened.get() {
            return;
        }
        let result = panic::catch_unwind(AssertUnwindSafe(|| self.run_within(self.0.busy.budget(self.now_ns()))));
        self.io().inspect(|io| io.end_step());
        if result.is_err() || exit.is_allowed() {
            self.exit_if_due(result);
        }
    }

    /// Called after the tasks have run, with their panic if there was one.
    #[cold]
    fn exit_if_due(&self, result: std::thread::Result<()>) {
        let (exit, node) = (&self.0.exit, self.0.node);
        match (result, exit.may_panic.take()) {
            (Err(payload), true) if names_disk_error(text_of(&payload)) || !names_other_bug(text_of(&payload)) => {
                RunContext::remark(RemarkKind::Other, &|| format!("{node} panics after a disk error"));
                exit.has_happened.set(true);
            }
            (Err(payload), _) => panic::resume_unwind(payload),
            (Ok(()), _) if exit.is_due.get() || self.tasks() == 0 => {
                exit.has_happened.set(true);
                self.drop_tasks(Phase::Runs);
            }
            (Ok(()), _) => {}
        }
    }

    fn run_within(&self, budget: Budget) {
        let mut timers = self.0.timers.borrow_mut();
        while let Some((_, waker)) = timers.pop_front_if(|((at_ns, _), _)| *at_ns <= self.now_ns()) {
            waker.wake();
        }
        drop(timers);
        let _entered = self.enter(Phase::Runs);
        busy::begin_step(budget);
        waits::begin_step(RunContext::is_recorded());
        sim_engine::base::hermetic::show_time(self.now_ns());
        sim_engine::base::hermetic::show_wall_lag(|| RunContext::process(self.0.node).wall_lag_ns);
        let polls = Cell::new(0);
        let poll_tasks = || {
            let before = polls.get();
            while (polls.get() < FEWEST_POLLS || !busy::is_spent())
                && !tokio::are_own_tasks_held()
                && let Some(place) = self.0.stopped.take().or_else(|| self.take_ready(polls.get()))
            {
                polls.set(polls.get() + 1);
                self.poll(place);
            }
            polls.get() > before
        };
        match &*self.0.tokio.borrow() {
            Some(tokio) => {
                let node = self.0.may_hold.replace(true).then_some(self.0.node);
                if tokio.begin_step(node, self.0.clock_ns.get(), self.now_ns()) {
                    tokio.run(self.now_ns(), &|| self.ready_tasks(), &poll_tasks);
                }
            }
            None => _ = poll_tasks(),
        }
        self.0.busy.end_step(self.0.node, self.now_ns());
    }

    /// True if the last step has ended before its tasks came to rest.
    #[inline]
    pub(super) fn is_busy(&self) -> bool {
        self.0.busy.next_tick_ns().is_some()
    }

    /// Called after a step that leaves the node busy. Unless the node waits for something, its tasks [run ahead](busy::run_ahead).
    /// `awaits_input` returns true if a task waits for something from outside the node.
    ///
    /// # Errors
    /// The reason for which the run fails.
    #[cold]
    pub(super) fn run_ahead(&self, awaits_input: &dyn Fn() -> bool) -> Result<(), String> {
        let has_timer = || self.next_timer_ns().is_some_and(|at_ns| at_ns.saturating_sub(self.now_ns()) <= HORIZON_NS);
        let is_stuck = || self.is_busy() && !awaits_input() && !has_timer();
        if !is_stuck() {
            return Ok(());
        }
        let began_ns = self.now_ns();
        busy::run_ahead(self.0.node, &mut |passes_ns, budget| {
            self.0.now_ns.set(self.now_ns().saturating_add(passes_ns));
            self.run_within(budget);
            is_stuck()
        })?;
        self.0.is_ahead.set(self.now_ns() > began_ns);
        Ok(())
    }

    /// True if the tasks have run ahead, and the node's clock has not caught up. Until it has, they do not run, and what they
    /// have asked for waits.
    #[inline]
    pub(super) fn is_ahead(&self) -> bool {
        self.0.is_ahead.get()
    }

    /// Between two steps, this grows with each task that is woken.
    pub(super) fn woken_tasks(&self) -> usize {
        self.ready_tasks() as usize + self.0.tokio.borrow().as_ref().map_or(0, tokio::Runtime::woken_tasks)
    }

    /// The number of tasks that must be polled, without those of tokio.
    fn ready_tasks(&self) -> u32 {
        self.0.ready.borrow().iter().map(|word| word.load(Ordering::Relaxed).count_ones()).sum()
    }

    /// Removes one slot from those that are ready, and returns it. The seed decides which.
    ///
    /// The choice depends only on the [period](ORDER_PERIOD_NS) and on the number of tasks that were polled since the step
    /// began. So the order stays the same if shrinking leaves out earlier steps, or moves this one a little.
    fn take_ready(&self, polls: u32) -> Option<usize> {
        let ready = self.0.ready.borrow();
        // Most of the time, a node has few tasks and at most one of them is ready.
        if let [only] = &ready[..] {
            let word = only.load(Ordering::Relaxed);
            if word == 0 {
                return None;
            }
            if word.is_power_of_two() {
                only.fetch_and(!word, Ordering::Relaxed);
                return Some(word.trailing_zeros() as usize);
            }
        }
        let words = || ready.iter().map(|word| word.load(Ordering::Relaxed));
        let count: u32 = words().map(u64::count_ones).sum();
        let mut skipped = match count {
            0 => return None,
            1 => 0,
            _ => {
                let drawn = self.0.order ^ (self.now_ns() / ORDER_PERIOD_NS).wrapping_add(u64::from(polls) << 48);
                (self.0.random.borrow().turned(drawn) % u64::from(count)) as u32
            }
        };
        for (place, mut word) in words().enumerate() {
            if skipped >= word.count_ones() {
                skipped -= word.count_ones();
                continue;
            }
            for _ in 0..skipped {
                word &= word - 1;
            }
            let bit = word.trailing_zeros();
            ready[place].fetch_and(!(1 << bit), Ordering::Relaxed);
            return Some(place * 64 + bit as usize);
        }
        None
    }

    fn poll(&self, place: usize) {
        let State { slots, free, tasks, .. } = &*self.0;
        // A waker may outlive its task.
        let Some((mut task, waker)) = slots.borrow_mut()[place].take() else { return };
        let origin = slots.borrow()[place].origin;
        busy::count_poll(origin, 1);
        waits::begin_poll();
        let is_done = tokio::poll_task(origin, task.as_mut(), &mut Context::from_waker(&waker)).is_ready();
        waits::end_poll(&format_args!("slot {place}"), origin, is_done);
        if is_done {
            // What the task owned may use the executor while it is dropped.
            drop(task);
            tasks.set(tasks.get() - 1);
            slots.borrow_mut()[place].waker = Some(waker);
            free.borrow_mut().push(place);
        } else {
            if self.0.ready.borrow()[place / 64].load(Ordering::Relaxed) & 1 << (place % 64) != 0 {
                busy::count_yield();
            }
            self.0.stopped.set(tokio::are_own_tasks_held().then_some(place));
            let slot = &mut slots.borrow_mut()[place];
            (slot.task, slot.waker) = (Some(task), Some(waker));
        }
    }

    /// Drops all tasks, as a crash does. What they ask for while they are dropped has no effect.
    pub(super) fn stop(&self) {
        self.drop_tasks(Phase::Stops);
    }

    fn drop_tasks(&self, phase: Phase) {
        let _entered = self.enter(phase);
        let drop_tasks = || {
            // One after the other: a second panic within one drop would abort the process.
            for mut slot in self.0.slots.take() {
                sim_engine::base::ignore_panic(&mut || slot.task = None);
            }
        };
        match self.0.tokio.take() {
            Some(tokio) => tokio.stop(drop_tasks),
            None => drop_tasks(),
        }
        #[cfg(feature = "io")]
        sim_engine::base::ignore_panic(&mut || self.threads().end(phase == Phase::Stops));
        let timers = self.0.timers.take();
        drop(timers);
    }
}

/// A task that was [spawned](Executor::spawn). Await it for its output. If it is dropped, the task goes on.
#[derive(Debug)]
pub struct Task<T>(Local<Promise<T>>);

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        self.0.poll(context)
    }
}

/// Completes at a certain time: see [`Executor::sleep`].
#[derive(Debug)]
#[must_use = "nothing waits unless this is awaited"]
pub struct Sleep {
    executor: Executor,
    at_ns: u64,
    /// The number of its timer, once it has been polled.
    timer: Option<u64>,
    turn: Turn,
}

impl Sleep {
    fn poll_timer(&mut self, context: &Context<'_>) -> Poll<()> {
        self.executor.check_use("sleeps");
        let state = &self.executor.0;
        if state.now_ns.get() >= self.at_ns {
            if self.timer.is_none() {
                ready!(self.turn.poll(context));
            }
            self.cancel();
            return Poll::Ready(());
        }
        let number = *self.timer.get_or_insert_with(|| state.next_timer.replace(state.next_timer.get() + 1));
        let mut timers = state.timers.borrow_mut();
        match find_timer(&timers, (self.at_ns, number)) {
            Ok(place) => timers[place].1.clone_from(context.waker()),
            Err(0) => timers.push_front(((self.at_ns, number), context.waker().clone())),
            Err(place) => timers.insert(place, ((self.at_ns, number), context.waker().clone())),
        }
        waits::note(&|| waits::TIMER.to_owned());
        Poll::Pending
    }

    fn cancel(&mut self) {
        if let Some(number) = self.timer.take() {
            let mut timers = self.executor.0.timers.borrow_mut();
            if let Ok(place) = find_timer(&timers, (self.at_ns, number)) {
                timers.remove(place);
            }
        }
    }
}

/// The position of the timer with `key`, or the position at which to insert it.
#[inline]
fn find_timer(timers: &VecDeque<((u64, u64), Waker)>, key: (u64, u64)) -> Result<usize, usize> {
    // The most frequent cases need no search: a timer that has fired, and a new one that is due first.
    if timers.front().is_none_or(|(first, _)| key < *first) {
        return Err(0);
    }
    timers.binary_search_by_key(&key, |(key, _)| *key)
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        tokio::operation(context, || self.get_mut().poll_timer(context))
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        self.cancel();
    }
}

/// The error of a [timeout](Executor::timeout): the time has passed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the time for it has passed")
    }
}

impl std::error::Error for Elapsed {}

/// The random numbers of a node, for libraries that take a generator of the crate `rand`. They come from the seed.
#[derive(Clone, Debug)]
pub struct NodeRng(Executor);

impl NodeRng {
    fn choice(&self) -> RefMut<'_, Choice> {
        self.0.check_use("draws a random number");
        self.0.0.random.borrow_mut()
    }
}

impl TryRng for NodeRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        self.choice().try_next_u32()
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        self.choice().try_next_u64()
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.choice().try_fill_bytes(bytes)
    }
}

impl fmt::Debug for Executor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Executor").field(&self.0.node).finish()
    }
}

fn in_ns(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::rc::Rc;

    use super::*;
    use sim_engine::base::choices::Choices;

    #[test]
    fn a_late_wake_of_a_task_that_has_ended_does_not_stop_the_next_one() {
        let executor = Executor::new(NodeId(0), 0, Choices::new(0).plan(), Options::new());
        let waker = Rc::new(RefCell::new(None));
        let kept = Rc::clone(&waker);
        executor.add(
            None,
            Box::pin(poll_fn(move |context| {
                kept.replace(Some(context.waker().clone()));
                Poll::Ready(())
            })),
        );
        executor.run();
        waker.take().map(Waker::wake).expect("the task has run");
        executor.run();

        let has_run = Rc::new(Cell::new(false));
        let sets = Rc::clone(&has_run);
        executor.add(None, Box::pin(async move { sets.set(true) }));
        executor.run();
        assert!(has_run.get());
    }

    #[test]
    fn waiting_tasks_are_listed_by_the_line_that_spawned_them() {
        let executor = Executor::new(NodeId(0), 0, Choices::new(0).plan(), Options::new());
        let line = line!();
        let program = async {
            (0..3).for_each(|_| drop(Executor::current().spawn(pending::<()>())));
            Executor::current().spawn(async {}).await;
            Executor::current().spawn(pending::<()>()).await;
        };
        executor.add(None, Box::pin(program));
        executor.run();
        let at = |below| format!("spawned at sim/programs/src/program/executor.rs:{}", line + below);
        let expected = ["Program::run".to_owned(), format!("3 tasks {}", at(2)), format!("the task {}", at(4))];
        assert_eq!(executor.waiting_tasks(), expected);
        executor.stop();
    }
}
