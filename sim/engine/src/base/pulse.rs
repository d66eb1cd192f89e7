//! The heartbeat of each thread that executes runs. The watchdog reads it, as does the report of a run that ends the
//! process.

use std::cell::Cell;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use sim_system::{IS_HERMETIC, Machine, ThreadId};

use super::caller::Caller;
use super::node::NodeId;

/// What a thread is doing within a run.
///
/// A value below `0x100` is a step of the node with that number. With the bit `DROPS` added, the thread runs the
/// destructors of that node. Values from `0x200` on belong to no node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Doing(u16);

impl Doing {
    const DROPS: u16 = 0x100;
    /// The thread executes an event, outside of any step.
    pub(crate) const EVENT: Self = Self(0x200);
    /// The thread checks the run as a whole.
    pub(crate) const LAST_CHECK: Self = Self(0x201);
    /// The watchdog sets this bit, and the next [beat](Pulse::beat) clears it.
    const SEEN: u16 = 0x800;

    #[inline(always)]
    pub(crate) fn step(node: NodeId) -> Self {
        Self(node.0.into())
    }

    /// The thread runs the destructors of `node`.
    pub(crate) fn drop(node: NodeId) -> Self {
        Self(Self::DROPS | u16::from(node.0))
    }

    pub(crate) fn node(self) -> Option<NodeId> {
        (self.0 < Self::EVENT.0).then_some(NodeId(self.0 as u8))
    }

    pub(super) fn is_drop(self) -> bool {
        self.0 & Self::DROPS != 0
    }
}

/// The run that a thread is making.
#[derive(Clone)]
pub(super) struct Run {
    pub(super) subject: &'static str,
    pub(super) seed: u64,
    pub(super) caller: Arc<Caller>,
    pub(super) thread: ThreadId,
    /// The latest panics in it, the oldest first.
    pub(super) panics: Vec<String>,
    /// `None` unless the nodes are machines, which have their own time limits for a step.
    pub(super) progress: Option<Progress>,
}

/// How far a slow run is.
#[derive(Clone, Copy)]
pub(crate) struct Progress {
    pub(crate) now_ns: u64,
    pub(crate) phase: &'static str,
    /// A note for the progress line that sets this run apart from others. It may be empty.
    pub(crate) remark: &'static str,
}

/// The heartbeat and the current run of one thread. When the thread ends, another thread reuses its pulse.
// Each has a cache line of its own, since its thread writes to it in every event.
#[repr(align(128))]
pub struct Pulse {
    doing: AtomicU16,
    /// True if `run` has a value. A signal handler reads this, since it must not wait for a lock.
    is_active: AtomicBool,
    is_taken: AtomicBool,
    /// The number of beats. Only counted with the feature `hermetic`.
    beats: AtomicU32,
    /// True during [`wait_for_other_steps`](Self::wait_for_other_steps).
    is_waiting: AtomicBool,
    run: Mutex<Option<Run>>,
}

static ALL: Mutex<Vec<&'static Pulse>> = Mutex::new(Vec::new());

thread_local! {
    // It has no destructor, since `exit` runs those before the handler that reads it.
    static OWN: Cell<Option<(&'static Pulse, ThreadId)>> = const { Cell::new(None) };
    static LEASE: Lease = const { Lease };
}

/// Frees the pulse of a thread that ends.
struct Lease;

impl Drop for Lease {
    fn drop(&mut self) {
        if Pulse::active().is_none()
            && let Some((pulse, _)) = OWN.take()
        {
            pulse.is_taken.store(false, Ordering::Release);
        }
    }
}

impl Pulse {
    const fn new() -> Self {
        Self {
            doing: AtomicU16::new(Doing::EVENT.0),
            is_active: AtomicBool::new(false),
            is_taken: AtomicBool::new(true),
            beats: AtomicU32::new(0),
            is_waiting: AtomicBool::new(false),
            run: Mutex::new(None),
        }
    }

    /// A pulse that nobody looks at, for a run that has not begun.
    pub(crate) fn unwatched() -> &'static Self {
        static UNWATCHED: Pulse = Pulse::new();
        &UNWATCHED
    }

    /// The pulse of this thread, if it is making a run.
    pub(super) fn active() -> Option<&'static Self> {
        OWN.get().map(|(pulse, _)| pulse).filter(|pulse| pulse.is_active.load(Ordering::Relaxed))
    }

    /// The pulses of all threads. Each keeps its position.
    pub(super) fn all() -> Vec<&'static Self> {
        ALL.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn own() -> (&'static Self, ThreadId) {
        OWN.get().unwrap_or_else(|| {
            let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
            let free = all.iter().copied().find(|pulse| !pulse.is_taken.swap(true, Ordering::Acquire));
            let pulse = free.unwrap_or_else(|| *all.push_mut(Box::leak(Box::new(Self::new()))));
            let own = (pulse, ThreadId::current());
            OWN.set(Some(own));
            // If the thread is ending already, its pulse is never freed.
            let _ = LEASE.try_with(|_| {});
            own
        })
    }

    /// Tells the watchdog that the thread has made progress, and what it is doing now.
    #[inline(always)]
    pub(crate) fn beat(&self, doing: Doing) {
        if IS_HERMETIC {
            self.beats.store(self.beats.load(Ordering::Relaxed).wrapping_add(1), Ordering::Release);
        }
        self.doing.store(doing.0, if IS_HERMETIC { Ordering::Release } else { Ordering::Relaxed });
    }

    pub(crate) fn show(&self, progress: Progress) {
        self.run().iter_mut().for_each(|run| run.progress = Some(progress));
    }

    pub(crate) fn doing(&self) -> Doing {
        Doing(self.doing.load(Ordering::Relaxed) & !Doing::SEEN)
    }

    /// True if the thread is making a run, and there was no beat since the last call.
    pub(super) fn stands_still(&self) -> bool {
        self.doing.fetch_or(Doing::SEEN, Ordering::Relaxed) & Doing::SEEN != 0 && self.is_active.load(Ordering::Relaxed)
    }

    pub(super) fn run(&self) -> MutexGuard<'_, Option<Run>> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Like [`run`](Self::run), for a signal handler. `None` if the lock is taken.
    pub(super) fn try_run(&self) -> Option<MutexGuard<'_, Option<Run>>> {
        self.run.try_lock().ok()
    }

    fn replace(&self, run: Option<Run>, doing: Doing) -> Option<Run> {
        let mut current = self.run();
        self.beat(doing);
        self.is_active.store(run.is_some(), Ordering::Relaxed);
        std::mem::replace(&mut current, run)
    }
}

