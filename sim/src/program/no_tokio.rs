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

use super::origin::Origin;
use crate::base::NodeId;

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

#[cfg(feature = "io")]
pub(super) fn release_all() {}

#[inline(always)]
pub(super) fn operation<T>(_: &Context<'_>, poll: impl FnOnce() -> Poll<T>) -> Poll<T> {
    poll()
}

pub(super) fn without_stops(work: &mut dyn FnMut()) {
    work();
}

/// No value of this type exists.
pub(super) enum Runtime {}

impl Runtime {
    pub(super) fn new(_: u64, _: u64, _: bool) -> Self {
        panic!("Program::USES_TOKIO is true: enable the feature `tokio` of the crate `sim`");
    }

    pub(super) fn begin_step(&self, _: Option<NodeId>, _: u64) -> bool {
        match *self {}
    }

    pub(super) fn run(&self, _: u64, _: &dyn Fn() -> u32, _: impl FnMut() -> bool) {
        match *self {}
    }

    pub(super) fn deadline_ns(&self) -> Option<u64> {
        match *self {}
    }

    pub(super) fn tasks(&self) -> usize {
        match *self {}
    }

    pub(super) fn origins(&self) -> Vec<Origin> {
        match *self {}
    }

    pub(super) fn stop(self, _: impl FnOnce()) {
        match self {}
    }
}
