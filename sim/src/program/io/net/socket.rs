//! The handle of a socket, which listeners and streams have in common.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Poll};

use crate::os::SocketId;
use crate::program::io::sockets::{Direction, Sockets};
use crate::program::io::{NEEDS_TCP, Running};
use crate::program::tokio::operation;

/// `ip_default_ttl` of Linux.
const USUAL_TTL: u32 = 64;

/// An open socket. Dropping it closes it.
#[derive(Debug)]
pub(super) struct Socket {
    process: u64,
    id: SocketId,
    /// It has no effect.
    ttl: AtomicU32,
}

/// The arguments are the sockets of the node, this socket, and the time in ns on the node's clock.
pub(super) trait Call<T>: FnOnce(&mut Sockets, SocketId, u64) -> Result<T, ErrorKind> {}

impl<T, F: FnOnce(&mut Sockets, SocketId, u64) -> Result<T, ErrorKind>> Call<T> for F {}

impl Socket {
    pub(super) fn open() -> io::Result<Self> {
        let running = Running::node(NEEDS_TCP)?;
        let id = running.io().sockets().network.open_tcp();
        Ok(Self { process: running.io().process, id, ttl: USUAL_TTL.into() })
    }

    /// The handle of a socket that this listener has accepted.
    pub(super) fn accepted(&self, id: SocketId) -> Self {
        Self { process: self.process, id, ttl: self.ttl().into() }
    }

    pub(super) fn call<T>(&self, call: impl Call<T>) -> io::Result<T> {
        let running = Running::owner(self.process)?;
        Ok(call(&mut running.io().sockets(), self.id, running.0.now_ns())?)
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
                    sockets.wait(id, direction, context.waker());
                    Ok(Poll::Pending)
                }
                result => result.map(|value| Poll::Ready(Ok(value))),
            })?
        })
    }

    pub(super) fn local_addr(&self) -> io::Result<SocketAddr> {
        self.call(|sockets, id, _| Ok(sockets.network.local_address(id).into()))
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
    }
}
