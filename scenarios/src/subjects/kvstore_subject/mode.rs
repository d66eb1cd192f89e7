//! The test mode of a run: which parts of the server it tests.

use serde::{Deserialize, Serialize};

/// Which parts of the server a run tests. All servers and clients of a run have the same mode.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Mode {
    /// What clients send.
    pub commands: Commands,
    /// It has no effect, but tapes store it. The subject `kvstore-operators` tests greetings.
    pub greetings: bool,
    /// Which wall clocks go wrong.
    pub wrong_clocks: WrongClocks,
}

/// What the clients of a run send.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Commands {
    /// Operations on single keys. Such a run stands for a cluster that still has an older member, so its servers
    /// neither forward requests nor correct the time of the log.
    KeyValue,
    /// Those operations, and Redis transactions and scripts on three pairs of keys.
    Scripts,
    /// Transactions of any Redis commands. Each begins by removing all keys, so it depends on no other request.
    Drills,
    /// Any Redis commands, alone or in transactions and scripts, on keys that all clients share.
    Mixed,
}

/// Which wall clocks of a run go wrong.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum WrongClocks {
    /// Some, at any time and in either direction.
    Random,
    /// All servers have a wrong time source: each clock is a year ahead for a while.
    All,
    /// A clock jumps a year ahead soon after its server first leads. So the first leader has the only wrong clock.
    OfLeaders,
}

impl Mode {
    /// True if the cluster has no older member. Servers then forward requests, run scripts and correct the time.
    pub(super) fn is_upgraded(self) -> bool {
        self.commands != Commands::KeyValue
    }

    /// Called when a server starts, because a tape may have any mode.
    pub(super) fn check(self) -> Result<(), String> {
        if self.is_upgraded() || self.wrong_clocks == WrongClocks::Random {
            return Ok(());
        }
        Err("mode.wrong_clocks must be `random` with the commands `key_value`, whose servers correct no time".into())
    }
}
