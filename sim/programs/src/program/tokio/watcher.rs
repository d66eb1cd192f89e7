//! The subscriber that learns of tokio's timers.
//!
//! tokio describes each timer that it starts in an event of the crate `tracing`, from which tokio-console shows it. A
//! subscriber receives these events while a runtime runs. A task may replace that subscriber for a while. `tracing` does not
//! report this, but there are two signs of it: the task creates a subscriber, or another one is current when the task uses
//! its node or returns from a poll.
//!
//! A task that runs `with_subscriber` under a subscriber from outside the node may give neither sign. Its timer is then
//! late, and the run fails with that cause at the node's next step. The late timer goes unnoticed if another timer is
//! due in that step, or if the step's input wakes a task of `tokio::spawn`.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::runtime::LocalRuntime;
use tracing_core::dispatcher::{self, Dispatch};
use tracing_core::field::{Field, Visit};
use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::subscriber::NoSubscriber;
use tracing_core::{Event, Interest, LevelFilter, Metadata, Subscriber};

use super::panics::leave_span_of_task;
use super::wakers;
use crate::program::{busy, waits};
use sim_engine::base::IS_HERMETIC;

thread_local! {
    /// The timers that were started, each by the time in ms until it is due.
    static STARTED: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
    /// The subscriber that the watcher has replaced.
    static OTHER: RefCell<Dispatch> = RefCell::new(Dispatch::none());
    /// True while a runtime runs, until another subscriber is found to be current.
    static IS_CURRENT: Cell<bool> = const { Cell::new(false) };
    /// True if a subscriber was created.
    static HAS_CREATED: Cell<bool> = const { Cell::new(false) };
    /// True if a task was spawned into a `LocalSet`.
    static HAS_SPAWNED_LOCALLY: Cell<bool> = const { Cell::new(false) };
    /// True from the call of `block_on` until it polls its future.
    static IS_STARTING: Cell<bool> = const { Cell::new(false) };
}

/// True once a node has installed the global subscriber. That happens in one run only, which must be like all others. So
/// creating a subscriber is no sign from then on.
static NODES_INSTALL: AtomicBool = AtomicBool::new(false);

/// Watches one runtime. It has the subscriber that gets everything other than timers. This stays the same, because a span
/// must be closed by the subscriber that has opened it.
pub(super) struct Watch(Dispatch);

/// What a [`Watch`] has seen.
pub(super) struct Seen {
    /// The timers that were started and are not due yet, each by the time in ms until it is.
    pub(super) timers_ms: Vec<u64>,
    /// True if another subscriber may have got some timers.
    pub(super) is_incomplete: bool,
}

impl Watch {
    /// Passes log lines on to the current subscriber.
    pub(super) fn new() -> Self {
        dispatcher::get_default(|current| if current.is::<Watcher>() { Self::unheard() } else { Self(current.clone()) })
    }

    /// Passes nothing on.
    pub(super) fn unheard() -> Self {
        Self(Dispatch::none())
    }

    pub(super) fn during(&self, run: impl FnOnce()) -> Seen {
        // While only one subscriber exists, a thread without any can switch the events about timers off for all threads.
        static WATCHERS: LazyLock<[Dispatch; 2]> = LazyLock::new(|| [Dispatch::new(Watcher), Dispatch::new(Watcher)]);
        let has_none = || dispatcher::get_default(Dispatch::is::<NoSubscriber>);
        let (watcher, had_none) = (&WATCHERS[0], has_none());
        STARTED.take();
        HAS_CREATED.set(false);
        HAS_SPAWNED_LOCALLY.set(false);
        IS_CURRENT.set(true);
        OTHER.set(self.0.clone());
        dispatcher::with_default(watcher, run);
        OTHER.set(Dispatch::none());
        if HAS_CREATED.get() && had_none && !has_none() {
            NODES_INSTALL.store(true, Ordering::SeqCst);
        }
        let is_incomplete = !IS_CURRENT.replace(false) || HAS_CREATED.get() && !NODES_INSTALL.load(Ordering::SeqCst);
        Seen { timers_ms: STARTED.take(), is_incomplete }
    }
}

/// The subscribers of a node, for its other threads.
#[cfg(feature = "io")]
pub(super) struct Surroundings([Dispatch; 2]);

#[cfg(feature = "io")]
impl Surroundings {
    pub(super) fn current() -> Self {
        Self([dispatcher::get_default(Clone::clone), Watcher::other()])
    }

    /// Gives them to this thread, until the result is dropped.
    pub(super) fn enter(&self) -> dispatcher::DefaultGuard {
        OTHER.set(self.0[1].clone());
        dispatcher::set_default(&self.0[0])
    }
}

/// Removes the timers that were started on this thread, so that another thread can [go on](put_timers) with the step.
#[cfg(feature = "io")]
pub(super) fn take_timers() -> Vec<u64> {
    STARTED.take()
}

#[cfg(feature = "io")]
pub(super) fn put_timers(timers_ms: Vec<u64>) {
    STARTED.set(timers_ms);
}

/// Calls `block_on` with `future`. tokio would put the span of a task around it, which nobody needs and each step would pay for.
pub(super) fn block_on(runtime: &LocalRuntime, mut future: Pin<&mut dyn Future<Output = ()>>) {
    IS_STARTING.set(true);
    runtime.block_on(poll_fn(|context| {
        IS_STARTING.set(false);
        future.as_mut().poll(context)
    }));
}

