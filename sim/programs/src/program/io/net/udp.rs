//! Sockets for datagrams.

use std::future::poll_fn;
use std::io::{self, ErrorKind, IoSlice};
use std::net::{Ipv4Addr, SocketAddr};
use std::panic::Location;
use std::task::{Context, Poll};

use bytes::BufMut;
use tokio::io::{Interest, ReadBuf, Ready};

use super::address::{ToSocketAddrs, no_address};
use super::socket::{Call, Socket};
use crate::os::Network;
use crate::program::io::sockets::Direction;
use crate::program::io::{Place, Sockets};

/// A simulated `tokio::net::UdpSocket`. A datagram that is longer than the buffer of a call is cut short.
///
/// As on Linux, only a [connected](Self::connect) socket learns that the port of its peer is closed.
///
/// # Errors
/// Its methods return the kinds of errors that they return on Linux.
#[derive(Debug)]
pub struct UdpSocket {
    socket: Socket,
}

/// A datagram and its sender.
type Datagram = (Vec<u8>, SocketAddr);

impl UdpSocket {
    /// Binds to the first of these addresses that is free. Port 0 stands for any free port.
    #[track_caller]
    pub fn bind<A: ToSocketAddrs>(addr: A) -> impl Future<Output = io::Result<Self>> {
        let place = Location::caller();
        async move { first_success(addr.resolve()?, &mut |address| Self::bind_to(address, place)) }
    }

    fn bind_to(address: SocketAddr, place: Place) -> io::Result<Self> {
        let socket = Socket::open(Network::open_udp, address, place)?;
        socket.bind(address)?;
        Ok(Self { socket })
    }

    /// Sets the peer for [`send`](Self::send). Datagrams of other senders are dropped from now on.
    pub async fn connect<A: ToSocketAddrs>(&self, addr: A) -> io::Result<()> {
        first_success(addr.resolve()?, &mut |to| {
            let to = self.socket.convert_remote(to)?;
            self.socket.call(|sockets, id, now_ns| sockets.network.connect(id, to, now_ns))
        })
    }

    // ---- Sending ----

    /// Sends a datagram to the first of these addresses.
    pub async fn send_to<A: ToSocketAddrs>(&self, buf: &[u8], addr: A) -> io::Result<usize> {
        let target = addr.resolve()?.into_iter().next().ok_or_else(no_address)?;
        poll_fn(|context| self.poll_send_to(context, buf, target)).await
    }

    /// Sends a datagram to the [peer](Self::connect).
    pub async fn send(&self, buf: &[u8]) -> io::Result<usize> {
        poll_fn(|context| self.poll_send(context, buf)).await
    }

    /// The same as [`send_to`](Self::send_to), for a future that is written by hand.
    pub fn poll_send_to(&self, cx: &mut Context<'_>, buf: &[u8], target: SocketAddr) -> Poll<io::Result<usize>> {
        self.socket.poll_send(cx, &[IoSlice::new(buf)], Some(target), self.sending(buf, Some(target))?)
    }

    /// The same as [`send`](Self::send), for a future that is written by hand.
    pub fn poll_send(&self, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.socket.poll_send(cx, &[IoSlice::new(buf)], None, self.sending(buf, None)?)
    }

    /// Like [`send_to`](Self::send_to), without waiting. The send buffer is never full.
    pub fn try_send_to(&self, buf: &[u8], target: SocketAddr) -> io::Result<usize> {
        self.socket.attempt(Direction::Write, self.sending(buf, Some(target))?)
    }

    /// Like [`send`](Self::send), without waiting.
    pub fn try_send(&self, buf: &[u8]) -> io::Result<usize> {
        self.socket.attempt(Direction::Write, self.sending(buf, None)?)
    }

