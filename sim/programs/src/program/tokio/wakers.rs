//! Finds the source location at which a task waits for a future that the simulator does not know, such as a channel or
//! a `Notify`.
//!
//! Such a future keeps a clone of its waker, and the wakers of tokio's tasks report each clone through `tracing`.
//! These events are frequent, so they stay off until a run of this process has stalled.

use std::fmt::Debug;
use std::future::poll_fn;
use std::sync::OnceLock;
use std::task::{Poll, Waker};

use tokio::runtime::Builder;
use tracing_core::Metadata;
use tracing_core::field::{Field, Visit};

use super::watcher::Watch;
use crate::program::waits;

/// The waker of a task of tokio that has ended.
static WATCHED: OnceLock<Waker> = OnceLock::new();

/// Switches the events on. No runtime may be running on this thread.
pub(super) fn watch() {
    WATCHED.get_or_init(|| {
        let mut waker = Waker::noop().clone();
        Watch::unheard().during(|| {
            let runtime = Builder::new_current_thread().build().expect("a runtime without I/O");
            let task = runtime.spawn(poll_fn(|context| Poll::Ready(context.waker().clone())));
            waker = runtime.block_on(task).expect("the task does not panic");
        });
        waker
    });
    tracing_core::callsite::rebuild_interest_cache();
}

/// A waker that reports its clones and wakes nothing, for the tasks that were not started through tokio.
pub(super) fn watched() -> Option<&'static Waker> {
    WATCHED.get()
}

/// True for these events, once they are on.
pub(super) fn is_event(metadata: &Metadata<'_>) -> bool {
    watched().is_some() && metadata.target() == "tokio::task::waker"
}

/// Notes the place at which a waker is cloned.
pub(super) struct Clones;

impl Visit for Clones {
    fn record_str(&mut self, _: &Field, operation: &str) {
        if operation == "waker.clone" {
            waits::note_place();
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn Debug) {}
}
