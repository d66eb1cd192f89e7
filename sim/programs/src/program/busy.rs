//! Detects tasks that never become idle: busy waits and endless loops.
//!
//! A step of a node takes no time, so a task that yields until a timer fires would yield for ever. Each step therefore has
//! a budget. If its tasks use that up, the step ends and the node is *busy*: it sets a deadline, a *tick*, at which its
//! tasks go on. Meanwhile timers fire and messages arrive. A busy node that waits for neither [runs ahead](run_ahead)
//! instead, and the run fails if that does not end. Other busy nodes must come to rest in the recovery phase.
//!
//! | A node that | gets |
//! |---|---|
//! | is at rest | 1,000 yields or 100,000 polls in one step, and is busy after that |
//! | is busy, and has no task that waits for a timer, a message, a request or a write | 100,000 more polls, and then a minute on its clock |
//! | is busy beside a task that waits | a warning after a second |
//! | is still busy when the faults end | the recovery phase, a minute more, and a million polls |

use std::cell::{Cell, RefCell};
use std::io::{self, Write};
use std::sync::Once;
use std::task::{Context, Poll};

use super::origin::{self, Origin};
use sim_engine::base::NodeId;
use sim_engine::simulator::subject::POLLS_TO_REST;

const MS: u64 = 1_000_000;
/// The longest time between two ticks, unless the node has been busy for [`TICKS_IN_WAIT`] times as long.
const LONGEST_TICK_NS: u64 = 50 * MS;
/// In a long wait, the time between ticks is the wait so far divided by this number. So a minute takes few polls.
const TICKS_IN_WAIT: u64 = 40;
/// The longest time for which a node that waits for nothing may be busy.
const FURTHEST_AHEAD_NS: u64 = 60_000 * MS;
/// A node that is busy for so long gets a warning.
const WARNS_AFTER_NS: u64 = 1_000 * MS;
/// A node that is busy for so long gets [`POLLS_TO_REST`] in large ticks. Most busy waits end earlier, and stay cheap.
const LARGE_TICKS_AFTER_NS: u64 = 60_000 * MS;
/// The time between two large ticks.
const LARGE_TICK_NS: u64 = 200 * MS;

/// What the tasks of a node may still do in the current step.
#[derive(Clone, Copy)]
pub(super) struct Budget {
    polls: u32,
    /// Polls after which a task is ready again at once.
    yields: u32,
    /// Futures of the node that complete without waiting. Each further one [yields](Turn) first.
    ready_futures: u32,
    is_busy: bool,
    is_large_tick: bool,
}

impl Budget {
    /// For a node that is at rest. Ordinary steps stay far below it.
    const USUAL: Self =
        Self { polls: 100_000, yields: 1_000, ready_futures: 10_000, is_busy: false, is_large_tick: false };
    /// For a node that waits for nothing, before its clock moves.
    const LONG: Self = Self { yields: 100_000, ..Self::USUAL };
    const TICK: Self = Self { polls: 2_500, yields: 2_500, ready_futures: 16, is_busy: true, is_large_tick: false };
    /// For the ticks of a node that has had its warning. It has made more than 100,000 polls by then.
    const LATE_TICK: Self = Self { polls: 500, yields: 200, ..Self::TICK };
    /// See [`LARGE_TICKS_AFTER_NS`].
    const LARGE_TICK: Self = Self { polls: 20_000, yields: 20_000, is_large_tick: true, ..Self::TICK };
    /// For the other steps of a busy node. There may be many of them.
    const SHORT: Self = Self { polls: 500, yields: 20, ..Self::TICK };
}

// Callbacks from tokio cannot access the executor, so the current step is in these variables.
thread_local! {
    static BUDGET: Cell<Budget> = const { Cell::new(Budget::USUAL) };
    /// The origins of the tasks that were polled, each once. Empty unless the node is busy.
    static POLLED: RefCell<Vec<Origin>> = const { RefCell::new(Vec::new()) };
}

#[inline]
pub(super) fn begin_step(budget: Budget) {
    BUDGET.set(budget);
    if budget.is_busy {
        POLLED.take();
    }
}

