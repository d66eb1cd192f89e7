//! The settings of the Go program.

use serde::{Deserialize, Serialize};

/// What an operator sets. Times are in milliseconds.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The range of election timeouts. The end is not included.
    pub election_timeout_ms: (u64, u64),
    /// A leader that has received nothing for this long sends heartbeats.
    pub heartbeat_ms: u64,
    /// How many votes win an election, and how many acknowledgements commit an entry. The program does not check that
    /// this is a majority. `None` stands for the correct number.
    pub majority: Option<u8>,
    /// The number of keys that clients use.
    pub keys: u64,
}

impl Settings {
    /// How much longer than its election timeout a follower waits.
    pub const FOLLOWER_WAITS_LONGER_MS: u64 = 2_000;
}
