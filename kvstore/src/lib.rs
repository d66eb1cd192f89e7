//! A replicated key-value store on `raft-core`.
//!
//! - [`StateMachine`] is what the log builds: a map from bytes to bytes, and the sessions that make a command which is sent
//!   again take effect once.
//! - [`Command`] is what a client asks for, and [`Answer`] what it is told. Both have bytes, with a version.
//! - [`transaction`] has the commands of Redis.
//! - [`storage`] makes the log durable, and [`replica`] puts it all together: one server without clock, network or disk.
//! - [`cluster_files`] reads the two files that describe a cluster: who its servers are, and their timeouts.
//!
//! All of these come from crates of their own. This crate adds the server and the client, behind the feature `server`.
//!
//! ```
//! use kvstore::{Answer, Command, Operation, StateMachine};
//!
//! let mut machine = StateMachine::default();
//! let insert = Command::new(Operation::Insert { key: "1".into(), value: "hello".into() });
//! assert_eq!(machine.apply(1, Some(&insert.encode())), Answer::Done);
//! assert_eq!(machine.view(b"1").to_string(), "hello");
//!
//! let copy = StateMachine::restore(&machine.snapshot())?;
//! assert!(copy == machine);
//! # Ok::<(), kvstore::Malformed>(())
//! ```

#![forbid(unsafe_code)]

#[cfg(all(feature = "server", not(unix)))]
compile_error!(
    "the server of kvstore needs Unix. Run the simulator alone with `cargo sim`, or depend on kvstore with \
     `default-features = false`"
);

#[cfg(feature = "server")]
pub mod client;
#[cfg(feature = "server")]
pub mod go_api;
#[cfg(feature = "server")]
pub mod server;

#[cfg(feature = "server")]
mod pem;
#[cfg(feature = "server")]
mod tls;

#[doc(inline)]
pub use kvstore_cluster_files as cluster_files;
#[doc(inline)]
pub use kvstore_core::{
    Answer, Bytes, Command, Condition, LONGEST_KEY, LONGEST_VALUE, Level, Malformed, Operation, Stamp, StateMachine,
    checksum, decode_message, encode_message, registry, replica, storage, transaction,
};
