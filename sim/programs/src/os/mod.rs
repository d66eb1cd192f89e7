//! Models of what an operating system gives a server: [sockets](Network) and [files](FileSystem).
//!
//! The models do no I/O and read no clock. A node owns one of each. It sends the [`Packet`]s as its simulated messages,
//! and completes each [`PendingSync`] with a write to its simulated disk. So all faults of the simulator apply to them.

mod files;
mod net;

/// For the files of the adapters for openraft.
#[doc(hidden)]
pub use self::files::Contents;
pub use self::files::{FileKind, FileSystem, Metadata, PendingSync};
#[cfg(feature = "io")]
pub(crate) use self::net::is_shared;
pub use self::net::{Network, Packet, Readiness, SocketId, SocketOptions};
