//! The parts of kvstore that the simulator runs: one server without clock, network or threads, and its files.
//!
//! Programs depend on the crate `kvstore`, which exports these items and adds the server and the client. Items that are
//! hidden here exist for that server and for the simulator's subject, and may change in any release.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod codec;
#[doc(hidden)]
pub mod gate;
#[doc(hidden)]
pub mod limit_kind;
#[doc(hidden)]
pub mod limits;
#[doc(hidden)]
pub mod raft_codec;
pub mod registry;
pub mod replica;
pub mod storage;
pub mod transaction;

mod answer;
mod bytes;
mod cluster_name;
mod command;
mod lineage;
mod machine;

pub use answer::Answer;
pub use bytes::Bytes;
#[doc(inline)]
pub use codec::{Malformed, checksum};
pub use command::{Command, Condition, LONGEST_KEY, LONGEST_VALUE, Operation, Stamp};
#[doc(hidden)]
pub use lineage::{Lineage, Mark};
#[doc(hidden)]
pub use machine::{Applied, correction::Correction};
pub use machine::{StateMachine, level::Level};
#[doc(inline)]
pub use raft_codec::{decode_message, encode_message};
