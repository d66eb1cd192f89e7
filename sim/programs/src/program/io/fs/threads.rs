//! The functions of `tokio::task` for code that blocks.

use std::sync::{Arc, Mutex};

use super::background::lock;
use crate::program::Executor;
use sim_engine::simulator::context::RunContext;

/// Runs code that makes [blocking](super::blocking) calls. It has the signature of `tokio::task::spawn_blocking`, and
/// needs the feature `tokio`.
///
/// With the feature `hermetic`, `f` gets a thread that takes turns with the tasks of the node. It may then sleep, and
/// wait for the locks and channels of the standard library, of `parking_lot` and of tokio, unless they are in a
/// `static`. Without that feature, this is like [`Node::spawn_blocking`](crate::program::Node::spawn_blocking).
///
/// Only one thread runs at a time, and the seed decides which. These threads have limits:
///
/// - A thread is preempted only where it waits. So races between uncontended locks or atomics are not found.
/// - The run hangs if a thread waits or uses a file while it holds a spin lock, or a lock in a `static` or a C library.
/// - If a thread still waits after its node has crashed, and never wakes, its memory leaks.
///
/// **Unlike in tokio, `abort` completes the handle at once even if `f` has started.** `f` keeps running, and the report
/// of the run mentions that.
///
/// # Without a thread
///
/// Blocking code has no thread of its own if it runs in a task, in `block_in_place` or in `node.spawn_blocking`.
/// Without `hermetic`, no blocking code has one. Running without a thread has these effects:
///
/// - While the code syncs a file, the whole node waits. So a race between a read and a sync stays hidden.
/// - The node's clock advances only at the next `await`.
/// - The code cannot wait for a task: tokio's `blocking_lock`, `blocking_send` and `block_on` panic.
#[track_caller]
pub fn spawn_blocking<R: Send + 'static>(f: impl FnOnce() -> R + Send + 'static) -> tokio::task::JoinHandle<R> {
    let output = Arc::new(Mutex::new(None));
    let (place, handle) = (Arc::clone(&output), Handle::default());
    let stage = Arc::clone(&handle.0);
    let work = Executor::current().spawn_thread(Box::new(move || {
        if std::mem::replace(&mut *lock(&stage), Stage::Begun) != Stage::Aborted {
            let result = f();
            *lock(&place) = Some(result);
        }
    }));
    tokio::spawn(async move {
        work.await;
        handle.end();
        lock(&output).take().expect("the work was called")
    })
}

/// What the task behind the handle of blocking work holds. It is dropped early if that task is aborted.
#[derive(Default)]
struct Handle(Arc<Mutex<Stage>>);

#[derive(Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Queued,
    Aborted,
    Begun,
    Ended,
}

impl Handle {
    fn end(self) {
        *lock(&self.0) = Stage::Ended;
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        if Executor::try_current().is_some_and(|executor| executor.goes_on())
            && std::mem::replace(&mut *lock(&self.0), Stage::Aborted) == Stage::Begun
        {
            RunContext::with(|context| context.has_aborted_thread = true);
        }
    }
}

/// Calls `f`, which may make [blocking](super::blocking) calls. It takes the place of `tokio::task::block_in_place`,
/// and needs the feature `tokio`.
///
/// No other task runs meanwhile, and the whole node waits for the syncs of `f`. So `f` must not wait for a task, as
/// `blocking_lock` and `Handle::block_on` do. Use [`spawn_blocking`] for that.
pub fn block_in_place<R>(f: impl FnOnce() -> R) -> R {
    let (mut f, mut output) = (Some(f), None);
    crate::program::tokio::without_stops(&mut || output = f.take().map(|f| f()));
    output.expect("the work was called")
}
