//! A replicated key-value store on openraft 0.9 and tokio: its types, its state machine, its log and its reads.

mod log;
mod reads;
mod store;

use std::io::Cursor;

use serde::{Deserialize, Serialize};

pub use log::FileLog;
pub use reads::Reads;
pub use store::Store;

openraft::declare_raft_types!(
    /// The types of the store.
    pub TypeConfig:
        D = Command,
        R = Answer,
        // This line is all that the simulator needs. On real servers it is `openraft::TokioRuntime`, the default.
        AsyncRuntime = sim_openraft_09::Runtime,
);

type StorageResult<T> = Result<T, openraft::StorageError<u64>>;

/// Sets a key.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The key.
    pub key: String,
    /// Its new value.
    pub value: String,
}

/// What clients get back.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The command has taken effect.
    Done,
    /// The value of the key.
    Found(Option<String>),
}

/// A planted bug, for the tests to find.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Bug {
    /// A read takes the timeout of `ensure_linearizable` for a success.
    IgnoredTimeout,
    /// The log reports entries as durable before their sync.
    LogWithoutSync,
    /// `install_snapshot` does not replace the values that the store already has.
    WrongInstall,
    /// `save_vote` returns without a sync.
    VoteWithoutSync,
}
