//! Threads for blocking work. Each is a real thread, which runs only while a task of the node polls it. So the seed decides the order.
//!
//! A thread pauses where it would block: at a lock, a channel, a sleep, and under [a
//! fault](sim_engine::faults::Effect::DelayFiles) at a file. Only the feature `hermetic` can tell that a thread is
//! about to block. Without it, blocking work is an ordinary call.
//!
//! The thread of the run cannot pause in the middle of a step. If a task waits for a lock that a paused thread holds, that thread is
//! *hurried*: its sync returns at once, and the whole node [stands still](crate::program::io) until the sync is durable.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::panic::{self, AssertUnwindSafe};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use sim_system::{Helper, Scheduler, Wait};

use super::watcher::{self, Surroundings};
use crate::program::local::Local;
use crate::program::{Executor, waits};
use sim_engine::base::{IS_HERMETIC, Pulse};
use sim_engine::simulator::context::carried::Carried;

/// As in tokio. Further work waits for a thread.
const MAX_THREADS: usize = 512;
/// When a process ends, each thread is hurried at most this often. One that sleeps in a loop never ends.
const TURNS_AT_END: u32 = 64;

/// The threads of one node.
#[derive(Default)]
pub(in crate::program) struct Threads {
    idle: RefCell<Vec<Helper>>,
    /// The work that has begun and not ended.
    working: RefCell<Vec<Local<Work>>>,
    /// The tasks whose work waits for a thread, the oldest first.
    queued: RefCell<Vec<Waker>>,
}

/// One call of `spawn_blocking`.
struct Work {
    /// `None` once the work is done.
    helper: RefCell<Option<Helper>>,
    state: RefCell<State>,
    /// That of the task which polls it.
    waker: RefCell<Waker>,
    is_hurried: Cell<bool>,
    /// What the thread that has run last has left for the next one.
    carried: Cell<Option<(Carried, Vec<u64>)>>,
    panic: Cell<Option<Box<dyn Any + Send>>>,
}

/// Why a thread does not run.
#[derive(Clone)]
enum State {
    Ready,
    /// It has woken another thread, which runs next. `parking_lot` looks at a clock to decide whether the waker may take a lock back.
    HasWoken,
    WaitsForFile,
    /// For another thread, for a time, or for whichever comes first.
    Waits {
        wait: Option<Arc<Wait>>,
        is_timed: bool,
    },
    Done,
}

thread_local! {
    /// `None` except on a thread for blocking work.
    static WORK: RefCell<Option<Local<Work>>> = const { RefCell::new(None) };
}

static OF_RUN: Scheduler = Scheduler { wait: hurry_others, after_wake: || {} };
static OF_WORK: Scheduler =
    Scheduler { wait: block, after_wake: || _ = current().inspect(|work| work.pause(State::HasWoken)) };

// ---- On the thread of the run ----

/// Calls `call` on a thread of the running node, as far as that is possible.
pub(in crate::program) async fn run_blocking(call: Box<dyn FnOnce() + Send>) {
    if !IS_HERMETIC {
        let mut call = Some(call);
        return super::without_stops(&mut || call.take().into_iter().for_each(|call| call()));
    }
    let executor = Executor::current();
    poll_fn(|context| executor.threads().poll_room(context)).await;
    let work = executor.threads().begin(&executor, call);
    poll_fn(|context| {
        work.waker.borrow_mut().clone_from(context.waker());
        executor.threads().resume(&work, false, &|| false);
        let what = match *work.state.borrow() {
            State::Done => return Poll::Ready(()),
            State::WaitsForFile => "a file, on its thread",
            State::Waits { wait: None, .. } => "the end of a sleep, on its thread",
            _ => "a lock, a channel or a condition variable, on its thread",
        };
        waits::note(&|| what.to_owned());
        Poll::Pending
    })
    .await;
    if let Some(payload) = work.panic.take() {
        panic::resume_unwind(payload);
    }
}

impl Threads {
    fn poll_room(&self, context: &Context<'_>) -> Poll<()> {
        if self.working.borrow().len() < MAX_THREADS {
            return Poll::Ready(());
        }
        self.queued.borrow_mut().push(context.waker().clone());
        waits::note(&|| format!("one of the {MAX_THREADS} threads for blocking work"));
        Poll::Pending
    }

