//! Connections.

use std::future::poll_fn;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Read, Write};
use std::net::SocketAddr;
use std::panic::Location;
use std::pin::Pin;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BufMut;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf, Ready};

use super::address::{ToSocketAddrs, no_address};
use super::halves::{self, OwnedReadHalf, OwnedWriteHalf, ReadHalf, WriteHalf};
use super::socket::Socket;
use crate::os::{Network, SocketId};
use crate::program::busy::Turn;
use crate::program::io::sockets::Direction;
use crate::program::io::{Place, Sockets};

const LINGER_WARNING: &str =
    "the socket option SO_LINGER is simulated only with a time of 0: dropping a `TcpStream` does not block its thread";

/// A simulated `tokio::net::TcpStream`. Dropping it closes the connection.
///
/// # Errors
/// Its methods return the kinds of errors that they return on Linux.
#[derive(Debug)]
pub struct TcpStream {
    socket: Socket,
    is_nodelay: AtomicBool,
}

impl TcpStream {
    pub(super) fn new(socket: Socket) -> Self {
        Self { socket, is_nodelay: false.into() }
    }

    /// Connects to the first of these addresses that accepts. A node that is down does not reply, so an attempt can
    /// take up to 127 seconds, as on Linux.
    #[track_caller]
    pub fn connect<A: ToSocketAddrs>(addr: A) -> impl Future<Output = io::Result<Self>> {
        let place = Location::caller();
        async move {
            Turn::wait().await;
            Self::connect_to_any(addr.resolve()?, place).await
        }
    }

    async fn connect_to_any(addresses: Vec<SocketAddr>, place: Place) -> io::Result<Self> {
        let mut error = no_address();
        for address in addresses {
            match Self::connect_to(address, place).await {
                Ok(stream) => return Ok(stream),
                Err(latest) => error = latest,
            }
        }
        Err(error)
    }

    async fn connect_to(address: SocketAddr, place: Place) -> io::Result<Self> {
        let socket = Socket::open(Network::open_tcp, address, place)?;
        let to = socket.convert_remote(address)?;
        socket.note_dial(to)?;
        let connect = |sockets: &mut Sockets, id, now_ns| sockets.connect(id, to, now_ns);
        poll_fn(|context| socket.poll(context, Direction::Write, connect)).await?;
        Ok(Self::new(socket))
    }

    /// Borrows the two directions separately.
    pub fn split(&mut self) -> (ReadHalf<'_>, WriteHalf<'_>) {
        (ReadHalf(self), WriteHalf(self))
    }

    /// Splits the stream into an owned reading half and an owned writing half, so that two tasks can use them.
    #[must_use]
    pub fn into_split(self) -> (OwnedReadHalf, OwnedWriteHalf) {
        halves::split(self)
    }

    // ---- Addresses and options ----

