//! How servers notice a dead connection to a peer. TCP would retry for minutes, with ever longer pauses.
//!
//! Both sides send a frame at least every [`INTERVAL`], and close the connection when no byte has come for a while. Neither waits
//! for an answer to a frame, so a long message on a slow network is no silence.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, ReadBuf, ReadHalf, WriteHalf};
use tokio::time::{Instant, Sleep, sleep};

use super::frame::{ALIVE, Seal};
use super::transport::{Stream, send};
use crate::cluster_files::Timeouts;

/// The same for all servers, since their timeouts may differ.
pub(super) const INTERVAL: Duration = Duration::from_millis(200);

/// How long a peer may be silent: two of the longest election timeouts, but 1 to 30 seconds.
pub(super) fn longest_silence(timeouts: Timeouts) -> Duration {
    Duration::from_millis(timeouts.election_ms.1.saturating_mul(2).clamp(1_000, 30_000))
}

/// Splits a connection. Reads fail once the peer has been silent for `limit`.
pub(super) fn watch(stream: Stream, limit: Duration) -> (Watched<ReadHalf<Stream>>, WriteHalf<Stream>) {
    let (input, output) = tokio::io::split(stream);
    (Watched::new(input, limit), output)
}

/// Sends a frame every [`INTERVAL`], until that fails. For the side that has nothing else to send.
pub(super) async fn beat(mut output: WriteHalf<Stream>, mut seal: Seal) -> io::Error {
    let mut frame = Vec::new();
    loop {
        sleep(INTERVAL).await;
        frame.clear();
        seal.write_frame(ALIVE, &mut frame, |_| {});
        if let Err(error) = send(&mut output, &frame).await {
            return error;
        }
    }
}

/// A reader that fails if a read has to wait too long. The time between reads does not count.
pub(super) struct Watched<R> {
    input: R,
    limit: Duration,
    timer: Pin<Box<Sleep>>,
    is_waiting: bool,
}

impl<R> Watched<R> {
    fn new(input: R, limit: Duration) -> Self {
        Self { input, limit, timer: Box::pin(sleep(Duration::ZERO)), is_waiting: false }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Watched<R> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let read = Pin::new(&mut this.input).poll_read(context, buffer);
        let was_waiting = std::mem::replace(&mut this.is_waiting, read.is_pending());
        let (Poll::Pending, limit) = (&read, this.limit) else { return read };
        if !was_waiting {
            this.timer.as_mut().reset(Instant::now() + limit);
        }
        ready!(this.timer.as_mut().poll(context));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, format!("it was silent for {limit:?}"))))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn only_a_wait_for_the_next_byte_counts_as_silence() {
        let (mut peer, input) = duplex(64);
        let mut watched = Watched::new(input, LIMIT);
        sleep(10 * LIMIT).await;
        let trickle = async {
            for _ in 0..10 {
                sleep(LIMIT / 2).await;
                peer.write_all(b"x").await.unwrap();
            }
        };
        let mut message = [0; 10];
        assert!(tokio::join!(watched.read_exact(&mut message), trickle).0.is_ok());
        let begun = Instant::now();
        assert_eq!(watched.read_u8().await.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(begun.elapsed(), LIMIT);
    }
}
