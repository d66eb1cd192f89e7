//! Holds a task just after a write to a socket, so that the reply can arrive before its next statement.
//!
//! The bytes are sent, but the write returns `Pending` until the task is released. No real socket does that, so the
//! task must not notice: its other futures are [frozen](freeze_tokio) meanwhile, and cannot win a `select!` or a
//! timeout. The task can still drop the write, if it is aborted or a future of another crate wins. It would then
//! wrongly assume that the bytes were not sent, so such a run [reports no failure](IS_UNREAL).
#![cfg_attr(not(feature = "io"), allow(dead_code))]

use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use sim_freeze::freeze_tokio;

use super::holds;
use sim_engine::base::hermetic::IS_UNREAL;
use sim_engine::model::plan::HoldPoint;
use sim_engine::simulator::context::{RemarkKind, RunContext};

/// A write whose bytes have left.
#[derive(Clone, Copy)]
pub(super) struct Write {
    count: usize,
    /// Of the socket and the bytes.
    fingerprint: u64,
    pub(super) held_ns: u64,
}

/// How far the poll of a task has come that was stopped after a write.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// It has not got to the write, and is still held.
    Held,
    /// It has not got to the write, and goes on from there.
    Released,
    /// The write has returned `Pending`.
    Waits,
}

thread_local! {
    static STOPPED: Cell<Option<(Write, Progress)>> = const { Cell::new(None) };
}

/// Calls `poll`, which writes. `fingerprint` identifies the socket and so many of the first bytes.
pub(in crate::program) fn poll_write(
    context: &Context<'_>,
    fingerprint: &dyn Fn(usize) -> u64,
    poll: impl FnOnce() -> Poll<io::Result<usize>>,
) -> Poll<io::Result<usize>> {
    let write = match STOPPED.get().filter(|(write, _)| write.fingerprint == fingerprint(write.count)) {
        Some((write, Progress::Released)) => {
            STOPPED.set(None);
            freeze_tokio(false);
            return Poll::Ready(Ok(write.count));
        }
        Some((write, _)) => write,
        None => {
            let count = ready!(poll())?;
            let held_ns = holds::pass(HoldPoint::Write).filter(|_| !holds::is_unconstrained());
            let Some(held_ns) = held_ns else { return Poll::Ready(Ok(count)) };
            Write { count, fingerprint: fingerprint(count), held_ns }
        }
    };
    STOPPED.set(Some((write, Progress::Waits)));
    freeze_tokio(true);
    poll_later(context)
}

/// Pending while the current task has not got the result of its write.
#[inline]
pub(in crate::program) fn poll_turn(context: &Context<'_>) -> Poll<()> {
    if STOPPED.get().is_some() { poll_later(context) } else { Poll::Ready(()) }
}

/// Wakes the task after the other tasks that are ready.
fn poll_later<T>(context: &Context<'_>) -> Poll<T> {
    let _ = pin!(tokio::task::yield_now()).poll(&mut Context::from_waker(context.waker()));
    Poll::Pending
}

/// Called before a poll of the task that was stopped after `write`.
pub(super) fn resume(write: Write, is_held: bool) {
    STOPPED.set(Some((write, if is_held { Progress::Held } else { Progress::Released })));
    freeze_tokio(true);
}

/// Called after a poll. Returns the write for which the task waits.
pub(super) fn end_poll(has_ended: bool) -> Option<Write> {
    let (write, progress) = STOPPED.take()?;
    freeze_tokio(false);
    if has_ended || progress != Progress::Waits {
        abandon();
        return None;
    }
    Some(write)
}

/// Called when a task will never get the result of its write.
pub(super) fn abandon() {
    IS_UNREAL.set(true);
    RunContext::remark(RemarkKind::Other, &|| "a held task has dropped its write, so this run cannot fail".to_owned());
}