    fn begin(&self, executor: &Executor, call: Box<dyn FnOnce() + Send>) -> Local<Work> {
        Scheduler::install(Some(&OF_RUN));
        let advice =
            " Blocking work that waits for ever never frees its thread, so let it end when its node is dropped.";
        let idle = self.idle.borrow_mut().pop();
        let mut helper = idle.unwrap_or_else(|| sim_engine::base::start_needed_thread(advice, &mut Helper::start));
        let work = Local::new(Work {
            helper: RefCell::new(None),
            state: RefCell::new(State::Ready),
            waker: RefCell::new(Waker::noop().clone()),
            is_hurried: Cell::new(false),
            carried: Cell::new(None),
            panic: Cell::new(None),
        });
        let (own, executor, pulse) = (work.clone(), executor.clone(), Pulse::of_thread());
        let (runtime, surroundings) = (tokio::runtime::Handle::current(), Surroundings::current());
        helper.assign(Box::new(move || {
            let _entered = (Pulse::share(pulse), runtime.enter(), surroundings.enter(), executor.enter_thread());
            Work::carry_out(&own, call);
        }));
        work.helper.replace(Some(helper));
        self.working.borrow_mut().push(work.clone());
        work
    }

    /// Lets `work` run until it waits, or until it has woken the thread of the run, which `is_woken` tells.
    fn resume(&self, work: &Work, mut is_hurried: bool, is_woken: &dyn Fn() -> bool) {
        while !work.is_done() {
            work.is_hurried.set(std::mem::take(&mut is_hurried));
            work.leave();
            work.helper.borrow_mut().iter_mut().for_each(Helper::resume);
            work.arrive();
            if !matches!(*work.state.borrow(), State::HasWoken) {
                break;
            }
            while let Some(other) = self.find(State::is_woken).filter(|_| !is_woken()) {
                self.resume(&other, false, is_woken);
            }
            if is_woken() {
                work.state.replace(State::Ready);
                return work.waker.borrow().wake_by_ref();
            }
        }
        if work.is_done()
            && let Some(helper) = work.helper.take()
        {
            self.idle.borrow_mut().push(helper);
            self.working.borrow_mut().retain(|other| !other.is_done());
            work.waker.borrow().wake_by_ref();
            self.queued.take().into_iter().for_each(Waker::wake);
        }
        // The thread may have learned of a disk error.
        if Executor::current().exit().may_panic.get() {
            super::release_all();
        }
    }

    fn find(&self, is_wanted: impl Fn(&State) -> bool) -> Option<Local<Work>> {
        self.working.borrow().iter().find(|work| is_wanted(&work.state.borrow())).cloned()
    }

    /// Gives a turn to a thread that can go on, or else hurries one. Returns false if there is none.
    fn hurry(&self, may_cut_sleep: bool, is_woken: &dyn Fn() -> bool) -> bool {
        let ready = self.find(|state| matches!(state, State::Ready) || state.is_woken()).map(|work| (work, false));
        let waiting = || {
            let sleeping = || self.find(|state| may_cut_sleep && matches!(state, State::Waits { is_timed: true, .. }));
            self.find(|state| matches!(state, State::WaitsForFile)).or_else(sleeping).map(|work| (work, true))
        };
        ready.or_else(waiting).inspect(|(work, is_hurried)| self.resume(work, *is_hurried, is_woken)).is_some()
    }

    /// Called after the tasks of a process were dropped. Lets its threads end, as far as they can. After an orderly exit they
    /// finish their work, and after a crash they [unwind](unwind_thread).
    pub(in crate::program) fn end(&self, has_crashed: bool) {
        let mut turns = self.working.borrow().len() as u32 * TURNS_AT_END;
        let hurry = || {
            let mut has_run = false;
            // A sleep that is cut short looks like one that was refused.
            match has_crashed {
                true => sim_system::without_refusals(&mut || has_run = self.hurry(true, &|| false)),
                false => has_run = self.hurry(false, &|| false),
            }
            has_run
        };
        while turns > 0 && hurry() {
            turns -= 1;
            // The next turn goes to another thread.
            let mut working = self.working.borrow_mut();
            let first = working.len().min(1);
            working.rotate_left(first);
        }
        if has_crashed {
            self.working.take().iter().for_each(|work| drop(work.helper.take()));
            drop(self.idle.take());
        }
    }
}

