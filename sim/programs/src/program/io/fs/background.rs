//! How async operations on files take time. tokio carries each out on another thread, even if its future is dropped meanwhile.

use std::future::poll_fn;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use crate::program::busy::Turn;
use crate::program::io::{NEEDS_DRIVE, Running};
use crate::program::tokio::operation;
use crate::program::{Executor, waits};

/// Carries out `call` after other tasks have had a turn, or after the time that a fault gives it.
pub(super) async fn operate<T: Send + 'static>(call: impl FnOnce() -> io::Result<T> + Send + 'static) -> io::Result<T> {
    match pause().await {
        Some(delay) => {
            let job = Job::start(delay, call);
            poll_fn(|context| job.poll(context)).await
        }
        None => call(),
    }
}

async fn pause() -> Option<Duration> {
    let mut pause = Pause::default();
    let delay = poll_fn(|context| pause.poll(context)).await;
    Turn::wait().await;
    delay
}

/// The beginning of an operation.
#[derive(Debug, Default)]
pub(super) struct Pause {
    has_yielded: bool,
}

impl Pause {
    /// Returns the time that the operation takes. If it takes none, this is pending once, so that other tasks can run.
    pub(super) fn poll(&mut self, context: &Context<'_>) -> Poll<Option<Duration>> {
        operation(context, || {
            if std::mem::take(&mut self.has_yielded) {
                return Poll::Ready(None);
            }
            let Ok(running) = Running::node(NEEDS_DRIVE) else { return Poll::Ready(None) };
            let delay = running.next_delay();
            self.has_yielded = delay.is_none() && running.io().files().takes_yield();
            if self.has_yielded {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            Poll::Ready(delay)
        })
    }
}

/// An operation that is under way.
#[derive(Debug)]
pub(super) struct Job<T>(Arc<Mutex<Progress<T>>>);

#[derive(Debug)]
struct Progress<T> {
    result: Option<io::Result<T>>,
    waiting: Vec<Waker>,
}

impl<T: Send + 'static> Job<T> {
    /// Carries out `call` after `delay`.
    pub(super) fn start(delay: Duration, call: impl FnOnce() -> io::Result<T> + Send + 'static) -> Self {
        let progress = Arc::new(Mutex::new(Progress { result: None, waiting: Vec::new() }));
        let job = Self(Arc::clone(&progress));
        let work = move || {
            let result = call();
            let mut progress = lock(&progress);
            progress.result = Some(result);
            let waiting = std::mem::take(&mut progress.waiting);
            drop(progress);
            waiting.into_iter().for_each(Waker::wake);
        };
        call_later(delay, Box::new(work));
        job
    }

    /// Returns the result once.
    pub(super) fn poll(&self, context: &Context<'_>) -> Poll<io::Result<T>> {
        operation(context, || {
            let mut progress = lock(&self.0);
            if progress.result.is_none() && !progress.waiting.iter().any(|waker| waker.will_wake(context.waker())) {
                progress.waiting.push(context.waker().clone());
            }
            if progress.result.is_none() {
                waits::note(&|| "an operation on a file".to_owned());
            }
            progress.result.take().map_or(Poll::Pending, Poll::Ready)
        })
    }
}

/// Also calls `work` if the process exits earlier, as tokio does. After a crash, `work` finds no files.
fn call_later(delay: Duration, work: Box<dyn FnOnce()>) {
    struct WhenDropped(Option<Box<dyn FnOnce()>>);
    impl Drop for WhenDropped {
        fn drop(&mut self) {
            self.0.take().into_iter().for_each(|work| work());
        }
    }
    let (executor, work) = (Executor::current(), WhenDropped(Some(work)));
    let sleep = executor.sleep(delay);
    executor.spawn(async move {
        sleep.await;
        drop(work);
    });
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
