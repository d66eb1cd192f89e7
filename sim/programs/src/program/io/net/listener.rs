//! Sockets that accept connections.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::panic::Location;
use std::task::{Context, Poll, ready};

use super::address::{ToSocketAddrs, no_address};
use super::socket::Socket;
use super::stream::TcpStream;
use crate::os::Network;
use crate::program::Executor;
use crate::program::io::sockets::Direction;
use crate::program::io::{Place, Sockets};
use sim_engine::simulator::context::RunContext;

/// The backlog that tokio asks for.
const BACKLOG: usize = 128;
/// Too many open files.
const EMFILE: i32 = if cfg!(windows) { 10_024 } else { 24 };

/// A simulated `tokio::net::TcpListener`.
///
/// # Errors
/// Its methods return the kinds of errors that they return on Linux.
#[derive(Debug)]
pub struct TcpListener(Socket);

impl TcpListener {
    /// Listens on the first of these addresses that is free. Port 0 stands for any free port. Other nodes reach the listener only if
    /// the address is 0.0.0.0 or that of the node.
    #[track_caller]
    pub fn bind<A: ToSocketAddrs>(addr: A) -> impl Future<Output = io::Result<Self>> {
        Self::bind_to_any(addr, Location::caller())
    }

    async fn bind_to_any(addr: impl ToSocketAddrs, place: Place) -> io::Result<Self> {
        let mut result = Err(no_address());
        for address in addr.resolve()? {
            result = result.or_else(|_| Self::bind_to(address, place));
        }
        result
    }

    fn bind_to(address: SocketAddr, place: Place) -> io::Result<Self> {
        let socket = Socket::open(Network::open_tcp, address, place)?;
        socket.call(|sockets, id, _| {
            sockets.network.options(id).reuses_address = true;
            Ok(())
        })?;
        socket.bind(address)?;
        socket.call(|sockets, id, _| sockets.network.listen(id, BACKLOG))?;
        Ok(Self(socket))
    }

    /// Waits for a connection, and returns it with the address of its peer. This is cancel safe.
    #[track_caller]
    pub fn accept(&self) -> impl Future<Output = io::Result<(TcpStream, SocketAddr)>> {
        let place = Location::caller();
        poll_fn(move |context| self.poll_accept_at(context, place))
    }

    /// The same as [`accept`](Self::accept), for a future that is written by hand.
    #[track_caller]
    pub fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        self.poll_accept_at(cx, Location::caller())
    }

    fn poll_accept_at(&self, cx: &Context<'_>, place: Place) -> Poll<io::Result<(TcpStream, SocketAddr)>> {
        if Executor::try_current().is_some_and(|executor| RunContext::process(executor.node()).accept_faults > 0) {
            ready!(self.0.poll(cx, Direction::Read, Sockets::fail_accept))?;
            return Poll::Ready(Err(io::Error::from_raw_os_error(EMFILE)));
        }
        let accepted = self.0.poll(cx, Direction::Read, |sockets, id, _| {
            let (accepted, peer) = sockets.network.accept(id)?;
            Ok((accepted, sockets.network.address_for_program(id, peer)))
        });
        accepted.map_ok(|(id, peer)| (TcpStream::new(self.0.accepted(id, place)), peer))
    }

    /// The address that it listens on.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }

    /// The option `IP_TTL`. It has no effect.
    pub fn ttl(&self) -> io::Result<u32> {
        Ok(self.0.ttl())
    }

    /// Sets the [`ttl`](Self::ttl).
    pub fn set_ttl(&self, ttl: u32) -> io::Result<()> {
        self.0.set_ttl(ttl)
    }

    /// The option `SO_ERROR`.
    pub fn take_error(&self) -> io::Result<Option<io::Error>> {
        self.0.take_error()
    }
}
