//! The handle of a socket, which listeners, streams and UDP sockets have in common.

use std::io::{self, ErrorKind, IoSlice};
use std::net::{SocketAddr, SocketAddrV4};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::task::{Context, Poll};

use tokio::io::{Interest, Ready};

use crate::os::{Network, SocketId};
use crate::program::IoAsk;
use crate::program::busy::Turn;
use crate::program::io::sockets::Direction;
use crate::program::io::{NEEDS_TCP, Place, Running, Sockets};
use crate::program::tokio::{operation, poll_turn, poll_write};
use sim_engine::base::Fingerprint;
use sim_engine::base::panics::on_any_machine;

/// `ip_default_ttl` of Linux.
const USUAL_TTL: u32 = 64;

const SOCKETS: &str = "sockets opened";

/// An open socket. Dropping it closes it.
#[derive(Debug)]
pub(super) struct Socket {
    process: u64,
    id: SocketId,
    place: Place,
    /// It has no effect.
    ttl: AtomicU32,
    /// For reads and for writes. As in tokio, a socket counts as ready until a call would block.
    seems_ready: [AtomicBool; 2],
}

/// The arguments are the sockets of the node, this socket, and the time in ns on the node's clock.
pub(super) trait Call<T>: FnOnce(&mut Sockets, SocketId, u64) -> Result<T, ErrorKind> {}

impl<T, F: FnOnce(&mut Sockets, SocketId, u64) -> Result<T, ErrorKind>> Call<T> for F {}

impl Socket {
    /// Opens a socket for the family of `address`.
    pub(super) fn open(open: fn(&mut Network) -> SocketId, address: SocketAddr, place: Place) -> io::Result<Self> {
        let running = Running::node(NEEDS_TCP)?;
        let id = open(&mut running.io().sockets().network);
        running.io().sockets().network.options(id).is_ipv6 = address.is_ipv6();
        running.io().census().count(SOCKETS, place, 1);
        Ok(Self { process: running.io().process, id, place, ttl: USUAL_TTL.into(), seems_ready: Default::default() })
    }

    pub(super) fn bind(&self, address: SocketAddr) -> io::Result<()> {
        self.convert(address, ErrorKind::AddrNotAvailable)?;
        self.call(|sockets, id, _| sockets.network.bind_for_program(id, address))
    }

    /// An address to connect or send to, as the model takes it.
    pub(super) fn convert_remote(&self, address: SocketAddr) -> io::Result<SocketAddrV4> {
        self.convert(address, ErrorKind::NetworkUnreachable)
    }

    fn convert(&self, address: SocketAddr, otherwise: ErrorKind) -> io::Result<SocketAddrV4> {
        self.call(|sockets, id, _| Ok(sockets.network.address_from_program(id, address)))?.map_err(|_| {
            let why = "the only IPv6 address of a simulated node is ::1, and only a socket for IPv6 reaches it";
            io::Error::new(otherwise, format!("{}: {why}", address.ip()))
        })
    }

    /// The handle of a socket that this listener has accepted.
    pub(super) fn accepted(&self, id: SocketId, place: Place) -> Self {
        Running::closing(self.process).inspect(|running| running.io().census().count(SOCKETS, place, 1));
        Self { process: self.process, id, place, ttl: self.ttl().into(), seems_ready: Default::default() }
    }

    pub(super) fn call<T>(&self, call: impl Call<T>) -> io::Result<T> {
        let running = Running::owner(self.process)?;
        Ok(call(&mut running.io().sockets(), self.id, running.0.now_ns())?)
    }

    /// Like [`call`](Self::call), for a read or a write.
    pub(super) fn attempt<T>(&self, direction: Direction, call: impl Call<T>) -> io::Result<T> {
        let result = self.call(call);
        self.set_ready(direction, result.is_ok());
        result
    }

    pub(super) fn set_ready(&self, direction: Direction, seems_ready: bool) {
        self.seems_ready[direction as usize].store(seems_ready, Ordering::Relaxed);
    }

    /// If `call` would block, the task is woken when the socket is ready in this `direction`.
    pub(super) fn poll<T>(
        &self,
        context: &Context<'_>,
        direction: Direction,
        call: impl Call<T>,
    ) -> Poll<io::Result<T>> {
        operation(context, || {
            self.call(|sockets, id, now_ns| match call(sockets, id, now_ns) {
                Err(ErrorKind::WouldBlock) => {
                    self.set_ready(direction, false);
                    sockets.wait(id, direction, context.waker());
                    Ok(Poll::Pending)
                }
                result => {
                    self.set_ready(direction, result.is_ok());
                    result.map(|value| Poll::Ready(Ok(value)))
                }
            })?
        })
    }

