//! A channel that holds the latest value.

use std::cell::{Cell, Ref, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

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
    /// Counts the changes.
    version: Cell<u64>,
    senders: Cell<usize>,
    receivers: Cell<usize>,
    waiting: Waiting,
    observer: RefCell<Option<Observer<T>>>,
}

/// Called with each new value.
type Observer<T> = Box<dyn Fn(&T)>;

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
        watched.receivers.set(watched.receivers.get() + 1);
        Self { watched: Fragile::new(watched), seen }
    }

    /// Calls `observer` with the value now, and then with each new one as soon as it is sent. A channel has one observer.
    pub(crate) fn observe(&self, observer: impl Fn(&T) + 'static) {
        let watched = self.watched.get();
        observer(&watched.value.borrow());
        watched.observer.replace(Some(Box::new(observer)));
    }
}

impl async_runtime::Watch for Watch {
    type Sender<T: OptionalSend + OptionalSync> = WatchSender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = WatchReceiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = Ref<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(first: T) -> (WatchSender<T>, WatchReceiver<T>) {
        let watched = Rc::new(Watched {
            value: RefCell::new(first),
            version: Cell::new(0),
            senders: Cell::new(1),
            receivers: Cell::new(0),
            waiting: Waiting::default(),
            observer: RefCell::new(None),
        });
        (WatchSender(Fragile::new(Rc::clone(&watched))), WatchReceiver::of(watched, 0))
    }
}

impl<T> Clone for WatchSender<T> {
    fn clone(&self) -> Self {
        let watched = self.0.get();
        watched.senders.set(watched.senders.get() + 1);
        Self(Fragile::new(Rc::clone(watched)))
    }
}

impl<T> Drop for WatchSender<T> {
    fn drop(&mut self) {
        let watched = self.0.get();
        watched.senders.set(watched.senders.get() - 1);
        if watched.senders.get() == 0 {
            watched.waiting.wake_all();
        }
    }
}

impl<T: OptionalSend + OptionalSync> async_runtime::WatchSender<Watch, T> for WatchSender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if self.0.get().receivers.get() == 0 {
            return Err(SendError(value));
        }
        // openraft's metrics are large, and a closure that owned them would copy them twice more.
        *self.0.get().value.borrow_mut() = value;
        self.send_if_modified(|_| true);
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let watched = self.0.get();
        let is_modified = modify(&mut watched.value.borrow_mut());
        if is_modified {
            watched.version.set(watched.version.get() + 1);
            watched.waiting.wake_all();
            if let Some(observer) = &*watched.observer.borrow() {
                observer(&watched.value.borrow());
            }
        }
        is_modified
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.0.get().value.borrow()
    }

    fn subscribe(&self) -> WatchReceiver<T> {
        let watched = self.0.get();
        WatchReceiver::of(Rc::clone(watched), watched.version.get())
    }
}

impl<T> Clone for WatchReceiver<T> {
    fn clone(&self) -> Self {
        Self::of(Rc::clone(self.watched.get()), self.seen)
    }
}

impl<T> Drop for WatchReceiver<T> {
    fn drop(&mut self) {
        let watched = self.watched.get();
        watched.receivers.set(watched.receivers.get() - 1);
    }
}

impl<T: OptionalSend + OptionalSync> async_runtime::WatchReceiver<Watch, T> for WatchReceiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        poll_fn(|context| {
            let watched = self.watched.get();
            let version = watched.version.get();
            if version != self.seen {
                self.seen = version;
                return Poll::Ready(Ok(()));
            }
            if watched.senders.get() == 0 {
                return Poll::Ready(Err(RecvError(())));
            }
            watched.waiting.add(context);
            Poll::Pending
        })
        .await
    }

    fn borrow_watched(&self) -> Ref<'_, T> {
        self.watched.get().value.borrow()
    }

    fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.seen = self.watched.get().version.get();
        self.borrow_watched()
    }
}
