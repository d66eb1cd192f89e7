//! Takes the place of the module `tokio` where the feature `tokio` is off.

// `cargo doc` does not pass the flag on.
#[cfg(all(feature = "tokio", not(doc)))]
compile_error!(
    "the feature `tokio` of `sim` needs the flag `--cfg tokio_unstable`, because only then tokio's random choices come from \
     the seed. Put these two lines into `.cargo/config.toml` in the folder where you run cargo:\n\n\
     [build]\n\
     rustflags = [\"--cfg\", \"tokio_unstable\"]\n\n\
     If the environment variable RUSTFLAGS is set, cargo ignores these lines: then add the flag to the variable."
);

use std::pin::Pin;
use std::task::{Context, Poll};

use super::origin::{Census, Origin};
use sim_engine::base::NodeId;

#[inline]
pub(super) fn poll_task(_: Origin, task: Pin<&mut dyn Future<Output = ()>>, context: &mut Context<'_>) -> Poll<()> {
    task.poll(context)
}

#[inline]
pub(super) fn check_subscriber() {}

#[inline]
pub(super) fn are_own_tasks_held() -> bool {
    false
}

#[inline(always)]
pub(super) fn operation<T>(_: &Context<'_>, poll: impl FnOnce() -> Poll<T>) -> Poll<T> {
    poll()
}

pub(super) fn without_stops(work: &mut dyn FnMut()) {
    work();
}

#[cfg(feature = "io")]
pub(super) use no_threads::*;

/// What files and sockets need of tokio's threads and holds.
#[cfg(feature = "io")]
mod no_threads {
    use std::task::{Context, Poll};

    #[derive(Default)]
    pub(in crate::program) struct Threads {}

    impl Threads {
        pub(in crate::program) fn end(&self, _: bool) {
            let Self {} = self;
        }
    }

    #[cfg(feature = "tokio")]
    pub(in crate::program) async fn run_blocking(call: Box<dyn FnOnce() + Send>) {
        call();
    }

    pub(in crate::program) fn is_on_thread() -> bool {
        false
    }

    pub(in crate::program) fn wait_for_file<T>(_: &mut dyn FnMut(&mut Context<'_>) -> Poll<T>) -> Option<T> {
        None
    }

    pub(in crate::program) fn without_pauses(call: &mut dyn FnMut()) {
        call();
    }

    pub(in crate::program) fn unwind_thread() {}

    pub(in crate::program) fn release_all() {}

    pub(in crate::program) fn poll_turn(_: &Context<'_>) -> Poll<()> {
        Poll::Ready(())
    }

    pub(in crate::program) fn poll_write<T>(_: &Context<'_>, _: &dyn Fn(usize) -> u64, poll: impl FnOnce() -> T) -> T {
        poll()
    }
}

/// No value of this type exists.
pub(super) enum Runtime {}

impl Runtime {
    pub(super) fn new(_: u64, _: u64, _: bool) -> Self {
        panic!("Program::USES_TOKIO is true: enable the feature `tokio` of the crate `sim`");
    }

    pub(super) fn begin_step(&self, _: Option<NodeId>, _: u64, _: u64) -> bool {
        match *self {}
    }

    pub(super) fn run(&self, _: u64, _: &dyn Fn() -> u32, _: &dyn Fn() -> bool) {
        match *self {}
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        match *self {}
    }

    pub(super) fn tasks(&self) -> usize {
        match *self {}
    }

    pub(super) fn woken_tasks(&self) -> usize {
        match *self {}
    }

    pub(super) fn census(&self) -> Census {
        match *self {}
    }

    pub(super) fn stop(self, _: impl FnOnce()) {
        match self {}
    }
}