#[inline]
fn spend(change: impl FnOnce(&mut Budget)) {
    let mut budget = BUDGET.get();
    change(&mut budget);
    BUDGET.set(budget);
}

/// Counts a poll of a task. `weight` is the number of ordinary polls that it stands for.
#[inline]
pub(super) fn count_poll(origin: Origin, weight: u32) {
    spend(|budget| budget.polls = budget.polls.saturating_sub(weight));
    if is_busy() {
        note_polled(origin);
    }
}

#[cold]
fn note_polled(origin: Origin) {
    POLLED.with_borrow_mut(|polled| {
        if !polled.contains(&origin) {
            polled.push(origin);
        }
    });
}

#[inline]
pub(super) fn count_yield() {
    spend(|budget| budget.yields = budget.yields.saturating_sub(1));
}

/// True if the current step must end.
#[inline]
pub(super) fn is_spent() -> bool {
    let budget = BUDGET.get();
    budget.polls == 0 || budget.yields == 0
}

/// True if the node was busy when the current step began.
#[inline]
pub(super) fn is_busy() -> bool {
    BUDGET.get().is_busy
}

/// A part of a future that may complete without waiting. It makes a long loop over such futures yield.
#[derive(Debug, Default)]
pub(super) struct Turn {
    is_counted: bool,
}

impl Turn {
    #[cfg(feature = "io")]
    pub(super) async fn wait() {
        let mut turn = Self::default();
        std::future::poll_fn(|context| turn.poll(context)).await;
    }

    /// Pending at most once.
    pub(super) fn poll(&mut self, context: &Context<'_>) -> Poll<()> {
        if std::mem::replace(&mut self.is_counted, true) {
            return Poll::Ready(());
        }
        if BUDGET.get().ready_futures == 0 {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        spend(|budget| budget.ready_futures -= 1);
        Poll::Ready(())
    }
}

/// Whether a node is busy, and since when. All times are in ns on its clock.
#[derive(Default)]
pub(super) struct Busy {
    state: Cell<State>,
    /// The origins of the tasks that were polled in each of the latest ticks.
    spinning: RefCell<Vec<Origin>>,
}

#[derive(Clone, Copy, Default)]
struct State {
    /// `None` if the node is at rest.
    next_tick_ns: Option<u64>,
    since_ns: u64,
    /// If the node is busy again before this time, its rest does not count. tokio's `sleep(0)` waits for the next whole
    /// millisecond, and then no longer.
    resumes_before_ns: u64,
    /// The polls that large ticks have allowed since `since_ns`.
    polls: u32,
}

impl State {
    fn gets_large_ticks(&self, now_ns: u64) -> bool {
        now_ns - self.since_ns >= LARGE_TICKS_AFTER_NS && self.polls < POLLS_TO_REST
    }
}

impl Busy {
    /// `None` if the node is at rest.
    #[inline]
    pub(super) fn next_tick_ns(&self) -> Option<u64> {
        self.state.get().next_tick_ns
    }

    /// The budget of a step at `now_ns`.
    #[inline]
    pub(super) fn budget(&self, now_ns: u64) -> Budget {
        match self.next_tick_ns() {
            None => Budget::USUAL,
            Some(tick_ns) if now_ns < tick_ns => Budget::SHORT,
            Some(_) if now_ns - self.state.get().since_ns < WARNS_AFTER_NS => Budget::TICK,
            Some(_) if self.state.get().gets_large_ticks(now_ns) => Budget::LARGE_TICK,
            Some(_) => Budget::LATE_TICK,
        }
    }

    #[inline]
    pub(super) fn end_step(&self, node: NodeId, now_ns: u64) {
        if is_spent() || self.next_tick_ns().is_some() {
            self.update(node, now_ns);
        }
    }