    fn sending<'a>(&self, bytes: &'a [u8], to: Option<SocketAddr>) -> io::Result<impl Call<usize> + use<'a>> {
        let to = to.map(|to| self.socket.convert_remote(to)).transpose()?;
        Ok(move |sockets: &mut Sockets, id, _| sockets.network.send(id, bytes, to))
    }

    // ---- Receiving ----

    /// Waits for a datagram, and returns its length and its sender. This is cancel safe.
    pub async fn recv_from(&self, buf: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        Ok(put(self.next(false).await?, &mut &mut *buf))
    }

    /// Like [`recv_from`](Self::recv_from), without the sender.
    pub async fn recv(&self, buf: &mut [u8]) -> io::Result<usize> {
        Ok(self.recv_from(buf).await?.0)
    }

    /// Like [`recv_from`](Self::recv_from), to the end of a buffer.
    pub async fn recv_buf_from<B: BufMut>(&self, buf: &mut B) -> io::Result<(usize, SocketAddr)> {
        Ok(put(self.next(false).await?, buf))
    }

    /// Like [`recv`](Self::recv), to the end of a buffer.
    pub async fn recv_buf<B: BufMut>(&self, buf: &mut B) -> io::Result<usize> {
        Ok(self.recv_buf_from(buf).await?.0)
    }

    /// Like [`recv_from`](Self::recv_from), but the datagram stays in the socket.
    pub async fn peek_from(&self, buf: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        Ok(put(self.next(true).await?, &mut &mut *buf))
    }

    /// Like [`recv`](Self::recv), but the datagram stays in the socket.
    pub async fn peek(&self, buf: &mut [u8]) -> io::Result<usize> {
        Ok(self.peek_from(buf).await?.0)
    }

    /// Waits for a datagram, and returns its sender. It stays in the socket.
    pub async fn peek_sender(&self) -> io::Result<SocketAddr> {
        Ok(self.next(true).await?.1)
    }

    /// The same as [`recv_from`](Self::recv_from), for a future that is written by hand.
    pub fn poll_recv_from(&self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<SocketAddr>> {
        self.socket.poll(cx, Direction::Read, receiving(false)).map_ok(|datagram| fill(datagram, buf))
    }

    /// The same as [`recv`](Self::recv), for a future that is written by hand.
    pub fn poll_recv(&self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.poll_recv_from(cx, buf).map_ok(drop)
    }

    /// The same as [`peek_from`](Self::peek_from), for a future that is written by hand.
    pub fn poll_peek_from(&self, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<SocketAddr>> {
        self.socket.poll(cx, Direction::Read, receiving(true)).map_ok(|datagram| fill(datagram, buf))
    }

    /// Like [`recv_from`](Self::recv_from), without waiting. Returns `WouldBlock` if nothing has arrived.
    pub fn try_recv_from(&self, mut buf: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        self.try_recv_buf_from(&mut buf)
    }

    /// Like [`recv`](Self::recv), without waiting.
    pub fn try_recv(&self, buf: &mut [u8]) -> io::Result<usize> {
        Ok(self.try_recv_from(buf)?.0)
    }

    /// Like [`recv_buf_from`](Self::recv_buf_from), without waiting.
    pub fn try_recv_buf_from<B: BufMut>(&self, buf: &mut B) -> io::Result<(usize, SocketAddr)> {
        Ok(put(self.socket.attempt(Direction::Read, receiving(false))?, buf))
    }

    /// Like [`recv_buf`](Self::recv_buf), without waiting.
    pub fn try_recv_buf<B: BufMut>(&self, buf: &mut B) -> io::Result<usize> {
        Ok(self.try_recv_buf_from(buf)?.0)
    }

    /// Like [`peek_from`](Self::peek_from), without waiting.
    pub fn try_peek_from(&self, mut buf: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        Ok(put(self.socket.attempt(Direction::Read, receiving(true))?, &mut buf))
    }

    async fn next(&self, is_peek: bool) -> io::Result<Datagram> {
        poll_fn(|context| self.socket.poll(context, Direction::Read, receiving(is_peek))).await
    }

    // ---- Readiness ----

    /// Waits until the socket is ready for some of `interest`.
    pub async fn ready(&self, interest: Interest) -> io::Result<Ready> {
        poll_fn(|context| self.socket.poll_ready(context, interest)).await
    }

    /// Waits until a datagram has arrived.
    pub async fn readable(&self) -> io::Result<()> {
        self.ready(Interest::READABLE).await.map(drop)
    }

    /// Waits until a datagram can be sent.
    pub async fn writable(&self) -> io::Result<()> {
        self.ready(Interest::WRITABLE).await.map(drop)
    }

    /// The same as [`readable`](Self::readable), for a future that is written by hand.
    pub fn poll_recv_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_ready(cx, Interest::READABLE).map_ok(drop)
    }

    /// The same as [`writable`](Self::writable), for a future that is written by hand.
    pub fn poll_send_ready(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_ready(cx, Interest::WRITABLE).map_ok(drop)
    }

    // ---- Addresses and options ----

    /// The address that it is bound to.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// The address that it is [connected](Self::connect) to.
    pub fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.socket.peer_addr()
    }

    /// The option `SO_BROADCAST`.
    pub fn broadcast(&self) -> io::Result<bool> {
        self.socket.call(|sockets, id, _| Ok(sockets.network.options(id).may_broadcast))
    }

    /// Allows datagrams to 255.255.255.255 and 10.0.0.255, which reach all nodes.
    pub fn set_broadcast(&self, on: bool) -> io::Result<()> {
        self.socket.call(|sockets, id, _| {
            sockets.network.options(id).may_broadcast = on;
            Ok(())
        })
    }

    /// Lets this node receive the datagrams for `multiaddr`. It has one interface, so `interface` is ignored.
    pub fn join_multicast_v4(&self, multiaddr: Ipv4Addr, interface: Ipv4Addr) -> io::Result<()> {
        let _ = interface;
        self.socket.call(|sockets, id, _| sockets.network.set_membership(id, multiaddr, true))
    }

    /// Undoes [`join_multicast_v4`](Self::join_multicast_v4).
    pub fn leave_multicast_v4(&self, multiaddr: Ipv4Addr, interface: Ipv4Addr) -> io::Result<()> {
        let _ = interface;
        self.socket.call(|sockets, id, _| sockets.network.set_membership(id, multiaddr, false))
    }

    /// The option `IP_MULTICAST_LOOP`.
    pub fn multicast_loop_v4(&self) -> io::Result<bool> {
        self.socket.call(|sockets, id, _| Ok(sockets.network.options(id).loops_multicast))
    }

    /// Says whether the datagrams that it sends to a group also reach this node.
    pub fn set_multicast_loop_v4(&self, on: bool) -> io::Result<()> {
        self.socket.call(|sockets, id, _| {
            sockets.network.options(id).loops_multicast = on;
            Ok(())
        })
    }

    /// The option `IP_TTL`. It has no effect.
    pub fn ttl(&self) -> io::Result<u32> {
        Ok(self.socket.ttl())
    }

    /// Sets the [`ttl`](Self::ttl).
    pub fn set_ttl(&self, ttl: u32) -> io::Result<()> {
        self.socket.set_ttl(ttl)
    }

    /// The option `SO_ERROR`.
    pub fn take_error(&self) -> io::Result<Option<io::Error>> {
        self.socket.take_error()
    }
}

fn first_success<T>(all: Vec<SocketAddr>, with: &mut dyn FnMut(SocketAddr) -> io::Result<T>) -> io::Result<T> {
    let mut result = Err(no_address());
    for address in all {
        result = result.or_else(|_| with(address));
    }
    result
}

fn receiving(is_peek: bool) -> impl Call<Datagram> {
    move |sockets: &mut Sockets, id, _| {
        let (bytes, from) = sockets.network.receive(id, usize::MAX, is_peek)?;
        Ok((bytes, sockets.network.address_for_program(id, from.ok_or(ErrorKind::NotConnected)?)))
    }
}

/// Copies as much as fits into the next chunk of `buffer`, as tokio does.
fn put((bytes, from): Datagram, buffer: &mut dyn BufMut) -> (usize, SocketAddr) {
    let length = bytes.len().min(buffer.chunk_mut().len());
    buffer.put_slice(&bytes[..length]);
    (length, from)
}

/// The same for a `ReadBuf`, which is a `BufMut` only with a further feature of tokio.
fn fill((bytes, from): Datagram, buffer: &mut ReadBuf<'_>) -> SocketAddr {
    buffer.put_slice(&bytes[..bytes.len().min(buffer.remaining())]);
    from
}
