//! Threads that take turns with the thread that has started them, so that their timing decides nothing.

use std::cell::OnceCell;
use std::io;
use std::marker::PhantomData;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use crate::local::{GROUP, group};
use crate::machine::{Machine, REFUSED, Refused};
use crate::paths::{note_path, take_paths};
use crate::waits::Scheduler;

/// A thread that runs only while its owner waits in [`resume`](Self::resume). It sees the owner's [`Machine`].
///
/// If this is dropped in the middle of a job, the thread stays paused until the process ends. Nothing can end it safely.
pub struct Helper {
    baton: Arc<Baton>,
    thread: Option<JoinHandle<()>>,
    /// Only threads of its group may give it a turn.
    _not_send: PhantomData<*const ()>,
}

#[derive(Default)]
struct Baton {
    state: Mutex<State>,
    is_passed: Condvar,
}

#[derive(Default)]
struct State {
    is_with_helper: bool,
    /// The next job, until the helper takes it. A helper that gets a turn without any job ends.
    job: Option<Box<dyn FnOnce() + Send>>,
    has_job: bool,
    // What the thread that has run last has seen and done.
    machine: Option<Machine>,
    refused: Option<Refused>,
    paths: Vec<Vec<u8>>,
}

thread_local! {
    static OWN: OnceCell<Arc<Baton>> = const { OnceCell::new() };
}

impl Baton {
    /// The other thread may still have the lock after it has given the turn. Waiting for that is no wait of the node.
    fn lock(&self) -> MutexGuard<'_, State> {
        let scheduler = Scheduler::install(None);
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        Scheduler::install(scheduler);
        state
    }

    /// Lets the other thread run. This one sees the real machine afterwards, so its waits are real.
    fn give(&self, to_helper: bool) {
        let machine = Machine::install(None);
        let mut state = self.lock();
        (state.is_with_helper, state.machine, state.refused) = (to_helper, machine, REFUSED.take());
        take_paths(&mut |path| state.paths.push(path.to_vec()));
        drop(state);
        self.is_passed.notify_one();
    }

    /// Waits until the other thread [gives](Self::give) the turn back.
    fn take(&self, by_helper: bool) {
        let state = self.is_passed.wait_while(self.lock(), |state| state.is_with_helper != by_helper);
        let mut state = state.unwrap_or_else(PoisonError::into_inner);
        state.paths.drain(..).for_each(|path| note_path(&path));
        REFUSED.set(state.refused);
        let machine = state.machine;
        drop(state);
        Machine::install(machine);
    }

    /// The life of a helper.
    fn work(self: Arc<Self>) {
        OWN.with(|own| drop(own.set(Arc::clone(&self))));
        loop {
            self.take(true);
            let Some(job) = self.lock().job.take() else { return };
            job();
            self.lock().has_job = false;
            self.give(false);
        }
    }
}

impl Helper {
    /// Starts a thread without a job.
    ///
    /// # Errors
    /// If the system has no room for another thread.
    pub fn start() -> io::Result<Self> {
        let (baton, group, machine) = (Arc::<Baton>::default(), group(), Machine::install(None));
        let own = Arc::clone(&baton);
        let thread =
            thread::Builder::new().name(thread::current().name().unwrap_or("helper").to_owned()).spawn(move || {
                GROUP.set(group);
                own.work();
            });
        Machine::install(machine);
        Ok(Self { baton, thread: Some(thread?), _not_send: PhantomData })
    }

    /// Gives a helper without a job one, which must not unwind. It begins with the next turn.
    pub fn assign(&mut self, job: Box<dyn FnOnce() + Send>) {
        let mut state = self.baton.lock();
        assert!(!state.has_job, "a helper has one job at a time");
        (state.job, state.has_job) = (Some(job), true);
    }

    /// Lets the helper run until it [pauses](Self::pause), or its job is done.
    pub fn resume(&mut self) {
        if self.baton.lock().has_job {
            self.baton.give(true);
            self.baton.take(false);
        }
    }

    /// Called by a job. Lets the owner run, and returns when the helper is resumed. Does nothing on other threads.
    pub fn pause() {
        if let Some(baton) = OWN.with(|own| own.get().cloned()) {
            baton.give(false);
            baton.take(true);
        }
    }
}

impl Drop for Helper {
    /// The destructors of the helper's thread-local variables run during this call, on a copy of the machine.
    fn drop(&mut self) {
        if self.baton.lock().has_job {
            return;
        }
        let (machine, refused) = (Machine::install(None), REFUSED.get());
        Machine::install(machine);
        self.baton.give(true);
        let _ = self.thread.take().map(JoinHandle::join);
        REFUSED.set(refused);
        Machine::install(machine);
    }
}
