//! Decides when the process of a node may exit without failing the run: after a disk error, or after a signal. It may
//! exit with an error only after a disk error.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use super::promise::Promise;

/// The numbers of the signals that ask a process to end, in the order in which an operator tries them.
const SIGNALS: [i32; 2] = [SIGTERM, SIGINT];
pub(super) const SIGINT: i32 = 2;
pub(super) const SIGTERM: i32 = 15;
/// No real signal has this number. It stands for [`Signal::GoOn`](sim_engine::simulator::context::Signal::GoOn).
pub(super) const GO_ON: i32 = 0;

/// The state of one process.
#[derive(Default)]
pub(super) struct Exit {
    /// True if the end of [`Program::run`](super::Program::run) is the end of the process.
    is_allowed: Cell<bool>,
    /// True if that end may be an error.
    pub(super) may_fail: Cell<bool>,
    /// True for the rest of the step in which the program has learned of a disk error.
    pub(super) may_panic: Cell<bool>,
    /// True once `run` has returned, if that was allowed.
    pub(super) is_due: Cell<bool>,
    pub(super) has_happened: Cell<bool>,
    /// Each with the number of its signal. As in tokio, a signal stays handled when its listeners are gone.
    listeners: RefCell<Vec<(i32, Weak<Promise<()>>)>>,
}

#[cfg_attr(not(feature = "io"), allow(dead_code))]
impl Exit {
    #[inline]
    pub(super) fn is_allowed(&self) -> bool {
        self.is_allowed.get()
    }

    pub(super) fn note_disk_error(&self) {
        self.is_allowed.set(true);
        self.may_fail.set(true);
        self.may_panic.set(true);
    }

    /// The result is kept each time that the signal with this `number` comes.
    pub(super) fn listen(&self, number: i32) -> Rc<Promise<()>> {
        let (mut listeners, listener) = (self.listeners.borrow_mut(), Rc::new(Promise::new()));
        listeners.retain(|(known, listener)| *known != number || listener.strong_count() > 0);
        listeners.push((number, Rc::downgrade(&listener)));
        listener
    }

    /// Delivers the first of [`SIGNALS`] that the program handles. If there is none, the process ends at once.
    pub(super) fn signal(&self) {
        let is_handled = |number: &i32| self.listeners.borrow().iter().any(|(known, _)| known == number);
        self.is_allowed.set(true);
        match SIGNALS.into_iter().find(is_handled) {
            Some(number) => self.notify(number),
            None => self.has_happened.set(true),
        }
    }

    /// Wakes those who listen for the signal with this `number`.
    pub(super) fn notify(&self, number: i32) {
        let listeners = self.listeners.borrow().clone();
        for (_, listener) in listeners.iter().filter(|(known, _)| *known == number) {
            listener.upgrade().inspect(|listener| listener.keep(()));
        }
    }
}