    /// The address of this end.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// The address of the other end, while the connection exists.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.socket.peer_addr()
    }

    /// Takes the socket's pending error (`SO_ERROR`). `None` if there is none, or a read or a write has already
    /// returned it.
    pub fn take_error(&self) -> io::Result<Option<io::Error>> {
        self.socket.take_error()
    }

    /// The option `TCP_NODELAY`. It has no effect: bytes always leave at the end of the node's step.
    pub fn nodelay(&self) -> io::Result<bool> {
        Ok(self.is_nodelay.load(Ordering::Relaxed))
    }

    /// Sets [`nodelay`](Self::nodelay).
    pub fn set_nodelay(&self, nodelay: bool) -> io::Result<()> {
        self.is_nodelay.store(nodelay, Ordering::Relaxed);
        Ok(())
    }

    /// The option `SO_LINGER`: zero if closing resets the connection, and `None` otherwise.
    pub fn linger(&self) -> io::Result<Option<Duration>> {
        self.socket.call(|sockets, id, _| Ok(sockets.network.options(id).resets_at_close.then_some(Duration::ZERO)))
    }

    /// Sets the option `SO_LINGER`. Linux counts whole seconds. A time of a second or more is the same as `None` here,
    /// and gets a warning.
    pub fn set_linger(&self, dur: Option<Duration>) -> io::Result<()> {
        static WARNED: Once = Once::new();
        let seconds = dur.map(|dur| dur.as_secs());
        if seconds > Some(0) {
            // Unlike `eprintln`, this is shown while a test still runs.
            WARNED.call_once(|| _ = writeln!(io::stderr(), "warning: {LINGER_WARNING}"));
        }
        self.socket.call(|sockets, id, _| {
            sockets.network.options(id).resets_at_close = seconds == Some(0);
            Ok(())
        })
    }

    /// Makes closing reset the connection.
    pub fn set_zero_linger(&self) -> io::Result<()> {
        self.set_linger(Some(Duration::ZERO))
    }

    /// The option `IP_TTL`. It has no effect.
    pub fn ttl(&self) -> io::Result<u32> {
        Ok(self.socket.ttl())
    }

    /// Sets the [`ttl`](Self::ttl).
    pub fn set_ttl(&self, ttl: u32) -> io::Result<()> {
        self.socket.set_ttl(ttl)
    }

    // ---- Readiness ----

    /// Waits until the stream is ready for some of `interest`.
    pub async fn ready(&self, interest: Interest) -> io::Result<Ready> {
        poll_fn(|context| self.socket.poll_ready(context, interest)).await
    }

    /// Waits until a read might succeed. It can still return `WouldBlock`: as in tokio, this returns at once if the
    /// last read succeeded.
    pub async fn readable(&self) -> io::Result<()> {
        self.ready(Interest::READABLE).await.map(drop)
    }

    /// Waits until a write would not block.
    pub async fn writable(&self) -> io::Result<()> {
        self.ready(Interest::WRITABLE).await.map(drop)
    }

    /// The same as [`readable`](Self::readable), for a future that is written by hand.
    pub fn poll_read_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_ready(cx, Interest::READABLE).map_ok(drop)
    }

    /// The same as [`writable`](Self::writable), for a future that is written by hand.
    pub fn poll_write_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_ready(cx, Interest::WRITABLE).map_ok(drop)
    }

    // ---- Reads ----

    /// Waits for bytes, and copies them without removing them.
    pub async fn peek(&self, buf: &mut [u8]) -> io::Result<usize> {
        poll_fn(|context| self.poll_peek(context, &mut ReadBuf::new(buf))).await
    }

    /// The same as [`peek`](Self::peek), for a future that is written by hand.
    pub fn poll_peek(&self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<usize>> {
        let peek = |sockets: &mut Sockets, id, _| sockets.peek(id, buf.remaining());
        let bytes = ready!(self.socket.poll(cx, Direction::Read, peek))?;
        ready!(Turn::default().poll(cx));
        buf.put_slice(&bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    /// Reads without waiting. Returns `WouldBlock` if nothing has arrived, and 0 at the end of the stream.
    pub fn try_read(&self, buf: &mut [u8]) -> io::Result<usize> {
        self.take(buf.len())?.as_slice().read(buf)
    }

    /// Like [`try_read`](Self::try_read), into several buffers.
    pub fn try_read_vectored(&self, bufs: &mut [IoSliceMut<'_>]) -> io::Result<usize> {
        self.take(bufs.iter().map(|buf| buf.len()).sum())?.as_slice().read_vectored(bufs)
    }

    /// Like [`try_read`](Self::try_read), to the end of a buffer.
    pub fn try_read_buf<B: BufMut>(&self, buf: &mut B) -> io::Result<usize> {
        let bytes = self.take(buf.chunk_mut().len())?;
        buf.put_slice(&bytes);
        Ok(bytes.len())
    }

    fn take(&self, most: usize) -> io::Result<Vec<u8>> {
        self.socket.attempt(Direction::Read, |sockets, id, now_ns| sockets.read(id, most, now_ns))
    }

    pub(super) fn poll_read_shared(&self, context: &Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let bytes = ready!(self.socket.poll(context, Direction::Read, |sockets, id, now_ns| sockets.read(
            id,
            buf.remaining(),
            now_ns
        )))?;
        // tokio takes a short read as a sign that nothing is left.
        self.socket.set_ready(Direction::Read, bytes.len() == buf.remaining());
        buf.put_slice(&bytes);
        // A loop that ignores the end of the stream must yield, so that the run can report it.
        if bytes.is_empty() { Turn::default().poll(context).map(Ok) } else { Poll::Ready(Ok(())) }
    }

    // ---- Writes ----

    /// Writes without waiting. Returns `WouldBlock` if the send buffer is full.
    pub fn try_write(&self, buf: &[u8]) -> io::Result<usize> {
        self.try_write_vectored(&[IoSlice::new(buf)])
    }

    /// Like [`try_write`](Self::try_write), from several buffers.
    pub fn try_write_vectored(&self, bufs: &[IoSlice<'_>]) -> io::Result<usize> {
        self.socket.attempt(Direction::Write, |sockets, id, _| send(sockets, id, bufs))
    }

    pub(super) fn poll_write_shared(&self, context: &Context<'_>, bufs: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        match ready!(self.socket.poll_send(context, bufs, None, |sockets, id, _| send(sockets, id, bufs))) {
            // The same goes for a loop that ignores this error. It stays, so it is not lost if the task yields.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Turn::default().poll(context).map(|()| Err(error)),
            result => Poll::Ready(result),
        }
    }

    pub(super) fn shut_down(&self) -> io::Result<()> {
        // As in tokio, it is no error if the connection has ended.
        self.socket.call(|sockets, id, _| sockets.network.shut_down(id, false, true).or(Ok(())))
    }

    /// Like [`shut_down`](Self::shut_down), for destructors.
    pub(super) fn shut_down_if_open(&self) {
        self.socket.call_if_open(|sockets, id| sockets.network.shut_down(id, false, true));
    }
}

/// Sends as much of `bufs` as there is room for.
fn send(sockets: &mut Sockets, id: SocketId, bufs: &[IoSlice<'_>]) -> Result<usize, ErrorKind> {
    let mut sent = 0;
    for buf in bufs {
        match sockets.write(id, buf) {
            Ok(count) if count == buf.len() => sent += count,
            Ok(count) => return Ok(sent + count),
            Err(_) if sent > 0 => break,
            Err(error) => return Err(error),
        }
    }
    Ok(sent)
}

/// Implements `AsyncRead` for a stream, or for what dereferences to one.
macro_rules! reads {
    ($($Stream:ty),*) => {$(
        impl AsyncRead for $Stream {
            fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
                self.poll_read_shared(cx, buf)
            }
        }
    )*};
}

/// The same for `AsyncWrite`.
macro_rules! writes {
    ($($Stream:ty),*) => {$(
        impl AsyncWrite for $Stream {
            fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
                self.poll_write_shared(cx, &[IoSlice::new(buf)])
            }

            fn poll_write_vectored(
                self: Pin<&mut Self>,
                cx: &mut Context<'_>,
                bufs: &[IoSlice<'_>],
            ) -> Poll<io::Result<usize>> {
                self.poll_write_shared(cx, bufs)
            }

            fn is_write_vectored(&self) -> bool {
                true
            }

            fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                Poll::Ready(Ok(()))
            }

            fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
                Poll::Ready(self.shut_down())
            }
        }
    )*};
}

reads!(TcpStream, ReadHalf<'_>, OwnedReadHalf);
writes!(TcpStream, WriteHalf<'_>, OwnedWriteHalf);
