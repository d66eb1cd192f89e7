//! The runtime that openraft's tasks run on: the clock, the random numbers and the tasks of the node that is running.
//!
//! Unlike with `openraft::TokioRuntime`, the seed decides the election timeouts and the order of openraft's tasks.

#[cfg_attr(windows, path = "../../src/runtime/futures.rs")]
mod futures;
#[cfg_attr(windows, path = "../../src/runtime/instant.rs")]
mod instant;

use std::convert::Infallible;
use std::time::Duration;

use fragile::Fragile;
use openraft::async_runtime::TokioOneShotSender;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use sim::program::{Elapsed, Executor};
use tokio::sync::oneshot;

pub use futures::{JoinHandle, Sleep, Timeout};
pub use instant::Instant;

/// The runtime of simulated nodes. Name it in `declare_raft_types!`: `AsyncRuntime = sim_openraft_09::Runtime`.
///
/// # Panics
/// Everywhere but on a simulated node.
#[derive(Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    type JoinError = Infallible;
    type JoinHandle<T: OptionalSend + 'static> = JoinHandle<T>;
    type Sleep = Sleep;
    type Instant = Instant;
    type TimeoutError = Elapsed;
    type Timeout<R, F: Future<Output = R> + OptionalSend> = Timeout<F>;
    type ThreadLocalRng = NodeRng;
    type OneshotSender<T: OptionalSend> = TokioOneShotSender<T>;
    type OneshotReceiver<T: OptionalSend> = oneshot::Receiver<T>;
    type OneshotReceiverError = oneshot::error::RecvError;

    #[track_caller]
    fn spawn<F>(future: F) -> JoinHandle<F::Output>
    where
        F: Future + OptionalSend + 'static,
        F::Output: OptionalSend + 'static,
    {
        JoinHandle(Fragile::new(Executor::current().spawn(future)))
    }

    fn sleep(duration: Duration) -> Sleep {
        Sleep(Fragile::new(Executor::current().sleep(duration)))
    }

    fn sleep_until(deadline: Instant) -> Sleep {
        Sleep(Fragile::new(Executor::current().sleep_until_ns(deadline.ns())))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Timeout<F> {
        Timeout { future, sleep: Self::sleep(duration) }
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Instant, future: F) -> Timeout<F> {
        Timeout { future, sleep: Self::sleep_until(deadline) }
    }

    /// A task that panics fails the run, so no other task ever hears of it.
    fn is_panic(error: &Infallible) -> bool {
        match *error {}
    }

    fn thread_rng() -> NodeRng {
        NodeRng
    }

    fn oneshot<T: OptionalSend>() -> (TokioOneShotSender<T>, oneshot::Receiver<T>) {
        TokioRuntime::oneshot()
    }
}

/// The random numbers of the node that is running.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct NodeRng;

impl rand::RngCore for NodeRng {
    fn next_u32(&mut self) -> u32 {
        Executor::current().random(0..1 << 32) as u32
    }

    fn next_u64(&mut self) -> u64 {
        u64::from(self.next_u32()) << 32 | u64::from(self.next_u32())
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        bytes.fill_with(|| self.next_u32() as u8);
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), rand::Error> {
        self.fill_bytes(bytes);
        Ok(())
    }
}
