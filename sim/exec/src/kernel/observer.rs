//! Lets a tool watch all machines of a run.

use std::cell::RefCell;
use std::rc::Rc;

use super::{Id, Kernel, Limit};
use crate::host::Stop;

/// What happens to a thread.
#[derive(Clone, Copy)]
#[cfg_attr(not(feature = "tools"), expect(dead_code))]
pub(crate) enum Sight {
    /// It begins a system call.
    Call,
    /// Its call must wait. That may happen several times.
    Waits,
    Returns(i64),
    /// It is about to run the handler of this signal.
    Signal(i32),
    /// Follows [`Signal`](Self::Signal) for a fault or an abort, with the stack pointer.
    Fault(i32, u64),
    /// This signal is about to end its process, and is the sign of a bug.
    Crash(i32),
    /// It has met a limit of the simulator while it ran. The run is about to end.
    Limit,
    /// Its process is about to end, for whatever reason.
    End,
}

pub(crate) trait Observer {
    /// Gives a thread a turn. It must have the same effect as [`Kernel::run_thread`].
    fn run(&mut self, kernel: &Kernel, thread: Id, signal: i32) -> Result<Option<Stop>, Limit>;

    fn see(&mut self, kernel: &Kernel, thread: Id, sight: Sight);
}

thread_local! {
    /// That of the run which this thread makes.
    pub(crate) static OBSERVER: RefCell<Option<Rc<RefCell<dyn Observer>>>> = const { RefCell::new(None) };
}

fn observer() -> Option<Rc<RefCell<dyn Observer>>> {
    OBSERVER.try_with(|observer| observer.borrow().clone()).ok()?
}

impl Kernel {
    pub(super) fn show(&self, thread: Id, sight: Sight) {
        observer().inspect(|observer| observer.borrow_mut().see(self, thread, sight));
    }

    /// Called before the threads of a process are killed.
    pub(super) fn show_end(&self, process: Id) {
        self.main_actor(process).inspect(|thread| self.show(*thread, Sight::End));
    }

    /// The thread of a process that has just run, or else its oldest.
    pub(crate) fn main_actor(&self, process: Id) -> Option<Id> {
        self.live_threads(process).into_iter().min_by_key(|id| *id != self.current)
    }

    pub(super) fn run_observed(&self, id: Id, signal: i32) -> Result<Option<Stop>, Limit> {
        let stop = match observer() {
            Some(observer) => observer.borrow_mut().run(self, id, signal),
            None => self.run_thread(id, signal),
        };
        self.account_turn(id);
        stop
    }
}
