//! Tasks and timers of a node, as futures that are `Send`.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

use fragile::Fragile;
use sim::program::{Elapsed, Sleep as NodeSleep, Task};

/// A task that was spawned. Await it for its output.
#[derive(Debug)]
pub struct JoinHandle<T>(pub(super) Fragile<Task<T>>);

impl<T> Future for JoinHandle<T> {
    type Output = Result<T, Infallible>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(self.0.get_mut()).poll(context).map(Ok)
    }
}

/// Completes at a certain time on the node's clock.
#[derive(Debug)]
pub struct Sleep(pub(super) Fragile<NodeSleep>);

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        Pin::new(self.0.get_mut()).poll(context)
    }
}

pin_project_lite::pin_project! {
    /// A future that ends with an error if it is not ready in time.
    #[derive(Debug)]
    pub struct Timeout<F> {
        #[pin]
        pub(super) future: F,
        #[pin]
        pub(super) sleep: Sleep,
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        match this.future.poll(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => this.sleep.poll(context).map(|()| Err(Elapsed)),
        }
    }
}
