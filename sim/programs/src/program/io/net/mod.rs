//! TCP and UDP for [programs](crate::Program), with the types and methods of `tokio::net`. This needs the feature `io`, and
//! [`Program::USES_TCP`](crate::Program::USES_TCP).
//!
//! ```
//! use sim::net::{TcpListener, TcpStream}; // In production: `tokio::net`.
//!
//! async fn serve() -> std::io::Result<()> {
//!     let listener = TcpListener::bind("0.0.0.0:3000").await?;
//!     let backup = TcpStream::connect("n2:3000").await?;
//!     let (client, address) = listener.accept().await?;
//!     # Ok(())
//! }
//! ```
//!
//! Each segment and each datagram is a message of the simulator, so all faults of the network reach it. Lost segments
//! are sent again, with the timeouts of Linux, which double with each attempt. Reads, and writes of more than 1,448
//! bytes, move pieces that the seed chooses.
//!
//! # Addresses
//!
//! The hosts of a `sim::Test` have their names, and the addresses 10.0.0.1 and up, in the order in which they are added. In a
//! [`Program`](crate::Program), the first node has the name `n1`, and so on. `localhost` and 127.0.0.1 are the node itself.
//! [`Program::node_of_host`](crate::Program::node_of_host) adds names of your own. The only IPv6 address of a node is `::1`.
//! As on Linux, a socket on `[::]` also takes IPv4, and shows its peers as `::ffff:10.0.0.2`.
//!
//! # Crashes
//!
//! A node that crashes closes nothing, as in a power failure. Its peers notice that only when they send something after it has
//! restarted. A task that only reads then waits for ever, unless it has a timeout.
//!
//! If the nemesis has the class `crash`, one run in eight crashes the same peer again and again. Its dead connections
//! pile up, unless your server has a timeout for idle ones.
//!
//! # Errors to expect
//!
//! - As in tokio, a socket counts as ready until a call would block. So `try_read` after `readable` can return
//!   `WouldBlock`.
//! - Every ready-made nemesis has the class `connection_reset`. It breaks established connections at both ends, mostly
//!   while bytes are under way.
//! - If you add `FaultClass::AcceptError` to the nemesis, `accept` fails with `EMFILE` for a while. The connection stays in
//!   the backlog. A server that returns this error fails the run.
//! - A datagram for a closed port, or for a full buffer, is lost. Only a connected socket learns of the closed port.
//!   Broadcasts and multicasts reach all hosts.
//!
//! # Libraries
//!
//! | Feature | What it adds |
//! |---|---|
//! | `hyper` | `Connector`, for the client of `hyper-util` |
//! | `axum` | `axum::serve` takes a [`TcpListener`] |
//! | `tonic` | `Server::serve_with_incoming` takes a [`TcpListener`], and `Endpoint::connect_with_connector` a `Connector` |
//!
//! # Limits
//!
//! There is no IPv6 between hosts, and no Unix socket, `TcpSocket` or `from_std`. The exhaustive search, `explore`,
//! refuses a program that uses sockets. `sim/exec/tests/socket_sequences/README.md` says where the model differs from
//! Linux.
//!
//! # Panics
//!
//! Everything here panics outside the tasks of a node.

#[cfg(feature = "hyper")]
mod adapters;
mod address;
mod halves;
mod listener;
mod socket;
mod stream;
mod udp;

#[cfg(feature = "hyper")]
pub use self::adapters::Connector;
pub use self::address::{ToSocketAddrs, lookup_host};
pub use self::listener::TcpListener;
pub use self::stream::TcpStream;
pub use self::udp::UdpSocket;

/// The halves of a [`TcpStream`].
pub mod tcp {
    pub use super::halves::{OwnedReadHalf, OwnedWriteHalf, ReadHalf, ReuniteError, WriteHalf};
}