/// The thread of the run would block. Lets other threads run until one has woken it.
fn hurry_others(wait: Option<&Arc<Wait>>, timeout_ns: Option<u64>) -> bool {
    let (Some(wait), None, Some(executor)) = (wait, timeout_ns, Executor::try_current()) else { return false };
    if executor.threads().working.borrow().is_empty() {
        return false;
    }
    let is_woken = || wait.is_woken();
    Pulse::wait_for_other_steps(&is_woken);
    while !is_woken() && executor.threads().hurry(true, &is_woken) {}
    is_woken()
}

impl State {
    fn is_woken(&self) -> bool {
        matches!(self, Self::Waits { wait: Some(wait), .. } if wait.is_woken())
    }
}

impl Work {
    fn is_done(&self) -> bool {
        matches!(*self.state.borrow(), State::Done)
    }

    /// Called by a thread before it lets the other one run.
    fn leave(&self) {
        self.carried.set(Some((Carried::take(), watcher::take_timers())));
    }

    /// Called by a thread whose turn has begun.
    fn arrive(&self) {
        if let Some((carried, timers_ms)) = self.carried.take() {
            carried.put();
            watcher::put_timers(timers_ms);
        }
    }

    // ---- On the thread of the work ----

    fn carry_out(this: &Local<Self>, call: Box<dyn FnOnce() + Send>) {
        this.arrive();
        WORK.set(Some(this.clone()));
        Scheduler::install(Some(&OF_WORK));
        this.panic.set(panic::catch_unwind(AssertUnwindSafe(call)).err());
        Scheduler::install(None);
        WORK.set(None);
        this.state.replace(State::Done);
        this.leave();
    }

    fn pause(&self, state: State) {
        self.state.replace(state);
        let scheduler = Scheduler::install(None);
        self.leave();
        Helper::pause();
        self.arrive();
        Scheduler::install(scheduler);
    }

    /// Pauses until `poll` is ready. `None` if the thread is hurried before that.
    fn wait<T>(&self, state: &State, poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<T>) -> Option<T> {
        self.is_hurried.set(false);
        loop {
            let waker = self.waker.borrow().clone();
            match poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(value) => return Some(value),
                Poll::Pending if self.is_hurried.take() => return None,
                Poll::Pending => self.pause(state.clone()),
            }
        }
    }
}

fn current() -> Option<Local<Work>> {
    WORK.try_with(|work| work.borrow().clone()).ok()?
}

/// The thread of some work would block.
fn block(wait: Option<&Arc<Wait>>, timeout_ns: Option<u64>) -> bool {
    let Some(work) = current() else { return false };
    wait.inspect(|wait| Pulse::wait_for_other_steps(&|| wait.is_woken()));
    let mut sleep = timeout_ns.map(|timeout_ns| Executor::current().sleep(Duration::from_nanos(timeout_ns)));
    let state = State::Waits { wait: wait.cloned(), is_timed: sleep.is_some() };
    let poll = &mut |context: &mut Context<'_>| match wait {
        Some(wait) if wait.is_woken() => Poll::Ready(()),
        _ => {
            wait.inspect(|wait| wait.set_waker(context.waker()));
            sleep.as_mut().map_or(Poll::Pending, |sleep| Pin::new(sleep).poll(context))
        }
    };
    work.wait(&state, poll).is_some()
}

/// True on a thread for blocking work.
pub(in crate::program) fn is_on_thread() -> bool {
    IS_HERMETIC && current().is_some()
}

/// Lets the other tasks of the node run until `poll` is ready. `None` if they cannot, because this is no thread for blocking work, or
/// because it was hurried.
pub(in crate::program) fn wait_for_file<T>(poll: &mut dyn FnMut(&mut Context<'_>) -> Poll<T>) -> Option<T> {
    current()?.wait(&State::WaitsForFile, poll)
}

/// Calls `call`, which may wake other threads while it has borrowed a part of the node.
pub(in crate::program) fn without_pauses(call: &mut dyn FnMut()) {
    let scheduler = Scheduler::install(None);
    call();
    Scheduler::install(scheduler);
}

/// Called when a node uses a file or a socket after its crash. Ends the work of this thread, which might otherwise try again for ever.
pub(in crate::program) fn unwind_thread() {
    if is_on_thread() && !std::thread::panicking() {
        panic::resume_unwind(Box::new("the node has crashed"));
    }
}