/// Notes if a task has replaced the watcher.
#[inline]
pub(in crate::program) fn check_subscriber() {
    if IS_CURRENT.get() {
        IS_CURRENT.set(dispatcher::get_default(Dispatch::is::<Watcher>));
    }
}

/// True if a task was spawned into a `LocalSet` in the step that has just ended.
pub(super) fn take_local_spawn() -> bool {
    HAS_SPAWNED_LOCALLY.take()
}

/// Notes the kind of a new task.
struct KindOfTask;

impl Visit for KindOfTask {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() != "kind" {
            return;
        }
        match format!("{value:?}").as_str() {
            "local" => {
                HAS_SPAWNED_LOCALLY.set(true);
                super::holds::note_local_set();
            }
            "task" => super::workers::begin_spawn(),
            _ => {}
        }
    }
}

/// Notes when a timer is due.
struct DueAfter;

impl Visit for DueAfter {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match (field.name(), value) {
            ("duration", 0) => busy::count_yield(),
            ("duration", _) => STARTED.with_borrow_mut(|started| started.push(value)),
            _ => {}
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn Debug) {}
}

/// What tokio says of the poll of a timer, a lock or a channel.
#[derive(Default)]
struct PollOf {
    what: Option<&'static str>,
    is_ready: bool,
}

impl Visit for PollOf {
    fn record_str(&mut self, _: &Field, operation: &str) {
        self.what = match operation {
            "poll_elapsed" => Some(waits::TIMER),
            "poll_acquire" => Some("a lock, a semaphore or room in a channel"),
            "poll_recv" => Some("a oneshot channel"),
            _ => None,
        };
    }

    fn record_bool(&mut self, _: &Field, is_ready: bool) {
        self.is_ready = is_ready;
    }

    fn record_debug(&mut self, _: &Field, _: &dyn Debug) {}
}

/// The id of all spans that tokio puts around tasks.
const TASK: u64 = u64::MAX;

/// Receives the events about timers, and the spans of tasks. Everything else goes to the subscriber that it has replaced.
struct Watcher;

impl Watcher {
    fn is_timer(metadata: &Metadata<'_>) -> bool {
        metadata.target() == "runtime::resource::state_update" && metadata.fields().field("duration").is_some()
    }

    fn is_poll(metadata: &Metadata<'_>) -> bool {
        metadata.target() == "runtime::resource::poll_op"
    }

    fn is_operation(metadata: &Metadata<'_>) -> bool {
        IS_HERMETIC && metadata.name() == "runtime.resource.async_op"
    }

    fn is_task(metadata: &Metadata<'_>) -> bool {
        metadata.is_span() && metadata.target() == "tokio::task"
    }

    /// The other subscriber, unless `span` is that of a task.
    fn owner(span: &Id) -> Option<Dispatch> {
        (span.into_u64() != TASK).then(Self::other)
    }

    fn other() -> Dispatch {
        OTHER.with_borrow(Clone::clone)
    }
}

impl Subscriber for Watcher {
    /// For everything else, the answer of the other subscriber counts.
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if Self::is_task(metadata)
            || Self::is_poll(metadata)
            || Self::is_operation(metadata)
            || wakers::is_event(metadata)
        {
            return Interest::sometimes();
        }
        if Self::is_timer(metadata) { Interest::always() } else { Interest::never() }
    }

    /// `tracing` asks all subscribers for this when another one is created, on the thread that creates it.
    fn max_level_hint(&self) -> Option<LevelFilter> {
        HAS_CREATED.set(true);
        None
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        if Self::is_task(metadata) {
            return !IS_STARTING.get();
        }
        if Self::is_operation(metadata) {
            super::holds::begin_operation();
        }
        Self::is_timer(metadata)
            || waits::is_on() && Self::is_poll(metadata)
            || waits::is_traced() && wakers::is_event(metadata)
            || Self::other().enabled(metadata)
    }

    fn event(&self, event: &Event<'_>) {
        let (metadata, other) = (event.metadata(), Self::other());
        let is_timer = Self::is_timer(metadata);
        if is_timer {
            event.record(&mut DueAfter);
        }
        let is_poll = !is_timer && Self::is_poll(metadata);
        if is_poll {
            let mut poll = PollOf::default();
            event.record(&mut poll);
            poll.what.filter(|_| !poll.is_ready).inspect(|what| waits::note(&|| (*what).to_owned()));
        }
        let is_waker = wakers::is_event(metadata);
        if is_waker {
            event.record(&mut wakers::Clones);
        }
        if !is_timer && !is_poll && !is_waker || other.enabled(metadata) {
            other.event(event);
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        if !Self::is_task(span.metadata()) {
            return Self::other().new_span(span);
        }
        span.record(&mut KindOfTask);
        Id::from_u64(TASK)
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        Self::owner(span).inspect(|other| other.record(span, values));
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        Self::owner(span).and(Self::owner(follows)).inspect(|other| other.record_follows_from(span, follows));
    }

    fn enter(&self, span: &Id) {
        Self::owner(span).inspect(|other| other.enter(span));
    }

    fn exit(&self, span: &Id) {
        Self::owner(span).map_or_else(leave_span_of_task, |other| other.exit(span));
    }

    fn clone_span(&self, span: &Id) -> Id {
        Self::owner(span).map_or_else(|| span.clone(), |other| other.clone_span(span))
    }

    fn try_close(&self, span: Id) -> bool {
        Self::owner(&span).is_some_and(|other| other.try_close(span))
    }

    fn current_span(&self) -> Current {
        Self::other().current_span()
    }
}
