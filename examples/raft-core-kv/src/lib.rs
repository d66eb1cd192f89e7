//! A key-value store on `raft-core`. It does no I/O, and does not depend on the simulator.

mod map;
mod server;
mod storage;

pub use map::{Answer, Map, Put};
pub use server::Server;
pub use storage::{Store, Write};