    /// Like [`poll`](Self::poll), for a `call` that sends `bufs`, perhaps `to` an address. A hold may follow it.
    pub(super) fn poll_send(
        &self,
        context: &Context<'_>,
        bufs: &[IoSlice<'_>],
        to: Option<SocketAddr>,
        call: impl Call<usize>,
    ) -> Poll<io::Result<usize>> {
        let fingerprint = |count| {
            let bytes: Vec<u8> = bufs.iter().flat_map(|buf| buf.iter().copied()).take(count).collect();
            Fingerprint::of((Fingerprint::of_words(&self.id), to, bytes))
        };
        poll_write(context, &fingerprint, || self.poll(context, Direction::Write, call))
    }

    pub(super) fn poll_ready(&self, context: &Context<'_>, interest: Interest) -> Poll<io::Result<Ready>> {
        std::task::ready!(poll_turn(context));
        let ready = self.call(|sockets, id, _| {
            let (readiness, mut ready) = (sockets.network.readiness(id), Ready::EMPTY);
            for (is_wanted, direction, is_closed, open, closed) in [
                (
                    interest.is_readable(),
                    Direction::Read,
                    readiness.has_read_ended,
                    Ready::READABLE,
                    Ready::READ_CLOSED,
                ),
                (interest.is_writable(), Direction::Write, readiness.has_hung_up, Ready::WRITABLE, Ready::WRITE_CLOSED),
                (interest.is_error(), Direction::Error, false, Ready::ERROR, Ready::ERROR),
            ] {
                let is_stale = self.seems_ready.get(direction as usize).is_some_and(|was| was.load(Ordering::Relaxed));
                match (is_wanted, direction.is_in(readiness) || is_stale) {
                    (true, true) => ready |= if is_closed { open | closed } else { open },
                    (true, false) => sockets.wait(id, direction, context.waker()),
                    (false, _) => {}
                }
            }
            Ok(ready)
        })?;
        if ready.is_empty() { Poll::Pending } else { Turn::default().poll(context).map(|()| Ok(ready)) }
    }

    /// Called before this socket connects. Fails the run if the node has no backoff.
    pub(super) fn note_dial(&self, to: SocketAddrV4) -> io::Result<()> {
        let running = Running::owner(self.process)?;
        if let Some((dials, for_ns)) = running.io().sockets().dials.note_dial(to, running.0.now_ns()) {
            let (file, line) = (on_any_machine(self.place.file()), self.place.line());
            (running.io().ask)(IoAsk::Storm(format!(
                "\nIt has dialled {dials} times in {} ms, last to {to} at {file}:{line}, and each time at once after the last \
                 connection had failed. Sleep between the attempts.",
                for_ns / 1_000_000
            )));
        }
        Ok(())
    }

    pub(super) fn local_addr(&self) -> io::Result<SocketAddr> {
        self.call(|sockets, id, _| Ok(sockets.network.address_for_program(id, sockets.network.local_address(id))))
    }

    pub(super) fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.call(|Sockets { network, .. }: &mut Sockets, id, _| {
            Ok(network.address_for_program(id, network.peer_address(id).ok_or(ErrorKind::NotConnected)?))
        })
    }

    pub(super) fn take_error(&self) -> io::Result<Option<io::Error>> {
        self.call(|sockets, id, _| Ok(sockets.network.take_error(id).map(io::Error::from)))
    }

    pub(super) fn ttl(&self) -> u32 {
        self.ttl.load(Ordering::Relaxed)
    }

    pub(super) fn set_ttl(&self, ttl: u32) -> io::Result<()> {
        if !(1..=255).contains(&ttl) {
            return Err(ErrorKind::InvalidInput.into());
        }
        self.ttl.store(ttl, Ordering::Relaxed);
        Ok(())
    }

    /// Like [`call`](Self::call), for destructors.
    pub(super) fn call_if_open<T>(&self, call: impl FnOnce(&mut Sockets, SocketId) -> T) -> Option<T> {
        Running::closing(self.process).map(|running| call(&mut running.io().sockets(), self.id))
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.call_if_open(Sockets::close);
        Running::closing(self.process).inspect(|running| running.io().census().count(SOCKETS, self.place, -1));
    }
}
