//! A channel that holds the latest value.

use std::cell::{Cell, Ref, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll};

use fragile::Fragile;
use openraft::async_runtime::watch::SendError;
use openraft::async_runtime::{self, RecvError};
use openraft::{OptionalSend, OptionalSync};

use super::debug_by_name;
use super::waiting::Waiting;

/// Makes channels that hold the latest value.
#[derive(Debug)]
pub struct Watch;

struct Watched<T> {
    value: RefCell<T>,
    state: State,
}

/// The part of a channel that does not depend on the type of its value.
#[derive(Default)]
struct State {
    /// Counts the changes.
    version: Cell<u64>,
    senders: Cell<usize>,
    receivers: Cell<usize>,
    waiting: Waiting,
    /// Called after each change.
    observer: RefCell<Option<Box<dyn Fn()>>>,
}

impl State {
    #[inline]
    fn add_sender(&self) {
        self.senders.set(self.senders.get() + 1);
    }

    #[inline]
    fn remove_sender(&self) {
        self.senders.set(self.senders.get() - 1);
        if self.senders.get() == 0 {
            self.waiting.wake_all();
        }
    }

    #[inline]
    fn add_receiver(&self) {
        self.receivers.set(self.receivers.get() + 1);
    }

    #[inline]
    fn remove_receiver(&self) {
        self.receivers.set(self.receivers.get() - 1);
    }

    #[inline]
    fn announce_change(&self) {
        self.version.set(self.version.get() + 1);
        self.waiting.wake_all();
        if let Some(observer) = &*self.observer.borrow() {
            observer();
        }
    }

    #[inline]
    fn poll_change(&self, seen: &mut u64, context: &Context<'_>) -> Poll<Result<(), RecvError>> {
        if self.version.get() != *seen {
            *seen = self.version.get();
            return Poll::Ready(Ok(()));
        }
        if self.senders.get() == 0 {
            return Poll::Ready(Err(RecvError(())));
        }
        self.waiting.add(context);
        Poll::Pending
    }
}

/// Changes the value. A clone changes the same value.
pub struct WatchSender<T>(Fragile<Rc<Watched<T>>>);

/// Reads the value, and waits until it changes.
pub struct WatchReceiver<T> {
    watched: Fragile<Rc<Watched<T>>>,
    /// The last version that this receiver has seen.
    seen: u64,
}

debug_by_name!(WatchSender, WatchReceiver);

impl<T> WatchReceiver<T> {
    fn of(watched: Rc<Watched<T>>, seen: u64) -> Self {
        watched.state.add_receiver();
        Self { watched: Fragile::new(watched), seen }
    }

    /// Calls `observer` with the value now, and then with each new one as soon as it is sent. A channel has one observer.
    pub(crate) fn observe(&self, observer: impl Fn(&T) + 'static)
    where
        T: 'static,
    {
        let watched = self.watched.get();
        observer(&watched.value.borrow());
        let weak = Rc::downgrade(watched);
        watched.state.observer.replace(Some(Box::new(move || {
            if let Some(watched) = weak.upgrade() {
                observer(&watched.value.borrow());
            }
        })));
    }
}

impl async_runtime::Watch for Watch {
    type Sender<T: OptionalSend + OptionalSync> = WatchSender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = WatchReceiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = Ref<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(first: T) -> (WatchSender<T>, WatchReceiver<T>) {
        let watched = Rc::new(Watched { value: RefCell::new(first), state: State::default() });
        watched.state.add_sender();
        (WatchSender(Fragile::new(Rc::clone(&watched))), WatchReceiver::of(watched, 0))
    }
}

impl<T> Clone for WatchSender<T> {
    fn clone(&self) -> Self {
        let watched = self.0.get();
        watched.state.add_sender();
        Self(Fragile::new(Rc::clone(watched)))
    }
}

impl<T> Drop for WatchSender<T> {
    fn drop(&mut self) {
        self.0.get().state.remove_sender();
    }
}

impl<T: OptionalSend + OptionalSync> async_runtime::WatchSender<Watch, T> for WatchSender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        let watched = self.0.get();
        if watched.state.receivers.get() == 0 {
            return Err(SendError(value));
        }
        *watched.value.borrow_mut() = value;
        watched.state.announce_change();
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let watched = self.0.get();
        let is_modified = modify(&mut watched.value.borrow_mut());
        if is_modified {
            watched.state.announce_change();
        }
        is_modified
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.0.get().value.borrow()
    }

    fn subscribe(&self) -> WatchReceiver<T> {
        let watched = self.0.get();
        WatchReceiver::of(Rc::clone(watched), watched.state.version.get())
    }
}

impl<T> Clone for WatchReceiver<T> {
    fn clone(&self) -> Self {
        Self::of(Rc::clone(self.watched.get()), self.seen)
    }
}

impl<T> Drop for WatchReceiver<T> {
    fn drop(&mut self) {
        self.watched.get().state.remove_receiver();
    }
}

impl<T: OptionalSend + OptionalSync> async_runtime::WatchReceiver<Watch, T> for WatchReceiver<T> {
    fn changed(&mut self) -> impl Future<Output = Result<(), RecvError>> {
        poll_fn(|context| self.watched.get().state.poll_change(&mut self.seen, context))
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.watched.get().value.borrow()
    }

    fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.seen = self.watched.get().state.version.get();
        self.borrow_watched()
    }
}