/// For the threads of a node, which take turns with the thread of the run.
impl Pulse {
    /// What [`share`](Self::share) needs.
    pub fn of_thread() -> Option<(&'static Self, ThreadId)> {
        OWN.get()
    }

    /// Makes this thread a part of the run of another one.
    pub fn share(pulse: Option<(&'static Self, ThreadId)>) {
        OWN.set(pulse);
    }

    /// Called before a wait for a lock is simulated. Waits until `is_woken` returns true, or until the steps that other
    /// threads are executing have ended.
    ///
    /// Another run of this process may hold the lock, such as that of the test's output, and the timing of that run
    /// must not affect this one. The other run releases the lock within its step.
    pub fn wait_for_other_steps(is_woken: &dyn Fn() -> bool) {
        let Some(own) = Self::active() else { return };
        own.is_waiting.store(true, Ordering::SeqCst);
        for other in Self::all() {
            let beats = other.beats.load(Ordering::Acquire);
            let is_in_step = || {
                Doing(other.doing.load(Ordering::Acquire) & !Doing::SEEN).node().is_some()
                    && other.is_active.load(Ordering::Relaxed)
                    && !other.is_waiting.load(Ordering::SeqCst)
                    && other.beats.load(Ordering::Acquire) == beats
            };
            while !is_woken() && is_in_step() {
                std::thread::yield_now();
            }
        }
        own.is_waiting.store(false, Ordering::SeqCst);
    }
}

impl fmt::Debug for Pulse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pulse")
    }
}

/// While this exists, the thread is marked as executing a given run, or no run. Dropping it restores the previous
/// state.
#[must_use = "it has no effect once it is dropped"]
pub struct Scope {
    pub(crate) pulse: &'static Pulse,
    before: (Option<Run>, Doing, Option<Machine>),
    /// `None` unless the hosts of the run have names.
    pub(crate) names: Option<super::UsedNames>,
}

impl Scope {
    /// The thread makes the run of `seed`. Its virtual time is `now_ns`.
    pub(crate) fn of_run(subject: &'static str, seed: u64, now_ns: u64) -> Self {
        let scope = Self::new(|thread| {
            super::watchdog::start();
            Some(Run { subject, seed, caller: Caller::current(), thread, panics: Vec::new(), progress: None })
        });
        if IS_HERMETIC {
            Machine::install(Some(super::hermetic::machine_of_simulator(seed, now_ns)));
        }
        scope
    }

    /// The thread does something else within a run. It sees the real machine, and is not watched.
    pub fn outside() -> Self {
        Self::new(|_| None)
    }

    fn new(run: impl FnOnce(ThreadId) -> Option<Run>) -> Self {
        let machine = if IS_HERMETIC { Machine::install(None) } else { None };
        let (pulse, thread) = Pulse::own();
        let doing = pulse.doing();
        Self { pulse, before: (pulse.replace(run(thread), Doing::EVENT), doing, machine), names: None }
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        self.pulse.replace(self.before.0.take(), self.before.1);
        if IS_HERMETIC {
            Machine::install(self.before.2);
        }
    }
}
