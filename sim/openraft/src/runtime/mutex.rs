//! A lock that tasks wait for.

use std::cell::{RefCell, RefMut};
use std::future::poll_fn;
use std::ops::{Deref, DerefMut};
use std::task::Poll;

use fragile::Fragile;
use openraft::OptionalSend;
use openraft::async_runtime;

use super::debug_by_name;
use super::waiting::Waiting;

/// A value that one task at a time may use.
pub struct Mutex<T>(Fragile<Locked<T>>);

debug_by_name!(Mutex);

struct Locked<T> {
    value: RefCell<T>,
    waiting: Waiting,
}

/// The value, for the task that holds the lock.
pub struct Guard<'a, T> {
    /// `None` only while the guard is dropped.
    value: Fragile<Option<RefMut<'a, T>>>,
    waiting: Fragile<&'a Waiting>,
}

impl<T: OptionalSend + 'static> async_runtime::Mutex<T> for Mutex<T> {
    type Guard<'a> = Guard<'a, T>;

    fn new(value: T) -> Self {
        Self(Fragile::new(Locked { value: RefCell::new(value), waiting: Waiting::default() }))
    }

    fn lock(&self) -> impl Future<Output = Guard<'_, T>> {
        poll_fn(|context| {
            let Locked { value, waiting } = self.0.get();
            let Ok(value) = value.try_borrow_mut() else {
                waiting.add(context);
                return Poll::Pending;
            };
            Poll::Ready(Guard { value: Fragile::new(Some(value)), waiting: Fragile::new(waiting) })
        })
    }
}

impl<T> Deref for Guard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        self.value.get().as_deref().expect("the guard holds the value until it is dropped")
    }
}

impl<T> DerefMut for Guard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        self.value.get_mut().as_deref_mut().expect("the guard holds the value until it is dropped")
    }
}

impl<T> Drop for Guard<'_, T> {
    fn drop(&mut self) {
        *self.value.get_mut() = None;
        self.waiting.get().wake_all();
    }
}

impl<T> std::fmt::Debug for Guard<'_, T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Guard")
    }
}
