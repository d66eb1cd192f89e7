//! The runtime that openraft's tasks run on: the clock, the random numbers and the tasks of the node that is running.
//!
//! openraft calls static functions, so each of them finds its node with [`Executor::current`]. All values belong to the one
//! thread that simulates a run. openraft asks for values that can be sent to other threads, so they are wrapped in
//! [`Fragile`], which panics if that ever happens.

mod futures;
mod instant;
mod mpsc;
mod mutex;
mod oneshot;
mod waiting;
mod watch;

use std::convert::Infallible;
use std::fmt;
use std::future::ready;
use std::io;
use std::time::Duration;

use fragile::Fragile;
use openraft::{AsyncRuntime, OptionalSend};
use rand::TryRng;
use sim::program::{Elapsed, Executor};

pub use futures::{JoinHandle, Sleep, Timeout};
pub use instant::Instant;
pub use mpsc::{Mpsc, MpscReceiver, MpscSender, WeakMpscSender};
pub use mutex::{Guard, Mutex};
pub use oneshot::{Closed, Oneshot, OneshotReceiver, OneshotSender};
pub use watch::{Watch, WatchReceiver, WatchSender};

/// The runtime of simulated nodes. Name it in `declare_raft_types!`: `AsyncRuntime = sim_openraft::Runtime`.
///
/// # Panics
/// Everywhere but on a simulated node.
#[derive(Debug)]
pub struct Runtime;

impl AsyncRuntime for Runtime {
    type JoinError = Infallible;
    type JoinHandle<T: OptionalSend + 'static> = JoinHandle<T>;
    type Sleep = Sleep;
    type Instant = Instant;
    type TimeoutError = Elapsed;
    type Timeout<R, F: Future<Output = R> + OptionalSend> = Timeout<F>;
    type ThreadLocalRng = NodeRng;
    type Mpsc = Mpsc;
    type Watch = Watch;
    type Oneshot = Oneshot;
    type Mutex<T: OptionalSend + 'static> = Mutex<T>;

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

    fn new(_threads: usize) -> Self {
        Self
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, _: F) -> T {
        panic!("simulated nodes cannot block: await the future in `Service::start`, or spawn it")
    }

    /// Calls `action` at once: a simulated node has one thread.
    fn spawn_blocking<F, T>(action: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        ready(Ok(action()))
    }
}

/// The random numbers of the node that is running.
#[derive(Clone, Copy, Debug)]
pub struct NodeRng;

impl TryRng for NodeRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Executor::current().rng().try_next_u32()
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Executor::current().rng().try_next_u64()
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        Executor::current().rng().try_fill_bytes(bytes)
    }
}

/// Writes the name of a channel's end, whatever the channel holds.
macro_rules! debug_by_name {
    ($($name:ident),*) => {
        $(impl<T> std::fmt::Debug for $name<T> {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(stringify!($name))
            }
        })*
    };
}
use debug_by_name;

/// A channel is closed.
fn closed(f: &mut fmt::Formatter<'_>) -> fmt::Result {
    f.write_str("the channel is closed")
}