    #[cold]
    fn update(&self, node: NodeId, now_ns: u64) {
        let mut state = self.state.get();
        if BUDGET.get().is_large_tick {
            state.polls += Budget::LARGE_TICK.polls;
        }
        if !is_spent() {
            return self.state.set(State { next_tick_ns: None, resumes_before_ns: now_ns.saturating_add(MS), ..state });
        }
        match state.next_tick_ns {
            Some(tick_ns) if now_ns < tick_ns => return,
            None if now_ns >= state.resumes_before_ns => (state.since_ns, state.polls) = (now_ns, 0),
            _ => {}
        }
        let busy_ns = now_ns - state.since_ns;
        if is_busy() {
            self.note_spinning();
            if busy_ns >= WARNS_AFTER_NS {
                warn_once(node, &self.spinning.borrow());
            }
        }
        let usual_ns = pause_ns(busy_ns).min(LONGEST_TICK_NS.max(busy_ns / TICKS_IN_WAIT / MS * MS));
        let wait_ns = if state.gets_large_ticks(now_ns) { LARGE_TICK_NS } else { usual_ns };
        self.state.set(State { next_tick_ns: Some(now_ns.saturating_add(wait_ns)), ..state });
    }

    /// Called after a tick. Leaves out the tasks that were only polled because a message or a timer came.
    fn note_spinning(&self) {
        let mut spinning = self.spinning.borrow_mut();
        POLLED.with_borrow(|polled| {
            spinning.retain(|origin| polled.contains(origin));
            if spinning.is_empty() {
                spinning.clone_from(polled);
            }
        });
    }

    /// The time since which the node is busy, its polls in large ticks, and the tasks that keep it so. `None` if it is
    /// at rest at `now_ns`.
    pub(super) fn tasks(&self, now_ns: u64) -> Option<(u64, u32, Vec<String>)> {
        let State { next_tick_ns, since_ns, resumes_before_ns, polls } = self.state.get();
        let is_busy = next_tick_ns.is_some() || now_ns < resumes_before_ns;
        is_busy.then(|| (since_ns, polls, origin::describe(&self.spinning.borrow())))
    }
}

/// Names the tasks that keep a node busy, once in a process. That is no failure yet: they may be polling for a message.
fn warn_once(node: NodeId, spinning: &[Origin]) {
    static WARNED: Once = Once::new();
    WARNED.call_once(|| {
        // Unlike `eprintln`, this is shown while a test still runs.
        let _ = writeln!(
            io::stderr(),
            "warning: {node} has been busy for a second without rest, which makes runs slow. Look for a loop around \
             `yield_now`, `sleep(0)` or a closed channel in: {}. A scenario that checks liveness fails only if the \
             node is busy when the faults end, and never rests again. A loop that starts later is not checked.",
            origin::describe(spinning).join(", ")
        );
    });
}

/// Decides about a busy node that waits for nothing, within its current step.
///
/// Such a node may be doing long work, or watching its clock. Nothing from outside can reach its tasks, so they can run ahead
/// of the simulator. `run` lets this time in ns pass on the node's clock, runs the tasks, and returns whether the node is still
/// busy and waits for nothing.
///
/// # Errors
/// The reason for which the run fails, if the node stays like that.
pub(super) fn run_ahead(node: NodeId, run: &mut dyn FnMut(u64, Budget) -> bool) -> Result<(), String> {
    let (mut ahead_ns, mut is_stuck) = (0, run(0, Budget::LONG));
    while is_stuck {
        if ahead_ns >= FURTHEST_AHEAD_NS {
            return Err(format!(
                "the tasks of {node} never come to rest: {}\n\
                 They yield, wake each other or await futures that are always ready, and no task waits for a timer or a \
                 message that could end this. Look for a loop around `yield_now`, `sleep(0)` or a closed channel.",
                origin::describe_for_signature(&POLLED.take()).join(", ")
            ));
        }
        let passes_ns = pause_ns(ahead_ns);
        ahead_ns += passes_ns;
        is_stuck = run(passes_ns, Budget::SHORT);
    }
    Ok(())
}

/// The time that passes before tasks go on that have been busy for `busy_ns`. A task that watches the clock is late by at most an
/// eighth of its wait. It is whole milliseconds, in which tokio's `sleep(0)` stays ready.
fn pause_ns(busy_ns: u64) -> u64 {
    (busy_ns / MS / 8).max(1) * MS
}
