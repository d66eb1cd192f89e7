//! A value that one task waits for, and something else provides later.

use std::cell::RefCell;
use std::task::{Context, Poll, Waker};

#[derive(Debug)]
pub(super) struct Promise<T>(RefCell<Promised<T>>);

#[derive(Debug)]
struct Promised<T> {
    value: Option<T>,
    waiting: Option<Waker>,
}

impl<T> Promise<T> {
    pub(super) fn new() -> Self {
        Self(RefCell::new(Promised { value: None, waiting: None }))
    }

    /// Provides the value, and wakes the task that waits for it.
    pub(super) fn keep(&self, value: T) {
        let mut promised = self.0.borrow_mut();
        promised.value = Some(value);
        if let Some(waker) = promised.waiting.take() {
            waker.wake();
        }
    }

    /// Like [`poll`](Self::poll). A stalled task is said to wait for `what`.
    pub(super) fn poll_for(&self, what: &str, context: &Context<'_>) -> Poll<T> {
        let result = self.poll(context);
        if result.is_pending() {
            super::waits::note(&|| what.to_owned());
        }
        result
    }

    pub(super) fn poll(&self, context: &Context<'_>) -> Poll<T> {
        super::tokio::operation(context, || {
            let mut promised = self.0.borrow_mut();
            if let Some(value) = promised.value.take() {
                return Poll::Ready(value);
            }
            wait(&mut promised.waiting, context);
            Poll::Pending
        })
    }
}

fn wait(waiting: &mut Option<Waker>, context: &Context<'_>) {
    match waiting {
        Some(waker) => waker.clone_from(context.waker()),
        None => *waiting = Some(context.waker().clone()),
    }
}
